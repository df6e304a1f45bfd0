package main

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/system/contract"
	"mailproof/system/internal/ticketchunk"
)

// The events wait in Kafka, so the bridge has all of them in hand. The mail server holds each email that
// it gets, until the process is killed.
func TestKillInABurstLeavesOneUnknownOutcomeForEachConnection(t *testing.T) {
	t.Parallel()
	const tickets, workers, slowSends = 100, ticketchunk.Workers, 1
	p := newPlace(t, smtp.Options{Rules: []smtp.Rule{smtp.On(smtp.StageDot, smtp.HoldUntilReleased).Rule()}})
	p.migrate()
	for i := range tickets {
		e := p.confirmed(fmt.Sprint("b", i))
		e.Data.Recipient = fmt.Sprintf("ann@c%d.test", i)
		p.produce(e)
	}
	env := map[string]string{"NOTIFYD_SLOW_SENDS": fmt.Sprint(slowSends), "NOTIFYD_TICKET_POLICY": "at-most-once"}
	n := p.start(env)
	p.eventually("every worker has a connection", func() (bool, string) {
		held := len(p.mail.Holds())
		return held == workers+slowSends, fmt.Sprint(held)
	})
	require.Positive(t, p.queues()[ticketchunk.Queue].Messages)
	var waiting string
	require.NoError(t, p.pool.QueryRow(t.Context(), `SELECT booking_id FROM notifications WHERE status = 'PENDING' LIMIT 1`).Scan(&waiting))
	cancellation := p.confirmed(waiting)
	cancellation.EventType = contract.BookingCancelled
	p.produce(cancellation)
	p.awaitState(cancellation.DedupeKey, "CANCELLED")
	n.kill()
	require.Equal(t, workers+slowSends, p.count(`SELECT count(*) FROM notifications WHERE status = 'SENDING'`), "no claim is made ahead")

	p.mail.ClearRules()
	p.mail.ReleaseAll()
	p.start(env)
	p.eventually("the other tickets are sent", func() (bool, string) {
		sent := p.count(`SELECT count(*) FROM notifications WHERE status = 'SENT'`)
		return sent == tickets-workers-slowSends-1, fmt.Sprint(sent)
	})
	require.Zero(t, p.mail.Verdict(cancellation.DedupeKey).Copies)
	for i := range tickets {
		require.LessOrEqual(t, p.mail.Verdict(contract.TicketKey(fmt.Sprint("b", i), 1)).Copies, 1)
	}
}
