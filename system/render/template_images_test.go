package render_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

// imagePlaces have URL where that of an image begins.
var imagePlaces = []string{
	`<img src="URL">`, `<IMG alt="Logo" SRC='URL' srcset="https://shop.test/2.png 2x">`, `<img srcset="URL 2x" src="https://shop.test/1.png">`,
	`<table><tr><td background="URL"></td></tr></table>`, `<video poster="URL"></video>`,
	`<p style="background:#fff url(URL) no-repeat">a</p>`, `<style>p{background-image: url('URL')}</style>`,
}

func TestAnImageWithoutASchemeStopsTheStart(t *testing.T) {
	t.Parallel()
	for _, place := range append([]string{`<!--[if mso]><v:fill src="URL"/><![endif]-->`, `<p style="background:url(&quot;URL&quot;)">a</p>`}, imagePlaces...) {
		for _, url := range []string{"images/logo.png", "/logo.png", "//cdn.test/logo.png", "images/{{.name}}.png"} {
			problems := problemsOf(t, withHTML("\n"+strings.Replace(place, "URL", url, 1)))
			require.Len(t, problems, 1, place)
			require.Regexp(t, `^reset.en.html:2: the image ".*" has no scheme`, problems[0])
		}
		for _, url := range []string{"https://shop.test/logo.png", "cid:logo", "data:image/gif;base64,R0lGOD", "{{.name}}"} {
			require.Empty(t, problemsOf(t, withHTML(strings.Replace(place, "URL", url, 1))), place)
		}
	}
	require.Empty(t, problemsOf(t, withHTML(`<img data-src="a.png" src="https://shop.test/?src=b"><p>Write url(a.png), or src=a.png</p>`)))
}

func TestAnImageWithoutASchemeRefusesOnlyANewRequest(t *testing.T) {
	t.Parallel()
	for _, place := range imagePlaces {
		r := withHTML(strings.Replace(place, "URL", "{{.name}}", 1)).renderer(t)
		require.NoError(t, r.Templates().CheckRequest(reset(`{"name":"https://shop.test/qr/b7.png"}`)), place)
		relative := reset(contract.Fields(`{"name":"/qr/b7.png"}`))
		require.ErrorContains(t, r.Templates().CheckRequest(relative), "has no scheme", place)
		require.Contains(t, content(t, r, relative).HTML, "/qr/b7.png")
	}
}
