package backlog

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/kafka/kafkaclient"
	"mailproof/system/platform/retry"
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
	read(context.Context) ([]kafkaclient.Partition, error)
	skipAborted(ctx context.Context, partition int32, next int64) (int64, error)
	// disconnect lets the next call use new connections.
	disconnect()
}

// Gate releases a scheduled email once the group has committed the events that were in Kafka when the email fell due.
//
// It asks Postgres for the send_after of the newest email that is due, and then Kafka for the ends of the partitions.
// When the group has reached those ends, that time becomes [Gate.DueBy]. Meanwhile it takes further readings for the
// emails that fall due later. For example, if the group is always 20 s behind, the emails of 12:00:00 leave at 12:00:20,
// and those of 12:00:05 at 12:00:25. It compares only times of Postgres.
//
// The wait has no limit, and nothing is released without offsets. After an outage of Kafka, a cancellation may still be
// in an outbox, so a reading counts only once the relay has had its time: see [outages].
type Gate struct {
	kafka     stableOffsets
	watched   *keptClient // for outages alone
	outages   *outages
	note      OutageNote
	newestDue func(context.Context) (time.Time, error)
	wake      func()
	retry     retry.Retrier
	log       *slog.Logger

	dueBy atomic.Pointer[time.Time]

	// Only Run uses the rest.
	isNoted bool // what this process last knew of note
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
func NewGate(group Group, note OutageNote, newestDue func(context.Context) (time.Time, error), wake func(), retrier retry.Retrier) *Gate {
	return &Gate{
		kafka: &keptClient{group: group}, watched: &keptClient{group: group}, outages: &outages{log: group.Log, lastReading: time.Now()},
		note: note, newestDue: newestDue, wake: wake, retry: retrier, log: group.Log,
	}
}

// DueBy returns the time up to which scheduled emails are released, by the clock of Postgres. Zero releases none.
func (g *Gate) DueBy() time.Time {
	dueBy := g.dueBy.Load()
	if dueBy == nil || !g.outages.areOver() { // Run may be waiting for a server
		return time.Time{}
	}
	return *dueBy
}

// Run moves [Gate.DueBy] until ctx ends.
func (g *Gate) Run(ctx context.Context) {
	defer g.kafka.disconnect()
	defer g.watched.disconnect()
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { g.outages.watch(ctx, g.watched.askLeaders) })
	if g.readNote(ctx) != nil {
		return
	}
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

// readNote fails only when ctx ends.
func (g *Gate) readNote(ctx context.Context) error {
	err := g.retry.Do(ctx, "find scheduled emails", nil, func(ctx context.Context) (err error) {
		g.isNoted, err = g.note.Exists(ctx)
		return err
	})
	if g.isNoted {
		g.outages.assumeOne()
	}
	return err
}

func (g *Gate) setNote(ctx context.Context, exists bool) error {
	if exists == g.isNoted {
		return nil
	}
	err := g.retry.Do(ctx, "find scheduled emails", nil, func(ctx context.Context) error { return g.note.Set(ctx, exists) })
	if err == nil {
		g.isNoted = exists
	}
	return err
}

func (g *Gate) step(ctx context.Context) error {
	if !g.outages.areOver() {
		g.holdAll()
		return g.setNote(ctx, true)
	}
	if err := g.setNote(ctx, false); err != nil {
		return err
	}
	newest, err := g.findNewestDue(ctx)
	if err != nil {
		return err
	}
	if newest.IsZero() { // so no release outlives its emails, even if the clock of Postgres is set back
		g.holdAll()
		return nil
	}
	if !newest.After(g.DueBy()) {
		g.forget()
		return nil
	}
	return g.takeReading(ctx, newest)
}

func (g *Gate) takeReading(ctx context.Context, newest time.Time) error {
	partitions, err := g.kafka.read(ctx)
	if err != nil || !g.outages.areOver() { // the request may have outlasted an outage
		g.holdAll()
		return err
	}
	g.applyAborted(partitions)
	g.pending.add(newest, partitions)
	if reached := g.pending.takeReached(partitions); !reached.IsZero() {
		g.stall = stall{}
		g.dueBy.Store(&reached)
		g.wake()
	}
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

// holdAll lets every email that is not queued yet wait for a new reading.
func (g *Gate) holdAll() {
	g.forget()
	g.dueBy.Store(nil)
}

// watchStall takes the partitions that hold up the oldest reading.
func (g *Gate) watchStall(ctx context.Context, behind []kafkaclient.Partition) {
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
	if stalled < time.Duration(g.stall.timeouts+1)*failpoint.Value("gate.stall-timeout", progressTimeout) {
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
func (g *Gate) findAborted(ctx context.Context, behind []kafkaclient.Partition) error {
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
func (g *Gate) applyAborted(partitions []kafkaclient.Partition) {
	for i, p := range partitions {
		if known, ok := g.aborted[p.Partition]; ok && known.from == p.Next() {
			partitions[i].Committed = known.to
		}
	}
}
