package control

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"mailproof/fakes/ledger"
)

// windowNames are the parameters of a list of rows, beside its filters.
var windowNames = []string{"since", "limit", "tail", "format", "running"}

// parameters of the GET routes, by path. A route that is not here has none.
var parameters = map[string][]string{
	"/ledger":                     append(ledger.FilterNames(), windowNames...),
	"/log":                        append(ledger.FilterNames(), windowNames...),
	"/attempts":                   append([]string{"q", "recipient"}, attemptsNames...),
	"/events":                     {"since"},
	"/decisions":                  {"since"},
	"/verdict":                    {"key", "only"},
	"/mails/{id}":                 {"message"},
	"/mails/{id}/raw":             {"message"},
	"/mails/{id}/html":            {"message", "images"},
	"/mails/{id}/attachments/{n}": {"message"},
	"/wait":                       {"query", "recipient", "timeout", "after", "tz"},
	"/quiet":                      {"for", "within"},
}

// Strict answers 400 to a query that next would not understand: one that cannot be parsed, has
// another parameter than those named, or gives one two values. Otherwise the caller would get the
// answer to another question. Names that begin with _ only defeat caches, and are removed.
func Strict(next http.HandlerFunc, names ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		q, err := parseQuery(r.URL.RawQuery, names)
		if err != nil {
			fail(w, http.StatusBadRequest, err)
			return
		}
		r = r.Clone(r.Context())
		r.URL.RawQuery = q.Encode()
		next(w, r)
	}
}

func parseQuery(raw string, names []string) (url.Values, error) {
	q, err := url.ParseQuery(raw)
	if err != nil {
		return nil, fmt.Errorf("the query cannot be read: %w; in a value, write %% as %%25 and ; as %%3B", err)
	}
	for _, name := range slices.Sorted(maps.Keys(q)) {
		switch values := slices.Compact(q[name]); {
		case strings.HasPrefix(name, "_"):
			delete(q, name)
		case len(names) == 0:
			return nil, fmt.Errorf("unknown filter %q: this route has no parameters", name)
		case !slices.Contains(names, name):
			return nil, fmt.Errorf("unknown filter %q: this route has %s", name, strings.Join(names, ", "))
		case len(values) > 1:
			return nil, fmt.Errorf("%s is given twice, as %q and as %q", name, values[0], values[1])
		default:
			q[name] = values
		}
	}
	return q, nil
}
