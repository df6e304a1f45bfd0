package faults

import (
	"context"
	"errors"
	"slices"
	"time"

	"mailproof/apptest/application"
	"mailproof/fakes/script"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// serviceAway is the least time for which a service is killed, unreachable or paused.
const serviceAway = 5 * time.Second

// eachService takes one service after the other away, at a moment when the mail server has stored an
// email and its sender has not noted that yet. Further emails wait behind that one, and one more customer orders
// meanwhile. With [Application.LastEmail] only one email waits, and nobody orders until it has arrived.
// The long faults choose another moment if they can: see [stepWatch.takeFromIdle].
func eachService(way string) maker {
	return func(a *Application, p Params) Outage {
		var rules []script.Rule
		if a.Order == nil {
			rules = append(rules, a.hold(afterStoring).Rule())
		}
		return watching(a, p, rules, func(w *stepWatch, ctx context.Context) error {
			held := map[int64]bool{}
			services := slices.DeleteFunc(a.Proxies.Services(), func(s application.Service) bool { return !a.chosen(s.Name) || a.Settled.has(s.Name, false) })
			for i, service := range services {
				if why := w.whyNoLastEmail(ctx); why != "" && i == 0 {
					return Skipped(why)
				} else if why != "" {
					w.notes = append(w.notes, "From "+service.Name+" on, the last email was not hit ("+why+").")
					break
				}
				c, err := w.takeAway(ctx, service, way, a.lineUpFor(len(services)-i-1), held)
				if err != nil {
					return err
				}
				w.locked(func() {
					c.Queues = w.queuesOf(service.Name)
					w.breaks.Cases = append(w.breaks.Cases, c)
				})
			}
			return ctx.Err()
		})
	}
}

// lineUpFor is that of a service which so many others follow.
func (a *Application) lineUpFor(furtherServices int) lineUp {
	switch {
	case a.Order == nil, a.NoBacklog:
		return lineUp{}
	case a.LastEmail:
		return lineUp{behind: 1}
	}
	return aroundOutage(a.customersLeft(), furtherServices)
}

// whyNoLastEmail waits for the emails that the service before has held up: an order might be what brings them.
func (w *stepWatch) whyNoLastEmail(ctx context.Context) string {
	switch {
	case !w.LastEmail:
		return ""
	case w.customersLeft() < 2:
		return backlogNoCustomer
	case !w.within(ctx, min(w.Wait, serviceAway), func() bool { return w.Missing() == 0 }):
		return "an earlier email had not arrived yet"
	}
	return ""
}

// holdOne returns a session that the mail server holds, or why there is none. The line must be released in any case.
func (w *stepWatch) holdOne(ctx context.Context, plan lineUp, held map[int64]bool) (h script.Hold, l line, untried string, err error) {
	l.release = func() {}
	if w.Order != nil {
		if w.NextCustomer() == "" {
			return h, l, NoCustomerLeft, nil
		}
		l, err = w.orderInLine(ctx, afterStoring, plan)
		if err != nil && !errors.Is(err, ErrNoMoment) {
			return h, l, "", err
		}
	}
	found := false
	if err == nil {
		w.within(ctx, w.Wait, func() bool {
			h, found = w.heldBut(held)
			return found || (w.Order == nil && w.Ordered() && w.Missing() == 0)
		})
	}
	switch {
	case !found && w.Order != nil && len(w.breaks.tried()) > 0:
		return h, l, StoppedSending, nil
	case !found:
		return h, l, "no email was being sent", nil
	case w.Order == nil && !w.within(ctx, w.Workload+serviceAway, w.Ordered): // nobody would know which of its orders failed
		w.server().Release(h.ID)
		return h, l, "the workload does not end before the emails are sent; write order instead of workload", nil
	}
	return h, l, "", nil
}

func (w *stepWatch) takeAway(ctx context.Context, s application.Service, way string, plan lineUp, held map[int64]bool) (c Case, err error) {
	if isLong(way) && w.Order != nil {
		return w.takeFromIdle(ctx, s, way)
	}
	c = Case{Label: s.Name, OfService: true, Sends: true}
	h, l, untried, err := w.holdOne(ctx, plan, held)
	defer l.release()
	if err != nil || untried != "" {
		c.Untried = untried
		return c, err
	}
	if c.Untried = whyNotAway(s, way); c.Untried != "" { // asked late: a client may connect at its first order
		w.server().Release(h.ID)
		return c, nil
	}
	w.noteBacklog(s.Name, plan, l)
	c.Customers = append([]string{w.Mail.Customer(h.Recipient)}, l.behind...)
	c.From = evidence.Now()
	back, err := w.sendAway(ctx, s, way)
	for ok := true; ok; h, ok = w.heldBut(held) {
		w.server().Release(h.ID)
	}
	l.release()
	endErr := w.orderUntilBack(ctx, &c, w.timeAway(way), back)
	return c, errors.Join(err, endErr)
}

// orderUntilBack lets one customer order while a service is away, brings it back, and completes its case.
func (w *stepWatch) orderUntilBack(ctx context.Context, c *Case, away time.Duration, back func() (int64, error)) (err error) {
	var order Placed
	if w.Order != nil && !w.LastEmail && w.NextCustomer() != "" {
		w.turn(w.NextCustomer(), nil)
		order = w.Order(ctx)
		c.Customers = append(c.Customers, order.Email)
	}
	sleep.For(ctx, away)
	c.To, err = back()
	if order.Email != "" {
		w.within(ctx, serviceAway, func() bool { return closed(order.Done) })
		if slices.ContainsFunc(w.turn("", nil), func(s sighting) bool { return s.own }) {
			c.Committed = []string{order.Email}
		}
	}
	sleep.For(ctx, afterwards)
	w.recovered(ctx)
	return err
}

// noteBacklog says so if there is none, although the application could have one.
func (w *stepWatch) noteBacklog(service string, plan lineUp, l line) {
	if w.Order == nil || w.NoBacklog || w.hasBacklog(l) {
		return
	}
	why := backlogNotWaiting
	if plan.behind == 0 {
		why = backlogNoCustomer
	}
	w.notes = append(w.notes, "No backlog was made for "+service+" ("+why+").")
}

// whyNotAway says why the application would not notice the fault, "" if it would.
func whyNotAway(s application.Service, way string) string {
	if way != ServiceUnreachable {
		return ""
	}
	return s.Uncut()
}

// ServiceIs says what a fault does to a service: "is restarted".
func ServiceIs(fault string) string {
	return map[string]string{
		ServiceRestarted:   "is restarted",
		ServiceUnreachable: "is unreachable for a while",
		ServicePaused:      "is paused for a while",
		ServiceLongOutage:  "has a long outage",
		ServiceLongPause:   "has a long pause",
	}[fault]
}

// sendAway kills a service, pauses it, or makes it unreachable. The next run may use the same server, so back
// must be called whatever happens. It returns when the service was back.
func (a *Application) sendAway(ctx context.Context, s application.Service, way string) (back func() (int64, error), err error) {
	away, gone, again, there := s.Kill, application.Killed, s.Restart, "started"
	switch way {
	case ServicePaused, ServiceLongPause:
		away, gone, again, there = s.Pause, application.Frozen, s.Resume, application.Reachable
	case ServiceUnreachable:
		away, gone = func(context.Context) error { s.Unreachable(true); return nil }, application.Unreachable
		again, there = func(context.Context) error { s.Unreachable(false); return nil }, application.Reachable
	}
	err = away(ctx)
	a.Supervisor.Note(s.Name, gone)
	return func() (int64, error) {
		err := again(context.WithoutCancel(ctx))
		return a.Supervisor.Note(s.Name, there), err
	}, err
}
