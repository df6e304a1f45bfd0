package faults

import (
	"context"
	"slices"
	"sync"
	"time"

	"mailproof/apptest/application"
	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/internal/sleep"
)

const (
	// maxLineUpHold is how long an email is held while further customers order. Clients and leases allow more.
	maxLineUpHold = 3 * time.Second
	// maxBehind keeps a line-up within a small batch.
	maxBehind = 2
	// claimTime is how long a sender may need from claiming an email to beginning it.
	claimTime = 200 * time.Millisecond
)

// lineUp is a row of orders that gives the email which a fault hits a backlog, however fast the application is.
//
// The mail server holds the email of a blocker while the others order. A sender that claims a batch therefore finds
// all of them at once: one ahead, the one that is hit, and those behind. A sender that works in parallel would send
// those behind meanwhile, so they are held too, at the same moment as the one that is hit.
//
// Only one email is ahead, so that a batch of any size has it together with the one that is hit. If a further sender
// begins it while the others order, it becomes that sender's blocker, and another pair orders.
type lineUp struct {
	blocker bool
	pairs   int // max number of pairs; with 0, no email is ahead
	behind  int
}

// line is a [lineUp] whose customers have ordered.
type line struct {
	ahead  string
	behind []string
	// late is true if the blocker went on before the one that is hit had ordered.
	late  bool
	hit   *armed // holds the email that is hit
	rules *armed // hold the emails behind
	// release lets those go on. It may be called more than once.
	release func()
}

// orderInLine places the orders, and adds a rule that holds one email at a moment. It returns [ErrNoMoment] if the
// blocker's email does not come. The line must be released after an error too.
func (r *armed) orderInLine(ctx context.Context, m moment, plan lineUp) (line, error) {
	blocker := r.sibling("blocker")
	behind := r.sibling("behind")
	l := line{hit: r, rules: behind, release: sync.OnceFunc(func() { behind.holdNoMore(ctx, 0) })}
	defer blocker.holdNoMore(ctx, 0)
	if plan.blocker {
		email := r.NextCustomer()
		if err := blocker.add(r.holdBriefly(incomplete, email)); err != nil {
			return l, err
		}
		r.orderAndWait(ctx)
		if err := r.until(ctx, r.Wait, func() bool { return blocker.holds() || r.Served(email) }); err != nil {
			return l, err
		}
	}
	began := time.Now()
	for pair := 1; ; pair++ {
		ahead := r.sibling("ahead")
		if plan.pairs > 0 {
			defer ahead.holdNoMore(ctx, 0)
			l.ahead = r.NextCustomer()
			if err := ahead.add(r.holdBriefly(incomplete, l.ahead)); err != nil {
				return l, err
			}
			r.orderAndWait(ctx)
			l.hit = r.sibling("hit")
		}
		if err := l.hit.add(r.hold(m).To(literal(r.NextCustomer())).Times(1).Rule()); err != nil {
			return l, err
		}
		if plan.behind == 0 {
			r.Order(ctx) // it may last as long as its email is held
			return l, nil
		}
		r.orderAndWait(ctx)
		l.late = time.Since(began) > maxLineUpHold
		if pair >= plan.pairs || time.Since(began) > maxLineUpHold/2 {
			break
		}
		sleep.For(ctx, claimTime)
		if !ahead.holds() {
			break
		}
		l.hit.holdNoMore(ctx, 0)
	}
	for i := range plan.behind {
		email := r.NextCustomer()
		outOfTime := i > 0 && time.Since(began) > maxLineUpHold/2
		if email == "" || outOfTime {
			break
		}
		if err := behind.add(r.holdBriefly(m, email)); err != nil {
			return l, err
		}
		l.behind = append(l.behind, email)
		r.orderAndWait(ctx)
	}
	return l, nil
}

func (a *Application) holdBriefly(m moment, customer string) script.Rule {
	return a.hold(m).For(maxLineUpHold).To(literal(customer)).Times(1).Rule()
}

// sibling returns an empty set of rules for the next customers.
func (r *armed) sibling(name string) *armed {
	p := r.Params
	p.ID += "-" + name + "-" + r.NextCustomer()
	return &armed{Application: r.Application, Params: p, ids: map[string]bool{}}
}

// orderAndWait does not wait for long: an order may need a lock that the sender of a held email has.
func (a *Application) orderAndWait(ctx context.Context) {
	select {
	case <-a.Order(ctx).Done:
	case <-time.After(maxLineUpHold):
	}
}

// hasBacklog reports whether an order of the line has succeeded, and its email waits or is being sent.
func (a *Application) hasBacklog(l line) bool {
	return slices.ContainsFunc(l.behind, func(customer string) bool {
		_, succeeded := a.Customers.Order(customer)
		return succeeded && (!a.Served(customer) || l.rules.holds())
	})
}

// hasAccepted reports whether the mail server has accepted an email of the line, and has said so.
func (a *Application) hasAccepted(l line) bool {
	return slices.ContainsFunc(a.Mail.Ledger(), func(row ledger.Attempt) bool {
		customer := a.Mail.Customer(row.Recipient)
		inLine := customer == l.ahead || slices.Contains(l.behind, customer)
		return inLine && row.Stored && row.ReplyWritten
	})
}

// Why a line has no backlog.
const (
	backlogNotWaiting = "the later orders had not succeeded, or their emails had been sent"
	backlogNoCustomer = "too few customers were left; raise orders"
)

// customersLeft counts those who can still order.
func (a *Application) customersLeft() int {
	next := a.NextCustomer()
	learned := a.Customers.Addresses()
	if next == "" {
		return 0
	}
	left := a.MaxOrders - max(a.Orders, application.Number(next)-1)
	if at := slices.Index(learned, next); at >= 0 {
		left += len(learned) - at
	}
	return left
}

// aroundKill is the line-up for a kill in a run with so many customers, and how many of them order before it. Two
// are kept if possible: one shows the recovery, and one has the last email.
func aroundKill(customers int) (before int, plan lineUp) {
	const blockerAndHit, kept = 2, 2
	spare := customers - blockerAndHit - kept
	plan = lineUp{blocker: true, behind: min(max(spare-1, 1), maxBehind)}
	spare = max(0, spare-plan.behind-1) // one is ahead
	before = min(max(0, customers/2-2), spare)
	plan.pairs = 1 + (spare-before)/2
	return before, plan
}

// aroundOutage is the line-up for a service, if so many customers can order and further services follow. Each service
// needs an email to hit and an order during its outage, and one customer shows the recovery.
func aroundOutage(customers, furtherServices int) lineUp {
	const perService, blockerAndRecovery = 2, 2
	spare := customers - perService*(1+furtherServices) - blockerAndRecovery
	if spare < 1 {
		return lineUp{}
	}
	return lineUp{blocker: true, behind: min(spare, maxBehind)}
}
