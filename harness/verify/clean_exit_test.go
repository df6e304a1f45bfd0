package verify_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

// The mail server has the email, and the process ends without recording that.
func TestACleanExitExcusesNothing(t *testing.T) {
	t.Parallel()
	const drain = 3 * time.Second
	for _, c := range []struct {
		name    string
		before  func(w *world) // between the signal and the exit
		excused bool
	}{
		{"it ends at once", func(*world) {}, false},
		{"a second signal", func(w *world) { w.process("notifyd-1", "terminated") }, true},
		{"its time was over", func(w *world) { w.pass(drain) }, true},
		{"the database stalls", func(w *world) { w.fault("stall", "postgres", time.Millisecond).End += int64(time.Second) }, true},
		{"a history that names no drain time", func(w *world) { delete(w.meta.Params, evidence.ParamDrain) }, true},
	} {
		for policy, check := range map[string]string{"at-least-once": "duplicates-explained", "at-most-once": "unknown-justified"} {
			t.Run(c.name+"/"+policy, func(t *testing.T) {
				t.Parallel()
				w := newWorld(policy, "plain")
				w.meta.Params[evidence.ParamDrain] = drain.String()
				w.mail("b0").delivered()
				m := w.mail("b1").confirmed().claimed("notifyd-1.w1").try()
				w.process("notifyd-1", "terminated")
				c.before(w)
				w.process("notifyd-1", "exited")
				w.records[len(w.records)-1].Process.Detail = "exit status 0"
				m.lastTry.To, m.lastTry.PeerGone = w.now, true
				w.pass(simLease)
				if policy == "at-most-once" {
					m.unknown()
				} else {
					m.claimed("notifyd-2.w1").try().sent()
				}
				res := w.rest().evaluate()
				if c.excused {
					requirePass(t, res)
					return
				}
				require.Contains(t, foundBy(res), check)
				require.Contains(t, explain(res), "notifyd-1 got SIGTERM")
			})
		}
	}
}

func TestOnlyAStopWhoseTimeIsOverMayBreakAnAttemptOff(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		signals int
		waited  time.Duration
		fails   bool
	}{
		"within the drain":      {1, time.Second, true},
		"after the drain":       {1, 8 * time.Second, false},
		"after a second signal": {2, time.Second, false},
	} {
		w := newWorld("at-least-once", "plain")
		w.meta.Params[evidence.ParamDrain] = "7s"
		for range c.signals {
			w.process("notifyd-1", "terminated")
		}
		w.pass(c.waited)
		m := w.mail("b1").confirmed().claimed("notifyd-1.w1").try(brokenOff).failed()
		w.pass(time.Second)
		w.process("notifyd-1", "exited")
		m.claimed("notifyd-2.w1").try().sent()
		require.Equal(t, c.fails, slices.Contains(foundBy(w.rest().evaluate()), "failures-have-a-cause"), name)
	}
}
