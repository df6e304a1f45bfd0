package pace

import (
	"time"

	"mailproof/apptest/record"
)

// Dead decides how bad-address goes on after its first rejection.
//
// A sender that selects the oldest 100 unsent rows, and never marks a rejected one, works until 100 dead addresses have
// added up. Then it sends nothing else. So as many customers as fill its batch order with a rejected address, and
// then one with a good address, whose email must arrive. That shows something only if the sender has got over the first
// rejection, so the other emails are awaited first.
type Dead struct {
	state    deadState
	Customer int // $N of the next one
	good     int // $N of the one with the good address, if the time suffices
	Result   record.DeadAddresses
}

// deadState says what the last move was.
type deadState int

const (
	deadBegun deadState = iota // none
	othersAwaited
	deadOrdered
	goodOrdered
)

// DeadMove is what to do next.
type DeadMove int

const (
	EndDead DeadMove = iota
	AwaitOthers
	OrderDead // for [Dead.Customer]
	OrderGood // the same
)

const (
	// The limits of the number of dead addresses. The lower one is for a batch whose size is not known.
	minDead, maxDead = 25, 250
	// minInARow is the fewest that are worth trying, if the customers run out.
	minInARow = 2
	// maxDeadTime ends their orders early.
	maxDeadTime = time.Minute
)

// NewDead is for a run with so many orders of at most maxOrders. batch is 0 if it is not known.
func NewDead(orders, maxOrders, batch int) *Dead {
	first := orders + 1
	return &Dead{Customer: first, good: min(first+min(max(batch, minDead), maxDead), maxOrders)}
}

// Next is told whether the last move has succeeded, and for how long dead addresses have been ordered.
func (p *Dead) Next(succeeded bool, ordering time.Duration) DeadMove {
	switch p.state {
	case deadBegun:
		if p.good-p.Customer < minInARow {
			p.Result.Untried = "that takes further customers: the file must have order and no number of orders, " +
				"and each order must email its $EMAIL at once"
			return EndDead
		}
		p.state = othersAwaited
		return AwaitOthers
	case othersAwaited:
		if !succeeded {
			p.Result.Untried = "after the first rejection, its order failed or other emails were missing"
			return EndDead
		}
	case deadOrdered: // its order may fail
		p.Customer++
		p.Result.Count++
	case goodOrdered:
		if !succeeded {
			p.Result.Untried = "the order after them failed"
		}
		return EndDead
	}
	if p.Customer < p.good && ordering < maxDeadTime {
		p.state = deadOrdered
		return OrderDead
	}
	p.state = goodOrdered
	return OrderGood
}
