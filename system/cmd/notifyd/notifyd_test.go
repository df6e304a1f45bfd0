package main

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/harness/infra"
	"mailproof/harness/infra/rabbitmq"
	"mailproof/system/contract"
)

func TestOneEventIsOneMail(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	n := p.start(nil)
	p.produce(p.confirmed("b1"))
	require.Equal(t, 1, p.awaitState("ticket:b1", "SENT").Attempts)

	mails := p.mail.LedgerSince(0)
	require.Len(t, mails, 1)
	require.True(t, mails[0].Stored)
	require.Equal(t, "ticket:b1", mails[0].Key)
	require.Equal(t, "b1@example.test", mails[0].Recipient)
	require.Contains(t, mails[0].Client, "notifyd-1.")
	p.awaitEmpty(0)
	queues := p.queues()
	for _, q := range []string{contract.QueueTicket, contract.QueueMarketing, contract.QueueDLQ} {
		require.Equal(t, "quorum", queues[q].Type, q)
	}

	status, body := n.get("/readyz")
	require.Equal(t, 200, status, body)
	_, metrics := n.get("/metrics")
	require.Contains(t, metrics, `notifyd_sends_total{lane="ticket",outcome="accepted"} 1`)
	require.Contains(t, metrics, `notifyd_acks_total{lane="ticket",result="ok"} 1`)

	sent := n.await("sent")
	require.Equal(t, "ticket:b1", sent["dedupe_key"])
	require.NotEmpty(t, sent["event_id"])
	require.NotEmpty(t, sent["provider_id"])
	require.EqualValues(t, 1, sent["attempts"])
	require.NotContains(t, n.text(), "b1@example.test", "recipients are masked")
	require.NotContains(t, n.text(), "NOT JSON")

	require.NoError(t, n.cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(t, n.awaitExit())
	n.await("stopped")
}

// Events that call for no email of their own, and those behind them: AC1, the event five
// times, and the same intent under another event id; a cancellation before its booking; an
// event that is too old; and records that no database row or AMQP frame can hold, which are
// parked.
func TestUnusualEvents(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	p.start(nil)
	e := p.confirmed("b1")
	other := p.confirmed("b1")
	cancel := p.confirmed("b3")
	cancel.EventType = contract.BookingCancelled
	stale := p.confirmed("b4")
	stale.OccurredAt = time.Now().Add(-25 * time.Hour)
	p.produce(e, e, e, other, e, e, p.confirmed("b2"), cancel, p.confirmed("b3"), stale, p.confirmed("b5"))
	for booking, status := range map[string]string{"b1": "SENT", "b2": "SENT", "b3": "CANCELLED", "b4": "EXPIRED", "b5": "SENT"} {
		p.awaitState("ticket:"+booking, status)
	}
	p.awaitEmpty(0)
	require.Equal(t, 1, p.mail.Verdict("ticket:b1").Copies)
	require.Len(t, p.mail.LedgerSince(0), 3)
	require.Equal(t, 5, p.count("SELECT count(*) FROM notifications"))
	require.Equal(t, 1, p.count("SELECT count(*) FROM alerts WHERE kind = 'mail-expired'"))

	key, event, cancelled := p.confirmed("b6"), p.confirmed("b7"), p.confirmed("b8")
	key.DedupeKey = random(8000)
	event.EventID = random(200_000)
	cancelled.EventType, cancelled.BookingID = contract.BookingCancelled, random(8000)
	p.produce(key, event, cancelled)
	p.sendOthers()
	require.Equal(t, 3, p.count("SELECT count(*) FROM parked_events"))
}

// random returns text that Postgres cannot compress below the limit of an index row.
func random(bytes int) string {
	b := make([]byte, bytes/2)
	_, _ = rand.Read(b) // never fails
	return hex.EncodeToString(b)
}

// M6-11, AC4: 451 for every attempt → exactly N tries at growing delays, DLQ holds
// one message, DEAD, an alert.
func TestTransientFailureEndsInTheDLQ(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{Rules: []smtp.Rule{smtp.On(smtp.StageRcpt, smtp.Reply).Code(451).To("b1@*").Rule()}})
	n := p.start(nil)
	p.produce(p.confirmed("b1"))
	require.Equal(t, 4, p.awaitState("ticket:b1", "DEAD").Attempts)
	p.awaitEmpty(1)

	tries := p.mail.LedgerSince(0)
	require.Len(t, tries, 4)
	for i, delay := range []time.Duration{200 * time.Millisecond, 400 * time.Millisecond, 800 * time.Millisecond} {
		// From the end of an attempt to the beginning of the next; how much longer it
		// takes depends on the machine.
		gap := time.Duration(tries[i+1].From - tries[i].To)
		require.GreaterOrEqual(t, gap, delay, "try %d came before its time", i+2)
	}
	require.True(t, p.awaitState("ticket:b1", "DEAD").DLQPublished)
	require.Equal(t, 1, p.count("SELECT count(*) FROM alerts WHERE kind = 'mail-dead' AND dedupe_key = 'ticket:b1'"))
	_, list := n.get("/admin/dlq")
	var dead []map[string]any
	require.NoError(t, json.Unmarshal([]byte(list), &dead))
	require.Len(t, dead, 1)
	require.Equal(t, "ticket:b1", dead[0]["dedupe_key"])
	require.NotContains(t, list, "b1@example.test")
}

// Postgres and RabbitMQ are killed under load, one after the other: nothing is
// lost, nothing is sent without need, readiness says so meanwhile.
func TestDependenciesBecomeUnavailable(t *testing.T) {
	p := newPlace(t, smtp.Options{})
	n := p.start(nil)
	stack := servers.Stack(t)
	// RabbitMQ writes a new queue's name to disk about a second late. A kill before that leaves the queue without
	// a leader until an operator deletes it: see "One queue does not work" in the runbooks.
	cluster := stack.RabbitMQ().(*rabbitmq.Cluster)
	_, err := cluster.Ctl(t.Context(), cluster.Members[0], "eval", "lists:foreach(fun dets:sync/1, dets:all()).")
	require.NoError(t, err)
	const each = 40
	for round, node := range []infra.Node{stack.Postgres(), stack.RabbitMQ().Nodes()[0]} {
		for i := range each / 2 {
			p.produce(p.confirmed(fmt.Sprintf("b%d-%d", round, i)))
		}
		require.NoError(t, node.Kill(t.Context()))
		p.eventually("readiness names the server, and fails only for Postgres", func() (bool, string) {
			status, body := n.get("/readyz")
			if node == stack.Postgres() {
				return status == 503 && !strings.Contains(body, `"database":"ok"`), body
			}
			return status == 200 && !strings.Contains(body, `"publisher":"ok"`), body
		})
		for i := range each / 2 {
			p.produce(p.confirmed(fmt.Sprintf("b%d-%d", round, each/2+i)))
		}
		require.NoError(t, node.Restart(t.Context()))
		p.eventually("all are sent", func() (bool, string) {
			var sent, all int
			err := p.pool.QueryRow(t.Context(), "SELECT count(*) FILTER (WHERE status = 'SENT'), count(*) FROM notifications").Scan(&sent, &all)
			return err == nil && sent == each*(round+1), fmt.Sprintf("%d of %d, %v", sent, all, err)
		})
		p.eventually("every check passes", n.passesEveryCheck)
	}
	p.awaitEmpty(0)
	for _, v := range p.mail.Verdicts() {
		// A second copy needs an attempt that the row could not be told of.
		require.LessOrEqual(t, v.Copies, 1+p.count("SELECT unsettled FROM notifications WHERE dedupe_key = $1", v.Key), v.Key)
	}
}

func TestStartsBeforeItsTables(t *testing.T) {
	t.Parallel()
	p := newPlaceOn(t, servers.EmptyDatabase(t), smtp.Options{})
	n := p.launch("", nil)
	require.Equal(t, "wait for the tables", n.await("dependency unavailable, retrying")["duty"])
	status, _ := n.get("/healthz")
	require.Equal(t, 200, status)
	status, body := n.get("/readyz")
	require.Equal(t, 503, status)
	require.NotContains(t, body, "consumers", "no queue is to blame")
	p.migrate()
	n.await("ready")
}

// After monolithd, the tables are in its schema, which the URL does not name.
func TestTakesOverInTheSchemaOfMonolithd(t *testing.T) {
	t.Parallel()
	database := servers.EmptyDatabase(t)
	p := newPlaceOn(t, database+"&search_path=mailproof", smtp.Options{})
	p.migrate()
	n := p.launch("", map[string]string{"NOTIFYD_DATABASE_URL": database})
	n.await("ready")
	p.eventually("the relay has found its table", func() (bool, string) {
		_, metrics := n.get("/metrics")
		return strings.Contains(metrics, "\nnotifyd_outbox_relay_leading 1"), metrics
	})
}

// A wrong environment is named whole, on stderr, before anything starts.
func TestWrongEnvironment(t *testing.T) {
	p := &place{t: t, env: map[string]string{"NOTIFYD_LEASE": "1s"}}
	out, err := p.command("", nil).CombinedOutput()
	require.Error(t, err)
	for _, name := range []string{"NOTIFYD_DATABASE_URL", "NOTIFYD_AMQP_URLS", "NOTIFYD_KAFKA_BROKERS", "NOTIFYD_SMTP_ADDR"} {
		require.Contains(t, string(out), name)
	}
}
