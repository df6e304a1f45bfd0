package postfixlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/delivery"
	"mailproof/system/outcome/postfixlog/logtail"
	"mailproof/system/outcome/reconciler"
	"mailproof/system/platform/retry"
)

const (
	// windowSize is how many transactions are kept at most.
	windowSize = 300_000
	// interval is the time between two rounds. An email's first retry comes after ten seconds.
	interval = time.Second
	// backlogLines: a reader that gets so many lines between two rounds may be reading old ones.
	backlogLines = 1000
)

// Options are the operator's choices.
type Options struct {
	// Complete states that the services talk directly to this one Postfix, and that its log drops no lines.
	Complete bool
	DryRun   bool
	// Key limits the reader to one email.
	Key string
}

// Config is what the reader needs of a service.
type Config struct {
	Options
	DB       *pgxpool.Pool
	Store    *delivery.Store
	Messages reconciler.Publisher
	Timeout  time.Duration // of one statement
	// Retention is how long the service keeps a finished row, and so its key.
	Retention time.Duration
	Log       *slog.Logger
	// Out gets a line for each decision and each new doubt, and the totals.
	Out io.Writer

	windowSize int // for tests
}

// source passes on the lines of a log until the log or ctx ends.
type source func(context.Context, logtail.Consumer) error

// Run reads a log until it ends or ctx does, and decides emails as its lines come.
func Run(ctx context.Context, cfg Config, log io.Reader) error {
	r := newResolver(cfg, newWindow(cmp.Or(cfg.windowSize, windowSize)))
	return r.run(ctx, func(_ context.Context, consume logtail.Consumer) error { return logtail.Read(log, consume) })
}

// Follow reads a file through its rotations until ctx ends, and decides emails as its lines come. It stores a
// heartbeat, unless the options keep it from deciding all emails.
func Follow(ctx context.Context, cfg Config, path string) error {
	r := newResolver(cfg, newWindow(cmp.Or(cfg.windowSize, windowSize)))
	if cfg.Key == "" && !cfg.DryRun {
		r.heartbeat = newHeartbeat()
	}
	return r.run(ctx, func(ctx context.Context, consume logtail.Consumer) error { return logtail.Follow(ctx, path, consume) })
}

func (r *resolver) run(ctx context.Context, log source) error {
	err := r.read(ctx, log)
	if err != nil && ctx.Err() == nil {
		return err
	}
	return r.printTotals()
}

func (r *resolver) read(ctx context.Context, log source) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	lines := make(chan logtail.Line, 1024)
	ended := make(chan error, 1)
	go func() {
		ended <- log(ctx, func(l logtail.Line) error {
			select {
			case lines <- l:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
		close(lines)
	}()
	next := time.NewTimer(interval)
	defer next.Stop()
	read, readBeforeRound := 0, 0
	firstLine := ""
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-next.C:
			r.isCaughtUp = read-readBeforeRound < backlogLines && len(lines) == 0
			if readBeforeRound == 0 && read > 0 && r.window.recognized == 0 { // a shared log may only begin with other programs
				r.Log.Warn("log not understood so far", "lines", read, "error", errFormat(firstLine))
			}
			readBeforeRound = read
			if err := r.tryRound(ctx); err != nil {
				return err
			}
			next.Reset(interval)
		case l, isOpen := <-lines:
			if !isOpen {
				return r.finish(ctx, firstLine, <-ended)
			}
			r.window.add(l)
			read++
			firstLine = cmp.Or(firstLine, l.Text)
			if r.window.isFull() {
				r.isCaughtUp = false
				if err := r.awaitRound(ctx, beforeSlide); err != nil {
					return err
				}
				r.window.slide()
			}
		}
	}
}

func (r *resolver) finish(ctx context.Context, firstLine string, readErr error) error {
	if readErr != nil {
		return fmt.Errorf("read the log: %w", readErr)
	}
	if firstLine != "" && r.window.recognized == 0 {
		return errFormat(firstLine)
	}
	r.isCaughtUp = true
	return r.awaitRound(ctx, atEnd)
}

// tryRound returns only errors that waiting does not repair, so that reading goes on while Postgres is down.
func (r *resolver) tryRound(ctx context.Context) error {
	err := r.round(ctx, periodic)
	if err == nil || IsPermanent(err) || ctx.Err() != nil {
		r.failures = 0
		return err
	}
	r.failures++
	if retry.LogWorthy(r.failures) {
		r.Log.Warn("dependency unavailable, retrying", "duty", duty, "failures", r.failures, "error", err)
	}
	return nil
}

const duty = "reconcile from Postfix's log"

// awaitRound repeats a round until it succeeds, because lines are about to be forgotten.
func (r *resolver) awaitRound(ctx context.Context, when occasion) error {
	retrier := retry.Retrier{Backoff: retry.Default(), Log: r.Log}
	return retrier.Do(ctx, duty, IsPermanent, func(ctx context.Context) error { return r.round(ctx, when) })
}

// IsPermanent reports that Postgres has refused the login, or lacks the database, a table or a privilege.
func IsPermanent(err error) bool {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return false
	}
	return strings.HasPrefix(refusal.Code, "28") || strings.HasPrefix(refusal.Code, "3D") || strings.HasPrefix(refusal.Code, "42")
}
