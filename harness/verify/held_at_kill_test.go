package verify_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestAKillExcusesOnlyWhatItsProcessHeld(t *testing.T) {
	t.Parallel()
	const maxHeld = 3
	// held lets a process die with the claims of these emails.
	held := func(w *world, mails ...*mail) {
		for _, m := range mails {
			m.claimed(worker)
		}
		w.process("notifyd-1", "killed")
		w.pass(simLease)
		for _, m := range mails {
			m.unknown()
		}
		w.pass(simLease)
	}
	for name, c := range map[string]struct {
		policy  string
		story   func(w *world, mails []*mail)
		excused bool
	}{
		"two kills":                 {"at-most-once", func(w *world, mails []*mail) { held(w, mails[:maxHeld]...); held(w, mails[maxHeld:]...) }, true},
		"more than a process holds": {"at-most-once", func(w *world, mails []*mail) { held(w, mails...); held(w) }, false},
		"a policy that sends again": {"at-least-once", func(w *world, mails []*mail) { held(w, mails[:2]...); held(w, mails[2:]...) }, false},
		"a claim that met no kill": {"at-most-once", func(w *world, mails []*mail) {
			held(w, mails[1:]...)
			mails[0].claimed(worker)
			w.pass(simLease)
			mails[0].unknown()
		}, false},
		"a claim that recorded its outcome": {"at-most-once", func(w *world, mails []*mail) {
			held(w, mails[1:]...)
			mails[0].claimed(worker)
			w.process("notifyd-1", "killed")
			mails[0].unknown()
		}, false},
	} {
		for check, lane := range map[string]string{"enough-delivered": "ticket", "campaign-delivered": "marketing"} {
			w := newWorld(c.policy, "plain")
			w.meta.Minimums.Undelivered = 0
			w.meta.Invariants = []string{check}
			w.meta.Params[evidence.ParamMarketingPolicy] = c.policy
			w.mail("first").delivered()
			var mails []*mail
			for i := range maxHeld + 1 {
				if lane == "ticket" {
					mails = append(mails, w.mail(simName(i)).confirmed())
				} else {
					mails = append(mails, w.campaign("spring", evidence.OpOK, simName(i))[0].arrives())
				}
			}
			c.story(w, mails)
			w.rest()
			w.final.MaxHeld = map[string]int{lane: maxHeld}
			want := verify.Fail
			if c.excused {
				want = verify.Pass
			}
			res := w.evaluate()
			require.Equal(t, want, res.Verdict, "%s, %s: %s", name, lane, explain(res))
		}
	}
}

func TestCancelledButSentCountsOnlyCancellationsThatCameInTime(t *testing.T) {
	t.Parallel()
	w := newWorld("at-most-once", "plain")
	w.mail("stopped").confirmed().cancelled()
	w.mail("too late").delivered().op("cancel", evidence.OpOK)
	ignored := w.mail("ignored").confirmed()
	ignored.op("cancel", evidence.OpOK)
	ignored.change(map[string]string{"cancel_requested": "true"})
	ignored.claimed(worker).try().sent()
	require.Equal(t, 1, w.rest().evaluate().Outcomes.CancelledButSent)
}

func TestCancelledButSentCountsMarketingAfterTheStopOfItsCampaign(t *testing.T) {
	t.Parallel()
	w := newWorld("at-most-once", "plain")
	w.mail("b0").delivered()
	m := w.campaign("spring", evidence.OpOK, "c1")[0].arrives()
	w.stop("spring", evidence.OpOK)
	w.pass(2 * time.Second)
	m.claimed("notifyd-1.marketing-1").try().sent()
	res := w.rest().evaluate()
	require.Equal(t, 1, res.Marketing.CancelledButSent)
	require.Zero(t, res.Outcomes.CancelledButSent)
}
