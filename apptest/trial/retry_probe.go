package trial

import (
	"context"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
)

// retryProbe tests a retry after the long fault of a service.
//
// An outage can end the thread that brings retries back, while first attempts go on. So once the application sends
// again, the email of one more customer is rejected once. If that does not arrive, rejected-once is the control: it
// shows whether the application retries without an outage.
type retryProbe struct {
	plan      *Plan
	rec       *recorder
	effect    *effect
	arrivals  *arrivals
	customers *customers
	injector  *injector
}

// run continues a long fault of a service. The run then waits for the email, and moves the clock, as for any other.
func (p *retryProbe) run(ctx context.Context) error {
	if p.plan.Backoff == 0 || p.effect.witness == "" {
		return nil
	}
	probe, err := p.rejectNext(ctx)
	p.rec.update(func(r *facts.Record) { r.RetryProbe = &probe })
	return err
}

func (p *retryProbe) rejectNext(ctx context.Context) (record.RetryProbe, error) {
	if why := p.plan.whyNoProbe(); why != "" {
		return record.RetryProbe{Untried: why}, nil
	}
	if !p.awaitRecovery(ctx) {
		return record.RetryProbe{Untried: "no later order had got its email"}, nil
	}
	if control, known := p.plan.SavedRetryControl(); known && control == nil {
		return record.RetryProbe{Untried: judge.NoRetryControl}, nil
	}
	a := p.injector.site()
	p.injector.openDesk(a, p.customers.next-1)
	a.LastEmail = true
	a.Usual = addressed(p.plan.onMainChannel())
	probe := record.RetryProbe{Customer: a.NextCustomer()}
	if probe.Customer == "" {
		return record.RetryProbe{Untried: "no customer was left: " + p.plan.Supply.Why}, nil
	}
	err := RejectedOnce().Kind.Make(a, faults.Params{ID: "retry-probe"}).Prepare(ctx) // its rule ends with the system
	if err == nil {
		p.customers.orderNext(ctx)
	}
	return probe, err
}

// awaitRecovery reports whether an order after the fault has got its email. It also lets the other emails pass.
func (p *retryProbe) awaitRecovery(ctx context.Context) bool {
	m := p.plan.Model
	p.plan.Progress("waits for an email after the fault, before a retry is tested")
	recovered := func() bool { return m.Read(p.rec.snapshot()).Recovered(0) }
	if !m.TakesOrdersAgain(p.rec.snapshot()) || !p.arrivals.await(ctx, m.Within, recovered) {
		return false
	}
	p.arrivals.awaitStragglers(ctx)
	return true
}
