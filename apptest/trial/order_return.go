package trial

import (
	"context"
	"slices"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/internal/sleep"
)

// returns lets the customer of each broken step order again, if the file has returning: yes. That finds a mark which
// the step has left behind, and which silences only this customer.
type returns struct {
	plan      *Plan
	rec       *recorder
	effect    *effect
	arrivals  *arrivals
	queries   *queries
	customers *customers
}

// run places the second orders. A customer who still waits for an email places none, because that order
// might be what brings the email.
func (re *returns) run(ctx context.Context) error {
	customers := customersOfSteps(re.plan.File, re.rec.snapshot())
	if len(customers) == 0 || re.effect.skipped != nil {
		return nil
	}
	re.plan.Progress("the customers of the broken steps order again")
	var left []string
	resumed := re.arrivals.awaitResumption(ctx)
	re.arrivals.awaitStragglers(ctx)
	sleep.For(ctx, jobEnds)
	void, err := re.voidOrders(ctx)
	if err != nil {
		return err
	}
	for _, customer := range customers {
		when := record.AfterStep
		if slices.Contains(void, customer) {
			when = record.AfterVoidStep
		}
		settled := when == record.AfterVoidStep || re.rightlyServed(customer)
		if !resumed || !settled || !re.customers.answers(ctx) || !re.place(ctx, customer, when) {
			left = append(left, customer)
		}
	}
	if len(left) > 0 {
		re.effect.addRemark(judge.Some(left) + " did not order again: an email had not arrived yet, or no order was left.")
	}
	return nil
}

// rightlyServed reports whether a customer has the emails, and should have them. A second order would hide an email
// that expect does not list.
func (re *returns) rightlyServed(customer string) bool {
	listed := re.plan.File.Expect == "" || re.rec.snapshot().ExpectLists(customer)
	return listed && re.customers.Served(customer)
}

// voidOrders lists the customers whose order has failed, and who neither have an email nor are owed one.
func (re *returns) voidOrders(ctx context.Context) ([]string, error) {
	if err := re.queries.readExpect(ctx); err != nil {
		return nil, err
	}
	r := re.plan.Model.Read(re.rec.snapshot())
	return facts.Filter(r.Unconfirmed(r.Record), func(customer string) bool {
		mayBeOwed := r.ExpectLists(customer) || slices.Contains(r.HalfDone(), customer)
		return !mayBeOwed && len(r.AttemptsTo[customer]) == 0
	}), nil
}

// place gives a customer's second order the number of one who has not ordered. It is false if none is left.
func (re *returns) place(ctx context.Context, customer string, when record.Occasion) bool {
	for n := re.customers.next; n <= re.plan.Supply.Max; n++ {
		if unused := re.plan.File.Address(n); re.plan.Model.IsCustomer(unused) {
			re.customers.next = n + 1
			re.customers.placeAgain(ctx, record.Repeat{Order: record.Order{Email: customer}, When: when, InPlaceOf: unused})
			re.rec.noteOrdered()
			return true
		}
	}
	return false
}

// customersOfSteps lists those who are to order again.
func customersOfSteps(file application.File, r *facts.Record) (customers []string) {
	if !yes(file.Returning) || r.Schedule != nil || faults.Of(r.Fault).Family != faults.FamilySteps {
		return nil
	}
	for _, c := range r.AllCases() {
		if c.Untried == "" && !c.Idle() && len(c.Customers) > 0 {
			customers = append(customers, c.Customers[0])
		}
	}
	return customers
}
