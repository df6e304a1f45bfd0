package verify_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func rejectedForGood(w *world) *mail {
	return w.mail("rejected").confirmed().claimed(worker).try(refuse("550 5.1.1 no such user")).dead()
}

// unfinishedStep records a step that began d ago; 0 means that its turn never came.
func (w *world) unfinishedStep(name, target string, d time.Duration) *evidence.Fault {
	f := w.fault(name, target, d)
	f.Unfinished = true
	f.Witness = ""
	f.Count = 0
	return f
}

func (w *world) replayNeverCame() *evidence.Fault {
	return w.unfinishedStep("old-dead-letter-replayed", "dead-letter queue", 0)
}

// stallsAfterKill leaves an email that nothing handles, after a step that killed the mail service.
func stallsAfterKill(w *world, events ...string) {
	for _, event := range events {
		w.process("notifyd-1", event)
	}
	w.unfinishedStep("killed-and-replaced", "notifyd-1", 5*time.Millisecond).Processes = []string{"notifyd-1"}
	w.mail("b1").confirmed().after(time.Minute)
}

// takenOver sends an email again whose first copy was not recorded, while step lasted.
func takenOver(w *world, step func()) {
	m := w.mail("b1").confirmed().claimed(worker).try().after(simLease)
	step()
	m.claimed("notifyd-2.w1").try().sent()
}

func TestAnUnfinishedStepExcusesOnlyWhatItExplains(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fails string // the check; "": the run is invalid
		build func(w *world)
	}{
		"nothing is missing": {"", func(w *world) {
			w.fault("kill-at-random", "notifyd-1", time.Millisecond).Unfinished = true
		}},
		"a dead letter was not replayed": {"", func(w *world) {
			rejectedForGood(w)
			w.replayNeverCame()
		}},
		"the same in the record of an earlier release": {"", func(w *world) {
			rejectedForGood(w)
			w.replayNeverCame().Unfinished = false
		}},
		"a dead letter, and every step has finished": {"enough-delivered", func(w *world) {
			rejectedForGood(w)
			w.fault("old-dead-letter-replayed", "dead-letter queue", time.Millisecond)
		}},
		"an acknowledged replay did nothing": {"enough-delivered", func(w *world) {
			rejectedForGood(w).op("replay", evidence.OpOK)
			w.replayNeverCame()
		}},
		"more is missing than the dead letter": {"enough-delivered", func(w *world) {
			rejectedForGood(w)
			w.mail("b1").confirmed().claimed(worker).try(lostBeforeStored).unknown()
			w.replayNeverCame()
		}},
		"the dead letter has no alert": {"nothing-lost", func(w *world) {
			rejectedForGood(w).alerts = nil
			w.replayNeverCame()
		}},
		"another email is lost": {"nothing-lost", func(w *world) {
			rejectedForGood(w)
			w.mail("b1").confirmed().claimed(worker).sent()
			w.unfinishedStep("migrated-under-load", "tables", time.Second)
		}},
		"another email arrives twice": {"duplicates-explained", func(w *world) {
			rejectedForGood(w)
			w.mail("b1").confirmed().claimed(worker).try().try().sent()
			w.unfinishedStep("migrated-under-load", "tables", time.Second)
		}},
		"a duplicate during an outage of Postgres that ended with an error": {"", func(w *world) {
			takenOver(w, func() { w.fault("kill-postgres", "postgres", simLease).Outcome = evidence.Indeterminate })
		}},
		"a duplicate, and that outage never began": {"duplicates-explained", func(w *world) {
			takenOver(w, func() { w.unfinishedStep("kill-postgres", "postgres", 0) })
		}},
		"an outage of the mail server has not recorded its refusals": {"", func(w *world) {
			m := w.mail("b1").confirmed().claimed(worker).spared(simDelays[0])
			w.unfinishedStep("mail-server-down", "smtp server", 5*time.Millisecond)
			m.after(simDelays[0] + 5*time.Millisecond).claimed(worker).try().sent()
		}},
		"a series of kills has not recorded the sessions that it held": {"", func(w *world) {
			w.meta.Params[evidence.ParamSendDeadline] = "2s"
			m := w.mail("b1").confirmed().claimed(worker).after(2 * time.Second).failed()
			w.unfinishedStep("kill-while-held", "notifyd-1", 3*time.Second)
			m.claimed(worker).try().sent()
		}},
		"an email waits for a process that was not restarted": {"", func(w *world) { stallsAfterKill(w, "killed") }},
		"an email stalls although it was restarted":           {"nothing-lost", func(w *world) { stallsAfterKill(w, "killed", "started") }},
		"an email waits for a recovery that was broken off": {"", func(w *world) {
			w.mail("b1").confirmed()
			w.unfinishedStep("data-lost", "rabbitmq", time.Millisecond).Harm = evidence.Breaking(evidence.Changed).Excusing("forgotten-send")
			w.pass(time.Minute)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld("at-least-once", "plain")
			w.meta.Minimums.Undelivered = 0
			w.mail("b0").delivered().after(2 * time.Second)
			c.build(w)
			res := w.rest().evaluate()
			if c.fails == "" {
				require.Equal(t, verify.Invalid, res.Verdict, explain(res))
				require.Zero(t, res.Outcomes.Lost+res.Outcomes.Forbidden)
				return
			}
			var failed []string
			for _, f := range res.Findings {
				if f.Verdict == verify.Fail {
					failed = append(failed, f.Invariant)
				}
			}
			require.Equal(t, verify.Fail, res.Verdict, explain(res))
			require.Contains(t, failed, c.fails, explain(res))
		})
	}
}
