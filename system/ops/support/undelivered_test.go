package support

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/ops/trace"
	"mailproof/system/outcome/resendhook"
	"mailproof/system/platform/httpserver"
)

const calm = "Nothing needs a person"

func (s site) headline() string { return s.get("").all(`<h1>([^<]*)`)[0] }

func (s site) bounce(key string) {
	s.t.Helper()
	s.attempt(key, delivery.Sent, "")
	row, err := s.store.ByKey(s.t.Context(), key)
	require.NoError(s.t, err)
	_, err = resendhook.Reports{DB: s.db}.Write(s.t.Context(), row.ID, resendhook.Report{Event: "bounced"})
	require.NoError(s.t, err)
}

func (s site) expire(key string) {
	s.t.Helper()
	s.exec(`UPDATE notifications SET status = 'EXPIRED' WHERE dedupe_key = $1`, key)
}

func (s site) click(key, action string) {
	s.t.Helper()
	require.Equal(s.t, http.StatusOK, s.do("message", s.form(s.open(key), action)).status)
}

func TestUndeliveredMessageIsListedUntilSomebodyActs(t *testing.T) {
	t.Parallel()
	for list, lose := range map[string]func(site, string){"bounced": site.bounce, "expired": site.expire} {
		s := newSite(t)
		for id, act := range map[string]func(id, key string){
			"sent-again": func(_, key string) { s.click(key, "send-again") },
			"handled": func(_, key string) {
				form := s.form(s.open(key), "handled")
				require.Contains(t, s.do("message", form).text(), "olga marked it as handled")
				require.Equal(t, http.StatusConflict, s.do("message", form).status)
				require.Equal(t, []string{"send-again"}, s.open(key).actions())
			},
			"cancelled": func(id, key string) {
				_, err := s.store.Intake().Cancel(t.Context(), delivery.CancelRequest{BookingID: id, DedupeKey: key, Generation: 1})
				require.NoError(t, err)
			},
			"erased": func(_, key string) { s.exec(`UPDATE notifications SET recipient = '' WHERE dedupe_key = $1`, key) },
		} {
			key := "ticket:" + id
			s.add(key, "anna@example.test", "")
			lose(s, key)
			require.Equal(t, "Needs a person", s.headline(), id)
			require.Equal(t, []string{key}, s.get(list).keys(), id)
			act(id, key)
			require.Empty(t, s.get(list).keys(), id)
			require.Equal(t, calm, s.headline(), id)
		}
	}
}

func TestBouncedListHasEachMessageOnceUnlessASendingArrived(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.add("ticket:twice", "anna@example.test", "")
	s.bounce("ticket:twice")
	s.add("ticket:arrived", "anna@example.test", "")
	s.attempt("ticket:arrived", delivery.Sent, "")
	s.report("ticket:arrived", "complained", "")
	for _, key := range []string{"ticket:twice", "ticket:arrived"} {
		s.click(key, "send-again")
		s.bounce(key + ":resend:1")
	}
	s.report("ticket:twice:resend:1", "failed", "")
	require.Equal(t, []string{"ticket:twice:resend:1"}, s.get("bounced").keys())
}

func TestMarketingAndOldCodesNeedNoPerson(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	for _, key := range []string{"campaign:a:1", "campaign:a:2", "campaign:a:3", "request:code"} {
		s.add(key, "anna@example.test", "")
	}
	s.bounce("campaign:a:1")
	require.Equal(t, 1, s.count(`SELECT count(*) FROM provider_reports WHERE marketing`))
	s.attempt("campaign:a:2", delivery.Sent, "")
	s.report("campaign:a:2", "bounced", "") // as an earlier release writes it
	s.expire("campaign:a:3")
	s.expire("request:code")
	s.exec(`UPDATE notifications SET changed_at = now() - interval '2 days'`)
	require.Equal(t, []string{"request:code"}, s.get("expired").keys())
	s.exec(`UPDATE notifications SET type = $1 WHERE dedupe_key = 'request:code'`, contract.Urgent)
	require.Equal(t, calm, s.headline())
}

func TestHeadlineNamesTheLateLanes(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.add("campaign:a:1", "anna@example.test", "")
	s.exec(`UPDATE notifications SET created_at = now() - interval '1 hour'`)
	require.Equal(t, calm, s.headline())
	s.add("ticket:1", "anna@example.test", "")
	s.add("request:1", "+15550000000", "")
	s.exec(`UPDATE notifications SET created_at = now() - interval '1 hour'`)
	require.Equal(t, "Needs a person: Confirmations and SMS are late", s.headline())
}

func TestSuppressionSaysHowToLiftIt(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	for reason, condition := range map[delivery.SuppressionReason]string{
		delivery.ReasonBounced: "Once the address works", delivery.ReasonComplained: "Only if its owner asks",
	} {
		address := string(reason) + "@example.test"
		_, err := s.store.Suppressions().Suppress(t.Context(), reason, address)
		require.NoError(t, err)
		require.Regexp(t, condition+".*notifyd suppressions lift --reason "+string(reason), s.search(address).text())
	}
	s = newSite(t, func(c *Config, _ *httpserver.Config) { c.Lanes = []contract.MailType{contract.TicketConfirmation} })
	_, err := s.store.Suppressions().Suppress(t.Context(), delivery.ReasonBounced, "anna@example.test")
	require.NoError(t, err)
	require.NotContains(t, s.search("anna@example.test").text(), "suppressions lift")
}

func TestNobodyLooksForAnUnknownEmailAfterItsCopyArrived(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.add("ticket:1", "anna@example.test", "")
	s.attempt("ticket:1", delivery.Unknown, "")
	require.Contains(t, s.get("unknown").text(), trace.AskRecipient)
	s.click("ticket:1", "send-again")
	require.NotContains(t, s.get("unknown").text(), "anna@example.test", "the copy replaces it")
	s.attempt("ticket:1:resend:1", delivery.Sent, "")
	for _, screen := range []response{s.search("anna@example.test"), s.open("ticket:1")} {
		require.Contains(t, screen.text(), anotherSucceeded)
		require.NotContains(t, screen.text(), trace.AskRecipient)
	}
}

func TestPostponedMessageHasNoFailedAttempt(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const reason = "postponed: the sender is rejected for other messages to this country or domain"
	s.add("request:1", "+15550000000", "")
	s.attempt("request:1", delivery.Failed, reason)
	text := s.open("request:1").text()
	require.Contains(t, text, "It is postponed")
	require.Contains(t, text, reason)
	require.NotContains(t, text, "attempt failed")
}

func TestRedactionKeepsTheVersionOfAnEvent(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"version 9 is not supported, known are 1, and 2 with channels", "version 12 is not supported, known is 1"} {
		require.Equal(t, text, redact(text, nil))
	}
	require.Equal(t, "version […]", redact("version 482913 482 91", nil))
}

func TestBounceOfAnotherCopyNeedsNoPerson(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const key, arrived = "ticket:1", "One copy arrived"
	s.add(key, "anna@example.test", "")
	s.bounce(key)
	s.exec(`INSERT INTO bounced_copies SELECT id, 'b' FROM notifications;
		INSERT INTO provider_deliveries (notification_id, provider_ids) SELECT id, '{a}' FROM notifications`)
	require.Contains(t, s.open(key).text(), arrived)
	require.Contains(t, s.search("anna@example.test").text(), arrived)
	require.Equal(t, calm, s.headline())
	s.click(key, "send-again")
	s.bounce(key + ":resend:1")
	require.Empty(t, s.get("bounced").keys(), "the first sending has arrived")

	s.exec(`INSERT INTO bounced_copies SELECT id, 'a' FROM notifications`)
	require.NotContains(t, s.open(key).text(), arrived)
	require.Equal(t, []string{key + ":resend:1"}, s.get("bounced").keys())
}
