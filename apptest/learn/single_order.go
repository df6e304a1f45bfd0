package learn

import (
	"context"
	"fmt"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/pace"
	"mailproof/apptest/record"
	"mailproof/apptest/trial"
)

// SingleOrder lets the first of the single orders be placed on a fresh system. Skipped says why if that shows nothing.
func SingleOrder(ctx context.Context, c trial.Config, m *application.Machine, l record.Learned) record.Record {
	if c.File.Order == "" {
		return record.Record{Skipped: "write order instead of workload"}
	}
	// Others often get the values of the first or the last customer. Data from a short list differs between 1 and 18.
	plan := trial.NewPlan(c, m, l)
	n := max(c.File.Orders-2, min(c.File.Orders, facts.Several))
	for n > 1 && !plan.Model.IsCustomer(c.File.Address(n)) {
		n--
	}
	return runSingleOrder(ctx, plan, &trial.Fault{Name: facts.SingleOrder, Alone: n})
}

// OtherKinds has the $N of the customers who order alone after the first one.
func OtherKinds(l record.Learned) []int {
	customers := facts.ModelOf(l).UnsampledKinds()
	return customers[:min(len(customers), facts.MaxSingleOrders-1)]
}

// OtherSingleOrder is [SingleOrder] for one of [OtherKinds].
func OtherSingleOrder(ctx context.Context, c trial.Config, m *application.Machine, l record.Learned, n int) record.Record {
	f := &trial.Fault{Name: facts.SingleOrder, Alone: n, OnlyCompared: true, Dir: fmt.Sprintf("%s-%d", facts.SingleOrder, n)}
	return runSingleOrder(ctx, trial.NewPlan(c, m, l), f)
}

func runSingleOrder(ctx context.Context, plan trial.Plan, f *trial.Fault) record.Record {
	res, err := trial.Run(ctx, plan, f, pace.Hurried)
	if err != nil {
		return record.Record{Skipped: "the run with a single order failed: " + firstLine(err)}
	}
	r := res.Record
	if o := r.Orders[0]; o.Failed != "" {
		r.Skipped = "a single order, by " + o.Email + ", failed"
	}
	return record.Record(*r)
}
