package support

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/platform/metrics"
)

const (
	typo      = "anna@exmaple.test"
	corrected = "anna@example.test"
)

// request asks for an email with a file.
func (s site) request(key, to, reference string) {
	s.t.Helper()
	_, err := s.store.Requests().Request(s.t.Context(), contract.Request{
		Key: key, To: to, Template: "refund", Reference: reference,
		Attachments: []contract.Attachment{{Filename: "refund.pdf", Content: []byte("%PDF")}},
	}, false)
	require.NoError(s.t, err)
}

// sendAgain runs the operator's command.
func (s site) sendAgain(key string, to *string) error {
	log := slog.New(slog.DiscardHandler)
	o := dlq.Operator{Store: s.store, DB: s.db, Syncer: dlq.Syncer{
		Messages: wakeup.Publisher{Broker: noBroker{}, Log: log, Count: metrics.New()}, Log: log, Timeout: time.Minute,
	}}
	_, err := o.SendAgain(s.t.Context(), dlq.Request{Key: key, To: to, Actor: "olga", Why: "they called"})
	return err
}

func (s site) row(key string) delivery.Row {
	s.t.Helper()
	row, err := s.store.ByKey(s.t.Context(), key)
	require.NoError(s.t, err)
	return row
}

func (s site) files() int { return s.count(`SELECT count(*) FROM notification_attachments`) }

func TestACorrectedCopyReplacesADeadEmail(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.add("ticket:b1", typo, fmt.Sprintf(`{"recipient": %q, "seats": ["A1"]}`, typo))
	s.attempt("ticket:b1", delivery.Dead, "550 no such user")
	require.ErrorContains(t, s.sendAgain("ticket:b1", nil), "it is dead")

	require.NoError(t, s.sendAgain("ticket:b1", new(" "+corrected+"\n")))
	made := s.row("ticket:b1:resend:1")
	require.Equal(t, corrected, made.Recipient)
	require.JSONEq(t, fmt.Sprintf(`{"recipient": %q, "seats": ["A1"]}`, corrected), string(made.Payload))
	require.Empty(t, s.get("dead").keys(), "a replay of all would send it to the wrong address")
	require.Equal(t, 1, s.count(`SELECT count(*) FROM discarded_mails`))
	require.Contains(t, s.open(made.DedupeKey).text(), "olga sent this copy. Reason: they called (copy to a corrected address)")
	require.Zero(t, s.count(`SELECT count(*) FROM dlq_audit a WHERE a::text LIKE '%@%'`))
	require.ErrorContains(t, s.sendAgain("ticket:b1", new(corrected)), "still on its way")

	s.attempt(made.DedupeKey, delivery.Sent, "")
	first := s.open("ticket:b1")
	require.Contains(t, first.text(), "Sends a copy to "+corrected)
	s.do("message", s.form(first, "send-again"))
	require.Equal(t, corrected, s.row("ticket:b1:resend:2").Recipient)

	s.attempt("ticket:b1:resend:2", delivery.Sent, "")
	require.NoError(t, pgx.BeginFunc(t.Context(), s.db, func(tx pgx.Tx) error {
		_, err := s.store.On(tx).Resends().Replace(t.Context(), s.row("ticket:b1:resend:2"))
		return err
	}))
	require.Equal(t, corrected, s.row("ticket:b1:resend:3").Recipient, "the copy for an email that the provider gave up")
}

func TestACorrectedCopyIsRefused(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	campaign := contract.CampaignKey("spring", typo)
	for key, to := range map[string]string{"ticket:b1": typo, campaign: typo, "request:sms": "+4915112345678"} {
		s.add(key, to, "{}")
		s.attempt(key, delivery.Sent, "")
	}
	s.request("cancelled", typo, "")
	s.attempt("request:cancelled", delivery.Sent, "")
	_, err := s.store.Requests().CancelRequested(t.Context(), "cancelled")
	require.NoError(t, err)
	s.request("waiting", typo, "")
	s.erase("erased@example.test")
	s.erase("+4915100000000")
	_, err = s.store.Suppressions().Suppress(t.Context(), delivery.ReasonBounced, "bounced@example.test")
	require.NoError(t, err)

	for _, c := range []struct{ key, to, reason string }{
		{campaign, corrected, "it is marketing"},
		{"ticket:b1", "", "empty"},
		{"ticket:b1", "anna@example.test, bob@example.test", "write one address"},
		{"ticket:b1", "+4915112345679", "name@domain"},
		{"ticket:b1", "Erased@example.test", "was erased"},
		{"ticket:b1", "bounced@example.test", "has bounced"},
		{"request:sms", corrected, "malformed phone number"},
		{"request:sms", "+4915100000000", "was erased"},
		{"request:cancelled", corrected, "it is cancelled"},
		{"request:waiting", corrected, "still on its way"},
	} {
		require.ErrorContains(t, s.sendAgain(c.key, &c.to), c.reason, c)
	}
	require.Zero(t, s.count(`SELECT count(*) FROM dlq_audit`))
	require.NoError(t, s.sendAgain("request:sms", new("+4915112345679")))
	require.Equal(t, "+4915112345679", s.row("request:sms:resend:1").Recipient)
}

func TestACorrectedCopyThatBouncesHasNotArrived(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.request("k", typo, "")
	s.attempt("request:k", delivery.Sent, "")
	require.NoError(t, s.sendAgain("request:k", new(corrected)))
	s.attempt("request:k:resend:1", delivery.Sent, "")
	s.report("request:k:resend:1", "bounced", "")
	require.Equal(t, []string{"request:k:resend:1"}, s.get("bounced").keys())
	require.NotContains(t, s.open("request:k:resend:1").text(), anotherSucceeded)
}

func TestErasingTheWrongAddressSparesTheCorrectedCopy(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.request("k", typo, "")
	// As monolithd's check of a scheduled email does, before any claim.
	s.exec(`UPDATE notifications SET status = 'DEAD', next_attempt_at = NULL, last_error = 'malformed'`)
	require.NoError(t, s.sendAgain("request:k", new(corrected)))

	s.erase(typo)
	require.Empty(t, s.row("request:k").Recipient)
	require.Equal(t, 1, s.files())
	s.attempt("request:k:resend:1", delivery.Sent, "")
	raw, err := s.store.Requests().State(t.Context(), "k")
	require.NoError(t, err)
	var state struct{ Status delivery.Status }
	require.NoError(t, json.Unmarshal(raw, &state))
	require.Equal(t, delivery.Sent, state.Status)

	require.NoError(t, s.sendAgain("request:k", nil))
	files, err := s.store.Rows().Attachments(t.Context(), s.row("request:k:resend:2"))
	require.NoError(t, err)
	require.Len(t, files, 1)

	s.erase(corrected)
	require.Zero(t, s.files())
}

func TestErasingTheCorrectedAddressSparesTheFirstEmail(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.request("k", typo, "")
	s.attempt("request:k", delivery.Sent, "")
	require.NoError(t, s.sendAgain("request:k", new(corrected)))

	s.erase(corrected)
	require.Equal(t, typo, s.row("request:k").Recipient)
	require.Equal(t, 1, s.files())
	require.ErrorContains(t, s.sendAgain("request:k", nil), "name one with --to")
	require.NotContains(t, s.open("request:k").actions(), "send-again")
	require.NoError(t, s.sendAgain("request:k", new("anna@example.org")))

	s.erase("anna@example.org")
	s.exec(`DELETE FROM notifications WHERE dedupe_key = 'request:k'`)
	require.Zero(t, s.files(), "the retention leaves no files to erased sendings")
}
