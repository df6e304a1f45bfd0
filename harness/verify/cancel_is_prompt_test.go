package verify_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

// findingsOf evaluates the world by one check.
func (w *world) findingsOf(t *testing.T, check string) []verify.Finding {
	t.Helper()
	h := w.history()
	for _, c := range verify.Checks() {
		if c.Name == check {
			outcome := c.Evaluate(verify.NewEvidence(h, verify.DefaultColumns()), &verify.Figures{})
			require.Empty(t, outcome.Skipped)
			return outcome.Findings
		}
	}
	require.FailNow(t, "no such check", check)
	return nil
}

// twoOfEach starts two processes of each service, and lets notifyd send an email.
func twoOfEach() *world {
	w := newWorld("at-least-once", "plain")
	for _, name := range []string{"bookingd-1", "bookingd-2", "notifyd-1", "notifyd-2"} {
		w.process(name, "started")
		w.process(name, "ready")
	}
	w.mail("first").delivered()
	return w
}

// breaks lets a server have a fault for d.
func (w *world) breaks(effect evidence.Effect, server evidence.Server, d time.Duration) *evidence.Fault {
	f := w.pass(d).fault("broken", string(server), d)
	f.Harm = evidence.Breaking(effect, server)
	return f
}

// restarts ends the processes with an event, and has them ready again after d.
func (w *world) restarts(event string, d time.Duration, names ...string) {
	for _, name := range names {
		w.process(name, event)
		if event == "terminated" {
			w.process(name, "exited")
			w.records[len(w.records)-1].Process.Detail = "exit status 0"
		}
	}
	w.pass(d)
	for _, name := range names {
		w.process(name, "started")
		w.process(name, "ready")
	}
}

// cancelPublished lets the relay put the booking's cancellation into Kafka now.
func (m *mail) cancelPublished() {
	w, id := m.w, "cancel-"+m.booking
	w.step()
	w.add(evidence.Record{T: w.now, Kind: evidence.KindChange, Change: &evidence.Change{
		Database: "booking", Table: "public.outbox", Op: "UPDATE", Order: w.next("booking"), CommitAt: w.wall(),
		New: map[string]string{"event_id": id, "published_at": m.pg(0)},
	}})
	w.final.Topic = append(w.final.Topic, evidence.TopicRecord{Offset: 1 << 20, EventID: id, Key: m.key, Type: "BookingCancelled", Time: w.wall()})
}

func TestOnlyAnObstacleOnItsWayExcusesALateCancellation(t *testing.T) {
	t.Parallel()
	const second = time.Second
	for _, c := range []struct {
		name     string
		inOutbox bool // the relay publishes the cancellation only after the obstacle
		obstacle func(w *world)
		allowed  time.Duration // after the obstacle
	}{
		{name: "none", obstacle: func(*world) {}, allowed: 15 * second},
		{name: "the mail server is down", obstacle: func(w *world) { w.breaks(evidence.Down, evidence.MailServer, 10*second) }, allowed: 5 * second},
		{name: "Postgres stalls", obstacle: func(w *world) { w.breaks(evidence.Stalled, evidence.Postgres, time.Minute) }, allowed: 25 * second},
		{name: "a rebalance", obstacle: func(w *world) { w.breaks(evidence.Changed, evidence.Kafka, time.Minute) }, allowed: 35 * second},
		{name: "a queue is stopped", obstacle: func(w *world) { w.breaks(evidence.Stalled, evidence.RabbitMQ, time.Minute) }, allowed: 45 * second},
		{name: "an outage begins late", obstacle: func(w *world) { w.pass(10*second).breaks(evidence.Stalled, evidence.Postgres, time.Minute) }, allowed: 15 * second},
		{name: "a notifyd restarts", obstacle: func(w *world) { w.restarts("killed", 3*second, "notifyd-1") }, allowed: 21 * second},
		{name: "it restarts, and never gets ready", obstacle: func(w *world) { w.process("notifyd-1", "killed"); w.process("notifyd-1", "started") }, allowed: 26 * second},
		{name: "a notifyd stays dead, and the other takes over", obstacle: func(w *world) { w.process("notifyd-1", "killed") }, allowed: 66 * second},
		{name: "no notifyd runs", obstacle: func(w *world) { w.restarts("terminated", 2*time.Minute, "notifyd-1", "notifyd-2") }, allowed: 21 * second},
		{name: "no relay runs", inOutbox: true, obstacle: func(w *world) { w.restarts("killed", time.Minute, "bookingd-1", "bookingd-2") }, allowed: 15 * second},
		{name: "no relay runs, but the event is in Kafka", obstacle: func(w *world) { w.restarts("killed", 10*second, "bookingd-1", "bookingd-2") }, allowed: 5 * second},
	} {
		for _, beyond := range []time.Duration{-second, second} {
			t.Run(fmt.Sprint(c.name, "/", beyond), func(t *testing.T) {
				t.Parallel()
				w := twoOfEach()
				m := w.mail("b1").confirmed()
				m.op("cancel", evidence.OpOK)
				if !c.inOutbox {
					m.cancelPublished()
				}
				c.obstacle(w)
				if c.inOutbox {
					m.cancelPublished()
				}
				m.after(c.allowed + beyond).claimed(worker).try().sent()
				found := w.rest().findingsOf(t, "cancel-is-prompt")
				if beyond < 0 {
					require.Empty(t, found)
					return
				}
				require.Len(t, found, 1)
				require.Equal(t, []any{verify.Fail, true, m.key}, []any{found[0].Verdict, found[0].Limit, found[0].Key})
			})
		}
	}
}

func TestAnUrgentMessageMayPassItsCancellation(t *testing.T) {
	t.Parallel()
	for _, urgent := range []bool{false, true} {
		w := twoOfEach()
		m := w.asked("code", evidence.Terms{Urgent: urgent})
		m.op("cancel", evidence.OpOK).Terms.Way = evidence.ByKafka
		m.after(time.Minute).claimed(worker).try().sent()
		require.Equal(t, urgent, w.rest().findingsOf(t, "cancel-is-prompt") == nil)
	}
}

// The cancellation follows a backlog, and the ticket is claimed 30 s after it.
func TestABacklogExcusesALateCancellationUnlessTheTicketHasPassedIt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, kind      string
		events          int
		passed, excused bool
	}{
		{name: "a long backlog", kind: "BookingCancelled", events: 20_000, excused: true},
		{name: "a short backlog", kind: "BookingCancelled", events: 5_000},
		{name: "the ticket has passed it", kind: "BookingCancelled", events: 20_000, passed: true},
		{name: "it has outgrown the memory since", kind: "BookingConfirmed", events: 20_000, passed: true, excused: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := twoOfEach()
			for i := range c.events {
				w.final.Topic = append(w.final.Topic, evidence.TopicRecord{Offset: int64(i), Key: "ticket:" + simName(i), Type: c.kind, Time: w.wall()})
			}
			storeBacklog := func() {
				for i := range 600 {
					w.mail(simName(i)).change(map[string]string{"status": "CANCELLED"})
				}
			}
			if !c.passed {
				storeBacklog()
			}
			m := w.mail("b1").confirmed()
			m.op("cancel", evidence.OpOK)
			m.cancelPublished()
			if c.passed {
				storeBacklog()
			}
			m.after(30 * time.Second).claimed(worker).try().sent()
			require.Equal(t, c.excused, w.rest().findingsOf(t, "cancel-is-prompt") == nil)
		})
	}
}

// reminder is due in a minute, and a cancellation of the booking stops it.
func (m *mail) reminder(urgent bool) *mail {
	return m.w.asked("reminder", evidence.Terms{Urgent: urgent, Reminds: m.key, SendAfter: m.w.wall().Add(time.Minute)})
}

func TestNoReminderMayPassItsCancellationInKafka(t *testing.T) {
	t.Parallel()
	const outage = 2 * time.Minute
	breaking := func(effect evidence.Effect, server evidence.Server) func(*world) {
		return func(w *world) { w.breaks(effect, server, outage) }
	}
	for _, c := range []struct {
		name            string
		inKafkaAfter    time.Duration
		obstacle        func(w *world)
		urgent, excused bool
		saved           bool // by a release that excused a silent Kafka
	}{
		{name: "a queue is stopped", obstacle: breaking(evidence.Stalled, evidence.RabbitMQ)},
		{name: "a row is locked", obstacle: breaking(evidence.Rejects, evidence.Postgres)},
		{name: "a rebalance", obstacle: breaking(evidence.Changed, evidence.Kafka)},
		{name: "an instance is dead", obstacle: func(w *world) { w.restarts("killed", outage, "notifyd-2") }},
		{name: "Kafka was silent long before in a saved run", saved: true, obstacle: func(w *world) { w.breaks(evidence.Stalled, evidence.Kafka, time.Second); w.pass(outage) }},
		{name: "it was in Kafka 6 s before", inKafkaAfter: 54 * time.Second, obstacle: breaking(evidence.Stalled, evidence.RabbitMQ)},
		{name: "it was in Kafka 4 s before", inKafkaAfter: 56 * time.Second, obstacle: breaking(evidence.Stalled, evidence.RabbitMQ), excused: true},
		{name: "Kafka is silent", obstacle: breaking(evidence.Stalled, evidence.Kafka)},
		{name: "Kafka is dead", obstacle: breaking(evidence.Killed, evidence.Kafka)},
		{name: "Kafka is silent in a saved run", saved: true, obstacle: breaking(evidence.Stalled, evidence.Kafka), excused: true},
		{name: "it is urgent", urgent: true, obstacle: breaking(evidence.Stalled, evidence.RabbitMQ), excused: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := twoOfEach()
			if !c.saved {
				w.meta.Params[evidence.ParamAwaitsKafka] = "true"
			}
			ticket := w.mail("b1").delivered()
			reminder := ticket.reminder(c.urgent)
			ticket.op("cancel", evidence.OpOK)
			ticket.after(c.inKafkaAfter).cancelPublished()
			c.obstacle(w)
			reminder.claimed(worker).try().sent()
			found := w.rest().findingsOf(t, "cancel-beats-schedule")
			if c.excused {
				require.Empty(t, found)
				return
			}
			require.Len(t, found, 1)
			require.Equal(t, []any{verify.Fail, false, reminder.key}, []any{found[0].Verdict, found[0].Limit, found[0].Key})
		})
	}
}

// 20 reminders are claimed 20 s after they fell due.
func TestTheTimeLimitOfRemindersAllowsTheirWaitForABacklog(t *testing.T) {
	t.Parallel()
	for events, allowed := range map[int]bool{10_000: true, 1_000: false} {
		w := twoOfEach()
		w.meta.Params[evidence.ParamAwaitsEvents] = "true"
		due := w.wall().Add(time.Second)
		var reminders []*mail
		for i := range 20 {
			reminders = append(reminders, w.asked(simName(i), evidence.Terms{SendAfter: due}))
		}
		for range events {
			w.final.Topic = append(w.final.Topic, evidence.TopicRecord{Time: due.Add(-time.Millisecond)})
		}
		w.pass(21 * time.Second)
		for _, m := range reminders {
			m.claimed(worker).try().sent()
		}
		require.Equal(t, allowed, w.rest().findingsOf(t, "on-time") == nil, "behind %d events", events)
	}
}
