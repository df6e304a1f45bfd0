package faults

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/internal/sleep"
)

// Customers are those who order from an application, and may cancel.
type Customers interface {
	// Addresses of those who get emails without a fault, in the order in which they order.
	Addresses() []string
	// Order says what has become of the order of a customer.
	Order(address string) (ended, succeeded bool)
	// Served reports whether all emails of a customer have arrived.
	Served(address string) bool
	// Cancel returns when the application has answered the customer's cancellation. step is "", or says
	// at which step it happens: "before worker: COMMIT".
	Cancel(ctx context.Context, address, step string)
	// InGrace reports whether the customer has cancelled, and an attempt may still begin.
	InGrace(address string) bool
	// Grace is for how long that is so, if the application stays healthy.
	Grace() time.Duration
}

const (
	// cancellers is how many customers cancel in a run.
	cancellers = 2
	// blocked is after how long an order or a cancellation is taken to wait for an attempt that is held.
	blocked = 5 * time.Second

	sentWithOrder = Inapplicable("no order had succeeded at that moment: the application sends before it responds, so nobody can cancel yet")

	onlyTheCancelled = "A cancellation must remove the emails of that order only. Keep the others, and try them again after an error."
)

// chosen returns the customers who cancel, and as many who do not. The first customer is left out if
// there are enough, so that the others have an email in front of theirs.
func chosen(all []string) (cancel, stay []string) {
	if len(all) > 2*cancellers {
		all = all[1:]
	}
	for i, address := range all[:min(len(all), 2*cancellers)] {
		if i%2 == 0 {
			cancel = append(cancel, address)
		} else {
			stay = append(stay, address)
		}
	}
	return cancel, stay
}

// cancellations counts the customers who have reached their moment.
type cancellations struct{ atomic.Int64 }

func (c *cancellations) witness(ctx context.Context, moment string, none error) (Witness, error) {
	n := int(c.Load())
	if n == 0 {
		return Witness{}, errors.Join(ctx.Err(), none)
	}
	return Witness{Text: fmt.Sprintf("customers who cancelled %s: %d", moment, n), Count: n}, ctx.Err()
}

// ordered waits for the end of a customer's order, and reports whether it has succeeded.
func (r *armed) ordered(ctx context.Context, address string) (succeeded bool) {
	_ = r.until(ctx, r.Wait, func() (ended bool) { // an order that does not end has not succeeded
		ended, succeeded = r.Customers.Order(address)
		return ended
	})
	return succeeded
}

// cancel lets a customer cancel, and returns when the grace is over. A cancellation may wait for a lock
// of the sender, so what is held meanwhile is released from time to time.
func (r *armed) cancel(ctx context.Context, address string) {
	r.cancelAnd(ctx, address, "", make(chan struct{}))
}

// cancelAnd also closes answered when the application has answered.
func (r *armed) cancelAnd(ctx context.Context, address, step string, answered chan struct{}) {
	go func() {
		defer close(answered)
		r.Customers.Cancel(ctx, address, step)
	}()
	for {
		select {
		case <-time.After(blocked):
			r.releaseHeld()
		case <-answered:
			// An application that stays unhealthy has a grace without end; the verdict says so.
			_ = r.until(ctx, r.Customers.Grace()+r.Wait, func() bool { return !r.Customers.InGrace(address) })
			return
		}
	}
}

func (r *armed) releaseHeld() {
	seen := map[int64]bool{}
	for {
		h, ok := r.held(func(h script.Hold) bool { return !seen[h.ID] })
		if !ok {
			return
		}
		seen[h.ID] = true
		r.server().Release(h.ID)
	}
}

// eachCancels lets the chosen customers cancel, each as soon as its order has succeeded and ready has returned true.
func (r *armed) eachCancels(ctx context.Context, ready func(address string) bool) *cancellations {
	var (
		count cancellations
		all   sync.WaitGroup
	)
	cancel, _ := chosen(r.Customers.Addresses())
	for _, address := range cancel {
		all.Go(func() {
			if r.ordered(ctx, address) && ready(address) {
				count.Add(1)
				r.cancel(ctx, address)
			}
		})
	}
	all.Wait()
	return &count
}

// cancelledAtOnce holds all attempts until the grace is over, so that the cancelled emails wait in the
// application's queue. Otherwise most applications would have sent them before anybody can cancel.
func cancelledAtOnce(a *Application, p Params) Outage {
	return arm(a, p, after(0, a.hold(incomplete)), func(ctx context.Context, r *armed) (Witness, error) {
		defer r.holdNoMore(ctx, 0)
		if first := r.Customers.Addresses(); len(first) > 0 && r.orderWaits(ctx, first[0]) {
			r.holdNoMore(ctx, 0)
		}
		var whileHeld atomic.Int64
		w, err := r.eachCancels(ctx, func(string) bool {
			if r.holds() {
				whileHeld.Add(1)
			}
			return true
		}).witness(ctx, "right after their order", ErrNoMoment)
		if err == nil {
			w.Text += fmt.Sprintf(", %d of them while the mail server held an email", whileHeld.Load())
		}
		return w, err
	})
}

// orderWaits reports whether an order does not end while an attempt is held.
func (r *armed) orderWaits(ctx context.Context, address string) bool {
	ended := func() bool { ended, _ := r.Customers.Order(address); return ended }
	_ = r.until(ctx, r.Wait, func() bool { return ended() || r.holds() }) // the next wait says what is so
	return r.until(ctx, blocked, ended) != nil
}

func cancelledAfterArrival(a *Application, p Params) Outage {
	return arm(a, p, nil, func(ctx context.Context, r *armed) (Witness, error) {
		return r.eachCancels(ctx, func(address string) bool {
			return r.until(ctx, r.Wait, func() bool { return r.Customers.Served(address) }) == nil
		}).witness(ctx, "after their email had arrived", ErrNoMoment)
	})
}

// cancelledInOutage refuses connections from before the first order until the grace is over, and until
// the application has met the outage.
func cancelledInOutage(a *Application, p Params) Outage {
	var refusals func() int
	rules := after(0, a.over(script.On(smtp.StageMail, script.Drop), script.On(resendapi.StageHeaders, script.Drop)))
	o := arm(a, p, rules, func(ctx context.Context, r *armed) (Witness, error) {
		var counting sync.Mutex
		met := func() int {
			counting.Lock()
			defer counting.Unlock()
			return refusals() + r.witness().Count
		}
		w, err := r.eachCancels(ctx, func(string) bool {
			// A refused connection names no recipient. The next one may be that of this customer's email.
			before := met()
			_ = r.until(ctx, r.Quiet, func() bool { return met() > before }) // or the application waits before it tries again
			return true
		}).witness(ctx, "while the mail server refused connections", sentWithOrder)
		if err == nil {
			err = r.until(ctx, r.Wait, func() bool { return met() > 0 })
		}
		r.remove()
		if failed := r.server().Listen(); failed != nil {
			return Witness{}, failed
		}
		return w, err
	})
	add := o.Prepare
	o.Prepare = func(ctx context.Context) error {
		refusals = a.countRefusals()
		return errors.Join(add(ctx), a.server().Refuse())
	}
	return o
}

// cancelledInAttempt rejects so many attempts of each chosen customer. The customer cancels after the
// first rejection, or without one during the first attempt. Until the grace is over, each further attempt
// is held, and then rejected: so the next one begins too late, however soon the application tries again,
// and few of its retries are used up.
//
// The customers who do not cancel are treated in the same way. The run waits for their emails, and so
// for the time after which the application tries again.
func cancelledInAttempt(rejections int, moment string) maker {
	return func(a *Application, p Params) Outage {
		cancel, stay := chosen(a.Customers.Addresses())
		own := map[string]*armed{}
		prepare := func(context.Context) (err error) {
			for i, address := range append(stay, cancel...) {
				r := &armed{Application: a, Params: p, ids: map[string]bool{}}
				r.ID, own[address] = fmt.Sprintf("%s-%d", p.ID, i+1), r
				err = errors.Join(err, r.add(a.heldAndRejected(address, rejections)...))
			}
			return err
		}
		inject := func(ctx context.Context) (Witness, error) {
			var (
				count cancellations
				tried atomic.Bool
				all   sync.WaitGroup
			)
			treat := func(address string, then func(r *armed)) {
				all.Go(func() {
					r := own[address]
					defer r.holdNoMore(ctx, 0)
					if r.until(ctx, r.Wait, r.applied) != nil {
						return
					}
					if tried.Store(true); !r.orderWaits(ctx, address) && r.ordered(ctx, address) && !r.Customers.Served(address) {
						then(r)
					}
				})
			}
			for _, address := range cancel {
				treat(address, func(r *armed) { count.Add(1); r.cancel(ctx, address) })
			}
			for _, address := range stay {
				treat(address, func(r *armed) { sleep.For(ctx, r.Customers.Grace()) })
			}
			if all.Wait(); !tried.Load() {
				return count.witness(ctx, moment, ErrNoMoment)
			}
			return count.witness(ctx, moment, sentWithOrder)
		}
		return Outage{Prepare: prepare, Inject: inject, Cleanup: func(context.Context) error { return nil }}
	}
}

func (a *Application) heldAndRejected(address string, rejections int) (rules []script.Rule) {
	reject := a.over(script.On(smtp.StageDot, script.Reply).Code(451), script.On(resendapi.StageReserved, script.Reply).Code(500)).To(literal(address))
	if rejections > 0 {
		rules = append(rules, reject.Times(rejections).Rule())
	}
	return append(rules, a.hold(beforeStoring).To(literal(address)).Rule(), reject.Rule())
}
