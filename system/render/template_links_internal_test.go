package render

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheQuickChecksOfALinkAgreeWithTheirPatterns(t *testing.T) {
	t.Parallel()
	schemeless := regexp.MustCompile(`^$|^[^:#/]*/|^[^:#]+(#|$)`)
	pieces := []string{"a", ":", "/", "#", ",", "\n", " ", "\u00a0", "https://", "ZgotmplZ", "cId"}
	var check func(link string, more int)
	check = func(link string, more int) {
		require.Equal(t, schemeless.MatchString(link), isSchemeless(link), link)
		require.Equal(t, placeholder.MatchString(link), isPlaceholder(link), link)
		require.Equal(t, paddedLink.ReplaceAllString(link, "$1"), trimLink(link), link)
		require.Equal(t, strings.Contains(strings.ToLower(link), "cid:"), mentionsCID(link), link)
		if more == 0 {
			return
		}
		for _, piece := range pieces {
			check(link+piece, more-1)
		}
	}
	check("", 4)
}
