package resendhook

import (
	"cmp"
	"context"
	"encoding/base64"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/providers"
	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/provider"
)

// oneSMS is a store with the row "k", and the statement accepted_late.
type oneSMS struct{ *rows }

func (s oneSMS) AcceptedLate(_ context.Context, _ uuid.UUID, sid string) (delivery.Outcome, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	row := s.all["k"]
	applied := row.Status.Waiting() || row.Status == delivery.Unknown
	if row.LateAccepted = row.Status == delivery.Sending; applied {
		row.Status, row.ProviderMsgID = delivery.Sent, &sid
	}
	return delivery.Outcome{Applied: applied, Row: *row}, nil
}

type callback struct{ status, token, signedAt, key string }

func (c callback) answer(s oneSMS) int {
	const public = "https://shop.test/sms/status"
	form := url.Values{"MessageSid": {"SM1"}, "MessageStatus": {c.status}, "ErrorCode": {"30003"}, "To": {"+4915112345678"}}
	query := func(key string) string { return "?key=" + base64.RawURLEncoding.EncodeToString([]byte(key)) }
	r := httptest.NewRequest(http.MethodPost, "/webhooks/twilio"+query("k"), strings.NewReader(form.Encode()))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("X-Twilio-Signature", providers.TwilioSignature(cmp.Or(c.token, "token"), cmp.Or(c.signedAt, public)+query(cmp.Or(c.key, "k")), form))
	w := httptest.NewRecorder()
	Twilio{AuthToken: "token", URL: public, KeyOf: provider.TwilioCallbackKey, Store: s, Reports: s, Count: s, Log: slog.New(slog.DiscardHandler), Timeout: time.Minute}.ServeHTTP(w, r)
	return w.Code
}

func smsIn(status delivery.Status, sid string) oneSMS {
	row := &delivery.Row{ID: uuid.New(), DedupeKey: "k", Channel: contract.SMS, Status: status, Token: 1, ProviderMsgID: &sid}
	return oneSMS{&rows{all: map[string]*delivery.Row{"k": row}, bounced: map[string]int{}, reports: map[string]Report{}, results: map[Result]int{}}}
}

func TestStatusCallbacks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		callback
		before, after delivery.Status
		sid           string
		want          Result
	}{
		"unknown":             {callback{status: "sent"}, delivery.Unknown, delivery.Sent, "", Found},
		"before a retry":      {callback{status: "delivered"}, delivery.Failed, delivery.Sent, "", Found},
		"with the port":       {callback{status: "sent", signedAt: "https://shop.test:443/sms/status"}, delivery.Unknown, delivery.Sent, "", Found},
		"undelivered":         {callback{status: "undelivered"}, delivery.Sent, delivery.Sent, "SM1", Bounced},
		"another copy failed": {callback{status: "failed"}, delivery.Sent, delivery.Sent, "SM2", Known},
		"dead":                {callback{status: "sent"}, delivery.Dead, delivery.Dead, "", Against},
		"another token":       {callback{status: "sent", token: "other"}, delivery.Unknown, delivery.Unknown, "", Refused},
		"another row's":       {callback{status: "sent", key: "other"}, delivery.Unknown, delivery.Unknown, "", Refused},
	} {
		s := smsIn(c.before, c.sid)
		require.Equal(t, c.want != Refused, c.answer(s) == http.StatusNoContent, name)
		require.Equal(t, map[Result]int{c.want: 1}, s.results, name)
		require.Equal(t, c.after, s.status("k"), name)
		require.Equal(t, c.want == Bounced, s.bounced["k"] == 1, name)
	}
}

func TestACallbackDuringTheAttemptIsNotLost(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := smsIn(delivery.Sending, "")
		require.Equal(t, http.StatusServiceUnavailable, callback{status: "failed"}.answer(s), "the worker is gone")
		require.True(t, s.all["k"].LateAccepted)
		require.Equal(t, "Twilio's error 30003", s.reports["k failed"].Reason)
		time.AfterFunc(time.Second, func() { s.set("k", delivery.Sent) })
		require.Equal(t, http.StatusNoContent, callback{status: "failed"}.answer(s))
		require.Equal(t, 1, s.bounced["k"])
	})
}
