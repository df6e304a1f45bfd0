package apptest

import (
	"context"
	"slices"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
)

// deadPace decides how bad-address goes on after its first rejection.
//
// A sender that selects the oldest 100 unsent rows, and never marks a rejected one, works until 100 dead addresses have
// added up. Then it sends nothing else. So as many customers as fill its batch order with a rejected address, and
// then one with a good address, whose email must arrive. That shows something only if the sender has got over the first
// rejection, so the other emails are awaited first.
type deadPace struct {
	state    deadState
	customer int // $N of the next one
	good     int // $N of the one with the good address, if the time suffices
	result   record.DeadAddresses
}

// deadState says what the last move was.
type deadState int

const (
	deadBegun deadState = iota // none
	othersAwaited
	deadOrdered
	goodOrdered
)

// deadMove is what to do next.
type deadMove int

const (
	endDead deadMove = iota
	awaitOthers
	orderDead // for [deadPace.customer]
	orderGood // the same
)

const (
	// The limits of the number of dead addresses. The lower one is for a batch whose size is not known.
	minDead, maxDead = 25, 250
	// minInARow is the fewest that are worth trying, if the customers run out.
	minInARow = 2
	// maxDeadTime ends their orders early.
	maxDeadTime = time.Minute
)

// newDeadPace is for a run with so many orders of at most maxOrders. batch is 0 if it is not known.
func newDeadPace(orders, maxOrders, batch int) *deadPace {
	first := orders + 1
	return &deadPace{customer: first, good: min(first+min(max(batch, minDead), maxDead), maxOrders)}
}

// next is told whether the last move has succeeded, and for how long dead addresses have been ordered.
func (p *deadPace) next(succeeded bool, ordering time.Duration) deadMove {
	switch p.state {
	case deadBegun:
		if p.good-p.customer < minInARow {
			p.result.Untried = "that takes further customers: the file must have order and no number of orders, " +
				"and each order must email its $EMAIL at once"
			return endDead
		}
		p.state = othersAwaited
		return awaitOthers
	case othersAwaited:
		if !succeeded {
			p.result.Untried = "after the first rejection, its order failed or other emails were missing"
			return endDead
		}
	case deadOrdered: // its order may fail
		p.customer++
		p.result.Count++
	case goodOrdered:
		if !succeeded {
			p.result.Untried = "the order after them failed"
		}
		return endDead
	}
	if p.customer < p.good && ordering < maxDeadTime {
		p.state = deadOrdered
		return orderDead
	}
	p.state = goodOrdered
	return orderGood
}

// addDeadAddresses continues bad-address. [deadPace] decides how; this is what it sees and does.
func (t *trial) addDeadAddresses(ctx context.Context, f *Fault) error {
	if f.Name != "bad-address" || len(t.run.excused) == 0 {
		return nil
	}
	file, r := t.tester.File, t.snapshot()
	maxOrders, batch := t.tester.supply.max, 0
	if file.Order == "" {
		maxOrders = 0
	}
	if t.jobs != nil {
		batch = int(t.jobs.Batch.Load())
	}
	p, site := newDeadPace(len(r.Orders), maxOrders, batch), t.site()
	site.NextCustomer = func() string { return file.Address(p.customer) }
	succeeded, began := true, time.Now()
	for {
		switch p.next(succeeded, time.Since(began)) {
		case awaitOthers:
			orderFailed := slices.ContainsFunc(t.run.excused, r.OrderFailed)
			succeeded = !orderFailed && t.await(ctx, file.Within, func() bool { return t.missing() == 0 })
			began = time.Now()
		case orderDead:
			address := file.Address(p.customer)
			site.RejectsData = p.result.Count == 0
			err := f.kind.Make(site, faults.Params{ID: address}).Prepare(ctx) // its rules end with the system
			if err != nil {
				return err
			}
			t.run.excused = append(t.run.excused, address)
			succeeded = t.orderNext(ctx)
		case orderGood:
			p.result.Good = file.Address(p.customer)
			succeeded = t.orderNext(ctx)
		case endDead:
			t.update(func(r *facts.Record) { r.Dead = &p.result })
			return nil
		}
	}
}
