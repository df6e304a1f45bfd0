package render

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyURLsAreReferences(t *testing.T) {
	t.Parallel()
	for markup, want := range map[string]string{
		`<IMG SRC=CID:Logo><img src=' cid:a%40b '/><img src="cid:Logo"><img src="cid:a&#64;b">`:          "Logo,a@b",
		`<td background="cid:a" style="background:url(&quot;cid:b&quot;)"><a href="cid:c">`:              "a,b,c",
		`<style>p{background:url( 'cid:a' )}</style>url(cid:text)<img srcset="cid:b 1x,cid:c 2x">`:       "a,b,c",
		`<!--[if mso]><v:fill src="cid:a"/><![endif]--><!--[if !mso]><!--><img src="cid:b"><![endif]-->`: "a,b",
		`<img src="cid:100%"><img src="cid:">`:                                                           ",100%",
		`cid:a &lt;img src="cid:b"&gt; <img alt="cid:c" src="https://x.test/?cid:d" title="url(cid:e)">`: "",
	} {
		require.Equal(t, want, strings.Join(referencedIDs(markup), ","), markup)
	}
}
