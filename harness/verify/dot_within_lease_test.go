package verify_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

const dotName = "dot-within-lease"

// resumedLate is a life in which a worker is stopped in the middle of an attempt,
// wakes after so long, and its dot is read then.
func resumedLate(m *mail, pausedFor time.Duration, how ...func(*evidence.Attempt)) {
	w := m.w
	m.confirmed().claimed("notifyd-1.w1").try(how...)
	late := m.lastTry
	w.process("notifyd-1", "paused")
	w.pass(pausedFor)
	w.process("notifyd-1", "resumed")
	w.step()
	late.DotAt, late.To = w.now, w.now+1000
	w.step()
	m.sent()
}

// wokenThen is a life in which a worker wakes after its lease, and its dot is read after what follows.
func wokenThen(m *mail, follows func()) {
	w := m.w
	m.confirmed().claimed("notifyd-1.w1").try()
	late := m.lastTry
	w.process("notifyd-1", "paused")
	w.pass(simLease + 2*time.Second)
	w.process("notifyd-1", "resumed")
	follows()
	w.step()
	late.DotAt = w.now
	late.To = w.now + 1000
	m.sent()
}

func dotFindings(t *testing.T, w *world) (found []verify.Finding, looked int) {
	t.Helper()
	res := w.rest().evaluate()
	for _, f := range res.Findings {
		if f.Invariant == dotName {
			found = append(found, f)
		}
	}
	for _, c := range res.Checked {
		if c.Name == dotName {
			require.Empty(t, c.Skipped)
			looked = c.Looked
		}
	}
	return found, looked
}

func TestWhichDotsAreHeldToTheLease(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name      string
		life      func(m *mail)
		late      bool
		evaluated int
	}{
		{"in time", func(m *mail) { m.delivered() }, false, 1},
		{"at the end of the lease, as busy cores allow", func(m *mail) { resumedLate(m, simLease+500*time.Millisecond) }, false, 1},
		{"woken and sent", func(m *mail) { resumedLate(m, simLease+2*time.Second) }, true, 1},
		{"the server read the body late", func(m *mail) {
			resumedLate(m, simLease+2*time.Second, func(a *evidence.Attempt) { a.Fault = "body:hold" })
		}, false, 0},
		{"held before the 354: the dot follows", func(m *mail) {
			resumedLate(m, simLease+2*time.Second, func(a *evidence.Attempt) { a.Fault = "data:hold" })
		}, true, 1},
		{"held before the 354, and woken just after its lease", func(m *mail) {
			resumedLate(m, simLease+500*time.Millisecond, func(a *evidence.Attempt) { a.Fault = "data:hold" })
		}, true, 1},
		{"held before the 354, and woken just in time", func(m *mail) {
			resumedLate(m, simLease-200*time.Millisecond, func(a *evidence.Attempt) { a.Fault = "data:hold" })
		}, false, 1},
		{"held at the dot: the answer is late, the dot was not", func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(func(a *evidence.Attempt) { a.Fault = "dot:hold" })
			m.lastTry.To += int64(simLease + 3*time.Second)
			m.w.pass(simLease + 4*time.Second)
			m.claimed("notifyd-2.w1").try().sent()
		}, false, 2},
		{"killed, its dot on the way", func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(func(a *evidence.Attempt) { a.ReplyWritten = false })
			m.w.process("notifyd-1", "killed")
			m.lastTry.DotAt += int64(simLease + 2*time.Second)
			m.lastTry.To = m.lastTry.DotAt
			m.w.pass(simLease + 3*time.Second)
			m.claimed("notifyd-2.w1").try().sent()
		}, false, 1},
		{"woken, and closed without the dot", func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(func(a *evidence.Attempt) {
				a.DotAt, a.Stored, a.ReplyWritten, a.Reply, a.ClosedWithoutStoring = 0, false, true, "451 4.4.2 Connection lost", true
			})
			pausedAttempt := m.lastTry
			m.w.process("notifyd-1", "paused")
			m.w.pass(simLease + 2*time.Second)
			m.claimed("notifyd-2.w1").try().sent()
			m.w.process("notifyd-1", "resumed")
			pausedAttempt.To = m.w.now + 1000
		}, false, 1},
		{"its own lease counts, not that of the claim before", func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try(refuse("451 later")).failed()
			m.w.pass(simLease)
			m.claimed("notifyd-1.w1").try().sent()
		}, false, 1},
		{"woken, and its lease extended before the dot", func(m *mail) {
			wokenThen(m, func() { m.change(map[string]string{"locked_until": m.pg(simLease), "changed_at": m.pg(0)}) })
		}, false, 1},
		{"woken, and sent long after an extension", func(m *mail) {
			wokenThen(m, func() {
				m.change(map[string]string{"locked_until": m.pg(simLease), "changed_at": m.pg(0)})
				m.w.pass(simLease + 2*time.Second)
			})
		}, true, 1},
		{"the log reader's postponement of the retry is no extension", func(m *mail) {
			wokenThen(m, func() { m.change(map[string]string{"locked_until": m.pg(simLease)}) })
		}, true, 1},
		{"an extension by who took over is no excuse", func(m *mail) {
			wokenThen(m, func() {
				m.claimed("notifyd-2.w1").change(map[string]string{"locked_until": m.pg(simLease), "changed_at": m.pg(0)})
			})
		}, true, 1},
		{"an extension after the dot is no excuse", func(m *mail) {
			m.confirmed().claimed("notifyd-1.w1").try()
			m.w.pass(simLease + 2*time.Second)
			m.lastTry.DotAt = m.w.now
			m.lastTry.To = m.w.now + 1000
			m.after(time.Second).change(map[string]string{"locked_until": m.pg(simLease), "changed_at": m.pg(0)})
			m.sent()
		}, true, 1},
		{"the lease of who took over is no excuse", func(m *mail) {
			w := m.w
			m.confirmed().claimed("notifyd-1.w1").try()
			late := m.lastTry
			w.process("notifyd-1", "paused")
			w.pass(simLease + 2*time.Second)
			m.claimed("notifyd-2.w1").try().sent()
			w.process("notifyd-1", "resumed")
			w.step()
			late.DotAt, late.To = w.now, w.now+1000
		}, true, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := newWorld("at-least-once", "plain")
			c.life(w.mail("b1"))
			found, looked := dotFindings(t, w)
			require.Equal(t, c.evaluated, looked)
			if !c.late {
				require.Empty(t, found)
				return
			}
			require.Len(t, found, 1)
			require.Equal(t, "ticket:b1", found[0].Key)
			require.Equal(t, verify.Fail, found[0].Verdict)
			require.Contains(t, found[0].Text, "after its lease was over (token 1,")
		})
	}
}

func TestTheConfiguredLeaseCountsWhereTheRowNamesNone(t *testing.T) {
	t.Parallel()
	columns := verify.DefaultColumns()
	columns.Mails.LockedUntil = ""
	for pausedFor, late := range map[time.Duration]bool{simLease: false, simLease + 2*time.Second: true} {
		w := newWorld("at-least-once", "plain")
		w.meta.Invariants = []string{dotName}
		resumedLate(w.mail("b1"), pausedFor)
		res := verify.Evaluate(verify.NewEvidence(w.rest().history(), columns), nil)
		require.Equal(t, late, res.Verdict == verify.Fail, explain(res))
	}
}

func TestALeaseThatCannotBeReadIsTheHarnessesFault(t *testing.T) {
	t.Parallel()
	w := newWorld("at-least-once", "plain")
	w.meta.Invariants = []string{dotName}
	w.mail("b1").delivered()
	for _, r := range w.records {
		if r.Change != nil && r.Change.New["status"] == "SENDING" {
			r.Change.New["locked_until"] = "soon"
		}
	}
	res := w.rest().evaluate()
	require.Equal(t, verify.HarnessError, res.Verdict, explain(res))
}

func TestRescuesAreExplainedByAStoppedProcess(t *testing.T) {
	t.Parallel()
	w := newWorld("at-least-once", "plain")
	affectedLives("at-least-once", "plain")["stopped past its lease, taken over"](w.mail("b1"))
	w.rest()
	w.final.Counters[`sweeper_rescues_total{cause="overdue"}`] = 3
	requirePass(t, w.evaluate())
}

func TestNoMachineExcusesADotThatFollowsAPausePastTheLease(t *testing.T) {
	t.Parallel()
	for name, machine := range machines {
		w := newWorld("at-least-once", "plain")
		resumedLate(w.mail("b1"), simLease+2*time.Second, func(a *evidence.Attempt) { a.Fault = "data:hold" })
		found, _ := dotFindings(t, w.on(machine.Machine))
		require.Len(t, found, 1, name)
		require.Equal(t, verify.Fail, found[0].Verdict, name)
	}
}
