package notifyd

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
	"mailproof/system/contract"
	"mailproof/system/dispatch/budget"
	"mailproof/system/provider"
)

// resendAccount is a service that takes Resend's webhooks.
type resendAccount struct {
	bridged
	t      *testing.T
	budget *budget.Budget
}

const webhookSecret = "a secret of the provider"

func newResendAccount(t *testing.T) resendAccount {
	s := newBridged(t)
	s.cfg.ResendWebhookSecret = "whsec_" + base64.StdEncoding.EncodeToString([]byte(webhookSecret))
	s.consume(t, recordsOf(t, bookingEvent(contract.BookingConfirmed, "b", 1))...)
	return resendAccount{s, t, budget.New(budget.Config{})}
}

func (s resendAccount) accept(key string) {
	row, err := s.store.ByKey(s.ctx, key)
	require.NoError(s.t, err)
	claim, err := s.store.Attempts().Claim(s.ctx, row.ID, uuid.New())
	require.NoError(s.t, err)
	_, err = s.store.Attempts().Accepted(s.ctx, row.ID, claim.Row.Token, "id of "+key)
	require.NoError(s.t, err)
}

func (s resendAccount) reportFailure(key, reason string) {
	handler, err := public{process: s.process, marketing: s.connections, budget: s.budget}.resendWebhooks()
	require.NoError(s.t, err)
	body := fmt.Sprintf(`{"type":"email.failed","data":{"email_id":%q,"failed":{"reason":%q},"tags":{%q:%q}}}`,
		"id of "+key, reason, provider.ResendTagKey, provider.ResendTag(key))
	reply := httptest.NewRecorder()
	handler.ServeHTTP(reply, signed(s.ctx, "/webhooks/resend", body, []byte(webhookSecret)))
	require.Equal(s.t, http.StatusOK, reply.Code)
}

func TestAnEmailThatFailsForTheAccountIsKeptAndSendingPauses(t *testing.T) {
	t.Parallel()
	s := newResendAccount(t)
	s.texts(t, `UPDATE notifications SET expires_at = '2200-01-01Z' RETURNING ''`)
	s.accept("ticket:b")
	s.reportFailure("ticket:b", "reached_daily_quota")
	testwait.Until(t, func() bool { return s.budget.PauseReason(budget.Ticket) != "" }, "sending is paused")
	s.reportFailure("ticket:b", "reached_daily_quota")
	require.Equal(t, []string{"ticket:b SENT", "ticket:b:resend:1 PENDING"}, s.texts(t, emailStates))

	s.texts(t, `UPDATE notifications SET next_attempt_at = now() WHERE status = 'PENDING' RETURNING ''`)
	s.accept("ticket:b:resend:1")
	s.reportFailure("ticket:b", "reached_daily_quota")
	require.Len(t, s.texts(t, emailStates), 2, "a late repeat of the webhook")
	s.reportFailure("ticket:b:resend:1", "reached_daily_quota")
	require.Equal(t, []string{"ticket:b:resend:2"}, s.texts(t, `SELECT dedupe_key FROM notifications WHERE status = 'PENDING'
  AND next_attempt_at >= created_at + interval '20 seconds' AND expires_at = '2200-01-01Z'`))
	require.Equal(t, []string{"sender-rejected"}, s.texts(t, `SELECT kind FROM alerts`))
}

func TestNoEmailIsSentAgainForItsRecipientOrAfterItsCancellation(t *testing.T) {
	t.Parallel()
	s := newResendAccount(t)
	s.accept("ticket:b")
	for _, reason := range []string{"invalid_recipient", "mailbox over quota", ""} {
		s.reportFailure("ticket:b", reason)
	}
	require.Empty(t, s.texts(t, `SELECT kind FROM alerts`))
	s.consume(t, recordsOf(t, bookingEvent(contract.BookingCancelled, "b", 1))...)
	s.reportFailure("ticket:b", "domain_not_verified")
	require.Equal(t, []string{"ticket:b SENT"}, s.texts(t, emailStates))
	require.Equal(t, []string{"sender-rejected"}, s.texts(t, `SELECT kind FROM alerts`))
}
