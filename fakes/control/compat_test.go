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

func TestAnEarlierTestStillSeesItsDuplicates(t *testing.T) {
	f := start(t)
	for _, key := range []string{"twice", "twice", "once"} {
		f.row(key, true)
	}
	var list struct {
		Counts   map[string]int
		Verdicts []ledger.Verdict
	}
	f.get("/verdict?only=doubled", &list)
	require.Len(t, list.Verdicts, 1)
	require.Equal(t, "doubled", list.Verdicts[0].Verdict)
	f.get("/verdict", &list)
	require.Equal(t, map[string]int{"once": 1, "duplicated": 1, "doubled": 1}, list.Counts)

	for query, want := range map[string]int{"doubled=true": 1, "doubled=false": 2, "struck=true": 0, "struck=false": 3} {
		require.Equal(t, want, strings.Count(f.do("GET", "/ledger?format=jsonl&"+query, "", 200), "\n"), query)
	}
	var status struct{ Totals map[string]int }
	f.get("/status", &status)
	require.Equal(t, 1, status.Totals["doubled"])
	require.Contains(t, status.Totals, "struck")
	require.Contains(t, f.do("GET", "/metrics", "", 200), "\nfake_doubled_total{server=\"test\"} 1\n")
}

func TestRulesAndDecisionsSayWhatWasInjected(t *testing.T) {
	f := start(t)
	f.do("POST", "/rules", `{"action":{"kind":"drop","stage":"a"}}`, 201)
	f.Engine.Decide(script.Event{Stage: "a"})
	var got struct{ Rules, Decisions []map[string]any }
	f.get("/rules", &got)
	f.get("/decisions", &got)
	require.EqualValues(t, 1, got.Rules[0]["struck"])
	require.Equal(t, "a:drop", got.Decisions[0]["action"])
	f.get("/decisions?since=1", &got)
	require.Empty(t, got.Decisions)
}

func TestAnUnknownValueInAFilterIsAnError(t *testing.T) {
	f := start(t)
	for _, path := range []string{
		"/verdict?only=dublicated", "/verdict?only=unseen", "/ledger?stage=stord", "/log?stage=connect", "/ledger?finding=newkey",
		"/ledger?format=csv", "/ledger?doubled=maybe", "/decisions?since=x",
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
