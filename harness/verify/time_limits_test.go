package verify_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// The machines on which a time limit can be missed, and the verdict for that.
var machines = map[string]struct {
	evidence.Machine
	want verify.Verdict
}{
	"alone":                                 {evidence.Machine{Cores: 2, Own: 0.5}, verify.Fail},
	"alone, and it wastes the CPU":          {evidence.Machine{Cores: 2, Own: 2}, verify.Fail},
	"beside others on a large machine":      {evidence.Machine{Cores: 16, Own: 3, Beside: 3}, verify.Fail},
	"beside others that fill it":            {evidence.Machine{Cores: 2, Own: 1.9, Beside: 2}, verify.Invalid},
	"alone on one core":                     {evidence.Machine{Cores: 1, Own: 0.9}, verify.Invalid},
	"stalled":                               {evidence.Machine{Cores: 2, Own: 0.1, Stall: 1}, verify.Invalid},
	"its disk hangs":                        {evidence.Machine{Cores: 2, Own: 0.1, DiskWait: 2}, verify.Invalid},
	"a timer is a little late":              {evidence.Machine{Cores: 2, Own: 0.1, Stall: 0.2}, verify.Fail},
	"the run keeps its own harness waiting": {evidence.Machine{Cores: 2, Own: 2, Stall: 1}, verify.Fail},
	"beside other programs":                 {evidence.Machine{Cores: 2, Own: 0.5, Others: 1.5}, verify.Invalid},
}

// on adds one reading of the machine for the whole history so far. Own and Others are in cores.
func (w *world) on(m evidence.Machine) *world {
	m.Seconds = time.Duration(w.now - simStart).Seconds()
	m.Own, m.Others = m.Own*m.Seconds, m.Others*m.Seconds
	w.add(evidence.Record{T: w.now, Kind: evidence.KindMachine, Machine: &m})
	return w
}

func (m *mail) timesOut() *mail {
	m.claimed("notifyd-1.w1").w.pass(m.w.meta.Lease)
	return m
}

func TestTheMachineDecidesAboutATimeoutAndWhatFollowsFromIt(t *testing.T) {
	t.Parallel()
	for story, tell := range map[string]func(m *mail){
		"delivered by the next attempt": func(m *mail) { m.timesOut().failed().claimed("notifyd-1.w1").try().sent() },
		"UNKNOWN after its lease":       func(m *mail) { m.timesOut().unknown() },
		"DEAD after its last attempt": func(m *mail) {
			for range m.w.meta.MaxAttempts - 1 {
				m.claimed("notifyd-1.w1").try(refuse("451 later")).failed()
			}
			m.timesOut().dead()
		},
	} {
		for name, machine := range machines {
			w := newWorld("at-most-once", "plain")
			w.mail("b0").delivered()
			tell(w.mail("b1").confirmed())
			res := w.on(machine.Machine).rest().evaluate()
			require.Equal(t, machine.want, res.Verdict, "%s, %s: %s", story, name, explain(res))
			for _, f := range res.Findings {
				require.True(t, f.Limit, "%s, %s: %s", story, name, f.Text)
			}
		}
	}
}

func TestTheMachineDecidesAboutALeaseThatTheSweeperEnded(t *testing.T) {
	t.Parallel()
	for name, machine := range machines {
		w := newWorld("at-most-once", "plain")
		w.mail("b0").delivered()
		w.mail("b1").confirmed().timesOut().unknown()
		w.on(machine.Machine).rest().final.Counters[`sweeper_rescues_total{cause="lease-over"}`] = 1
		res := w.evaluate()
		require.Equal(t, machine.want, res.Verdict, "%s: %s", name, explain(res))
	}
}

func TestNoMachineExcusesALossOrADuplicate(t *testing.T) {
	t.Parallel()
	for check, tell := range map[string]func(m *mail){
		"nothing-lost":         func(m *mail) { m.timesOut().failed().claimed("notifyd-1.w1").sent() },
		"duplicates-explained": func(m *mail) { m.timesOut().failed().claimed("notifyd-1.w1").try().try().sent() },
	} {
		for name, machine := range machines {
			w := newWorld("at-least-once", "plain")
			w.mail("b0").delivered()
			tell(w.mail("b1").confirmed())
			res := w.on(machine.Machine).rest().evaluate()
			failed := map[string]bool{}
			for _, f := range res.Findings {
				failed[f.Invariant] = failed[f.Invariant] || f.Verdict == verify.Fail && !f.Limit
			}
			require.True(t, failed[check], "%s, %s: %s", check, name, explain(res))
		}
	}
}

func TestAnAlertMayWaitBehindABacklogThatIsWorkedOff(t *testing.T) {
	t.Parallel()
	for still, want := range map[time.Duration]verify.Verdict{0: verify.Undecided, time.Hour: verify.Fail} {
		w := newWorld("at-most-once", "plain")
		m := w.mail("b0").confirmed().claimed("notifyd-1.w1").try(lostBeforeStored).unknown()
		m.alerts = nil
		w.final.Pending = map[string]string{w.mail("b1").confirmed().key: "PENDING"}
		w.mail("b2").delivered()
		res := w.pass(still).rest().evaluate()
		require.Equal(t, want, res.Verdict, explain(res))
		require.Equal(t, want == verify.Fail, slices.ContainsFunc(res.Findings, func(f verify.Finding) bool { return f.Key == m.key }), explain(res))
	}
}

func TestADuplicateWhoseCauseCameLate(t *testing.T) {
	t.Parallel()
	noReply := func(a *evidence.Attempt) { a.ReplyWritten, a.Reply, a.PeerGone = false, "", true }
	for story, c := range map[string]struct {
		tell   func(m *mail)
		limit  bool
		policy string
	}{
		"killed before the slow commit": {func(m *mail) {
			m.try().w.pass(m.w.meta.Lease / 2)
			m.w.process("notifyd-1", "killed")
			m.w.pass(m.w.meta.Lease)
		}, true, "at-least-once"},
		"the server read the dot when the sender gave up": {func(m *mail) {
			m.w.pass(m.w.meta.Lease - 50*time.Millisecond)
			m.try(noReply).unclear()
		}, true, "at-least-once"},
		"its lease expired before the commit": {func(m *mail) { m.try().w.pass(m.w.meta.Lease + time.Second) }, true, "at-least-once"},
		"it hangs up at once":                 {func(m *mail) { m.try(noReply).unclear() }, false, "at-least-once"},
		"the policy allows none": {func(m *mail) {
			m.try().w.pass(m.w.meta.Lease / 2)
			m.w.process("notifyd-1", "killed")
			m.w.pass(m.w.meta.Lease)
		}, false, "at-most-once"},
	} {
		for name, machine := range machines {
			w := newWorld(c.policy, "plain")
			w.meta.Params[evidence.ParamReplyDeadline] = w.meta.Lease.String()
			w.process("notifyd-1", "ready")
			w.mail("b0").delivered()
			m := w.mail("b1").confirmed().claimed("notifyd-1.w1")
			c.tell(m)
			m.claimed("notifyd-1.w2").try().sent()
			res := w.on(machine.Machine).rest().evaluate()
			at := slices.IndexFunc(res.Findings, func(f verify.Finding) bool { return f.Invariant == "duplicates-explained" })
			require.GreaterOrEqual(t, at, 0, "%s, %s: %s", story, name, explain(res))
			want := verify.Fail
			if c.limit {
				want = machine.want
			}
			require.Equal(t, want, res.Findings[at].Verdict, "%s, %s: %s", story, name, explain(res))
			require.Equal(t, want, res.Verdict, "%s, %s: %s", story, name, explain(res))
		}
	}
}

// A starved mail server reads the dot when the sender's time is over, and a starved sender commits that seconds later.
func TestTheMachineDecidesAboutADuplicateAfterATimeout(t *testing.T) {
	t.Parallel()
	for name, machine := range machines {
		w := newWorld("at-least-once", "plain")
		w.meta.Params[evidence.ParamSendDeadline], w.meta.Params[evidence.ParamReplyDeadline] = "500ms", "500ms"
		w.mail("b0").delivered()
		m := w.mail("b1").confirmed().claimed("notifyd-1.w1").after(500 * time.Millisecond)
		m.try(func(a *evidence.Attempt) { a.ReplyWritten = false }).after(3 * time.Second).unclear()
		m.claimed("notifyd-1.w1").try().sent()
		res := w.on(machine.Machine).rest().evaluate()
		require.Equal(t, machine.want, res.Verdict, "%s: %s", name, explain(res))
	}
}
