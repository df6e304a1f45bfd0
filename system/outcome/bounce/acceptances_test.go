package bounce

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// eventDate is the date of the events in these tests, which the helpers for SendGrid and Mailgun write themselves.
const eventDate = "2026-01-05T10:00:00Z"

type event struct {
	post   webhookPoster
	fields string
}

// viaDatedSES relies on the JSON decoder, which merges the two objects "mail".
func viaDatedSES(f *fixture, m message, fields, secret string) int {
	return viaSES(f, m, fields+`,"mail":{"timestamp":"`+eventDate+`"}`, secret)
}

var acceptances = []event{
	{viaDatedSES, `"eventType":"Send","send":{}`},
	{viaDatedSES, `"eventType":"DeliveryDelay","deliveryDelay":{"delayType":"MailboxFull"}`},
	{viaDatedSES, sesBounce("Transient", "General", `,"action":"delayed","status":"4.4.7"`)},
	{viaSendGrid, `"event":"processed"`},
	{viaSendGrid, `"event":"deferred","response":"450 4.1.1 User unknown","attempt":"1"`},
	{viaPostmark, `"RecordType":"Bounce","Type":"Transient","Details":"451 4.7.1 Try later","BouncedAt":"` + eventDate + `"`},
	{viaMailgun, `"event":"accepted"`},
	{viaMailgun, mailgunFailure("temporary", "generic", 452, "4.2.2 Mailbox full")},
}

// createdAt dates the row relative to the events.
func (f *fixture) createdAt(m message, afterEvents time.Duration) message {
	f.t.Helper()
	f.exec(`UPDATE notifications SET created_at = $2::timestamptz + $3::interval WHERE id = $1`, m.row.ID, eventDate, afterEvents)
	return m
}

func (f *fixture) awaitRetry(m message) message {
	f.t.Helper()
	atLeastOnce := delivery.New(f.DB, delivery.Config{
		RetryDelays: []time.Duration{time.Hour}, Policies: map[contract.MailType]delivery.Policy{contract.TicketConfirmation: delivery.AtLeastOnce},
	})
	_, err := atLeastOnce.Attempts().Ambiguous(f.t.Context(), m.row.ID, m.row.Token, "no reply")
	require.NoError(f.t, err)
	return m
}

func (f *fixture) refuse(m message) message {
	f.t.Helper()
	_, err := f.Store.Attempts().Transient(f.t.Context(), m.row.ID, m.row.Token, delivery.Refusal{Err: "451"})
	require.NoError(f.t, err)
	return m
}

func TestAcceptanceSettlesOnlyAnUnresolvedAttempt(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const sameSecond = 900 * time.Millisecond
	for name, c := range map[string]struct {
		end     func(message) message
		created time.Duration
		want    string
	}{
		"unknown":         {f.loseReply, -time.Minute, "SENT EmailSent"},
		"awaits-retry":    {f.awaitRetry, sameSecond, "SENT EmailSent"},
		"refused":         {f.refuse, -time.Minute, "FAILED"},
		"younger-unknown": {f.loseReply, 2 * time.Second, "UNKNOWN"},
		"younger-retry":   {f.awaitRetry, time.Hour, "FAILED"},
	} {
		for i, e := range acceptances {
			m := f.createdAt(c.end(f.sending(fmt.Sprint(name, i))), c.created)
			before := f.outcome(m)
			assert.Equal(t, http.StatusUnauthorized, e.post(f, m, e.fields, "wrong"))
			assert.Equal(t, before, f.outcome(m))
			for range 2 {
				assert.Equal(t, http.StatusOK, e.post(f, m, e.fields, testToken))
				assert.Equal(t, c.want, f.outcome(m), "%s: %s", name, e.fields)
			}
			assert.Equal(t, nothing, f.effects(m), "%s: %s", name, e.fields)
		}
	}
}

func TestAcceptanceBeforeTheOutcomePreventsTheRetry(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for i, e := range acceptances {
		m := f.createdAt(f.sending(fmt.Sprint("guest", i)), 0)
		require.Equal(t, http.StatusOK, e.post(f, m, e.fields, testToken))
		assert.Equal(t, "SENT", f.status(f.awaitRetry(m)), e.fields)
	}
}

func TestAcceptanceOfASentEmailOnlyReads(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	m := f.createdAt(f.sent("anna"), 0)
	for _, e := range acceptances {
		before := f.DB.Stat().AcquireCount()
		require.Equal(t, http.StatusOK, e.post(f, m, e.fields, testToken))
		assert.EqualValues(t, 1, f.DB.Stat().AcquireCount()-before, e.fields)
	}
	require.Equal(t, len(acceptances), f.seen.count("known"))
}

func TestOtherEventsSettleNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	m := f.createdAt(f.loseReply(f.sending("anna")), 0)
	for _, e := range []event{
		{viaSES, `"eventType":"Open"`},
		{viaSES, `"eventType":"Click"`},
		{viaSES, `"eventType":"Rendering Failure"`},
		{viaSendGrid, `"event":"open"`},
		{viaSendGrid, `"event":"click"`},
		{viaSendGrid, `"event":"group_resubscribe"`},
		{viaPostmark, `"RecordType":"Open"`},
		{viaPostmark, `"RecordType":"Click"`},
		{viaMailgun, `"event":"opened"`},
		{viaMailgun, `"event":"clicked"`},
		{viaMailgun, `"event":"rejected"`},
		{viaMailgun, `"event":"stored"`},
	} {
		require.Equal(t, http.StatusOK, e.post(f, m, e.fields, testToken))
		require.Equal(t, "UNKNOWN", f.outcome(m), e.fields)
	}
}

func TestAcceptanceCountsOnlyForItsInstallation(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	otherApp := newFixture(t)
	otherApp.secret.Store(&secret{key: []byte("another")})
	m := f.createdAt(f.loseReply(f.sending("anna")), 0)
	foreign := otherApp.sending("anna")
	for _, e := range acceptances {
		require.Equal(t, http.StatusOK, e.post(f, foreign, strings.ReplaceAll(e.fields, "{to}", m.to), testToken))
		require.Equal(t, "UNKNOWN", f.outcome(m), e.fields)
	}
}

func TestAcceptanceCountsAlthoughTheClocksDiffer(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Retention = 192 * time.Hour
	for i, e := range acceptances {
		m := f.createdAt(f.loseReply(f.sending(fmt.Sprint("guest", i))), 6*time.Minute)
		require.Equal(t, http.StatusOK, e.post(f, m, e.fields, testToken))
		require.Equal(t, "UNKNOWN", f.status(m), e.fields)
		require.Equal(t, i+1, strings.Count(f.seen.text(), `"level":"WARN","msg":"acceptance ignored`), e.fields)

		require.Equal(t, http.StatusOK, e.post(f, f.createdAt(m, 5*time.Minute), e.fields, testToken))
		require.Equal(t, "SENT", f.status(m), e.fields)
	}
}
