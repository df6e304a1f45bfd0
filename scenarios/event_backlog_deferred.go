package scenarios

import (
	"context"
	"slices"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

const (
	// deferredTickets overtake the backlog, and wait for a retry when their bookings are cancelled. They are enough to
	// reach the partitions of both instances.
	deferredTickets = 16
	deferredGroup   = "deferred"
	// deferredAttempts outlast the handover on any machine.
	deferredAttempts = 100
)

// cancelAcrossHandover stops an instance while tickets that have overtaken wait for a retry, and cancels their bookings.
// The mail server defers them until later tickets have overtaken at the other instance, which has then read the
// cancellations too. So the check cancel-is-honoured forbids any further attempt.
//
// It reports whether the backlog has lasted that long.
func (b *backlogOfEvents) cancelAcrossHandover(ctx context.Context, p faults.Stoppable) (lasted bool, err error) {
	rule, err := b.env.Mail.AddRule(script.Rule{
		ID: "greylisted", Match: script.Match{Recipient: deferredGroup + "-*"},
		Action: script.Action{Kind: script.Reply, Stage: smtp.StageRcpt, Code: 450, Enhanced: "4.2.0", Text: "mailbox busy"},
	})
	if err != nil {
		return false, err
	}
	defer b.env.Mail.RemoveRule(rule)
	deferred := runner.GroupOfCustomers(b.env, deferredGroup, deferredTickets, 0)
	b.customers.Drive(ctx, evidence.Now(), deferred, nil)
	if err := b.awaitStored(ctx, deferred); err != nil {
		return false, err
	}
	if err := stopCleanly(ctx, p); err != nil {
		return false, err
	}
	for _, booking := range deferred {
		if err := b.customers.Step(ctx, booking, runner.Cancel, 1); err != nil {
			return false, err
		}
	}
	if err := b.awaitStored(ctx, b.sell(ctx, "taken-over")); err != nil {
		return false, err
	}
	unread, _, err := faults.GroupLag(ctx, b.env.Brokers, b.env.Topic)
	if err != nil {
		return false, err
	}
	if err := b.awaitNoAttempt(ctx, deferred); err != nil {
		return false, err
	}
	b.env.Mail.RemoveRule(rule)
	return unread >= backlogEvents/4, b.awaitStates(ctx, "the deferred tickets have ended", deferred, "cancelled", "sent")
}

// awaitNoAttempt returns when each ticket has been seen outside an attempt. An attempt that began before the
// cancellation was stored may rightly succeed.
func (b *backlogOfEvents) awaitNoAttempt(ctx context.Context, bookings []runner.Booking) error {
	return b.awaitStates(ctx, "the attempts of the deferred tickets have ended", bookings, "cancelled", "failed", "pending")
}

// awaitStates returns when the ticket of each booking has been in one of the states.
func (b *backlogOfEvents) awaitStates(ctx context.Context, what string, bookings []runner.Booking, states ...string) error {
	left := slices.Clone(bookings)
	return awaitInBacklog(ctx, what, func() bool {
		left = slices.DeleteFunc(left, func(booking runner.Booking) bool {
			state, err := b.env.Site().Desk.State(ctx, b.env.Target.Key(booking.ID, 1))
			return err == nil && slices.Contains(states, state)
		})
		return len(left) == 0
	})
}
