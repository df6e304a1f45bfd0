package worker

import (
	"context"
	"errors"
	"time"

	"mailproof/system/internal/failover"
	"mailproof/system/retry"
)

// The backup is for a primary that fails, not for one that is busy: an ordinary burst must not use up a small
// backup's quota. So while the primary goes on accepting, an email that is not urgent waits for its turn there, up to
// [failover.Route.TurnWait].

const (
	// turnPoll is how often a worker that waits for the primary looks whether that still accepts emails.
	turnPoll = 500 * time.Millisecond
	// strikesToLeave is how often the primary must throttle an email while others pass, before that is no
	// longer a wait for its turn.
	strikesToLeave = 3
)

var errTurn = errors.New("postponed: it waits for its turn at the primary provider")

// waitsItsTurn reports that an email of this age must not use the backup only because the primary is busy.
func (w *Worker) waitsItsTurn(urgent bool, age time.Duration) bool {
	turnWait := w.router.Route().TurnWait
	if urgent {
		turnWait = min(turnWait, failover.LongWait)
	}
	return age < turnWait && !w.provider(failover.Primary).breaker.stopped()
}

// awaitEndOfTurn waits until the next email may use the backup. That email is not claimed yet. In a backlog, it is
// about as old and as urgent as the one before it.
func (w *Worker) awaitEndOfTurn(ctx context.Context) error {
	for w.waitsItsTurn(w.lastUrgent.Load(), time.Duration(w.lastQueued.Load())) {
		if err := retry.Sleep(ctx, turnPoll); err != nil {
			return err
		}
	}
	return nil
}

// jumpsItsTurn reports that a permit for the backup was taken on a wrong guess about the next email.
func (w *Worker) jumpsItsTurn(c *claimed) bool {
	wasAtBackup := c.row.Provider == failover.Backup
	overflows := c.permit.overflows && c.permit.provider().Name == failover.Backup
	return overflows && !wasAtBackup && !c.row.Type.IsUrgent() && w.waitsItsTurn(false, queued(c.row))
}

// onlyFoundNoRoom reports that the primary's result makes an email wait for its turn there.
func (w *Worker) onlyFoundNoRoom(c *claimed, at *provider, res result, age time.Duration) bool {
	noRoom := res.kind == throttle || res.kind == noSession
	if !noRoom || at.Name != failover.Primary || at.Account.strikes(c.row.ID) >= strikesToLeave {
		return false
	}
	return w.waitsItsTurn(c.row.Type.IsUrgent(), age)
}
