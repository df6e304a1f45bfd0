package main

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/harness/infra/rabbitmq"
	"mailproof/internal/testwait"
	"mailproof/system/contract"
)

// logOfTheWait is logged when scheduled emails have waited for 15 s without a commit.
const logOfTheWait = "scheduled emails wait for events that the group does not commit"

// onTicketQueue calls a function of RabbitMQ's Raft library for the server of the ticket queue.
func (p *place) onTicketQueue(function string) {
	p.t.Helper()
	cluster := servers.Stack(p.t).RabbitMQ().(*rabbitmq.Cluster)
	call := fmt.Sprintf("ok = ra:%s(quorum_queues, {'%s_%s', node()}).", function, p.vhost, contract.TicketConfirmation.Queue())
	_, err := cluster.Ctl(p.t.Context(), cluster.Members[0], "eval", call)
	require.NoError(p.t, err)
}

func (n *process) remindTomorrow(booking string) {
	n.t.Helper()
	request := resetRequest(booking, "booking_id", booking, "send_after", time.Now().Add(24*time.Hour))
	n.answers("POST", "", request, http.StatusCreated, booking)
}

func (p *place) makeRemindersDue() {
	p.t.Helper()
	p.exec(`UPDATE notifications SET send_after = now(), next_attempt_at = now() WHERE send_after > now()`)
}

func (p *place) cancelled(booking string) contract.Event {
	e := p.confirmed(booking)
	e.EventType = contract.BookingCancelled
	return e
}

func (p *place) copiesByRecipient() map[string]int {
	copies := map[string]int{}
	for _, entry := range p.mail.LedgerSince(0) {
		if entry.Stored {
			copies[strings.TrimSuffix(entry.Recipient, "@example.test")]++
		}
	}
	return copies
}

func TestNoCancelledReminderLeavesBehindAStoppedTicketQueue(t *testing.T) {
	t.Parallel()
	const bookings = 10
	p := newPlace(t, smtp.Options{})
	p.withTemplate("reset")
	secondInstance := map[string]string{"NOTIFYD_INSTANCE": "2"}
	first := p.start(map[string]string{"NOTIFYD_INSTANCE": "1"})
	second := p.start(secondInstance)
	want := map[string]int{"wanted": 1, "at-once": 1, "urgent": 1}
	first.remindTomorrow("wanted")
	first.answers("POST", "", resetRequest("urgent", "urgent", true, "send_after", time.Now().Add(time.Hour)), http.StatusCreated, "urgent")
	for i := range bookings {
		first.remindTomorrow(fmt.Sprint("cancelled", i))
	}

	p.onTicketQueue("stop_server")
	for i := range bookings { // some for each partition
		booking := fmt.Sprint("ticket", i)
		p.produce(p.confirmed(booking))
		want[booking] = 1
	}
	testwait.Until(t, func() bool { return p.count(`SELECT count(*) FROM notifications WHERE booking_id LIKE 'ticket%'`) > 0 }, "a bridge has tickets")
	for i := range bookings {
		p.produce(p.cancelled(fmt.Sprint("cancelled", i)))
	}
	p.makeRemindersDue()
	first.await(logOfTheWait)
	second.kill()
	second = p.launch("", secondInstance)
	second.await(logOfTheWait)

	second.answers("POST", "", resetRequest("at-once"), http.StatusCreated, "at-once")
	p.eventually("the other requests are queued", func() (bool, string) {
		queued := p.count(`SELECT count(*) FROM notifications WHERE dedupe_key IN ('request:at-once', 'request:urgent') AND published_at IS NOT NULL`)
		return queued == 2, fmt.Sprint(queued)
	})
	require.Zero(t, p.count(`SELECT count(*) FROM notifications WHERE booking_id ~ '^(cancelled|wanted)' AND published_at IS NOT NULL`))

	p.onTicketQueue("restart_server")
	testwait.Until(t, func() bool {
		return p.count(`SELECT count(*) FROM notifications WHERE status = 'SENT'`) >= len(want)
	}, "the wanted emails are sent")
	p.awaitEmpty(0)
	require.Equal(t, want, p.copiesByRecipient())
	require.Equal(t, bookings, p.count(`SELECT count(*) FROM notifications WHERE type = 'TRANSACTIONAL' AND booking_id LIKE 'cancelled%' AND status = 'CANCELLED'`))
}

func TestWithoutKafkaOnlyScheduledEmailsWaitAndTheWaitIsReported(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	p.withTemplate("reset")
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = silent.Close() }()
	n := p.launch("", map[string]string{"NOTIFYD_KAFKA_BROKERS": silent.Addr().String()})
	n.await("scheduled emails wait for offsets from Kafka")
	n.remindTomorrow("reminder")
	n.answers("POST", "", resetRequest("urgent", "urgent", true, "send_after", time.Now().Add(time.Hour)), http.StatusCreated, "urgent")
	p.makeRemindersDue()
	p.exec(`UPDATE notifications SET created_at = now() - interval '1 hour', send_after = now() - interval '6 min',
		next_attempt_at = now() - interval '6 min' WHERE dedupe_key = 'request:reminder'`)
	n.answers("POST", "", resetRequest("at-once"), http.StatusCreated, "at-once")

	p.awaitState("request:urgent", "SENT")
	p.awaitState("request:at-once", "SENT")
	testwait.Until(t, func() bool {
		return p.count(`SELECT count(*) FROM alerts WHERE kind = 'lane-late'`) > 0
	}, "the wait is reported")
	require.Equal(t, 1, p.count(`SELECT count(*) FROM notifications WHERE dedupe_key = 'request:reminder' AND published_at IS NULL`))

	require.Equal(t, 1, p.count(`SELECT count(*) FROM kafka_outage`))
	n.kill()
	p.launch("", nil).await("scheduled emails wait for the events that an outage of Kafka may have left in an outbox")
}

func TestRemindersWaitInPostgresWhileTheirLaneIsBusy(t *testing.T) {
	t.Parallel()
	const reminders = 600
	p := newPlace(t, smtp.Options{Rules: []smtp.Rule{smtp.On(smtp.StageDot, smtp.HoldUntilReleased).Rule()}})
	p.withTemplate("reset")
	n := p.start(map[string]string{"NOTIFYD_TRANSACTIONAL_CONSUMERS": "1"})
	n.remindTomorrow("first")
	p.exec(`INSERT INTO notifications (id, dedupe_key, booking_id, event_id, type, channel, recipient, payload, status, generation, attempt_limit, send_after, scheduled)
SELECT gen_random_uuid(), 'request:r' || i, '', 'request:r' || i, type, channel, recipient, payload, status, 1, attempt_limit, now(), true
FROM notifications, generate_series(1, $1::int) i`, reminders)
	testwait.Until(t, func() bool { return len(p.mail.Holds()) > 0 }, "a reminder is being sent")

	n.answers("POST", "", resetRequest("receipt"), http.StatusCreated, "receipt")
	testwait.Until(t, func() bool {
		return p.count(`SELECT count(*) FROM notifications WHERE dedupe_key = 'request:receipt' AND published_at IS NOT NULL`) == 1
	}, "the receipt is queued")
	require.Less(t, p.count(`SELECT count(*) FROM notifications WHERE published_at IS NOT NULL`), reminders/2)

	p.mail.ClearRules()
	p.mail.ReleaseAll()
	testwait.Until(t, func() bool { return p.mail.Totals().Stored == reminders+1 }, "all are sent")
}
