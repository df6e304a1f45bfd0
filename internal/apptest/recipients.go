package apptest

import (
	"cmp"
	"context"
	"slices"
	"time"

	"mailproof/harness/faults"
	"mailproof/internal/apptest/facts"
	"mailproof/internal/apptest/record"
	"mailproof/internal/joblog"
)

const noSharedEmail = "no email to a customer has two recipients over SMTP; an API accepts or rejects them together"

// oneOfSeveral chooses whom [faults.PartlyRejected] rejects. In the first email with several recipients it is
// the one beside the customer, which shows a retry to all. In the last it is the customer, which shows a missing retry.
func oneOfSeveral(l Learned) (chosen []faults.Recipient) {
	if len(l.Runs) == 0 {
		return nil
	}
	run, promised := facts.Record(l.Runs[0]).Unswept(), map[int64]bool{}
	for _, a := range facts.ModelOf(l).Arrivals(run) {
		promised[a.ID] = true
	}
	var (
		emails    = map[[2]int64][]faults.Recipient{}
		customers = map[[2]int64]faults.Recipient{}
		order     [][2]int64
		attempts  = map[string]int{}
	)
	for _, a := range run.Rows {
		if a.HTTP() || !a.Stored {
			continue
		}
		email := [2]int64{a.Session, a.DotAt}
		attempts[a.Recipient]++
		r := faults.Recipient{Address: a.Recipient, Attempt: attempts[a.Recipient], Position: len(emails[email]) + 1}
		emails[email] = append(emails[email], r)
		if _, known := customers[email]; promised[a.ID] && !known {
			customers[email], order = r, append(order, email)
		}
	}
	var shared [][2]faults.Recipient // the other recipient, and the customer
	for _, email := range order {
		other := slices.IndexFunc(emails[email], func(r faults.Recipient) bool { return r.Address != customers[email].Address })
		if other >= 0 {
			shared = append(shared, [2]faults.Recipient{emails[email][other], customers[email]})
		}
	}
	if len(shared) > 1 {
		chosen = append(chosen, shared[0][0])
	}
	if len(shared) > 0 {
		chosen = append(chosen, shared[len(shared)-1][1])
	}
	for i, r := range chosen {
		if !slices.ContainsFunc(l.Runs[len(l.Runs)-1].Rows, func(a row) bool { return a.Recipient == r.Address }) {
			chosen[i].Address = ""
		}
	}
	return chosen
}

// addDeadAddresses continues bad-address if the other emails have arrived. As many customers as fill a batch, from 25 to
// 250, order with a rejected address, for a minute at most. Then one orders with a good address.
func (t *trial) addDeadAddresses(ctx context.Context, f *Fault) (err error) {
	file, r, dead := t.tester.File, t.snapshot(), new(record.DeadAddresses)
	n := len(r.Orders) + 1
	good := min(n+min(max(int(cmp.Or(t.jobs, new(joblog.Log)).Batch.Load()), 25), 250), t.tester.supply.max)
	switch {
	case f.Name != "bad-address" || len(t.run.excused) == 0:
		return nil
	case file.Order == "" || good-n < 2:
		dead.Untried = "that takes further customers: the file must have order and no number of orders, and each order must email its $EMAIL at once"
	case slices.ContainsFunc(t.run.excused, r.OrderFailed) || !t.await(ctx, file.Within, func() bool { return t.missing() == 0 }):
		dead.Untried = "after the first rejection, its order failed or other emails were missing"
	default:
		site := t.site()
		site.Application.NextCustomer = func() string { return file.Address(n) }
		for end := time.Now().Add(time.Minute); err == nil && n < good && time.Now().Before(end); n, dead.Count = n+1, dead.Count+1 {
			err = f.kind.Outage(site, faults.Params{ID: file.Address(n)}).Prepare(ctx) // its rules end with the system
			t.run.excused = append(t.run.excused, file.Address(n))
			t.orderNext(ctx)
		}
		if dead.Good = file.Address(n); !t.orderNext(ctx) {
			dead.Untried = "the order after them failed"
		}
	}
	t.update(func(r *facts.Record) { r.Dead = dead })
	return err
}
