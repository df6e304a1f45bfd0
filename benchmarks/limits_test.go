package benchmarks

import (
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

func TestSharesUnderALimitComeFromTheLedger(t *testing.T) {
	t.Parallel()
	marketing := smtp.Attempt{DotAt: 1, Stored: true, Recipient: "a" + campaignDomain}
	ledger := []smtp.Attempt{
		marketing, marketing, {DotAt: 2, Stored: true}, {DotAt: 3, Rules: []string{smtp.RuleRate}}, {DotAt: int64(time.Hour), Stored: true},
	}
	l := &Limited{PerSecond: 3}
	require.NoError(t, l.add(samplesOf(1500), ledger, 0, int64(2*time.Second)))
	require.Equal(t, [][]float64{{50}, {25}}, [][]float64{l.UsedPercent, l.ThrottledPercent})
	require.ErrorContains(t, l.add(nil, ledger[2:], 0, 10), "no marketing")
}

func TestMergeReplacesOnlyWhatWasMeasured(t *testing.T) {
	t.Parallel()
	earlier, err := Read(publishedResult(t))
	require.NoError(t, err)
	limited := &Limited{PerSecond: 14, Tickets: Repeats{samplesOf(700)}, UsedPercent: []float64{91}, ThrottledPercent: []float64{2}}
	merged := earlier.merged(&Result{
		Run: RunInfo{Command: "the later command"}, Limited: limited,
		Sections: []SectionOutcome{{Name: "limits"}, {Name: "hops", Error: "no broker answered"}},
	})
	require.Equal(t, earlier.Hops, merged.Hops)
	require.Equal(t, earlier.Run, merged.Run)
	text, err := markdown(merged, detailsPage, "")
	require.NoError(t, err)
	require.Contains(t, text, "| 91 % | met |")
	require.Contains(t, text, "the later command")
	require.NotContains(t, text, "no broker answered")

	merged.Latency, merged.Recovery, merged.Architectures = []Comparison{{}}, []RecoveryGap{{}}, []Architecture{{}}
	merged.Scale, merged.Processes = &Scale{}, &Processes{}
	merged.Events = []*eventFlood{{}}
	merged.Requests = []RequestRow{{}}
	var again Result
	for _, name := range Sections() {
		before := again
		again.take(name, merged)
		require.False(t, reflect.DeepEqual(before, again), "section %s is not merged", name)
	}
}
