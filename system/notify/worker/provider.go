package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/mail"
	"mailproof/system/retry"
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

// provider adds what the lane has learned about it.
type provider struct {
	Provider
	breaker  *circuitBreaker
	suspects suspects
}

// routerPoll is how often a lane asks the router again while all its providers are paused.
const routerPoll = 50 * time.Millisecond

var errPinned = errors.New("postponed: an earlier attempt is unresolved, and its provider is unavailable")

var errAbandoned = errors.New("postponed: its provider has failed meanwhile, and another one takes over")

// abandonable returns the sender of p. With several providers, it gives up a slow attempt before its final dot
// once p has failed for others, so that no worker waits for the timeout of a silent server.
func (w *Worker) abandonable(p *provider) func(context.Context, mail.Message, func() error) (string, error) {
	if len(w.providers) == 1 {
		return p.Sender.Send
	}
	return func(ctx context.Context, m mail.Message, beforeCommit func() error) (string, error) {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		var deciding sync.Mutex
		committed := false
		watch := time.AfterFunc(slowAfter, func() {
			for ; ctx.Err() == nil; _ = retry.Sleep(ctx, routerPoll) {
				replaced := !w.cfg.Router.Reachable(p.Name) && w.cfg.Router.Reachable(w.cfg.Router.Order()[0])
				deciding.Lock()
				if replaced && !committed {
					cancel(errAbandoned)
				}
				deciding.Unlock()
			}
		})
		defer watch.Stop()
		id, err := p.Sender.Send(ctx, m, func() error {
			deciding.Lock()
			committed = true
			deciding.Unlock()
			return cmp.Or(ctx.Err(), beforeCommit())
		})
		if _, unsent := errors.AsType[*mail.TransientError](err); unsent && errors.Is(context.Cause(ctx), errAbandoned) {
			err = &mail.TransientError{Failure: mail.Failure{Stage: mail.StageConnect, Err: errAbandoned, Free: true}}
		}
		return id, err
	}
}

func (w *Worker) provider(name string) *provider {
	for _, p := range w.providers {
		if p.Name == name {
			return p
		}
	}
	return nil
}

// enter waits until one of the providers may be used.
func (w *Worker) enter(ctx context.Context) (*permit, error) {
	if len(w.providers) == 1 {
		return w.providers[0].breaker.enter(ctx)
	}
	for ctx.Err() == nil {
		for _, name := range w.cfg.Router.Order() {
			if permit, _, _ := w.provider(name).breaker.try(); permit != nil {
				return permit, nil
			}
		}
		_ = retry.Sleep(ctx, routerPoll)
	}
	return nil, ctx.Err()
}

// route makes the row and the permit agree on the provider, before anything is sent. If they cannot, it returns
// the attempt's result.
func (w *Worker) route(ctx context.Context, row delivery.Row, permit *permit) (unsent *result, err error) {
	name, wanted := row.Provider, permit.provider().Name
	if name != wanted && w.cfg.SwitchProvider != nil {
		err = w.cfg.Retry.Do(ctx, "switch provider", notHeld, func(ctx context.Context) (err error) {
			name, err = w.cfg.SwitchProvider(ctx, row.ID, row.Token, wanted)
			return err
		})
	}
	if err != nil || name == wanted {
		return nil, err
	}
	pinned := w.provider(name)
	if pinned == nil { // the earlier attempt stays unresolved, so the row becomes UNKNOWN
		return new(resultOf(permanent, fmt.Errorf("an earlier attempt is unresolved, and this process lacks its provider %q", name))), nil
	}
	permit.giveBack()
	if !w.cfg.Router.Reachable(name) || !w.takeOver(ctx, permit, pinned) {
		return new(w.postpone(errPinned, w.cfg.RetryDelays[0])), nil
	}
	return nil, nil
}

// takeOver replaces a permit by one for p. It hardly waits, because the worker holds a claim.
func (w *Worker) takeOver(ctx context.Context, permit *permit, p *provider) bool {
	other, _, _ := p.breaker.try()
	if other == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, slowAfter)
	defer cancel()
	place, err := p.Account.budget.TakeFirst(ctx, w.class())
	if err != nil {
		other.leave()
		return false
	}
	other.place, other.polled = place, permit.polled
	*permit = *other
	return true
}

// failOver lets the worker claim an email again at once, if its provider has failed and another one is healthy.
// After a lost reply, the policy decides about the email as always.
func (w *Worker) failOver(p *provider, res *result) {
	takenOver := len(w.providers) > 1 && res.blamesProvider() && w.cfg.Router.Failed(p.Name, res.err)
	if takenOver && res.outcome != ambiguous || errors.Is(res.err, errAbandoned) {
		res.keep, res.refusal.RetryAfter = true, time.Microsecond
	}
}

// blamesProvider adds two failures to those that count for the circuit breaker: a temporary error of the mail
// system (RFC 3463 3.4), and a session that ends or stalls in the envelope.
func (r result) blamesProvider() bool {
	if r.server != nothing && r.server != answers {
		return true
	}
	f, _ := mail.FailureOf(r.err)
	if r.outcome != transient || r.throttled || errors.Is(f.Err, context.Canceled) {
		return false
	}
	inEnvelope := f.Stage == mail.StageRcpt || f.Stage == mail.StageData
	return f.Code == 421 || strings.HasPrefix(f.Enhanced, "4.3.") || f.Code == 0 && inEnvelope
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
