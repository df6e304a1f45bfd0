package verify_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// A reminder is due in second 60, and is claimed after second 120, when its cancellation has just reached Kafka.
func TestACancellationCountsFromItsAnswerIfOnlyAnOutageOfKafkaHeldIt(t *testing.T) {
	t.Parallel()
	const second = time.Second
	restart := func(name string) func(*world) { return func(w *world) { w.restarts("terminated", second, name) } }
	for _, c := range []struct {
		name          string
		answeredAfter time.Duration
		meanwhile     func(*world)
		alter         func(*evidence.Fault)
		saved, fails  bool
	}{
		{name: "Kafka is silent", fails: true},
		{name: "Kafka is dead", alter: func(f *evidence.Fault) { f.Effect = evidence.Killed }, fails: true},
		{name: "the answer came 6 s before", answeredAfter: 54 * second, fails: true},
		{name: "the mail server fails too", meanwhile: func(w *world) { w.breaks(evidence.Down, evidence.MailServer, second) }, fails: true},
		{name: "the answer came 4 s before", answeredAfter: 56 * second},
		{name: "a saved run", saved: true},
		{name: "Kafka only rejects records", alter: func(f *evidence.Fault) { f.Effect = evidence.Rejects }},
		{name: "only bookingd lacks Kafka", alter: func(f *evidence.Fault) { f.Processes = []string{"bookingd-1"} }},
		{name: "the outage is too short to notice", alter: func(f *evidence.Fault) { f.End = f.Start + int64(4*second) }},
		{name: "the outage began after the answer", alter: func(f *evidence.Fault) { f.Start += int64(30 * second) }},
		{name: "Postgres fails too", meanwhile: func(w *world) { w.breaks(evidence.Stalled, evidence.Postgres, second) }},
		{name: "a partition fails too", meanwhile: func(w *world) { w.breaks(evidence.Rejects, evidence.Kafka, second) }},
		{name: "a bookingd restarts", meanwhile: restart("bookingd-1")},
		{name: "a notifyd restarts", meanwhile: restart("notifyd-2")},
		{name: "a bookingd stays dead", meanwhile: func(w *world) { w.process("bookingd-1", "killed") }},
		{name: "a notifyd is added", meanwhile: func(w *world) { w.process("notifyd-3", "started") }},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := twoOfEach()
			if !c.saved {
				w.meta.Params[evidence.ParamAwaitsKafka] = "true"
			}
			ticket := w.mail("b1").delivered()
			reminder := ticket.reminder(false)
			began := w.now
			ticket.after(c.answeredAfter).op("cancel", evidence.OpOK)
			if c.meanwhile != nil {
				c.meanwhile(w)
			}
			outage := w.breaks(evidence.Stalled, evidence.Kafka, 2*time.Minute)
			outage.Start = began
			if c.alter != nil {
				c.alter(outage)
			}
			ticket.cancelPublished()
			reminder.claimed(worker).try().sent()
			found := w.rest().findingsOf(t, "cancel-beats-schedule")
			if !c.fails {
				require.Empty(t, found)
				return
			}
			require.Len(t, found, 1)
			require.Equal(t, []any{verify.Fail, true, reminder.key}, []any{found[0].Verdict, found[0].Limit, found[0].Key})
		})
	}
}

// 20 reminders are requested 20 s after a short fault, or later.
func TestTheTimeLimitOfRemindersAllowsTheirWaitForTheRelay(t *testing.T) {
	t.Parallel()
	const second = time.Second
	silence := func(w *world) { w.breaks(evidence.Stalled, evidence.Kafka, 6*second) }
	for _, c := range []struct {
		name                   string
		before                 func(*world)
		late                   time.Duration
		urgent, saved, allowed bool
	}{
		{name: "Kafka was silent", before: silence, late: 55 * second, allowed: true},
		{name: "a notifyd was paused", before: func(w *world) { w.breaks(evidence.Paused, "", 6*second) }, late: 55 * second, allowed: true},
		{name: "they wait for too long", before: silence, late: 80 * second},
		{name: "they are urgent", before: silence, late: 55 * second, urgent: true},
		{name: "a saved run", before: silence, late: 55 * second, saved: true},
		{name: "the outage is long over", before: func(w *world) { silence(w); w.pass(5 * time.Minute) }, late: 55 * second},
		{name: "a start after an outage", late: 55 * second, allowed: true, before: func(w *world) {
			silence(w)
			w.restarts("terminated", 5*time.Minute, "notifyd-1", "notifyd-2")
		}},
		{name: "a start without an outage", before: func(w *world) { w.restarts("terminated", second, "notifyd-1") }, late: 55 * second},
		{name: "a rebalance", before: func(w *world) { w.breaks(evidence.Changed, evidence.Kafka, 6*second) }, late: 55 * second},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := twoOfEach()
			w.meta.Params[evidence.ParamAwaitsEvents] = "true"
			if !c.saved {
				w.meta.Params[evidence.ParamAwaitsKafka] = "true"
			}
			c.before(w)
			due := w.pass(20 * second).wall().Add(second)
			var reminders []*mail
			for i := range 20 {
				reminders = append(reminders, w.asked(simName(i), evidence.Terms{SendAfter: due, Urgent: c.urgent}))
			}
			w.pass(second + c.late)
			for _, m := range reminders {
				m.claimed(worker).try().sent()
			}
			require.Equal(t, c.allowed, w.rest().findingsOf(t, "on-time") == nil)
		})
	}
}
