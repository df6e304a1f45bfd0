package scenariocheck

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// down is a history of two emails with the given number of attempts each.
func down(cpu float64, deliveries float64, attempts ...int) *evidence.History {
	h := &evidence.History{
		Meta: &evidence.Meta{Scenario: "smtp-rejects-all", MaxAttempts: 4},
		Final: &evidence.Final{
			Usage: map[string]evidence.Usage{"notifyd-1": {CPUSeconds: cpu, WallSeconds: 100}},
			Counters: map[string]float64{
				`notifyd_deliveries_total{lane="ticket",redelivered="false"}`: deliveries,
				`notifyd_deliveries_total{lane="ticket",redelivered="true"}`:  0,
			},
		},
	}
	for i, n := range attempts {
		key := fmt.Sprintf("ticket:%d", i)
		h.Ops = append(h.Ops, evidence.Op{Name: "confirm", Key: key, Outcome: evidence.OpOK})
		h.Final.Rows = append(h.Final.Rows, evidence.MailState{Key: key})
		for range n {
			h.Attempts = append(h.Attempts, evidence.Attempt{Key: key})
		}
	}
	return h
}

// renamed gives the measured process another name.
func renamed(h *evidence.History, name string) *evidence.History {
	h.Final.Usage = map[string]evidence.Usage{name: h.Final.Usage["notifyd-1"]}
	return h
}

// replaced lets the mail service end and start again in the faults phase.
func replaced(h *evidence.History) *evidence.History {
	h.Phases = []evidence.Phase{{Name: "faults", At: 10}, {Name: "heal", At: 20}, {Name: "evaluate", At: 30}}
	h.Processes = []evidence.Process{{Name: "notifyd-1", Event: "exited", At: 15}, {Name: "notifyd-1", Event: "started", At: 16}}
	return h
}

func TestSMTPDownIsEvaluatedByAttemptsCPUAndDeliveries(t *testing.T) {
	t.Parallel()
	idle := func(v float64) verify.Figures {
		return verify.Figures{Measured: []verify.Measurement{{Name: IdleCPU, Value: v, Unit: "%"}}}
	}
	for _, c := range []struct {
		name    string
		h       *evidence.History
		own     verify.Figures
		verdict verify.Verdict
		says    string
	}{
		{"as configured", down(12, 8, 4, 4), idle(1), verify.Pass, ""},
		{"one attempt too many", down(12, 9, 4, 5), idle(1), verify.Fail, "the server saw 5 attempts, 4 are configured"},
		{"given up early", down(12, 7, 4, 3), idle(1), verify.Fail, "the server saw 3 attempts"},
		{"hot loop by CPU", down(31, 8, 4, 4), idle(1), verify.Fail, "31.0 % of a core"},
		{"hot loop by deliveries", down(12, 800, 4, 4), idle(1), verify.Fail, "800 messages for 8 attempts"},
		{"machine too slow to tell", down(40, 8, 4, 4), idle(35), verify.Invalid, "when idle"},
		{"idle never measured", down(12, 8, 4, 4), verify.Figures{}, verify.Invalid, "not measured"},
		{"only another service measured", renamed(down(12, 8, 4, 4), "bookingd-1"), idle(1), verify.Invalid, "not measured"},
		{"died and was replaced", replaced(down(1, 8, 4, 4)), idle(1), verify.Invalid, "not measured"},
		{"nothing counted", down(12, 0, 4, 4), idle(1), verify.Invalid, "counted no deliveries"},
	} {
		found := runChecks(c.h, &c.own, "exact-attempts", NoHotLoop)
		got := verify.Pass
		for _, f := range found {
			got = verify.Worse(got, f.Verdict)
			require.Contains(t, f.Text, c.says, c.name)
		}
		require.Equal(t, c.verdict, got, c.name)
	}
}
