package backlog

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"mailproof/system/internal/groupoffsets"
	"mailproof/system/retry"
)

const (
	// idleInterval is the pause between two looks for due emails, and busyInterval that while some wait for the group.
	idleInterval = time.Second
	busyInterval = 250 * time.Millisecond
	// inspectAfter is how long the group stands still before the gate looks at what it has left to read.
	inspectAfter = time.Second
)

// stableOffsets is what a [Gate] needs of Kafka. Its partitions end at their first open transaction.
type stableOffsets interface {
	// read fails when Kafka has given no offsets within the limits of this package.
	read(context.Context) ([]groupoffsets.Partition, error)
	skipAborted(ctx context.Context, partition int32, next int64) (int64, error)
	// disconnect lets the next call use new connections.
	disconnect()
}

// Gate releases a scheduled email once the group has committed the events that were in Kafka when the email fell due.
//
// It asks Postgres for the send_after of the newest email that is due, and then Kafka for the ends of the partitions.
// When the group has reached those ends, that time becomes [Gate.DueBy]. Meanwhile it takes further readings for the
// emails that fall due later. For example, if the group is always 20 s behind, the emails of 12:00:00 leave at 12:00:20,
// and those of 12:00:05 at 12:00:25. It compares only times of Postgres, and asks Kafka nothing while no email is due.
//
// The wait has no limit while Kafka gives offsets. Each time that Kafka has given none within the limits of
// [Group.Await], all emails that are due by then are released. Those that are not queued when Kafka is back wait again.
type Gate struct {
	kafka     stableOffsets
	newestDue func(context.Context) (time.Time, error)
	wake      func()
	retry     retry.Retrier
	log       *slog.Logger

	dueBy atomic.Pointer[time.Time]

	// Only Run uses the rest.
	// reached is the time of the newest reading that the group has reached. dueBy is later only while Kafka gives no offsets.
	reached time.Time
	pending readings
	stall   stall
	// aborted holds for a partition the offsets, from the group's next one on, that have nothing to read.
	aborted map[int32]span
}

type span struct{ from, to int64 }

// stall is a time in which the group has come no closer to the oldest reading.
type stall struct {
	unread    int64
	since     time.Time
	inspected bool
	timeouts  int // how often progressTimeout has passed
}

// NewGate returns a gate that has released nothing. newestDue returns the latest send_after of the scheduled emails that
// are due and not queued, or zero. wake is called when further emails are released, and must not block.
func NewGate(group Group, newestDue func(context.Context) (time.Time, error), wake func(), retrier retry.Retrier) *Gate {
	return &Gate{kafka: &keptClient{group: group}, newestDue: newestDue, wake: wake, retry: retrier, log: group.Log}
}

// DueBy returns the time up to which scheduled emails are released, by the clock of Postgres. Zero releases none.
func (g *Gate) DueBy() time.Time {
	if dueBy := g.dueBy.Load(); dueBy != nil {
		return *dueBy
	}
	return time.Time{}
}

// Run moves [Gate.DueBy] until ctx ends.
func (g *Gate) Run(ctx context.Context) {
	defer g.kafka.disconnect()
	for retry.Sleep(ctx, g.interval()) == nil {
		if err := retry.Safely(func() error { return g.step(ctx) }); err != nil && ctx.Err() == nil {
			g.log.Error("scheduled emails not released", "error", err)
		}
	}
}

func (g *Gate) interval() time.Duration {
	if len(g.pending) > 0 {
		return busyInterval
	}
	return idleInterval
}

func (g *Gate) step(ctx context.Context) error {
	newest, err := g.findNewestDue(ctx)
	if err != nil {
		return err
	}
	if newest.IsZero() { // so no release outlives its emails, even if the clock of Postgres is set back
		g.reached = time.Time{}
	}
	if !newest.After(g.reached) {
		g.forget()
		g.setDueBy(g.reached)
		return nil
	}
	began := time.Now()
	partitions, err := g.kafka.read(ctx)
	if err != nil {
		return g.releaseAll(ctx, time.Since(began), err)
	}
	g.applyAborted(partitions)
	g.pending.add(newest, partitions)
	if reached := g.pending.takeReached(partitions); !reached.IsZero() {
		g.stall = stall{}
		g.reached = reached
	}
	g.setDueBy(g.reached)
	if len(g.pending) > 0 {
		g.watchStall(ctx, g.pending[0].unread(partitions))
	}
	return nil
}

func (g *Gate) findNewestDue(ctx context.Context) (newest time.Time, err error) {
	err = g.retry.Do(ctx, "find scheduled emails", nil, func(ctx context.Context) (err error) {
		newest, err = g.newestDue(ctx)
		return err
	})
	return newest, err
}

func (g *Gate) forget() {
	g.pending = nil
	g.stall = stall{}
	g.aborted = nil
}

func (g *Gate) setDueBy(dueBy time.Time) {
	releasesMore := dueBy.After(g.DueBy())
	g.dueBy.Store(&dueBy)
	if releasesMore {
		g.wake()
	}
}

// releaseAll includes the emails that have fallen due during the wait, so that none waits for two timeouts.
func (g *Gate) releaseAll(ctx context.Context, waited time.Duration, cause error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	limited, cancel := context.WithTimeout(ctx, responseTimeout) // after an outage of Postgres, Kafka must be asked again
	defer cancel()
	newest, err := g.findNewestDue(limited)
	if err != nil {
		return err
	}
	g.stall = stall{}
	if !newest.After(g.reached) {
		return nil
	}
	g.log.Warn("scheduled emails released without offsets from Kafka, so they may overtake their cancellations",
		"due_by", newest.UTC(), "waited", waited.Round(time.Millisecond).String(), "error", cause)
	g.setDueBy(newest)
	return nil
}

// watchStall takes the partitions that hold up the oldest reading.
func (g *Gate) watchStall(ctx context.Context, behind []groupoffsets.Partition) {
	var unread int64
	for _, p := range behind {
		unread += p.Lag
	}
	if unread != g.stall.unread {
		g.stall = stall{unread: unread, since: time.Now()}
	}
	stalled := time.Since(g.stall.since)
	if stalled >= inspectAfter && !g.stall.inspected {
		g.stall.inspected = g.findAborted(ctx, behind) == nil
	}
	if stalled < time.Duration(g.stall.timeouts+1)*progressTimeout {
		return
	}
	g.stall.timeouts++
	g.kafka.disconnect() // a coordinator that was replaced goes on answering with its last commits
	if retry.LogWorthy(g.stall.timeouts) {
		g.log.Warn("scheduled emails wait for events that the group does not commit",
			"unread", unread, "partition", behind[0].Partition, "stalled", stalled.Round(time.Second).String())
	}
}

// findAborted stops at the first partition that has something to read, because the emails wait for that in any case.
func (g *Gate) findAborted(ctx context.Context, behind []groupoffsets.Partition) error {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	if g.aborted == nil {
		g.aborted = map[int32]span{}
	}
	for _, p := range behind {
		after, err := g.kafka.skipAborted(ctx, p.Partition, p.Next())
		if err != nil {
			return err
		}
		if after < p.End {
			return nil
		}
		from := p.Next()
		if known, ok := g.aborted[p.Partition]; ok && known.to == from {
			from = known.from
		}
		g.aborted[p.Partition] = span{from: from, to: after}
	}
	return nil
}

// applyAborted counts the offsets that have nothing to read as committed.
func (g *Gate) applyAborted(partitions []groupoffsets.Partition) {
	for i, p := range partitions {
		if known, ok := g.aborted[p.Partition]; ok && known.from == p.Next() {
			partitions[i].Committed = known.to
		}
	}
}
