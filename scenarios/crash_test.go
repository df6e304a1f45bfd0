package scenarios

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"mailproof/harness/runner"
	"mailproof/harness/targets"
)

// changingRow reports "sent", and its row takes the next state at that moment.
type changingRow struct {
	targets.Target
	targets.Answering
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
			row := &changingRow{state: "sending", next: next}
			env := &runner.Env{Target: row, Parts: targets.Parts{Customer: row}, Findings: &found}
			s := &crashCase{customers: []runner.Booking{{}}, run: &crashRun{env: env}}
			require.NoError(t, s.checkReported(t.Context(), row.States))
			require.Len(t, found.Findings, failures)
		})
	}
}
