// Package handover decides when a process gives up work that it shares with others, and when it takes it again.
//
// A process holds Kafka partitions, the outbox's lock and prefetched messages only while it reaches the servers that
// they need. It knows nothing of its peers: if all give up, Kafka, Postgres and RabbitMQ keep the work.
//
// It must not import the brokers or the database driver.
package handover

import (
	"cmp"
	"context"
	"time"

	"mailproof/system/platform/retry"
)

const (
	// After is how long a process lacks a server before it gives up its work. A restart or an election takes less.
	After = 30 * time.Second

	// The pauses after a probe. The second adds to the time of each recovery.
	pauseAfterSuccess = 2 * time.Second
	pauseAfterFailure = 500 * time.Millisecond
	// minFailures keeps one probe from being an outage: the process may have been paused during it.
	minFailures = 2
)

// Watch probes the servers that some work needs.
type Watch struct {
	// Probe returns nil if they work. It limits its own time.
	Probe func(context.Context) error
	// After replaces [After] in tests.
	After time.Duration
}

// AwaitWorking returns nil as soon as a probe succeeds, or the error of ctx. r logs and counts the failures as duty.
func (w Watch) AwaitWorking(ctx context.Context, r retry.Retrier, duty string) error {
	r.Backoff.Max = min(r.Backoff.Max, pauseAfterFailure)
	r.Timeout = 0
	return r.Do(ctx, duty, nil, w.probe)
}

// AwaitOutage returns the last error once all probes have failed for [After], or the error of ctx.
func (w Watch) AwaitOutage(ctx context.Context) error {
	after := cmp.Or(w.After, After)
	pause := pauseAfterSuccess
	var since time.Time
	for failures := 0; retry.Sleep(ctx, min(pause, after)) == nil; {
		if failures == 0 {
			since = time.Now()
		}
		err := w.probe(ctx)
		if err == nil {
			failures = 0
			pause = pauseAfterSuccess
			continue
		}
		failures++
		pause = pauseAfterFailure
		if failures >= minFailures && time.Since(since) >= after {
			return err
		}
	}
	return ctx.Err()
}

func (w Watch) probe(ctx context.Context) error {
	return retry.Safely(func() error { return w.Probe(ctx) })
}
