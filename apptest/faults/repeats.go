package faults

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/apptest/wire"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/internal/sleep"
)

const (
	// raceWindow is how long an email or a write is delayed: longer than two commands need to start, and
	// shorter than clients' timeouts.
	raceWindow = 400 * time.Millisecond
	// racers is the number of customers who meet these delays. The others race unaided: where two
	// requests share a connection, a held write holds the other's read too.
	racers = 4

	lostOnRepeat = "A repeated order must not remove or replace the job of the first one. Queue a job only with its order's COMMIT, never before it."
)

// orderedTwice delays the first emails, so that a second order finds them in progress. Whoever runs the
// application places the orders, and is the witness.
func orderedTwice(a *Application, p Params) Outage {
	slow := a.over(script.On(smtp.StageData, script.Delay), script.On(resendapi.StageRequest, script.Delay))
	o := arm(a, p, after(0, slow.For(raceWindow).Times(2*racers)), nil)
	o.Later = nil
	return o
}

// orderedAtOnce also delays writes, so that both requests have read before either has written.
func orderedAtOnce(a *Application, p Params) Outage {
	o := orderedTwice(a, p)
	if len(a.Proxies.Services()) == 0 {
		return o
	}
	prepare := o.Prepare
	o.Prepare = func(ctx context.Context) error {
		a.Proxies.Watch(wire.Hooks{Before: holdWrites(a.Customers)})
		return prepare(ctx)
	}
	return o
}

// holdWrites delays each kind of step twice during the order of each of the first customers.
func holdWrites(c Customers) func(context.Context, wire.Step) wire.Action {
	var mu sync.Mutex
	seen, customers := map[[2]string]int{}, c.Addresses()
	customers = customers[:min(len(customers), racers)]
	return func(ctx context.Context, s wire.Step) wire.Action {
		i := slices.IndexFunc(customers, func(address string) bool { ended, _ := c.Order(address); return !ended })
		if i < 0 || s.Takes {
			return wire.Pass
		}
		key := [2]string{customers[i], s.Name + strings.Join(s.Writes, ",")}
		mu.Lock()
		seen[key]++
		hold := seen[key] <= 2
		mu.Unlock()
		if hold {
			sleep.For(ctx, raceWindow)
		}
		return wire.Pass
	}
}
