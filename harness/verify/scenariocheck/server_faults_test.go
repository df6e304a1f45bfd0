package scenariocheck

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/verify"
)

const sec = int64(time.Second)

// infraRun is a run in which a server was broken from second 10 to 13 and another
// from 20 to 22, both got over: the golden good history.
func infraRun() *evidence.History {
	h := &evidence.History{
		End: 40 * sec, Final: &evidence.Final{At: 39 * sec, Counters: map[string]float64{}},
		Faults: []evidence.Fault{
			{Name: "second", Target: "kafka", Start: 20 * sec, End: 22 * sec, Outcome: evidence.Installed, Witness: "seen"},
			{Name: "postgres-killed", Target: "postgres", Start: 10 * sec, End: 13 * sec, Outcome: evidence.Installed, Witness: "seen"},
		},
		Processes: []evidence.Process{
			{Name: "notifyd-1", Event: "started", At: sec},
			{Name: "notifyd-1", Event: "ready", At: 2 * sec},
			{Name: "notifyd-1", Event: "unready", Detail: "database: away", At: 11 * sec},
			{Name: "notifyd-1", Event: "ready", At: 13 * sec},
			{Name: "notifyd-1", Event: "exited", Detail: "exit status 0", At: 40 * sec}, // the run is over
		},
	}
	for t := int64(5); t < 35; t++ {
		h.Ops = append(h.Ops, evidence.Op{Name: "confirm", Intended: t * sec, Outcome: evidence.OpOK})
		if t < 10 || t > 13 && t < 20 || t > 24 {
			h.Attempts = append(h.Attempts, evidence.Attempt{Stored: true, DotAt: t*sec + sec/2})
		}
	}
	return h
}

func TestInfraFaultsAreEvaluated(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		edit    func(h *evidence.History)
		verdict verify.Verdict
		text    string
	}{
		"good": {edit: func(*evidence.History) {}},
		"nothing was confirmed meanwhile": {
			edit: func(h *evidence.History) { h.Ops = h.Ops[:4] }, verdict: verify.Invalid, text: "no booking was confirmed while",
		},
		"no delivery after the first": {
			edit: func(h *evidence.History) {
				kept := h.Attempts[:0]
				for _, a := range h.Attempts {
					if a.DotAt < 13*sec || a.DotAt > 22*sec {
						kept = append(kept, a)
					}
				}
				h.Attempts = kept
			}, verdict: verify.Fail, text: "postgres-killed on postgres ended at 13.0 s, and nothing was delivered in the 7.0 s",
		},
		"no delivery after the last": {
			edit: func(h *evidence.History) {
				for i := range h.Attempts {
					h.Attempts[i].Stored = h.Attempts[i].DotAt < 20*sec
				}
			}, verdict: verify.Fail, text: "second on kafka",
		},
		"only earlier emails are delivered after the last": {
			edit: func(h *evidence.History) {
				h.Ops = append(h.Ops, evidence.Op{Name: "confirm", Key: "ticket:b1", Call: 30 * sec, Return: 30 * sec, Outcome: evidence.OpOK})
			}, verdict: verify.Fail, text: "emails that were confirmed after it",
		},
		"a process was started again": {
			edit: func(h *evidence.History) {
				h.Processes = append(h.Processes, evidence.Process{Name: "notifyd-1", Event: "started", At: 14 * sec})
			}, verdict: verify.Fail, text: "notifyd-1 was started again at 14.0 s",
		},
		"a process ended by itself": {
			edit: func(h *evidence.History) { h.Processes[4].At = 12 * sec }, verdict: verify.Fail, text: "notifyd-1 ended by itself at 12.0 s",
		},
		"not ready at the end": {
			edit: func(h *evidence.History) { h.Processes = append(h.Processes[:3:3], h.Processes[4:]...) }, verdict: verify.Fail, text: "not ready at the end",
		},
		"never red": {
			edit: func(h *evidence.History) { h.Processes = append(h.Processes[:2:2], h.Processes[3:]...) }, verdict: verify.Fail, text: "every process reported that it was ready during postgres-killed",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := infraRun()
			c.edit(h)
			found := runChecks(h, nil, "faults-under-load", "recovers-without-restart", "readiness-follows-outage")
			if c.verdict == "" {
				require.Empty(t, found)
				return
			}
			require.NotEmpty(t, found)
			require.Equal(t, c.verdict, found[0].Verdict)
			require.Contains(t, found[0].Text, c.text)
		})
	}
}

// A process that a fault is about may end and be started.
func TestAFaultOfAProcessExplainsItsEnd(t *testing.T) {
	t.Parallel()
	h := infraRun()
	h.Faults[0].Processes = []string{"notifyd-1"}
	h.Processes = append(h.Processes,
		evidence.Process{Name: "notifyd-1", Event: "exited", At: 20 * sec}, evidence.Process{Name: "notifyd-1", Event: "started", At: 21 * sec},
		evidence.Process{Name: "notifyd-1", Event: "ready", At: 22 * sec})
	found := runChecks(h, nil, "faults-under-load", "recovers-without-restart", "readiness-follows-outage")
	require.Empty(t, found)
}

// A gap counts to the fault in whose time it lies.
func TestGapsAreMeasured(t *testing.T) {
	t.Parallel()
	var own verify.Figures
	runChecks(infraRun(), &own, "recovers-without-restart")
	first, ok := measurement(&own, "longest gap without a delivery, postgres-killed")
	require.True(t, ok)
	require.InDelta(t, 4.5, first, 0.001, "from the fault to the next delivery")
	second, _ := measurement(&own, "longest gap without a delivery, second")
	require.InDelta(t, 5.5, second, 0.001)
	after, _ := measurement(&own, "first delivery after second")
	require.InDelta(t, 3.5, after, 0.001)
}

func TestDrainedMailsAreTriedOnce(t *testing.T) {
	t.Parallel()
	evaluate := func(attempts ...evidence.Attempt) []verify.Finding {
		return runChecks(&evidence.History{Faults: []evidence.Fault{{Name: faults.DrainedName, Keys: []string{"k1"}}}, Attempts: attempts}, nil, "shutdown-finishes-attempts")
	}
	require.Empty(t, evaluate(evidence.Attempt{Key: "k1"}, evidence.Attempt{Key: "k2"}, evidence.Attempt{Key: "k2"}))
	require.Equal(t, verify.Fail, evaluate(evidence.Attempt{Key: "k1"}, evidence.Attempt{Key: "k1"})[0].Verdict)
	require.Equal(t, verify.Invalid, runChecks(&evidence.History{}, nil, "shutdown-finishes-attempts")[0].Verdict)
}

func TestAttemptThatTimedOutBeforeSIGTERMProvesNothing(t *testing.T) {
	t.Parallel()
	verdict := func(signal int64) verify.Verdict {
		return runChecks(&evidence.History{
			Faults:    []evidence.Fault{{Name: faults.DrainedName, Keys: []string{"k"}}},
			Processes: []evidence.Process{{Event: "terminated", At: signal}},
			Attempts:  []evidence.Attempt{{Key: "k", From: sec}, {Key: "k", From: 20 * sec}},
		}, nil, "shutdown-finishes-attempts")[0].Verdict
	}
	require.Equal(t, verify.Fail, verdict(2*sec))
	require.Equal(t, verify.Invalid, verdict(7*sec))
}

func TestQueueOutlivesItsLeader(t *testing.T) {
	t.Parallel()
	evaluate := func(call, dot int64) []verify.Finding {
		return runChecks(&evidence.History{
			Faults:   []evidence.Fault{{Name: faults.LeaderKilledName, Start: 10 * sec, End: 20 * sec}},
			Ops:      []evidence.Op{{Name: "confirm", Key: "k", Call: call}},
			Attempts: []evidence.Attempt{{Key: "k", Stored: true, DotAt: dot}},
		}, nil, "outlives-leader")
	}
	require.Empty(t, evaluate(11*sec, 12*sec))
	before := evaluate(9*sec, 12*sec)
	require.Equal(t, verify.Fail, before[0].Verdict, "it was with the queue before")
	require.Equal(t, verify.Fail, evaluate(11*sec, 21*sec)[0].Verdict, "it was delivered after")
}
