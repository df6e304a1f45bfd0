package booking

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/system/contract"
)

func TestReplayedEmailIsPendingInAnyOrderOfEvents(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	failed, replayed := mailEvent("b1", 3, contract.EmailFailed), mailEvent("b1", 4, contract.EmailFailed)
	replayed.Replayed = true
	sent := mailEvent("b1", 6, contract.EmailSent)
	afterRetention := mailEvent("b1", 1, contract.EmailCancelled) // of a new row
	type life struct {
		then []contract.MailEvent
		want MailStatus
	}
	lives := []life{
		{nil, MailPending},
		{[]contract.MailEvent{sent}, MailSent},
		{[]contract.MailEvent{mailEvent("b1", 6, contract.EmailFailed)}, MailFailed},
		{[]contract.MailEvent{mailEvent("b1", 5, contract.EmailCancelled)}, MailCancelled},
		{[]contract.MailEvent{sent, afterRetention}, MailTooLate},
		{[]contract.MailEvent{mailEvent("b1", 5, contract.EmailFailed), afterRetention}, MailCancelled},
	}
	rapid.Check(t, func(t *rapid.T) {
		ctx, l := context.Background(), rapid.SampledFrom(lives).Draw(t, "life")
		told := append([]contract.MailEvent{failed, replayed}, l.then...)
		order := append(rapid.Permutation(told).Draw(t, "order"), rapid.SliceOfN(rapid.SampledFrom(told), 0, 3).Draw(t, "repeated")...)
		_, err := f.pool.Exec(ctx, `DELETE FROM booking_mails`)
		require.NoError(t, err)
		require.NoError(t, Mails{Pool: f.pool}.Save(ctx, order))
		mail, err := f.service.Mail(ctx, Booking{ID: "b1", Generation: 1, Status: Confirmed})
		require.NoError(t, err)
		require.Equal(t, l.want, mail.Status)
	})
}
