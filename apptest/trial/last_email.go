package trial

import (
	"context"
	"errors"
	"slices"
	"strings"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
)

// lastEmail injects a fault for the second time.
//
// Kills and outages hit twice: with a backlog behind the email, and on the last email. The first shows what becomes of
// the emails that a sender has claimed. The second shows a sender that recovers only when a new order wakes it.
type lastEmail struct {
	plan      *Plan
	rec       *recorder
	effect    *effect
	arrivals  *arrivals
	customers *customers
	opener    *opener
	injector  *injector
	repeater  *repeater
}

// run injects the fault again, if the application has recovered. It notes what the run has left out.
func (l *lastEmail) run(ctx context.Context, f *Fault) (err error) {
	if l.effect.skipped != nil || l.effect.witness == "" {
		return nil
	}
	var noBacklog, noLast string
	if f.wantsBacklog() {
		noBacklog = l.plan.whyNoBacklog(f)
	}
	if f.wantsLastEmail() {
		noLast, err = l.try(ctx, f)
	}
	l.effect.addRemark(leftOut(noBacklog, noLast))
	return err
}

// try hits only if all emails so far have arrived, so that none meets the fault twice. One that still waits,
// as for a lease, already is an email after which no order follows: a further order might be what brings it.
func (l *lastEmail) try(ctx context.Context, f *Fault) (whyNot string, err error) {
	if why := l.plan.whyNoQueue(); why != "" {
		return why, nil
	}
	l.plan.Progress("waits for the emails so far, before the last one is ordered")
	// Within counts anew from the second hit, so that must not follow an email which was late after the first.
	timely, cancel := context.WithTimeout(ctx, l.plan.File.Within)
	defer cancel()
	if !l.arrivals.awaitResumption(timely) {
		return "no later order had got its email yet", nil
	}
	if !l.arrivals.awaitStragglers(timely) {
		return "", nil
	}
	if l.customers.next > l.plan.Supply.Max {
		return "no customer was left: " + l.plan.Supply.Why, nil
	}
	if _, err := l.opener.openNew(ctx); err != nil { // a link is judged only if an order has shown the recovery
		return "", err
	}
	failedBefore := l.rec.snapshot().OrdersFailed()
	w, err := l.injectAgain(ctx, f)
	switch {
	case errors.As(err, new(faults.Skipped)), errors.As(err, new(faults.Inapplicable)), errors.Is(err, faults.ErrNoMoment):
		whyNot = err.Error()
		l.rec.update(func(r *facts.Record) { r.Ordered = max(r.Ordered, r.Orders[len(r.Orders)-1].To) })
	case err != nil:
		return "", err
	default:
		l.effect.witness += "; at the last email, " + w.Text
		l.effect.addRemark(w.Note)
		if f.Kills() { // within begins when the process is started again
			l.arrivals.await(ctx, l.plan.Model.Again, func() bool { return l.arrivals.missing() == 0 })
		}
		l.rec.noteOrdered()
	}
	if l.rec.snapshot().OrdersFailed() > failedBefore {
		return whyNot, l.repeater.retryFailed(ctx)
	}
	return whyNot, nil
}

// injectAgain returns when the fault and its orders have ended.
func (l *lastEmail) injectAgain(ctx context.Context, f *Fault) (faults.Witness, error) {
	a := l.injector.site()
	desk := l.injector.openDesk(a, l.customers.next-1)
	desk.purpose = "hits the last email, "
	a.LastEmail = true
	a.Usual = addressed(l.plan.onMainChannel())
	a.Settled = f.Settled
	a.Broken = func(again record.Breaks) {
		l.rec.update(func(r *facts.Record) {
			all := *r.Breaks
			all.Cases = slices.Concat(all.Cases, facts.Filter(again.Cases, func(c faults.Case) bool { return c.Untried == "" }))
			r.Breaks = &all
		})
	}
	if a.NextCustomer() == "" {
		return faults.Witness{}, faults.Skipped(faults.NoCustomerLeft)
	}
	o := f.Kind.Make(a, faults.Params{ID: f.Name + "-last", Wait: l.plan.withinOrStart()})
	if err := o.Prepare(ctx); err != nil {
		return faults.Witness{}, err
	}
	if !f.wantsBacklog() { // the others place their orders themselves
		a.Order(ctx)
	}
	w, err := o.Inject(ctx)
	limited, cancel := context.WithTimeout(ctx, l.plan.File.Within+l.plan.turn())
	defer cancel()
	_, ended := desk.takeOver(limited)
	ended()
	if cleanupErr := o.Cleanup(ctx); cleanupErr != nil {
		return w, cleanupErr
	}
	return w, err
}

// leftOut is the note for the two reasons, each of which may be "".
func leftOut(noBacklog, noLast string) string {
	if noBacklog != "" && noBacklog == noLast {
		return "No backlog was made, and the last email was not hit (" + noBacklog + ")."
	}
	var sentences []string
	if noBacklog != "" {
		sentences = append(sentences, "No backlog was made ("+noBacklog+").")
	}
	if noLast != "" {
		sentences = append(sentences, "The last email was not hit ("+noLast+").")
	}
	return strings.Join(sentences, " ")
}
