package outbox

import (
	"context"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"mailproof/system/platform/retry"
)

// channel that the relay listens on.
const channel = "outbox_event"

// notifySQL is run outside every business transaction: a NOTIFY inside one takes
// a lock over the whole database at its commit, which ends group commit.
const notifySQL = `NOTIFY ` + channel

// Execer is the part of a pool that a [Notifier] needs.
type Execer interface {
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
}

// Notifier tells the relay, in whichever process it runs, that there is an event to
// publish. A lost notification costs one poll interval.
type Notifier struct {
	pool   Execer
	every  time.Duration
	log    *slog.Logger
	wanted chan struct{}
}

const notifyTimeout = 2 * time.Second

// NewNotifier makes a notifier that sends at most one notification per every.
// [Notifier.Run] sends them.
func NewNotifier(pool Execer, every time.Duration, log *slog.Logger) *Notifier {
	return &Notifier{pool: pool, every: every, log: log, wanted: make(chan struct{}, 1)}
}

// Notify requests a notification and returns at once. Call it after the commit.
func (n *Notifier) Notify() {
	select {
	case n.wanted <- struct{}{}:
	default: // one is requested already, and it is sent after this commit
	}
}

// Run sends notifications until ctx ends. One that fails is only logged, because the
// relay also polls.
func (n *Notifier) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.wanted:
		}
		if err := n.notify(ctx); err != nil && ctx.Err() == nil {
			n.log.Warn("relay not notified, it will poll", "error", err)
		}
		if retry.Sleep(ctx, n.every) != nil {
			return
		}
	}
}

func (n *Notifier) notify(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, notifyTimeout)
	defer cancel()
	_, err := n.pool.Exec(ctx, notifySQL)
	return err
}
