package verify_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func foundBy(res verify.Result) (names []string) {
	for _, f := range res.Findings {
		names = append(names, f.Invariant)
	}
	return names
}

// The reply comes after half a second, the sender's limit is one second.
func TestPausedWhenTheReplyCame(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name     string
		from, to time.Duration // of the pause, after the dot
		excused  bool
	}{
		{"until its limit was over", 0, 2 * time.Second, true},
		{"only until the reply came", 0, 600 * time.Millisecond, false},
		{"only after the reply had come", 700 * time.Millisecond, 2 * time.Second, false},
	} {
		for mode, again := range map[[2]string][]func(*evidence.Attempt){resend: nil, sameKey: {known}} {
			w := newWorld(mode[0], mode[1])
			w.meta.Params[evidence.ParamSendDeadline] = "1s"
			w.mail("b0").delivered()
			m := w.mail("b1").confirmed().claimed("notifyd-1.w1").try(func(a *evidence.Attempt) {
				a.Fault, a.To = "dot:delay", a.To+int64(500*time.Millisecond)
			})
			w.pass(c.from)
			w.process("notifyd-1", "paused")
			w.pass(c.to - c.from)
			w.process("notifyd-1", "resumed")
			m.unclear().claimed("notifyd-1.w1").try(again...).sent()
			if res := w.rest().evaluate(); c.excused {
				requirePass(t, res)
			} else {
				require.Contains(t, foundBy(res), "no-needless-send", c.name)
			}
		}
	}
}

func TestPausedForAMomentWhenARecipientWasRejected(t *testing.T) {
	t.Parallel()
	w := newWorld("at-least-once", "plain")
	w.meta.Params[evidence.ParamSendDeadline], w.meta.Params[evidence.ParamReplyDeadline] = "1s", "1s"
	w.mail("b0").delivered()
	m := w.mail("b1").confirmed().claimed("notifyd-1.w1").try(refuse("550 5.1.1 no such user"))
	w.process("notifyd-1", "paused")
	w.pass(300 * time.Millisecond)
	w.process("notifyd-1", "resumed")
	m.failed().claimed("notifyd-1.w1").try().sent()
	require.Contains(t, foundBy(w.rest().evaluate()), "retry-discipline")
}

func TestKilledRightAfterAPause(t *testing.T) {
	t.Parallel()
	for _, later := range []time.Duration{0, time.Second} { // from the end of the pause to the kill
		for mode, again := range map[[2]string][]func(*evidence.Attempt){resend: nil, sameKey: {known}} {
			w := newWorld(mode[0], mode[1])
			w.mail("b0").delivered()
			m := w.mail("b1").confirmed().claimed("notifyd-1.w1").try()
			w.process("notifyd-1", "paused")
			w.pass(time.Second)
			w.process("notifyd-1", "resumed")
			w.pass(later)
			w.process("notifyd-1", "killed")
			w.pass(simLease)
			m.claimed("notifyd-2.w1").try(again...).sent()
			if res := w.rest().evaluate(); later == 0 {
				requirePass(t, res)
			} else {
				require.Contains(t, foundBy(res), "no-needless-send")
			}
		}
	}
}

// The fault lasts two seconds.
func TestKilledWhileTheDatabaseStoodStill(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		target  string
		killed  time.Duration
		excused bool
	}{
		{"connections to Postgres", time.Second, true},
		{"connections to Postgres", 3 * time.Second, false},
		{"answers of Postgres", time.Second, false}, // it still did what it was asked to
	} {
		for _, mode := range [][2]string{resend, hold} {
			w := newWorld(mode[0], mode[1])
			w.mail("b0").delivered()
			m := w.mail("b1").confirmed().claimed("notifyd-1.w1").try()
			w.fault("a fault of Postgres", c.target, 2*time.Millisecond).End += int64(2 * time.Second)
			w.pass(c.killed)
			w.process("notifyd-1", "killed")
			w.pass(simLease)
			want := "no-needless-send"
			if mode == hold {
				want = "unknown-justified"
				m.unknown()
			} else {
				m.claimed("notifyd-2.w1").try().sent()
			}
			if res := w.rest().evaluate(); c.excused {
				requirePass(t, res)
			} else {
				require.Contains(t, foundBy(res), want, c.target)
			}
		}
	}
}

// The claim waits before the stalled connection, and is committed when its process is dead.
func TestAClaimThatOutlivedItsProcess(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		before  time.Duration // from the kill to the stall
		life    func(m *mail)
		excused bool
	}{
		{"killed during the stall", 0, func(*mail) {}, true},
		{"killed long before the stall", 500 * time.Millisecond, func(*mail) {}, false},
		{"sent by the next process", 0, func(m *mail) { m.try() }, false},
	} {
		w := newWorld("at-most-once", "plain")
		w.mail("b0").delivered()
		m := w.mail("b1").confirmed()
		w.process("notifyd-1", "killed")
		w.pass(c.before + 2*time.Second)
		w.fault("postgres-stalled", "connections to Postgres", 2*time.Second+time.Millisecond)
		m.claimed("notifyd-1.w1")
		c.life(m)
		w.pass(simLease)
		m.unknown()
		if res := w.rest().evaluate(); c.excused {
			requirePass(t, res)
		} else {
			require.Contains(t, foundBy(res), "unknown-justified", c.name)
		}
	}
}

// No worker sends while the mail server is down.
func TestRecoveredAfterALongOutage(t *testing.T) {
	t.Parallel()
	for _, later := range []time.Duration{0, time.Minute} {
		w := newWorld("at-least-once", "plain")
		w.mail("b0").delivered()
		m := w.mail("b1").confirmed()
		from := w.now
		w.pass(12 * time.Second)
		w.fault("mail-server-down", "smtp server", 12*time.Second).Refused = []evidence.Span{{From: from, To: w.now}}
		w.pass(later)
		m.change(map[string]string{"rescues": "1"})
		m.claimed("notifyd-1.w1").try().sent()
		if res := w.rest().evaluate(); later == 0 {
			requirePass(t, res)
		} else {
			require.Equal(t, []string{"sweeper-explained"}, foundBy(res))
		}
	}
}

// An email waits for 700 ms before its dot. The reply comes 400 ms after that, and is not heeded.
func TestFromWhenTheLimitOfAReplyCounts(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		limit, fault string
		found        bool
	}{
		{"0s", "dot:delay", false}, // that of the whole attempt counts
		{"1s", "dot:delay", true},
		{"1s", "body:delay", false}, // the dot waited before the server read it
	} {
		w := newWorld("at-least-once", "plain")
		w.meta.Params[evidence.ParamSendDeadline], w.meta.Params[evidence.ParamReplyDeadline] = "1s", c.limit
		w.mail("b0").delivered()
		m := w.mail("b1").confirmed().claimed("notifyd-1.w1")
		w.pass(700 * time.Millisecond)
		m.try(func(a *evidence.Attempt) { a.Fault, a.To = c.fault, a.To+int64(400*time.Millisecond) })
		w.pass(400 * time.Millisecond)
		m.unclear().claimed("notifyd-1.w1").try().sent()
		res := w.rest().evaluate()
		require.Equal(t, c.found, slices.Contains(foundBy(res), "duplicates-explained"), explain(res))
	}
}

func TestKilledWhileItReconnectsToPostgres(t *testing.T) {
	t.Parallel()
	for later, excused := range map[time.Duration]bool{time.Second: true, 3 * time.Second: false} {
		w := newWorld("at-least-once", "plain")
		w.mail("b0").delivered()
		m := w.mail("b1").confirmed().claimed("notifyd-1.w1").try()
		w.pass(time.Second)
		w.fault("postgres-killed", "postgres", time.Second)
		w.pass(later)
		w.process("notifyd-1", "killed")
		w.pass(simLease)
		m.claimed("notifyd-2.w1").try().sent()
		require.Equal(t, excused, !slices.Contains(foundBy(w.rest().evaluate()), "no-needless-send"), later)
	}
}

func TestAllConnectionsWaitAfter429UnlessTheProcessIsNew(t *testing.T) {
	t.Parallel()
	for _, killed := range []bool{false, true} {
		w := newWorld(sameKey[0], sameKey[1])
		m := w.mail("b1").confirmed().claimed("notifyd-1.w1").try(throttle(4 * time.Second)).spared(4 * time.Second)
		if w.pass(3 * time.Second); killed {
			w.process("notifyd-1", "killed")
		}
		w.mail("b2").confirmed().claimed("notifyd-1.w2").try(overHTTP).sent()
		w.pass(2 * time.Second)
		m.claimed("notifyd-1.w1").try(overHTTP).sent()
		require.Equal(t, !killed, slices.Contains(foundBy(w.rest().evaluate()), "throttle-is-honoured"))
	}
}

// The claim is committed 300 ms after its process died.
func TestKilledBeforeItsClaimWasCommitted(t *testing.T) {
	t.Parallel()
	for took, excused := range map[time.Duration]bool{400 * time.Millisecond: true, 0: false} {
		w := newWorld("at-least-once", "plain")
		m := w.mail("b1").confirmed()
		w.process("notifyd-1", "killed")
		w.pass(300 * time.Millisecond)
		m.change(map[string]string{"status": "SENDING", "attempts": "1", "token": "1", "unsettled": "1", "locked_until": m.pg(simLease - took)})
		w.pass(simLease)
		m.claimed("notifyd-2.w1").try().sent()
		require.Equal(t, excused, !slices.Contains(foundBy(w.rest().evaluate()), "failures-have-a-cause"), took)
	}
}
