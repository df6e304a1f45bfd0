package verify_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

func TestOnlyAFaultOfItsOwnMessageOrWorkerExplainsARecovery(t *testing.T) {
	t.Parallel()
	const grace = 30 * time.Second
	stored := func(w *world) *mail { return w.mail("b1").confirmed() }
	queued := func(w *world) *mail {
		m := stored(w)
		m.change(map[string]string{"published_at": m.pg(0)})
		return m
	}
	claimed := func(w *world) *mail { return queued(w).claimed(worker).try(lost250) }
	retrying := func(w *world) *mail { return queued(w).claimed(worker).try(refuse("451 later")).failed() }
	uploaded := func(outcome evidence.OpOutcome) func(*world) *mail {
		return func(w *world) *mail {
			m := w.campaign("spring", evidence.OpUnknown, "c1")[0].arrives()
			w.handOver("spring", outcome, m)
			return m
		}
	}
	restart := func(event string, d time.Duration, names ...string) func(*world) {
		return func(w *world) { w.restarts(event, d, names...) }
	}
	breaking := func(effect evidence.Effect, server evidence.Server, d time.Duration) func(*world) {
		return func(w *world) { w.breaks(effect, server, d) }
	}
	kill, stop := restart("killed", time.Second, "notifyd-1"), restart("terminated", time.Second, "notifyd-1")
	pause := func(d time.Duration) func(*world) {
		return func(w *world) {
			w.process("notifyd-1", "paused")
			w.pass(d).process("notifyd-1", "resumed")
		}
	}
	for _, c := range []struct {
		name      string
		email     func(*world) *mail
		fault     func(*world)
		explained bool
	}{
		{"a kill of its worker", claimed, kill, true},
		{"a kill of another worker", claimed, restart("killed", time.Second, "notifyd-2"), false},
		{"a clean stop of its worker", claimed, stop, false},
		{"a kill before its confirm", stored, kill, true},
		{"a clean stop before its confirm", stored, stop, true},
		{"a kill after its confirm", queued, kill, false},
		{"a clean stop after its confirm", queued, stop, false},
		{"a kill during its retry delay", retrying, kill, false},
		{"a kill during the upload of its campaign", uploaded(evidence.OpUnknown), kill, true},
		{"a kill after that upload", uploaded(evidence.OpOK), kill, false},
		{"no notifyd for a whole grace", queued, restart("terminated", grace, "notifyd-1", "notifyd-2"), true},
		{"no notifyd for half a grace", queued, restart("terminated", grace/2, "notifyd-1", "notifyd-2"), false},
		{"one of two notifyd is away for a whole grace", queued, restart("terminated", grace, "notifyd-1"), false},
		{"a long pause", queued, pause(grace), true},
		{"a short pause", queued, pause(time.Second), false},
		{"it waited for the broker", queued, breaking(evidence.Killed, evidence.RabbitMQ, 20*time.Second), true},
		{"the broker was back long before", queued, breaking(evidence.Killed, evidence.RabbitMQ, time.Second), false},
		{"connections are reset after its confirm", queued, breaking(evidence.Cut, evidence.RabbitMQ, time.Second), false},
		{"connections are reset before its confirm", stored, breaking(evidence.Cut, evidence.RabbitMQ, time.Second), true},
		{"a binding is removed", retrying, breaking(evidence.Changed, evidence.RabbitMQ, time.Second), true},
		{"the response to its claim is lost", claimed, breaking(evidence.AnswerLost, evidence.Postgres, time.Second), true},
		{"the response to another statement is lost", queued, breaking(evidence.AnswerLost, evidence.Postgres, time.Second), false},
		{"a fault of the mail server names it", retrying, func(w *world) {
			w.breaks(evidence.Rejects, evidence.MailServer, time.Second).Keys = []string{"ticket:b1"}
		}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := twoOfEach()
			w.meta.Params[evidence.ParamDrain] = "10s"
			m := c.email(w)
			due := w.pass(time.Second).now
			c.fault(w)
			w.now = max(w.now, due+int64(grace))
			m.change(map[string]string{"rescues": "1"})
			m.claimed(worker).try().sent()
			require.Empty(t, w.rest().findingsOf(t, "sweeper-explained"), "in a run of an earlier release, any of these faults explains it")
			w.meta.Params[evidence.ParamSweepGrace] = grace.String()
			require.Equal(t, c.explained, w.findingsOf(t, "sweeper-explained") == nil)
		})
	}
}

func TestOnlyTheGraceOfItsOwnLaneExplainsARecovery(t *testing.T) {
	t.Parallel()
	ticket := func(w *world) *mail { return w.mail("b1").confirmed() }
	marketing := func(w *world) *mail { return w.campaign("spring", evidence.OpOK, "c1")[0].arrives() }
	for name, c := range map[string]struct {
		email     func(*world) *mail
		down      time.Duration
		explained bool
	}{
		"a ticket, after its grace":             {ticket, 10 * time.Second, true},
		"a ticket, after less":                  {ticket, 4 * time.Second, false},
		"marketing, after the grace of tickets": {marketing, 10 * time.Second, false},
		"marketing, after its own":              {marketing, 30 * time.Second, true},
	} {
		w := twoOfEach()
		w.meta.Params[evidence.ParamDrain] = "10s"
		w.meta.Params[evidence.ParamSweepGrace] = "30s"
		w.meta.Params[evidence.ParamTicketSweepGrace] = "8s"
		m := c.email(w)
		m.change(map[string]string{"published_at": m.pg(0)})
		w.pass(time.Second).restarts("terminated", c.down, "notifyd-1", "notifyd-2")
		m.change(map[string]string{"rescues": "1"})
		m.claimed(worker).try().sent()
		require.Equal(t, c.explained, w.rest().findingsOf(t, "sweeper-explained") == nil, name)
	}
}

func TestACleanStopExplainsNoLostAlert(t *testing.T) {
	t.Parallel()
	for event, explained := range map[string]bool{"killed": true, "terminated": false} {
		w := twoOfEach()
		w.meta.Params[evidence.ParamDrain] = "10s"
		w.meta.Params[evidence.ParamSweepGrace] = "10s"
		w.restarts(event, time.Second, "notifyd-1")
		w.rest().final.Counters[`sweeper_rescues_total{cause="dead-unstamped"}`] = 1
		require.Equal(t, explained, w.findingsOf(t, "sweeper-explained") == nil, event)
	}
}
