package faults

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

const (
	// maxHeldReply is more than the 60 s after which many mail clients give up. [Params.Lasts] replaces it.
	maxHeldReply = 70 * time.Second
	// sentAlong is the time in which a client still writes what does not wait for the reply, such as a pipelined QUIT.
	sentAlong = time.Second
)

// replyHeld stores the first email, and holds its reply until the sender gives up. The reply is then still written, so
// a sender that keeps the connection takes it for that of its next command.
//
// If it can place orders, the other customers order only afterwards. Their emails then share no batch and no lease
// with the one that is held.
func replyHeld(a *Application, p Params) Outage {
	rule := a.hold(afterStoring).Times(1)
	if a.Order != nil {
		rule = rule.To(literal(a.NextCustomer()))
	}
	return arm(a, p, after(0, rule), func(ctx context.Context, r *armed) (Witness, error) {
		defer r.holdNoMore(ctx, 0)
		if r.Order != nil {
			r.Order(ctx) // it may last as long as its email is held
		}
		hold, err := r.nextHold(ctx, r.Wait, map[int64]bool{})
		if err != nil {
			return Witness{}, err
		}
		end := r.awaitGivingUp(ctx, hold)
		r.server().Release(hold.ID)
		return Witness{Text: fmt.Sprintf("the reply for %s was held for %.0f s, %s", hold.Recipient, ageOf(hold).Seconds(), end), Count: 1}, ctx.Err()
	})
}

func ageOf(hold script.Hold) time.Duration { return time.Duration(evidence.Now() - hold.Since) }

// awaitGivingUp returns the words for what has ended the wait.
func (r *armed) awaitGivingUp(ctx context.Context, hold script.Hold) string {
	sleep.For(ctx, sentAlong)
	written := r.unread(hold)
	attempts := r.attemptsLike(hold)
	for sleep.For(ctx, 5*glance) {
		switch {
		case !r.waits(hold):
			return "until its sender closed the connection"
		case r.unread(hold) > written:
			return "until its sender wrote again"
		case r.attemptsLike(hold) > attempts:
			return "until the email was tried again"
		case ageOf(hold) >= cmp.Or(r.Lasts, maxHeldReply):
			return "and its sender was not seen to give up"
		}
	}
	return "until the run ended"
}

// unread is 0 for an API: a client of HTTP gives a request up by closing its connection or its stream.
func (a *Application) unread(hold script.Hold) int {
	if a.HTTP {
		return 0
	}
	return a.Mail.SMTP.Unread(hold.Session)
}

// attemptsLike counts those with the recipient and the subject of a held one, at any server.
func (a *Application) attemptsLike(hold script.Hold) int {
	rows := slices.Concat(a.Mail.SMTP.Ledger(), a.Mail.Resend.Ledger())
	i := slices.IndexFunc(rows, func(row ledger.Attempt) bool { return row.ID == hold.Attempt && row.HTTP() == a.HTTP })
	if i < 0 {
		return 0
	}
	return count(rows, func(row ledger.Attempt) bool {
		return row.Recipient == rows[i].Recipient && row.Subject == rows[i].Subject
	})
}
