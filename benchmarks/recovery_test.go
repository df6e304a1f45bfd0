package benchmarks

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

const ms = int64(time.Millisecond)

func confirmed(key string, at int64) evidence.Record {
	return evidence.Record{T: at, Kind: evidence.KindOp, Op: &evidence.Op{
		Name: "confirm", Booking: key, Key: key, Recipient: key, Intended: at, Call: at, Return: at, Outcome: evidence.OpOK,
	}}
}

func accepted(key string, at int64) evidence.Record {
	return evidence.Record{T: at, Kind: evidence.KindAttempt, Attempt: &evidence.Attempt{
		ID: at, Transport: "smtp", Session: 1, Key: key, Recipient: key, From: at, To: at, DotAt: at, Stage: "replied", Stored: true,
	}}
}

// TestRecoveryGap: a gap counts only while email waits, and the baseline only
// what lies before the first strike.
func TestRecoveryGap(t *testing.T) {
	t.Parallel()
	h := evidence.FromRecords([]evidence.Record{
		{T: 1, Kind: evidence.KindMeta, Meta: &evidence.Meta{Scenario: "kill-mid-send", Policy: "at-least-once", Server: "plain", Invariants: []string{"x"}, Wall: time.Unix(1, 0)}},
		confirmed("a", 100*ms), accepted("a", 110*ms),
		// Nobody waits for 890 ms: no gap.
		confirmed("b", 1000*ms), accepted("b", 1030*ms),
		confirmed("c", 2000*ms), confirmed("d", 2100*ms), accepted("c", 2050*ms), accepted("d", 5100*ms),
		{T: 6000 * ms, Kind: evidence.KindFault, Fault: &evidence.Fault{
			Name: "kill", Target: "notifyd-1", Start: 1900 * ms, End: 2200 * ms, Outcome: evidence.Installed, Witness: "gone", Count: 3,
		}},
	})
	require.Empty(t, h.Problems)
	require.Equal(t, []RecoveryGap{{
		Variant: "kill-mid-send/at-least-once-http", Fault: "kill", Injections: 3, BaselineMillis: 30, FaultMillis: 3000, Delivered: 4,
	}}, recoveryOf(h, "kill-mid-send-at-least-once-http"))
}

func TestNoRecoveryWithoutDeliveries(t *testing.T) {
	t.Parallel()
	h := evidence.FromRecords([]evidence.Record{
		{T: 1, Kind: evidence.KindMeta, Meta: &evidence.Meta{Scenario: "smtp-rejects-all", Policy: "at-least-once", Server: "plain", Invariants: []string{"x"}, Wall: time.Unix(1, 0)}},
		confirmed("a", 100*ms),
	})
	require.Empty(t, recoveryOf(h, "smtp-rejects-all-at-least-once"))
}
