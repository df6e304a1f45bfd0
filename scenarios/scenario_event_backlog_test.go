package scenarios

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestADeferredTicketThatArrivesAfterItsCancellationFails(t *testing.T) {
	const second = int64(time.Second)
	for name, c := range map[string]struct {
		booking string
		stored  bool
		want    []verify.Verdict
	}{
		"only deferred":   {"deferred-1-1", false, nil},
		"sent":            {"deferred-1-1", true, []verify.Verdict{verify.Fail}},
		"another booking": {"taken-over-1-1", true, []verify.Verdict{verify.Invalid}}, // nothing was tested
	} {
		h := &evidence.History{
			Meta: &evidence.Meta{},
			Ops: []evidence.Op{
				{Name: "confirm", Booking: c.booking, Key: "a", Call: second, Return: second, Outcome: evidence.OpOK},
				{Name: "cancel", Booking: c.booking, Key: "a", Call: 2 * second, Return: 2 * second, Outcome: evidence.OpOK},
			},
			Attempts: []evidence.Attempt{{Key: "a", From: 9 * second, DotAt: 9 * second, To: 9 * second, Stored: c.stored}},
		}
		var got []verify.Verdict
		for _, f := range runChecks(h, nil, cancellationsFollow) {
			got = append(got, f.Verdict)
		}
		require.Equal(t, c.want, got, name)
	}
}
