package verify_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestAClaimThatWasGivenBackNeedNotBeCounted(t *testing.T) {
	t.Parallel()
	const worker = "notifyd-1.w1"
	for counted, want := range []verify.Verdict{verify.Fail, verify.Pass, verify.Pass, verify.Fail} {
		w := newWorld("at-least-once", "plain")
		w.meta.Invariants = []string{"counters-are-true"}
		w.mail("b1").confirmed().claimed(worker).spared(0).after(5 * time.Millisecond).claimed(worker).try().sent()
		w.rest().final.Counters[`claims_total{answer="won"}`] = float64(counted)
		res := w.evaluate()
		require.Equal(t, want, res.Verdict, "%d counted: %s", counted, explain(res))
	}
}

// The table is read before the counters, and the sweeper goes on in between.
func TestAnAlertAfterTheTableWasReadMayBeCounted(t *testing.T) {
	t.Parallel()
	for counted, want := range []verify.Verdict{verify.Fail, verify.Pass, verify.Pass, verify.Fail} {
		w := newWorld("at-most-once", "plain")
		w.meta.Invariants = []string{"counters-are-true"}
		w.mail("b1").confirmed().claimed("notifyd-1.w1").try().unknown()
		for range 2 {
			order := w.next("notify")
			w.add(evidence.Record{T: w.now, Kind: evidence.KindChange, Change: &evidence.Change{
				Database: "notify", Table: "public.alerts", Op: "INSERT", XID: uint64(order), Order: order, CommitAt: w.wall(), New: map[string]string{"kind": "mail-unknown"},
			}})
		}
		w.rest().final.Counters[`alerts_total{kind="mail-unknown"}`] = float64(counted)
		res := w.evaluate()
		require.Equal(t, want, res.Verdict, "%d counted: %s", counted, explain(res))
	}
}

func TestAMessageThatOnlyACallbackConfirmedNeedNotBeCounted(t *testing.T) {
	t.Parallel()
	for fault, want := range map[string]verify.Verdict{"stored:alter-empty": verify.Pass, "": verify.Fail} {
		w := newWorld("at-most-once", "plain")
		w.meta.Invariants = []string{"counters-are-true"}
		w.mail("b1").confirmed().claimed("notifyd-1.w1").try(func(a *evidence.Attempt) { a.Transport, a.Fault = "twilio", fault }).sent()
		w.rest().final.Counters[`sends_total{outcome="accepted"}`] = 0
		res := w.evaluate()
		require.Equal(t, want, res.Verdict, "fault %q: %s", fault, explain(res))
	}
}
