package mail

import (
	"context"
	"errors"
	"sync"
	"time"

	"mailproof/system/internal/connlimit"
	"mailproof/system/retry"
)

// dialWatch follows the dials of one Send, and finds out whether one that fails has met the server's
// connection limit. Servers enforce that with a 421, with a reset, or by not greeting.
type dialWatch struct {
	account  connlimit.Account // nil: no dial is repeated
	deadline time.Time         // for the last dial
	hasSpare func() bool

	dialled time.Time
	since   time.Time // of the first refusal that is not explained yet
	aborted bool      // the last dial, because the server was silent at its limit
	limited bool      // the refusals are explained by the limit
}

// newDialWatch leaves at least half of the send timeout for the email.
func newDialWatch(ctx context.Context, s *SMTPSender) *dialWatch {
	wait := min(defaultCommandTimeout, s.cfg.CommandTimeout, s.cfg.SendTimeout/2)
	return &dialWatch{account: connlimit.AccountOf(ctx), deadline: time.Now().Add(wait), hasSpare: s.hasSpare}
}

// dial runs greet, which connects c, and aborts it if the server is silent at its limit.
func (w *dialWatch) dial(ctx context.Context, c *session, greet func(context.Context) error) error {
	if w.account == nil {
		return greet(ctx)
	}
	if !w.account.BeginDial(ctx) {
		return notTried(errConnectionLimit)
	}
	w.dialled = time.Now()
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		defer cancel()
		w.aborted = w.silentAtLimit(ctx)
	})
	err := greet(ctx)
	w.account.EndDial(err == nil, time.Since(w.dialled))
	cancel()
	watcher.Wait()
	if err == nil {
		w.aborted = false
		c.onClose.Store(new(w.account.Closed))
	}
	return err
}

func (w *dialWatch) connected() {
	if w.account != nil {
		w.account.Connected()
	}
}

// silentAtLimit returns true when a dial without a greeting should be replaced: other connections work,
// or those that kept it out have ended.
func (w *dialWatch) silentAtLimit(ctx context.Context) bool {
	refusal := connlimit.Refusal{Dialled: w.dialled, Since: w.dialled.Add(connlimit.Silence), Silent: true, HasSpare: w.hasSpare}
	for wait := connlimit.Silence; retry.Sleep(ctx, wait) == nil && ctx.Err() == nil; wait = 0 {
		cause := w.account.Diagnose(ctx, refusal)
		if cause == connlimit.Limit || cause == connlimit.Vacated {
			return true
		}
	}
	return false
}

// retries reports whether Send should look for a session again after a dial has failed with err.
func (w *dialWatch) retries(ctx context.Context, err error) bool {
	f, _ := FailureOf(err)
	beforeLogin := f.Stage == StageConnect || f.Stage == StageEHLO
	switch {
	case w.aborted:
		w.aborted, w.limited = false, true
	case errors.Is(err, errConnectionLimit):
		w.limited = true
	case w.account == nil:
		return false
	case isTimeout(f.Err): // the others were watched while it waited
		w.limited = w.limited && ctx.Err() != nil
		return false
	case f.Limit == LimitConnections, f.Unavailable && beforeLogin:
		if w.since.IsZero() {
			w.since = time.Now()
		}
		refusal := connlimit.Refusal{Dialled: w.dialled, Since: w.since, HasSpare: w.hasSpare}
		if f.Limit == LimitConnections {
			refusal.Reply = err.Error()
		}
		switch w.account.Diagnose(ctx, refusal) {
		case connlimit.Outage:
			w.limited = false
			return false
		case connlimit.Limit:
			w.limited, w.since = true, time.Time{}
		}
	default:
		w.limited = false
		return false
	}
	return ctx.Err() == nil && (time.Now().Before(w.deadline) || w.hasSpare())
}

var errConnectionLimit = errors.New("the server allows no more connections")

// failure is the outcome of a Send whose last dial has failed with err. A limit is no outage.
func (w *dialWatch) failure(err error) error {
	if f, _ := FailureOf(err); w.limited && f.Limit != LimitConnections {
		return notTried(errConnectionLimit)
	}
	return err
}
