package backlog

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"mailproof/system/outbox"
	"mailproof/system/platform/retry"
)

// outageAfter is the longest time between two readings that is no outage.
const outageAfter = idleInterval + responseTimeout

// outages knows whether a relay may still hold events because Kafka was away.
//
// It goes by the time between two readings and not by errors, because a client hides an election or a short restart
// behind its retries. So a pause of this process counts too: Kafka may have been away meanwhile.
type outages struct {
	log *slog.Logger

	mu          sync.Mutex
	lastReading time.Time // or the start of the watch
	recoveredAt time.Time
}

// watch reads until ctx ends, also while no email is due, and whatever Postgres does.
func (o *outages) watch(ctx context.Context, read func(context.Context) error) {
	for failures := 0; ctx.Err() == nil; {
		err := retry.Safely(func() error { return read(ctx) })
		if err == nil {
			failures = 0
			o.noteReading()
		} else if ctx.Err() == nil {
			failures++
			o.logFailure(failures, err)
		}
		_ = retry.Sleep(ctx, idleInterval) // the loop sees the end of ctx
	}
}

func (o *outages) logFailure(failures int, err error) {
	if retry.LogWorthy(failures) {
		o.log.Warn("scheduled emails wait for offsets from Kafka", "failures", failures, "error", err)
	}
}

func (o *outages) noteReading() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.lastReading) > outageAfter {
		o.beginRecovery()
	}
	o.lastReading = time.Now()
}

// assumeOne counts as if an outage had ended now.
func (o *outages) assumeOne() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.beginRecovery()
}

func (o *outages) beginRecovery() {
	o.recoveredAt = time.Now().Add(outbox.RecoveryTime)
	o.log.Warn("scheduled emails wait for the events that an outage of Kafka may have left in an outbox", "until", o.recoveredAt.UTC())
}

// areOver reports whether Kafka answers, and a relay has had its time since the last outage.
func (o *outages) areOver() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return time.Since(o.lastReading) <= outageAfter && !time.Now().Before(o.recoveredAt)
}
