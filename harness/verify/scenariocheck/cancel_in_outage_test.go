package scenariocheck

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestNoEmailMayOvertakeAWaitingCancellation(t *testing.T) {
	t.Parallel()
	const second = int64(time.Second)
	for name, c := range map[string]struct {
		arrives int64 // 0: never
		want    []verify.Verdict
	}{
		"stopped":                 {0, nil},
		"before the outage":       {2, []verify.Verdict{verify.Invalid}}, // nothing was tested
		"before its cancellation": {7, []verify.Verdict{verify.Invalid}},
		"during the outage":       {40, []verify.Verdict{verify.Fail}},
		"after the outage":        {54, []verify.Verdict{verify.Fail}},
	} {
		h := &evidence.History{
			Meta:   &evidence.Meta{},
			Faults: []evidence.Fault{{Name: "all-instances-wait", Start: 5 * second, End: 50 * second, Outcome: evidence.Installed, Witness: "seen"}},
			Ops: []evidence.Op{
				{Name: "confirm", Key: "a", Call: second, Return: second, Outcome: evidence.OpOK},
				{Name: "cancel", Key: "a", Call: 10 * second, Return: 10 * second, Outcome: evidence.OpOK},
			},
		}
		if at := c.arrives * second; at > 0 {
			h.Attempts = []evidence.Attempt{{Key: "a", From: at, DotAt: at, To: at, Stored: true}}
		}
		var got []verify.Verdict
		for _, f := range runChecks(h, nil, CancellationsComeFirst) {
			got = append(got, f.Verdict)
		}
		require.Equal(t, c.want, got, name)
	}
}
