package control

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryGetRouteRefusesAQueryThatItDoesNotUnderstand(t *testing.T) {
	f := start(t)
	var paths []string
	for pattern := range (&handler{}).routes() {
		if path, ok := strings.CutPrefix(pattern, "GET "); ok {
			paths = append(paths, strings.NewReplacer("{id}", "1", "{n}", "0").Replace(path))
		}
	}
	for query, cause := range map[string]string{"key=50%off": "%of", "key=a;b": "semicolon", "onyl=duplicated": "onyl"} {
		for _, path := range paths {
			require.Contains(t, f.do("GET", path+"?"+query, "", 400), cause, path)
		}
	}
}

func TestAQueryThatContradictsItselfIsRefused(t *testing.T) {
	f := start(t)
	for path, cause := range map[string]string{
		"/ledger?key=a&key=b": "twice", "/verdict?only=once&only=absent": "twice", "/decisions?since=1&since=2": "twice",
	} {
		require.Contains(t, f.do("GET", path, "", 400), cause, path)
	}
}

func TestHarmlessParametersAreAccepted(t *testing.T) {
	f := start(t)
	for _, path := range []string{
		"/ledger?_=1&_=2", "/log?_t=1&running=true", "/holds?_=1", "/ledger?key=a&key=a",
		"/?live=0&row=3", "/?start=50", "/verdict?key=50%25off&only=once", "/quiet?for=1ms&within=1h",
	} {
		f.do("GET", path, "", 200)
	}
}

func TestALimitOfZeroMeansOneRowInJSONAndAllInLines(t *testing.T) {
	f := start(t)
	f.row("a", true)
	f.row("b", true)
	var page struct{ Rows []any }
	f.get("/ledger?limit=0", &page)
	require.Len(t, page.Rows, 1)
	for _, path := range []string{"/ledger?format=jsonl&limit=0", "/log?limit=0"} {
		require.Equal(t, 2, strings.Count(f.do("GET", path, "", 200), "\n"), path)
	}
}
