package worker

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"mailproof/system/internal/budget"
	"mailproof/system/internal/failover"
	"mailproof/system/mail"
)

// Provider is one account that a lane can send with.
type Provider struct {
	Name    string // as in [delivery.Row.Provider]
	Sender  mail.EmailSender
	Account *Account // shared by the lanes of a process; nil means one for this lane alone
}

// Router chooses among the providers of a lane. The lanes of a process share it.
type Router interface {
	// Order returns the names of the providers that may be used now, the preferred one first.
	Order() []string
	// Reachable is false from a provider's failure until a probe succeeds.
	Reachable(name string) bool
	// Failed notes a failure that is not the email's, and reports whether a healthy provider takes over.
	Failed(name string, cause error) bool
}

// router is the methods of [failover.Router] that a lane uses.
type router interface {
	Route() failover.Route
	Observe(provider, recipient string, result failover.Result, cause error)
	AwaitReply(provider string) (ended func())
	TakeTrial(backupIsBusy bool) bool
	MayFallBackOn(provider string) bool
	Healthy(provider string) bool
	LastFailed(provider string) bool
	Reachable(provider string) bool
}

func routerOf(cfg Config) router {
	if len(cfg.Providers) == 1 {
		return plainRouter{oneProvider(cfg.Providers[0].Name)}
	}
	if r, ok := cfg.Router.(router); ok {
		return r
	}
	return plainRouter{cfg.Router}
}

// plainRouter adapts a [Router] that knows only failed logins.
type plainRouter struct{ Router }

func (r plainRouter) Route() failover.Route {
	order := r.Order()
	return failover.Route{Order: order, Overflow: len(order) > 1, HeadStart: failover.LongWait, Changed: context.Background()}
}

func (r plainRouter) Observe(provider, _ string, result failover.Result, cause error) {
	if result == failover.NoLogin {
		r.Failed(provider, cause)
	}
}

func (plainRouter) AwaitReply(string) (ended func()) { return func() {} }
func (plainRouter) TakeTrial(bool) bool              { return false }
func (r plainRouter) Healthy(provider string) bool   { return r.Reachable(provider) }
func (plainRouter) LastFailed(string) bool           { return false }
func (r plainRouter) MayFallBackOn(provider string) bool {
	return slices.Contains(r.Order(), provider) && r.Reachable(provider)
}

// oneProvider is the router of a lane without a backup.
type oneProvider string

func (p oneProvider) Order() []string         { return []string{string(p)} }
func (oneProvider) Reachable(string) bool     { return true }
func (oneProvider) Failed(string, error) bool { return false }

// provider adds what the lane has learned about it. None of it holds back an email to another provider.
type provider struct {
	Provider
	breaker  *circuitBreaker
	suspects suspects
	slow     *slowSends
	// urgentWaiting is how many claimed urgent emails wait for its budget.
	urgentWaiting atomic.Int32
}

func (w *Worker) provider(name string) *provider {
	for _, p := range w.providers {
		if p.Name == name {
			return p
		}
	}
	return nil
}

// awaitPlace waits until a provider may be used and its budget has a place. A change of provider begins the wait anew.
func (w *Worker) awaitPlace(ctx context.Context, first bool) (*permit, error) {
	if len(w.providers) == 1 {
		return w.awaitPlaceAt(ctx, w.providers[0], w.class(), first)
	}
	for ctx.Err() == nil {
		route := w.router.Route()
		if permit := w.awaitEither(ctx, route, first); permit != nil {
			permit.changed = route.Changed
			return permit, nil
		}
	}
	return nil, ctx.Err()
}

// awaitEither waits at the preferred provider, and after its head start at the other one too. It returns nil if
// ctx ends or the route changes.
func (w *Worker) awaitEither(ctx context.Context, route failover.Route, first bool) *permit {
	// The route's other fields change without notice, so it is read again now and then.
	ctx, cancel := context.WithTimeout(ctx, 2*failover.LongWait)
	defer cancel()
	defer context.AfterFunc(route.Changed, cancel)()
	preferred := w.provider(route.Order[0])
	if !route.Overflow {
		permit, _ := w.awaitPlaceAt(ctx, preferred, w.class(), first) // the caller sees the end of its context
		return permit
	}
	if preferred.breaker.stopped() {
		if permit := w.awaitTestPlace(ctx, preferred); permit != nil {
			return permit
		}
		route.HeadStart = failover.ShortWait
	}
	overflow := make(chan *permit, 1)
	// The email is not claimed yet. In a backlog, it has waited about as long as the one before it.
	headStart := max(failover.ShortWait, route.HeadStart-time.Duration(w.lastQueued.Load()))
	timer := time.AfterFunc(headStart, func() {
		defer cancel()
		var other *permit
		if w.awaitEndOfTurn(ctx) == nil {
			other, _ = w.awaitPlaceAt(ctx, w.provider(route.Order[1]), w.class(), first)
		}
		if other != nil {
			other.overflows = true
		}
		overflow <- other
	})
	permit, _ := w.awaitPlaceAt(ctx, preferred, w.class(), first)
	if timer.Stop() {
		return permit
	}
	cancel()
	other := <-overflow
	if permit == nil {
		return other
	}
	if other != nil {
		other.giveBack()
	}
	return permit
}

// awaitTestPlace returns the permit for a paused provider's test attempt, or nil if none is due. It waits for that
// provider alone, or the pause would last for as long as the other one has a place sooner.
func (w *Worker) awaitTestPlace(ctx context.Context, p *provider) *permit {
	permit, _, _ := p.breaker.try()
	ctx, cancel := context.WithTimeout(ctx, failover.LongWait)
	defer cancel()
	if permit == nil || w.takePlace(ctx, permit, w.class(), true) != nil {
		return nil
	}
	return permit
}

// awaitPlaceAt waits until the lane may use p, and p's budget has a place. first puts the email before its class.
func (w *Worker) awaitPlaceAt(ctx context.Context, p *provider, class budget.Class, first bool) (*permit, error) {
	for {
		permit, err := p.breaker.enter(ctx)
		if err != nil {
			return nil, err
		}
		if err := w.takePlace(ctx, permit, class, first); err != nil {
			return nil, err
		}
		if permit.valid() {
			return permit, nil
		}
		permit.giveBack()
	}
}

// takePlace adds a place in the provider's budget to a permit. After an error, the permit has ended.
func (w *Worker) takePlace(ctx context.Context, permit *permit, class budget.Class, first bool) (err error) {
	take := permit.provider().Account.budget.Take
	if first {
		take = permit.provider().Account.budget.TakeFirst
	}
	began := w.cfg.Now()
	permit.place, err = take(ctx, class)
	permit.waited = w.cfg.Now().Sub(began)
	w.cfg.Metrics.BudgetWait(w.lane, permit.waited.Seconds())
	if err != nil {
		permit.leave()
	}
	return err
}

// giveBack ends a permit under which nothing was sent. It does nothing after an attempt.
func (p *permit) giveBack() {
	p.place.Done(budget.Reply{})
	p.leave()
}

// paused reports that the breakers of all providers have stopped the lane.
func (w *Worker) paused() bool { return int(w.stoppedBreakers.Load()) == len(w.providers) }

func (w *Worker) onBreakerEdge(stopped bool) {
	if stopped {
		w.stoppedBreakers.Add(1)
	} else {
		w.stoppedBreakers.Add(-1)
	}
	w.cfg.Metrics.LanePaused(w.lane, w.paused())
}

// PauseReason returns why this process holds the lane's messages back, or "".
func (w *Worker) PauseReason() string {
	p := w.provider(w.router.Route().Order[0])
	switch {
	case w.paused():
		return "paused, because the provider rejects the account or cannot be reached"
	case p.suspects.rejectsSender(w.clock()):
		return "held back, because the provider rejects the sender"
	}
	return p.Account.budget.PauseReason(w.class())
}
