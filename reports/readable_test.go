package reports

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

func TestEveryOutputShowsWhatAtMostOnceLeavesUnknown(t *testing.T) {
	t.Parallel()
	delivered := verify.Outcomes{Confirmed: 330, Delivered: 330}
	s := summary.Run{Scenarios: []summary.Scenario{
		{Name: "lost-reply", Policy: "idempotent", Verdict: verify.Pass, Outcomes: delivered},
		{
			Name: "lost-reply", Policy: "at-most-once", Verdict: verify.Pass, Outcomes: delivered, Marketing: delivered,
			Counts: verify.Counts{Unknown: 78, Campaign: &verify.Counts{Unknown: 5}},
		},
	}}
	var table strings.Builder
	Table(&table, s, false, 0)
	dir := write(t, s)
	for _, output := range []string{table.String(), read(t, dir, "summary.md"), read(t, dir, "index.html")} {
		text := strings.Join(strings.Fields(regexp.MustCompile(`<[^>]*>|\|`).ReplaceAllString(output, " ")), " ")
		require.Contains(t, text, "duplicates UNKNOWN p95")
		require.Regexp(t, `idempotent (\S+ )?330 330 0 0 0 0 0 .*at-most-once (\S+ )?330 330 0 0 0 0 78 .* 330 330 0 0 0 0 5 `, text)
		require.Contains(t, text, "has no limit")
	}
	require.Contains(t, strings.Join(Conclusion(s), " "), "83 are UNKNOWN")
	require.Contains(t, VariantLine(s.Scenarios[1]), "UNKNOWN: 78")
}

func TestPageOpensOnlyTheVariantsThatDidNotPassAndPutsThemFirst(t *testing.T) {
	t.Parallel()
	s := red()
	slices.Reverse(s.Scenarios)
	dir := write(t, s)
	var cards []string
	for _, m := range regexp.MustCompile(`class="variant (\w+)"><details( open)?>`).FindAllStringSubmatch(read(t, dir, "index.html"), -1) {
		cards = append(cards, m[1]+m[2])
	}
	require.Equal(t, []string{"fail open", "invalid open", "pass"}, cards)
	saved, err := summary.Read(dir)
	require.NoError(t, err)
	require.Equal(t, verify.Invalid, saved.Scenarios[0].Verdict, "summary.json keeps the order of the run")
}

func TestFloodSentenceSaysWhetherItsP95HasALimit(t *testing.T) {
	t.Parallel()
	sc := summary.Scenario{Flood: &summary.Flood{Waiting: 50_000, Tickets: verify.Latency{N: 9, P95: 8490}}}
	require.Contains(t, floodSentence(sc), "no limit")
	sc.Invariants = []verify.Checked{{Name: "ticket-latency"}}
	require.Contains(t, floodSentence(sc), "The limit is 5 s")
}

func TestOnlyTheJSONKeepsTheIDsOfPhasesChecksAndRules(t *testing.T) {
	t.Parallel()
	s, h := red(), sample()
	h.Phases[1] = evidence.Phase{Name: "quiesce", At: h.Phases[1].At}
	sc := &s.Scenarios[0]
	fromHistory(h, sc)
	sc.Faults = []summary.FaultResult{{Name: "lose-250", Witness: "loses-first-250 30 (stored:drop)"}, {Name: "idle"}}
	sc.Invariants = []verify.Checked{{Name: "quiesced"}}
	sc.Findings = []verify.Finding{{Verdict: verify.Fail, Invariant: "quiesced", Timeline: []string{"attempt 1, fault stored:drop"}}}
	dir := write(t, s)
	require.Regexp(t, "(?s)quiesced.*stored:drop.*stored:drop.*quiesced", read(t, dir, "summary.json"))
	for _, name := range []string{"summary.md", "index.html"} {
		require.NotRegexp(t, "(?i)quiesce|witness|stored:drop|loses-first", read(t, dir, name))
	}
}
