package booking

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery/sendagain"
)

func TestStatusCoversEverySending(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const (
		none, open               = contract.MailEventType(""), contract.MailEventType("replayed")
		sent, tooLate, bounced   = contract.EmailSent, contract.EmailCancelTooLate, contract.EmailBounced
		failed, stoppedByBooking = contract.EmailFailed, contract.EmailCancelled
	)
	for id, c := range map[string]struct {
		booking Status
		events  []contract.MailEventType // the newest of each sending
		want    MailStatus
	}{
		"copy-after-bounce":      {Confirmed, []contract.MailEventType{bounced, sent}, MailSent},
		"copy-after-expiry":      {Confirmed, []contract.MailEventType{failed, sent}, MailSent},
		"copy-after-unknown":     {Confirmed, []contract.MailEventType{none, sent}, MailSent},
		"copy-after-a-gap":       {Confirmed, []contract.MailEventType{bounced, none, sent}, MailSent},
		"copy-on-its-way":        {Confirmed, []contract.MailEventType{bounced, open}, MailPending},
		"copy-bounces":           {Confirmed, []contract.MailEventType{sent, bounced}, MailSent},
		"both-bounce":            {Confirmed, []contract.MailEventType{bounced, bounced}, MailBounced},
		"cancelled-after-copy":   {Cancelled, []contract.MailEventType{stoppedByBooking, tooLate}, MailTooLate},
		"cancelled-after-purge":  {Cancelled, []contract.MailEventType{stoppedByBooking, sent}, MailTooLate},
		"cancelled-during-copy":  {Cancelled, []contract.MailEventType{stoppedByBooking, open}, MailPending},
		"cancelled-when-unknown": {Cancelled, []contract.MailEventType{none, stoppedByBooking}, MailPending},
		"cancelled-in-time":      {Cancelled, []contract.MailEventType{stoppedByBooking, stoppedByBooking}, MailCancelled},
	} {
		for _, channel := range []contract.Channel{contract.Email, contract.SMS} {
			b := Booking{ID: id + string(channel), Generation: 1, Status: c.booking}
			b.Channels = []contract.Channel{channel}
			keys := sendagain.Keys(contract.ChannelKey(contract.TicketKey(b.ID, 1), channel))
			for i, kind := range c.events {
				e := mailEvent(b.ID, 3, kind)
				if e.DedupeKey = keys[i]; kind == open {
					e.EventType, e.Replayed = failed, true
				}
				if kind != none {
					require.NoError(t, Mails{Pool: f.pool}.Save(t.Context(), []contract.MailEvent{e}))
				}
			}
			got, err := f.service.reported(t.Context(), b, channel)
			require.NoError(t, err)
			require.Equal(t, c.want, got.Status, b.ID)
		}
	}
}
