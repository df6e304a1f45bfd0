package bounce

import (
	"fmt"
	"net/http"
	netmail "net/mail"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/contract/address"
	"mailproof/system/delivery"
	"mailproof/system/delivery/retention"
)

// delayedBounce is the event that SendGrid posts when a server returns an email after accepting it.
func delayedBounce(to, eventID string) string {
	return fmt.Sprintf(`{"email":%q,"event":"bounce","type":"bounce","status":"5.1.10","sg_message_id":"","sg_event_id":%q,
		"reason":"550 5.1.10 RESOLVER.ADR.RecipientNotFound"}`, to, eventID)
}

func (f *fixture) isSuppressed(to string) bool {
	f.t.Helper()
	found, err := f.Store.Suppressions().SuppressionOf(f.t.Context(), to)
	require.NoError(f.t, err)
	return found != nil
}

func TestReportWithoutReferenceNeedsAnAuthenticBody(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(s *Settings) { s.EmailWebhookPassword = testToken })
	viaEmail := func(f *fixture, m message, _, secret string) int {
		return f.post("email", m.hardBounce(), basic(secret))
	}
	for i, c := range []struct {
		post         webhookPoster
		fields, want string
	}{
		{viaSendGrid, `"event":"bounce","type":"bounce"`, "suppressed:bounced"},
		{viaSendGrid, `"event":"spamreport"`, "suppressed:complained"},
		{viaSendGrid, `"event":"bounce","type":"bounce","reason":"552 Mailbox full"`, nothing},
		{viaSES, sesBounce("Permanent", "General", ""), "suppressed:bounced"},
		{viaSES, `"eventType":"Bounce","bounce":{"bounceType":"Permanent","bouncedRecipients":[{"emailAddress":"member@else.test"}]}`, nothing},
		{viaPostmark, `"Type":"SpamComplaint"`, "suppressed:complained"},
		{viaMailgun, `"event":"complained"`, nothing},
		{viaEmail, "", nothing},
	} {
		m := f.sending(fmt.Sprint("guest", i))
		m.raw, m.header = "To: "+m.to+"\r\n", netmail.Header{"X-Smtpapi": {`{"unique_args":{"other":"1"}}`}}
		assert.Equal(t, http.StatusOK, c.post(f, m, c.fields, testToken), c.fields)
		assert.Equal(t, c.want, f.effects(m), c.fields)
		assert.Equal(t, "SENDING", f.status(m), c.fields)
	}
}

func TestReportWithoutReferenceNeedsAnEmailToItsAddress(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, name := range []string{"ticket", "purged", "unsent", "erased"} {
		f.sent(name)
	}
	f.accept(f.sendingAs("ticket:idn", "Anna@müller.test"))
	for _, campaign := range []string{"autumn", "spring"} {
		m := f.accept(f.sendingAs(contract.CampaignKey(campaign, campaign+"@example.test"), campaign+"@example.test"))
		f.exec(`UPDATE notifications SET campaign_id = $1 WHERE id = $2`, campaign, m.row.ID)
	}
	f.exec(`DELETE FROM notifications WHERE dedupe_key = 'ticket:purged';
		UPDATE notifications SET status = 'CANCELLED', sent_at = NULL, unsettled = 0 WHERE dedupe_key = 'ticket:unsent';
		UPDATE notifications SET recipient = '' WHERE dedupe_key = 'ticket:erased'`)
	for to, want := range map[string]bool{
		"TICKET@example.test": true, "anna@xn--mller-kva.test": true, "autumn@example.test": true, "spring@example.test": true,
		"stranger@example.test": false, "purged@example.test": false, "unsent@example.test": false, "erased@example.test": false, "": false,
	} {
		require.Equal(t, http.StatusOK, f.postSendGrid(testToken, delayedBounce(to, "1")))
		assert.Equal(t, want, f.isSuppressed(to), to)
	}
	require.Equal(t, http.StatusOK, f.postSendGrid(testToken, `{"event":"spamreport","email":"a\u0000@example.test"}`))
}

func TestAnUnsubscribeFromAllEmailsNeedsNoStoredEmail(t *testing.T) {
	t.Parallel()
	f, other := newFixture(t), newFixture(t)
	other.secret.Store(&secret{key: []byte("another")})
	for source, reports := range manualCases["unsubscribe from all emails"] {
		foreign := other.sent(source + "-foreign")
		plain := message{to: source + "@müller.test", header: netmail.Header{"X-Smtpapi": {`{"unique_args":{"other":"1"}}`}}}
		for _, m := range []message{foreign, plain} {
			fields := strings.NewReplacer("{to}", m.to, `"c1"`, fmt.Sprintf("%q", m.to)).Replace(reports[0])
			report := func() { require.Equal(t, http.StatusOK, sources[source](f, m, fields, testToken), m.to) }
			report()
			// Mailgun's signature does not cover the body, and Postmark's event covers one stream.
			want := source != "mailgun" && source != "postmark"
			require.Equal(t, want, f.isSuppressed(m.to), m.to)
			require.Equal(t, "0", f.query(`SELECT count(*)::text FROM suppressions WHERE address <> '' OR reason <> 'unsubscribed'`), m.to)
			if want && m.to == plain.to {
				require.Equal(t, "1", f.query(`SELECT count(*)::text FROM suppressions WHERE address_hash = $1`, address.Hash(source+"@xn--mller-kva.test")))
			}

			_, err := f.Store.Suppressions().Lift(t.Context(), m.to, "")
			require.NoError(t, err)
			report()
			require.False(t, f.isSuppressed(m.to), "a repeat for %s", m.to)
		}
	}
	for _, nobody := range []string{"", `a\u0000`} {
		require.Equal(t, http.StatusOK, f.postSendGrid(testToken, `{"event":"unsubscribe","email":"`+nobody+`"}`))
	}
	require.Equal(t, "0", f.query(`SELECT count(*)::text FROM suppressions`))
}

func TestRepeatWithoutReferenceKeepsASuppressionLifted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	m := f.sent("anna")
	require.Equal(t, http.StatusOK, f.postSendGrid(testToken, delayedBounce(m.to, "1")))
	lifted, err := f.Store.Suppressions().Lift(t.Context(), m.to, delivery.ReasonBounced)
	require.NoError(t, err)
	require.True(t, lifted)
	require.Equal(t, http.StatusOK, f.postSendGrid(testToken, delayedBounce(m.to, "1")))
	require.False(t, f.isSuppressed(m.to))
	require.Equal(t, http.StatusOK, f.postSendGrid(testToken, delayedBounce(m.to, "2")))
	require.True(t, f.isSuppressed(m.to))
}

func TestSESWithoutHeadersSuppressesAndIsCounted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	m := f.sent("anna")
	require.Equal(t, http.StatusOK, f.post("ses", `{"eventType":"Complaint","mail":{"destination":["`+m.to+`"]}}`, basic(testToken)))
	require.Equal(t, "suppressed:complained", f.effects(m))
	require.Equal(t, 1, f.seen.count(Unreadable))
}

func TestReportsWithoutReferenceEndWithTheRetention(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec(`INSERT INTO address_reports (digest) SELECT int4send(i) FROM generate_series(1, 120) AS i`) // as an earlier release does
	f.exec(`UPDATE address_reports SET reported_at = reported_at - interval '2 hours'`)
	require.Equal(t, http.StatusOK, f.postSendGrid(testToken, delayedBounce(f.sent("anna").to, "1")))
	require.NoError(t, retention.Purger{DB: f.DB, Retention: time.Hour, Timeout: time.Minute}.Round(t.Context()))
	require.Equal(t, "1", f.query(`SELECT count(*)::text FROM address_reports`))
	require.True(t, f.isSuppressed("anna@example.test"))
}
