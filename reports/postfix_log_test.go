package reports

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

func TestOnlyVariantsWithALogReaderCountForItsAssertions(t *testing.T) {
	t.Parallel()
	variant := func(log *verify.PostfixLog) summary.Scenario {
		return summary.Scenario{Outcomes: verify.Outcomes{Confirmed: 1000, Delivered: 1000}, PostfixLog: log}
	}
	sum := summary.Run{Scenarios: []summary.Scenario{variant(nil)}}
	require.Len(t, Assertions(sum), 3)

	sum.Scenarios = append(sum.Scenarios, variant(&verify.PostfixLog{Found: 5, SentAgain: 2, Required: 1000, ExactlyOnce: 1000}))
	for _, a := range Assertions(sum) {
		require.True(t, a.Met, a.Name)
	}

	sum.Scenarios = append(sum.Scenarios, variant(&verify.PostfixLog{Found: 1, Unknown: 3, Required: 1000, ExactlyOnce: 999}))
	require.Equal(t, []Assertion{
		{"with the log reader: arrived exactly once", "1,999", "all 2,000", false},
		{"with the log reader: still UNKNOWN", "3", "0", false},
	}, Assertions(sum)[3:])
	require.Contains(t, Conclusion(sum), logReaderSentence(verify.PostfixLog{Found: 6, SentAgain: 2}))
}
