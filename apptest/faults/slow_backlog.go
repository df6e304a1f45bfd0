package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

// SlowBacklog is the fault in which each email is a little slow, and their sum is long.
const SlowBacklog = "slow-backlog"

const (
	// backlogReply is far below any time limit for one email.
	backlogReply = 2 * time.Second
	// backlogOrders take one sender more than a minute.
	backlogOrders = 40
	// backlogHold is for how long the first emails wait at most while customers order. With its reply, none takes as
	// long as a [slowReply].
	backlogHold = 15 * time.Second
	// maxBacklogOrdering limits the time for the orders, and maxBacklogSending that in which replies are delayed afterwards.
	maxBacklogOrdering, maxBacklogSending = time.Minute, 90 * time.Second
)

// slowBacklog delays each reply until a backlog has been sent. That outlasts a lock, a lease or a poll interval which was
// chosen for one email, and covers a batch. If it cannot place the orders, only the delays make emails wait.
func slowBacklog(a *Application, p Params) Outage {
	slow := a.over(script.On(smtp.StageStored, script.Delay), script.On(resendapi.StageStored, script.Delay))
	return arm(a, p, after(0, slow.For(backlogReply)), func(ctx context.Context, r *armed) (Witness, error) {
		defer r.remove()
		sent := r.hasUsualEmails
		waiting := 0
		if r.Order != nil {
			customers, err := r.buildBacklog(ctx)
			if err != nil {
				return Witness{}, err
			}
			sent = func() bool { return !slices.ContainsFunc(customers, r.waitsForEmail) }
			waiting = count(customers, r.waitsForEmail)
		}
		if err := r.awaitBacklog(ctx, sent); err != nil {
			return Witness{}, err
		}
		w := r.witness()
		switch {
		case w.Count == 0:
			return w, ErrNoMoment
		case waiting > 1:
			w.Text += fmt.Sprintf(", with a backlog of %d orders", waiting)
		case r.Order != nil:
			w.Note = "No backlog was made (" + backlogNotWaiting + ")."
		}
		return w, nil
	})
}

// buildBacklog lets customers order while each sender is held in its first email, so that the next batch is as large as
// it can be. Later emails are not held, or slow orders would make each of them slower. One customer is left to show the
// recovery.
func (r *armed) buildBacklog(ctx context.Context) (customers []string, _ error) {
	holds := r.sibling("hold")
	release := sync.OnceFunc(func() { holds.holdNoMore(ctx, 0) })
	defer release()
	if err := holds.add(r.hold(incomplete).For(backlogHold).Rule()); err != nil {
		return nil, err
	}
	began := time.Now()
	for range min(backlogOrders, r.customersLeft()-1) {
		order := r.Order(ctx)
		customers = append(customers, order.Email)
		err := r.until(ctx, r.Wait, func() bool { return closed(order.Done) })
		if err == nil && len(customers) == 1 { // the first batch has only this email
			err = r.until(ctx, r.Wait, func() bool { return holds.holds() || !r.waitsForEmail(order.Email) })
			began = time.Now()
		}
		if time.Since(began) > backlogHold {
			release()
		}
		if err != nil || time.Since(began) > maxBacklogOrdering {
			break // an order that hangs and an email that does not come are for the verdict
		}
	}
	return customers, ctx.Err()
}

// awaitBacklog returns when it has been sent, when emails stop, or when the mail server has been slow for long enough.
// The pauses of a cron job do not count.
func (r *armed) awaitBacklog(ctx context.Context, sent func() bool) error {
	var slow time.Duration
	looked := time.Now()
	err := r.until(ctx, r.Wait, func() bool {
		sending := r.Mail.SMTP.Totals().Open+r.Mail.Resend.Totals().Open > 0
		if sending {
			slow += time.Since(looked)
		}
		looked = time.Now()
		return slow >= maxBacklogSending || (!sending && sent())
	})
	if errors.Is(err, ErrNoMoment) { // emails that stop are for the verdict
		return nil
	}
	return err
}

// waitsForEmail is false for a customer whose order has failed.
func (a *Application) waitsForEmail(customer string) bool {
	ended, succeeded := a.Customers.Order(customer)
	return (succeeded || !ended) && !a.Served(customer)
}

// hasUsualEmails reports whether those of the usual orders, or of the workload, have arrived.
func (r *armed) hasUsualEmails() bool {
	workloadGoesOn := r.Orders == 0 && (!r.Ordered() || r.stored() < len(r.Usual))
	return !workloadGoesOn && r.applied() && r.Missing() == 0
}
