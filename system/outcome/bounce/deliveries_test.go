package bounce

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

const sendGridDelivery = `"event":"delivered","response":"250 OK"`

// outcome lists an email's status, its recorded arrival, and its mail events.
func (f *fixture) outcome(m message) string {
	f.t.Helper()
	return f.query(`SELECT concat_ws(' ', status,
		(SELECT 'arrived' FROM provider_deliveries WHERE notification_id = n.id),
		(SELECT string_agg(event_type, ' ' ORDER BY id) FROM outbox WHERE payload->>'dedupe_key' = n.dedupe_key))
		FROM notifications n WHERE id = $1`, m.row.ID)
}

func (f *fixture) loseReply(m message) message {
	f.t.Helper()
	_, err := f.Store.Attempts().Ambiguous(f.t.Context(), m.row.ID, m.row.Token, "no reply")
	require.NoError(f.t, err)
	return m
}

func (f *fixture) deliver(m message) {
	f.t.Helper()
	require.Equal(f.t, http.StatusOK, viaSendGrid(f, m, sendGridDelivery, testToken))
}

func TestDeliveryOfEachProviderSettlesAnUnknownEmail(t *testing.T) {
	t.Parallel()
	f, otherApp := newFixture(t), newFixture(t)
	otherApp.secret.Store(&secret{key: []byte("another")})
	for i, c := range []struct {
		post   webhookPoster
		fields string
	}{
		{viaSES, `"notificationType":"Delivery","delivery":{"recipients":["archive@shop.test","{to}"],"smtpResponse":"250 ok"}`},
		{viaRawSES, `"eventType":"Delivery","delivery":{"recipients":["{to}"]}`},
		{viaSendGrid, sendGridDelivery},
		{viaPostmark, `"RecordType":"Delivery","Recipient":"{to}","Details":"250 ok"`},
		{viaMailgun, `"event":"delivered","delivery-status":{"code":250}`},
	} {
		key, to := fmt.Sprint("ticket:", i), fmt.Sprintf("Guest%d@bücher.test", i)
		m := f.loseReply(f.sendingAs(key, to))
		m.to = fmt.Sprintf("guest%d@xn--bcher-kva.test", i) // as the provider may spell it
		fields := strings.ReplaceAll(c.fields, "{to}", m.to)
		assert.Equal(t, http.StatusUnauthorized, c.post(f, m, fields, "wrong"), fields)
		assert.Equal(t, http.StatusOK, c.post(f, otherApp.sendingAs(key, to), fields, testToken), fields)
		assert.Equal(t, "UNKNOWN", f.outcome(m), fields)
		for range 2 {
			assert.Equal(t, http.StatusOK, c.post(f, m, fields, testToken), fields)
			assert.Equal(t, "SENT arrived EmailSent", f.outcome(m), fields)
		}
		assert.Equal(t, nothing, f.effects(m), fields)
	}
	require.Equal(t, 5, f.seen.count("found"))
}

func TestDeliveryBeforeTheOutcome(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	lost, accepted, crashed := f.sending("lost"), f.sending("accepted"), f.sending("crashed")
	for _, m := range []message{lost, accepted, crashed} {
		f.deliver(m)
		require.Equal(t, "SENDING arrived", f.outcome(m))
	}
	f.loseReply(lost)
	f.accept(accepted)
	f.exec(`UPDATE notifications SET locked_until = now() - interval '1 hour' WHERE id = $1`, crashed.row.ID)
	afterLease := delivery.New(f.DB, delivery.Config{Lease: time.Nanosecond, Events: "mail.events"})
	_, err := afterLease.Attempts().Claim(t.Context(), crashed.row.ID, uuid.New())
	require.NoError(t, err)

	waiting := f.sending("waiting")
	atLeastOnce := delivery.New(f.DB, delivery.Config{
		RetryDelays: []time.Duration{time.Hour}, Policies: map[contract.MailType]delivery.Policy{contract.TicketConfirmation: delivery.AtLeastOnce},
	})
	out, err := atLeastOnce.Attempts().Ambiguous(t.Context(), waiting.row.ID, waiting.row.Token, "no reply")
	require.NoError(t, err)
	require.Equal(t, delivery.Failed, out.Row.Status)
	f.deliver(waiting)
	for _, m := range []message{lost, accepted, crashed, waiting} {
		assert.Equal(t, "SENT arrived EmailSent", f.outcome(m), m.to)
	}
}

func TestDeliveryAndBounceInAnyOrder(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	early, late := f.loseReply(f.sending("early")), f.loseReply(f.sending("late"))
	f.postEmail(early.hardBounce())
	f.deliver(early)
	require.Equal(t, http.StatusOK, f.postSendGrid(testToken, f.sendGridEvent(late, sendGridDelivery), f.sendGridEvent(late, `"event":"bounce"`)))
	for _, m := range []message{early, late} {
		assert.Equal(t, "SENT arrived EmailSent EmailBounced", f.outcome(m))
		assert.Equal(t, hard, f.effects(m))
	}
}

func TestDeliveryCountsOnlyForItsEmailAndRecipient(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	archived := f.loseReply(f.sending("archived"))
	archived.to = "archive@shop.test"
	f.deliver(archived)
	assert.Equal(t, "SENT EmailSent", f.outcome(archived), "accepted, but it has not reached its recipient")

	first := f.loseReply(f.sending("first"))
	var again delivery.Row
	err := pgx.BeginFunc(t.Context(), f.DB, func(tx pgx.Tx) (err error) {
		again, err = f.Store.On(tx).Resends().SendAgain(t.Context(), first.row.DedupeKey)
		return err
	})
	require.NoError(t, err)
	f.deliver(first)
	assert.Equal(t, "SENT arrived EmailSent", f.outcome(first))
	assert.Equal(t, "PENDING", f.status(message{row: again}), "the operator's copy is another email")

	dead := f.sending("dead")
	_, err = f.Store.Attempts().Permanent(t.Context(), dead.row.ID, dead.row.Token, delivery.Refusal{Err: "554"})
	require.NoError(t, err)
	f.deliver(dead)
	assert.Equal(t, "DEAD arrived EmailFailed", f.outcome(dead))
	assert.Equal(t, 1, f.seen.count("conflict"))

	f.exec(`DELETE FROM notifications; DELETE FROM outbox`)
	assert.Equal(t, "0", f.query(`SELECT count(*)::text FROM provider_deliveries`), "they end with their rows")
	next := f.loseReply(f.sendingAs(dead.row.DedupeKey, "next@example.test"))
	f.deliver(dead)
	assert.Equal(t, "UNKNOWN", f.outcome(next), "the key was used again for somebody else")
}

func TestDeliveriesOfACampaignShareOneStatement(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var events []string
	for i := range 20 {
		events = append(events, f.sendGridEvent(f.sent(fmt.Sprint("reader", i)), sendGridDelivery))
	}
	unknown := f.loseReply(f.sending("unknown"))
	f.exec(`UPDATE notifications SET type = 'MARKETING'`)
	before := f.DB.Stat().AcquireCount()
	require.Equal(t, http.StatusOK, f.postSendGrid(testToken, events...))
	require.EqualValues(t, 1, f.DB.Stat().AcquireCount()-before)

	require.Equal(t, http.StatusOK, f.postSendGrid(testToken, append(events, f.sendGridEvent(unknown, sendGridDelivery))...))
	require.Equal(t, "SENT", f.status(unknown))
	require.Equal(t, "1", f.query(`SELECT count(*)::text FROM provider_deliveries`))
}

func TestDeliveryThatIsNotStoredMustBeRepeated(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	m := f.loseReply(f.sending("anna"))
	for _, table := range []string{"notifications", "provider_deliveries"} {
		f.exec(`ALTER TABLE ` + table + ` ADD CONSTRAINT fails CHECK (false) NOT VALID`)
		require.Equal(t, http.StatusServiceUnavailable, viaSendGrid(f, m, sendGridDelivery, testToken), table)
		f.exec(`ALTER TABLE ` + table + ` DROP CONSTRAINT fails`)
	}
	f.deliver(m)
	require.Equal(t, "SENT arrived EmailSent", f.outcome(m))
}
