package campaign

import (
	"context"
	"time"

	"mailproof/system/contract"
	"mailproof/system/platform/retry"
)

const (
	// ticketsExpected is how long after a waiting ticket more are expected. A ticket passes other
	// programs before it has a row, so giving way only while it waits is too late.
	ticketsExpected = 10 * time.Second
	// manyTickets that wait for a worker show that the machine has too much to do.
	manyTickets = 10
	// longestRest limits the rest after one batch: tickets may also wait because the mail
	// server is unavailable, and then campaigns are still accepted.
	longestRest = 100 * time.Millisecond
)

// pace makes an upload give way to tickets, because it can take all of a machine (M6-01). It asks
// the database, so that it also sees the tickets of other processes.
type pace struct {
	store      Store
	lastTicket time.Time
}

// giveWay is called when a batch has started. While tickets arrive, it waits until the batch is
// done, and then as long again.
func (p *pace) giveWay(ctx context.Context, done <-chan struct{}) {
	began := time.Now()
	asking, cancel := context.WithTimeout(ctx, longestRest)
	defer cancel()
	due, _ := p.store.CountDue(asking, contract.TicketConfirmation) // the batch reports a failing database
	if due > 0 {
		p.lastTicket = began
	}
	if began.Sub(p.lastTicket) > ticketsExpected {
		return
	}
	<-done
	rest := min(time.Since(began), longestRest)
	if due >= manyTickets {
		rest = longestRest
	}
	_ = retry.Sleep(ctx, rest) // the caller sees the end of ctx
}
