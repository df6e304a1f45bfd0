package trial

import (
	"context"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
)

// An outage can end the thread that brings retries back, while first attempts go on. So once the application sends
// again, the email of one more customer is rejected once. If that does not arrive, rejected-once is the control: it
// shows whether the application retries without an outage.

// whyNoProbe says why no run of this application can have one, "" if it can.
func (t *trial) whyNoProbe() string {
	if t.tester.Model.InRequest && len(shoppers{t}.Addresses()) > 0 { // it may still queue its retries
		return ""
	}
	return t.whyNoQueue()
}

// probeRetry continues a long fault of a service. The run then waits for the email, and moves the clock, as for any other.
func (t *trial) probeRetry(ctx context.Context) error {
	if t.record.Backoff == 0 || t.run.witness == "" {
		return nil
	}
	probe, err := t.rejectNext(ctx)
	t.update(func(r *facts.Record) { r.RetryProbe = &probe })
	return err
}

func (t *trial) rejectNext(ctx context.Context) (record.RetryProbe, error) {
	if why := t.whyNoProbe(); why != "" {
		return record.RetryProbe{Untried: why}, nil
	}
	if !t.awaitRecovery(ctx) {
		return record.RetryProbe{Untried: "no later order had got its email"}, nil
	}
	if control, known := t.tester.SavedRetryControl(); known && control == nil {
		return record.RetryProbe{Untried: judge.NoRetryControl}, nil
	}
	a := t.site()
	t.openDesk(a, t.recovery.next-1)
	a.LastEmail = true
	a.Usual = addressed(t.onMainChannel())
	probe := record.RetryProbe{Customer: a.NextCustomer()}
	if probe.Customer == "" {
		return record.RetryProbe{Untried: "no customer was left: " + t.tester.Supply.Why}, nil
	}
	err := RejectedOnce().Kind.Make(a, faults.Params{ID: "retry-probe"}).Prepare(ctx) // its rule ends with the system
	if err == nil {
		t.orderNext(ctx)
	}
	return probe, err
}

// awaitRecovery reports whether an order after the fault has got its email. It also lets the other emails pass.
func (t *trial) awaitRecovery(ctx context.Context) bool {
	m := t.tester.Model
	t.tester.Progress("waits for an email after the fault, before a retry is tested")
	recovered := func() bool { return m.Read(t.snapshot()).Recovered(0) }
	if !m.TakesOrdersAgain(t.snapshot()) || !t.await(ctx, m.Within, recovered) {
		return false
	}
	t.awaitStragglers(ctx)
	return true
}

// SavedRetryControl reads the run of rejected-once, if this test has already made it.
func (t *Plan) SavedRetryControl() (control *record.RetryControl, known bool) {
	saved, err := record.ReadRecord(t.Dir, RejectedOnce().Name)
	ofThisTest := saved.Began > t.Learned.Runs[0].Began
	if err != nil || !ofThisTest {
		return nil, false
	}
	return t.Model.Read((*facts.Record)(&saved)).RetryControl(), true
}
