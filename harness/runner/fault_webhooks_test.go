package runner

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/targets"
	"mailproof/harness/verify"
)

// teller is a target that tells of one email what a function says.
type teller struct {
	targets.Target
	targets.Answering
	told func() (string, error)
}

func (teller) Key(booking string, _ int) string                         { return "ticket:" + booking }
func (t teller) ReportedStatus(context.Context, string) (string, error) { return t.told() }

func TestABounceThatIsNeverReportedFails(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		told  func(since time.Duration) (string, error)
		finds int
		fails bool
	}{
		"told at once": {told: func(time.Duration) (string, error) { return "bounced", nil }},
		"told in the end": {told: func(d time.Duration) (string, error) {
			return map[bool]string{true: "bounced", false: "sent"}[d > ReportBound/2], nil
		}},
		"never told":        {told: func(time.Duration) (string, error) { return "sent", nil }, finds: 2},
		"nobody can say so": {told: func(time.Duration) (string, error) { return "", errors.New("refused") }, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var own Findings
				began := time.Now()
				who := teller{told: func() (string, error) { return c.told(time.Since(began)) }}
				h := &hooking{
					env:  &Env{Target: who, Parts: targets.Parts{Customer: who}, Missed: func(m MissedLimit) { own.Missed = append(own.Missed, m) }},
					back: []Booking{{ID: "b1", Recipient: "a@x.test"}, {ID: "b2", Recipient: "b@x.test"}},
				}
				keys, err := h.awaitReported(t.Context())
				require.Equal(t, c.fails, err != nil)
				require.Len(t, own.Missed, c.finds)
				if c.fails {
					return
				}
				require.Equal(t, []string{"ticket:b1", "ticket:b2"}, keys)
				evidence := &evidence.History{Final: &evidence.Final{}, Faults: []evidence.Fault{{Name: faults.LoseWebhooksName, Keys: keys}}}
				for _, f := range own.WithVerdicts(verify.NewEvidence(evidence, verify.DefaultColumns())) {
					require.Equal(t, verify.Fail, f.Verdict)
					require.Contains(t, f.Text, `still reports "sent"`)
				}
			})
		})
	}
}
