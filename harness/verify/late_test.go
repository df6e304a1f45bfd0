package verify_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// Three in thirty tickets wait 6 s.
func TestTicketLimitBesideOtherVariants(t *testing.T) {
	t.Parallel()
	evaluate := func(format string, during, afterwards int) verify.Result {
		w := newWorld("at-least-once", "plain")
		w.meta.Params[verify.ParamFormat] = format
		beside := func(n int) {
			w.add(evidence.Record{T: w.now, Kind: evidence.KindMachine, Machine: &evidence.Machine{Seconds: 1, Cores: 2, Own: 2, Beside: n}})
		}
		for i := range 30 {
			m := w.mail(simName(i)).confirmed()
			if i%10 == 0 {
				w.pass(6 * time.Second)
				beside(during)
			}
			m.claimed("notifyd-1.w1").try().sent()
		}
		w.pass(time.Minute)
		beside(afterwards)
		return w.rest().evaluate()
	}
	requirePass(t, evaluate("", 1, 0)) // a saved run of an earlier release keeps its verdict
	require.Equal(t, verify.Invalid, evaluate("3", 1, 0).Verdict, "it must run again alone")
	require.Equal(t, verify.Fail, evaluate("3", 0, 0).Verdict, "it ran alone")
	require.Equal(t, verify.Fail, evaluate("3", 0, 1).Verdict, "the other variant ran afterwards")
}

// A limit that was missed between second 10 and 20, on two cores.
func TestOnlyOtherProgramsExcuseAMissedLimit(t *testing.T) {
	t.Parallel()
	const second = int64(time.Second)
	busy := func(from, to int64, own, others float64) (all []evidence.Machine) {
		for at := from + 1; at <= to; at++ {
			all = append(all, evidence.Machine{At: at * second, Seconds: 1, Cores: 2, Own: own, Others: others})
		}
		return all
	}
	for name, c := range map[string]struct {
		machine []evidence.Machine
		want    verify.Verdict
	}{
		"other programs":                    {busy(0, 30, 0.4, 1.6), verify.Invalid},
		"the system wastes the CPU itself":  {busy(0, 30, 1.6, 0.4), verify.Fail},
		"an idle machine":                   {busy(0, 30, 0.1, 0), verify.Fail},
		"other programs until it began":     {append(busy(0, 10, 0.2, 1.8), busy(10, 30, 0.2, 0)...), verify.Invalid},
		"other programs, but long before":   {append(busy(-30, 0, 0.2, 1.8), busy(0, 30, 0.2, 0)...), verify.Fail},
		"other programs, but afterwards":    {append(busy(0, 20, 0.2, 0), busy(20, 30, 0.2, 1.8)...), verify.Fail},
		"hardly measured in this very time": {busy(0, 12, 0.2, 1.8), verify.Fail},
		"not measured":                      {nil, verify.Fail},
	} {
		v, why := verify.MissedLimit(&evidence.History{Machine: c.machine}, 10*second, 20*second)
		require.Equal(t, c.want, v, name)
		require.Equal(t, c.want == verify.Invalid, why != "", name)
	}
	v, why := verify.MissedLimit(&evidence.History{Machine: busy(0, 30, 1.9, 0.1)}, 10*second, 20*second)
	require.Equal(t, verify.Fail, v)
	require.Contains(t, why, "95 %", "the report must say that the run had no CPU time left")
}

// Thirty emails are due again after a second, and a server stands still.
func TestRetriesThatWaitForAServer(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		server  string
		stall   time.Duration
		excused bool
	}{
		{"Postgres", 5 * time.Second, true},
		{"RabbitMQ", 5 * time.Second, true},
		{"Postgres", 500 * time.Millisecond, false}, // over before they are due
		{"RabbitMQ", 500 * time.Millisecond, false},
		{"Kafka", 5 * time.Second, false}, // a retry does not need it
	} {
		w := newWorld("at-most-once", "plain")
		all := make([]*mail, 30)
		for i := range all {
			m := w.mail(simName(i)).confirmed().claimed("notifyd-1.w1").try(refuse("451 later"))
			all[i] = m.settled("FAILED", map[string]string{"unsettled": "0", "next_attempt_at": m.pg(time.Second)})
		}
		w.pass(tc.stall)
		w.fault("stalled", "connections to "+tc.server, tc.stall)
		w.pass(5*time.Second - tc.stall)
		for _, m := range all {
			m.claimed("notifyd-1.w1").try().sent()
		}
		if res := w.rest().evaluate(); tc.excused {
			requirePass(t, res)
		} else {
			require.Equal(t, []string{"on-time"}, foundBy(res), "%+v", tc)
		}
	}
}

// Another email to its domain gets its reply after 1.5 s.
func TestPostponedBecauseOfASlowReply(t *testing.T) {
	t.Parallel()
	for wait, found := range map[time.Duration]bool{4 * time.Second: false, time.Minute: true} {
		w := newWorld("at-least-once", "plain")
		w.mail("b0").delivered()
		slow := w.mail("b1").confirmed().claimed("notifyd-1.w2").try(func(a *evidence.Attempt) {
			a.Fault, a.To = "dot:delay", a.From+int64(1500*time.Millisecond)
		})
		w.pass(1200 * time.Millisecond)
		m := w.mail("b2").confirmed().claimed("notifyd-1.w1").spared(wait)
		w.pass(500 * time.Millisecond)
		slow.sent()
		w.pass(wait)
		m.claimed("notifyd-1.w1").try().sent()
		if res := w.rest().evaluate(); found {
			require.Equal(t, []string{"retry-discipline"}, foundBy(res))
		} else {
			requirePass(t, res)
		}
	}
}

func TestClaimedAMinuteAfterItsCancel(t *testing.T) {
	t.Parallel()
	for target, found := range map[string]bool{"": true, "smtp server": true, "kafka": false} {
		w := newWorld("at-most-once", "plain")
		w.mail("b0").delivered()
		m := w.mail("b1").confirmed()
		m.op("cancel", evidence.OpOK)
		w.pass(time.Minute)
		if target != "" {
			w.fault("a fault", target, time.Minute)
		}
		m.claimed("notifyd-1.w1").try().sent()
		if res := w.rest().evaluate(); found {
			require.Equal(t, []string{"cancel-is-honoured"}, foundBy(res), target)
		} else {
			requirePass(t, res)
		}
	}
}

// The bridge has a backlog of a minute: the cancel waits in it behind its confirmation.
func TestCancelBehindALateConfirmation(t *testing.T) {
	t.Parallel()
	w := newWorld("at-most-once", "plain")
	w.mail("b0").delivered()
	m := w.mail("b1")
	m.op("confirm", evidence.OpOK)
	m.relayed().op("cancel", evidence.OpOK)
	w.pass(time.Minute)
	m.arrives().claimed("notifyd-1.w1").try().sent()
	requirePass(t, w.rest().evaluate())
}

func TestInASavedRunARepeatAfterTheRelaysTimeoutIsAMissedLimit(t *testing.T) {
	t.Parallel()
	verdict := func(gap time.Duration, others float64) verify.Verdict {
		w := newWorld("at-least-once", "plain").ofEarlierRelease()
		w.mail(simName(0)).delivered().topic = 2
		w.pass(time.Minute)
		w.add(evidence.Record{T: w.now, Kind: evidence.KindMachine, Machine: &evidence.Machine{Seconds: 120, Cores: 2, Others: 120 * others}})
		w.rest()
		w.final.Topic[1].Producer = ""
		w.final.Topic[1].Time = w.final.Topic[1].Time.Add(gap)
		return w.evaluate().Verdict
	}
	require.Equal(t, verify.Invalid, verdict(10*time.Second, 1.8), "other programs kept the relay from marking it")
	require.Equal(t, verify.Fail, verdict(10*time.Second, 0), "an idle machine")
	require.Equal(t, verify.Fail, verdict(time.Second, 1.8), "too soon for a timeout")
}

func TestInASavedRunABusyMachineExplainsARepeatedEventOnlyUnderShortTimers(t *testing.T) {
	t.Parallel()
	evaluate := func(shortTimers string, others float64) verify.Verdict {
		w := newWorld("at-least-once", "plain").ofEarlierRelease()
		w.meta.Params[evidence.ParamShortTimers] = shortTimers
		w.pass(10 * time.Second)
		published := w.wall()
		w.mail("b1").delivered().topic = 2
		w.add(evidence.Record{T: w.now, Kind: evidence.KindMachine, Machine: &evidence.Machine{Seconds: 10, Cores: 2, Own: 0.1, Others: others}})
		w.rest()
		w.final.Topic[1].Producer = ""
		w.final.Topic[0].Time, w.final.Topic[1].Time = published, published
		return w.evaluate().Verdict
	}
	require.Equal(t, verify.Invalid, evaluate("true", 18))
	require.Equal(t, verify.Fail, evaluate("true", 0))
	require.Equal(t, verify.Fail, evaluate("", 18))
}
