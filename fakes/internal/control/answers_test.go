package control

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
)

func TestDuplicatesAreListedAndCounted(t *testing.T) {
	f := start(t)
	for _, key := range []string{"twice", "twice", "once"} {
		f.row(key, true)
	}
	var list struct {
		Counts   map[string]int
		Verdicts []ledger.Verdict
	}
	f.get("/verdict?only=duplicated", &list)
	require.Len(t, list.Verdicts, 1)
	require.Equal(t, map[string]int{"once": 1, "duplicated": 1}, list.Counts)

	for query, want := range map[string]int{"duplicated=true": 1, "duplicated=false": 2, "injected=true": 0, "injected=false": 3} {
		require.Equal(t, want, strings.Count(f.do("GET", "/ledger?format=jsonl&"+query, "", 200), "\n"), query)
	}
	var status struct{ Totals map[string]int }
	f.get("/status", &status)
	require.Equal(t, 1, status.Totals["duplicated"])
	require.Contains(t, f.do("GET", "/metrics", "", 200), "\nfake_doubled_total{server=\"test\"} 1\n")
}

// An answer to another question could let a test pass that should fail.
func TestRemovedNamesAreRefused(t *testing.T) {
	f := start(t)
	for _, path := range []string{"/ledger?doubled=true", "/ledger?struck=true", "/log?doubled=true", "/log?struck=true", "/verdict?only=doubled"} {
		require.Regexp(t, "doubled|struck", f.do("GET", path, "", 400), path)
	}
	require.Contains(t, f.do("POST", "/rules", `{"action":{"kind":"drop","stage":"a"},"struck":1}`, 400), "struck")
}

func TestRulesAndDecisionsSayWhatWasInjected(t *testing.T) {
	f := start(t)
	f.do("POST", "/rules", `{"action":{"kind":"drop","stage":"a"}}`, 201)
	f.Engine.Decide(script.Event{Stage: "a"})
	var got struct{ Rules, Decisions []map[string]any }
	f.get("/rules", &got)
	f.get("/decisions", &got)
	require.EqualValues(t, 1, got.Rules[0]["injected"])
	require.Equal(t, "a:drop", got.Decisions[0]["action"])
	f.get("/decisions?since=1", &got)
	require.Empty(t, got.Decisions)
}

func TestAnUnknownValueInAFilterIsAnError(t *testing.T) {
	f := start(t)
	for _, path := range []string{
		"/verdict?only=dublicated", "/verdict?only=unseen", "/ledger?stage=stord", "/log?stage=connect", "/ledger?finding=newkey",
		"/ledger?format=csv", "/ledger?duplicated=maybe", "/decisions?since=x",
	} {
		_, value, _ := strings.Cut(path, "=")
		require.Contains(t, f.do("GET", path, "", 400), value)
	}
}

func TestAPlusInARecipientNeedsNoEscape(t *testing.T) {
	f := start(t)
	f.Ledger.Begin(ledger.Attempt{Recipient: "ann+shop@x"}).Finish(1, nil)
	require.Contains(t, f.do("GET", "/ledger?recipient=ann+shop@x", "", 200), "ann+shop@x")
}

func TestOpenAPIDescribesEveryRoute(t *testing.T) {
	f := start(t)
	var doc struct{ Paths map[string]map[string]any }
	f.get("/openapi.json", &doc)
	var described []string
	for path, methods := range doc.Paths {
		for method := range methods {
			described = append(described, strings.ToUpper(method)+" "+path)
		}
	}
	require.ElementsMatch(t, slices.Collect(maps.Keys((&handler{}).routes())), described)
}
