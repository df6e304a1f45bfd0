package trial

import (
	"context"
	"slices"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// With returning: yes, the customer of each broken step orders again. That finds a mark which the step has left behind,
// and which silences only this customer.

// customersOfSteps lists those who are to order again.
func (t *trial) customersOfSteps() (customers []string) {
	r := t.snapshot()
	if !yes(t.tester.File.Returning) || r.Schedule != nil || faults.Of(r.Fault).Family != faults.FamilySteps {
		return nil
	}
	for _, c := range r.AllCases() {
		if c.Untried == "" && !c.Idle() && len(c.Customers) > 0 {
			customers = append(customers, c.Customers[0])
		}
	}
	return customers
}

// keepOrdersForReturns leaves a number for each of their orders. One usual order must still follow those that are placed.
func (t *trial) keepOrdersForReturns(placed int) {
	left := t.tester.Supply.Max - len(t.customersOfSteps())
	t.recovery.usual = min(t.recovery.usual, max(left, placed+1))
}

// returnAfterSteps places the second orders. A customer who still waits for an email places none, because that order
// might be what brings the email.
func (t *trial) returnAfterSteps(ctx context.Context) error {
	customers := t.customersOfSteps()
	if len(customers) == 0 || t.run.skipped != nil {
		return nil
	}
	t.tester.Progress("the customers of the broken steps order again")
	var left []string
	resumed := t.awaitResumption(ctx)
	t.awaitStragglers(ctx)
	sleep.For(ctx, jobEnds)
	void, err := t.voidOrders(ctx)
	if err != nil {
		return err
	}
	for _, customer := range customers {
		when := record.AfterStep
		if slices.Contains(void, customer) {
			when = record.AfterVoidStep
		}
		settled := when == record.AfterVoidStep || t.rightlyServed(customer)
		if !resumed || !settled || !t.answers(ctx) || !t.placeReturn(ctx, customer, when) {
			left = append(left, customer)
		}
	}
	if len(left) > 0 {
		t.run.addRemark(judge.Some(left) + " did not order again: an email had not arrived yet, or no order was left.")
	}
	return nil
}

// rightlyServed reports whether a customer has the emails, and should have them. A second order would hide an email
// that expect does not list.
func (t *trial) rightlyServed(customer string) bool {
	listed := t.tester.File.Expect == "" || t.snapshot().ExpectLists(customer)
	return listed && shoppers{t}.Served(customer)
}

// voidOrders lists the customers whose order has failed, and who neither have an email nor are owed one.
func (t *trial) voidOrders(ctx context.Context) ([]string, error) {
	if err := t.readExpect(ctx); err != nil {
		return nil, err
	}
	r := t.tester.Model.Read(t.snapshot())
	return facts.Filter(r.Unconfirmed(r.Record), func(customer string) bool {
		mayBeOwed := r.ExpectLists(customer) || slices.Contains(r.HalfDone(), customer)
		return !mayBeOwed && len(r.AttemptsTo[customer]) == 0
	}), nil
}

// placeReturn gives a customer's second order the number of one who has not ordered. It is false if none is left.
func (t *trial) placeReturn(ctx context.Context, customer string, when record.Occasion) bool {
	for n := t.recovery.next; n <= t.tester.Supply.Max; n++ {
		if unused := t.tester.File.Address(n); t.tester.Model.IsCustomer(unused) {
			t.recovery.next = n + 1
			t.placeAgain(ctx, record.Repeat{Order: record.Order{Email: customer}, When: when, InPlaceOf: unused})
			t.update(func(r *facts.Record) { r.Ordered = evidence.Now() })
			return true
		}
	}
	return false
}
