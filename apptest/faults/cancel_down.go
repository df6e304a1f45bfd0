package faults

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/internal/sleep"
)

const (
	// customersForDown are one who shows that the sender works, one who waits for it, and one who cancels.
	customersForDown = 3
	// maxAnswerWhileDown is after how long an order or a cancellation is taken to wait for the sender.
	maxAnswerWhileDown = 20 * time.Second
)

// cancelledWhileDown stops the processes that send. Two customers order, the second cancels, and the processes start.
//
// A sender that has just started may not have read the cancellation yet, so the grace begins with its first attempt.
// Until that is over, the attempts of both customers are held and then rejected, as in [cancelledInAttempt].
func cancelledWhileDown(a *Application, p Params) Outage {
	senders, err := a.stoppableSenders()
	if err != nil {
		return Outage{Unavailable: err}
	}
	if a.Order == nil || a.customersLeft() < customersForDown {
		return Outage{Unavailable: Inapplicable(fmt.Sprintf("it needs %d orders that email their $EMAIL", customersForDown))}
	}
	return arm(a, p, nil, func(ctx context.Context, r *armed) (Witness, error) {
		defer r.holdNoMore(ctx, 0)
		if !r.warmUp(ctx) {
			return Witness{}, Skipped(noFirstEmail)
		}
		stays := r.NextCustomer()
		cancelled, err := r.cancelWithout(ctx, senders)
		if err != nil {
			return Witness{}, err
		}
		_ = r.until(ctx, r.Wait, func() bool { return r.holds() || r.Served(stays) }) // the run waits for what is missing
		sleep.For(ctx, r.Customers.Grace())
		_ = r.until(ctx, r.Wait, func() bool { return !r.Customers.InGrace(cancelled) }) // the verdict says if it has no end
		return Witness{Text: cancelled + " ordered and cancelled while these were down: " + strings.Join(r.Senders, ", "), Count: 1}, ctx.Err()
	})
}

func (a *Application) stoppableSenders() ([]*application.Process, error) {
	senders := slices.DeleteFunc(a.Supervisor.Processes(), func(p *application.Process) bool { return !slices.Contains(a.Senders, p.Name()) })
	if len(senders) == 0 {
		return nil, Inapplicable("none of the processes was seen to send")
	}
	for _, p := range senders {
		if !p.Program.Kill && !a.Compose {
			return nil, Skipped("the emails are sent by " + p.Name() + ", which has kill: no")
		}
	}
	return senders, nil
}

// cancelWithout keeps processes down while two customers order, and returns the one who has cancelled.
func (r *armed) cancelWithout(ctx context.Context, senders []*application.Process) (customer string, _ error) {
	for _, p := range senders {
		release, err := p.KeepDown(ctx)
		defer release()
		if err != nil {
			return "", err
		}
	}
	for range 2 {
		customer = r.NextCustomer()
		if err := r.add(r.heldAndRejected(customer, 0)...); err != nil {
			return "", err
		}
		order := r.Order(ctx)
		if r.until(ctx, maxAnswerWhileDown, func() bool { return closed(order.Done) }) != nil || !r.ordered(ctx, customer) {
			return "", Inapplicable("no order succeeds while the sender is down")
		}
	}
	limited, stop := context.WithTimeout(ctx, maxAnswerWhileDown)
	defer stop()
	r.Customers.Cancel(limited, customer, "")
	if !r.Customers.InGrace(customer) {
		return "", Inapplicable("cancel does not succeed while the sender is down (see cancel.log)")
	}
	return customer, nil
}
