package reports

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestOnlyVariantsWithALogReaderCountForItsAssertions(t *testing.T) {
	t.Parallel()
	variant := func(log *PostfixLog) Scenario {
		return Scenario{Outcomes: verify.Outcomes{Confirmed: 1000, Delivered: 1000}, PostfixLog: log}
	}
	sum := Summary{Scenarios: []Scenario{variant(nil)}}
	require.Len(t, sum.Assertions(), 3)

	sum.Scenarios = append(sum.Scenarios, variant(&PostfixLog{Found: 5, SentAgain: 2, Required: 1000, ExactlyOnce: 1000}))
	for _, a := range sum.Assertions() {
		require.True(t, a.Met, a.Name)
	}

	sum.Scenarios = append(sum.Scenarios, variant(&PostfixLog{Found: 1, Unknown: 3, Required: 1000, ExactlyOnce: 999}))
	require.Equal(t, []Assertion{
		{"with the log reader: arrived exactly once", "1,999", "all 2,000", false},
		{"with the log reader: still UNKNOWN", "3", "0", false},
	}, sum.Assertions()[3:])
	require.Contains(t, sum.Conclusion(), PostfixLog{Found: 6, SentAgain: 2}.sentence())
}

func TestTheChartLeavesOutTheTicketsForTheLogReader(t *testing.T) {
	h := &evidence.History{Phases: []evidence.Phase{{Name: "faults", At: 10e9}, {Name: "reconcile", At: 20e9}}, End: 30e9}
	during := mailLife{intended: 15e9}
	want := drawChart(h, []mailLife{during}, 5000)
	require.True(t, want.Drawn)
	require.Equal(t, want, drawChart(h, []mailLife{{intended: 5e9}, during, {intended: 25e9}}, 5000))
	require.NotPanics(t, func() { drawChart(h, []mailLife{{intended: 5e9}}, 5000) })
}
