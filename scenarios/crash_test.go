package scenarios

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"mailproof/harness/runner"
)

// changingRow reports "sent", and its row takes the next state at that moment.
type changingRow struct {
	crashable
	state, next string
}

func (*changingRow) Key(string, int) string { return "k" }

func (c *changingRow) States(context.Context) (map[string]string, error) {
	return map[string]string{"k": c.state}, nil
}

func (c *changingRow) ReportedStatus(context.Context, string) (string, error) {
	c.state = c.next
	return "sent", nil
}

func TestAReportedStatusIsComparedWithTheCurrentRow(t *testing.T) {
	for failures, next := range []string{"sent", "dead"} {
		synctest.Test(t, func(t *testing.T) {
			var found runner.Findings
			s := &crashCase{customers: []runner.Booking{{}}, run: &crashRun{env: &runner.Env{}, target: &changingRow{state: "sending", next: next}}}
			s.run.env.Findings = &found
			require.NoError(t, s.checkReported(t.Context()))
			require.Len(t, found.Findings, failures)
		})
	}
}
