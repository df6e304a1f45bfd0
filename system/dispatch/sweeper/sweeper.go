// Package sweeper recovers emails that no worker handles, because their wake-up
// message was lost or their worker died.
//
// Without faults it recovers none. It counts each recovery by its cause. It guarantees
// that
//
//   - a row whose lease is over and that no worker may claim becomes UNKNOWN, with an
//     alert (TRAP-1-2);
//   - a due row without a message gets a new one. A slow lane is not made slower by
//     messages for rows that only wait their turn: the lane's queue must be shorter
//     than its due rows, the grace begins when the queue is empty and doubles with
//     each recovery of the row, and the rate is limited;
//   - a DEAD row ends with its dead letter and alert, an UNKNOWN row with its
//     alert, whoever died in between;
//   - a row past its expiry becomes EXPIRED, with an alert (OB-11).
//
// [Quick] replaces lost messages sooner, for the lanes that customers wait for.
//
// Several sweepers may run at once. It must not send emails.
package sweeper

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/logging"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
)

// Causes of a recovery.
const (
	CauseLeaseOver = "lease-over"
	CauseOverdue   = "overdue"
	CauseDead      = "dead-unstamped"
	CauseUnknown   = "unknown-unalerted"
)

// Crash points between two steps.
const (
	fpAfterLeases  = "sweeper.after-leases"
	fpAfterExpired = "sweeper.after-expired"
	fpAfterOverdue = "sweeper.after-overdue"
	fpAfterPublish = "sweeper.after-publish"
)

func Causes() []string { return []string{CauseLeaseOver, CauseOverdue, CauseDead, CauseUnknown} }

// Store is what the sweeper needs of the row store.
type Store interface {
	LeaseOver(ctx context.Context, limit int) ([]delivery.Row, error)
	CountDue(ctx context.Context, t contract.MailType) (int64, error)
	OverdueIn(ctx context.Context, t contract.MailType, grace time.Duration, limit int) ([]delivery.Row, error)
	DeadUnpublished(ctx context.Context, olderThan time.Duration, limit int) ([]delivery.Row, error)
	// Expire also raises [AlertsOf] the rows, in its own transaction: nobody looks
	// for an EXPIRED row that lacks its alert.
	Expire(ctx context.Context, limit int) ([]delivery.Row, error)
	UnknownRows(ctx context.Context, after delivery.After, limit int) ([]delivery.Row, error)
	DeleteFinished(ctx context.Context, keep time.Duration, limit int) (int64, error)
}

type Alerts interface {
	Raise(ctx context.Context, a ...alerts.Alert) error
	RaiseNew(ctx context.Context, a ...alerts.Alert) (int, error)
}

// Depth says how many messages wait in a queue, and how many consumers it has.
type Depth interface {
	Depth(ctx context.Context, queue string) (ready, consumers int, err error)
}

// Lane is an email type whose lost messages the sweeper replaces.
type Lane struct {
	Type contract.MailType
	// Prefetch of each consumer of the lane's queue.
	Prefetch int
	// ChunkPrefetch is that of [contract.QueueChunks], for the lane that has chunks.
	ChunkPrefetch int
}

type Config struct {
	Store    Store
	Messages wakeup.Publisher
	Dead     dlq.Publisher
	Alerts   Alerts
	Depth    Depth
	Metrics  *metrics.Set
	Log      *slog.Logger

	Grace time.Duration // a row may be due for so long without a worker
	Batch int           // rows per cause and round at most
	Rate  float64       // messages per second at most
	// Retention is how long settled rows are kept.
	Retention time.Duration
	Lanes     []Lane
	// Timeout bounds one statement, PublishTimeout the publishing of one duty:
	// leases and alerts must not wait for an unavailable RabbitMQ.
	Timeout        time.Duration
	PublishTimeout time.Duration
}

type Sweeper struct {
	cfg   Config
	limit *rate.Limiter
	seen  delivery.After                    // UNKNOWN rows up to here have their alert
	empty map[contract.MailType][]time.Time // when the lane's queue was seen empty
}

func New(cfg Config) *Sweeper {
	return &Sweeper{cfg: cfg, limit: rate.NewLimiter(rate.Limit(cfg.Rate), chunkSize), empty: map[contract.MailType][]time.Time{}}
}

// chunkSize is how many messages are published together.
const chunkSize = 50

// Round does each duty once, also when another one fails or panics.
func (s *Sweeper) Round(ctx context.Context) error {
	duties := []func(context.Context) error{s.leases, s.expired, s.dead, s.unknown, s.retention}
	for _, lane := range s.cfg.Lanes {
		duties = append(duties, func(ctx context.Context) error { return s.overdue(ctx, lane) })
	}
	var failed error
	for _, duty := range duties {
		failed = errors.Join(failed, retry.Safely(func() error { return duty(ctx) }))
	}
	return failed
}

type rowQuery func(ctx context.Context) ([]delivery.Row, error)

func (s *Sweeper) query(ctx context.Context, q rowQuery) ([]delivery.Row, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	return q(ctx)
}

func (s *Sweeper) leases(ctx context.Context) error {
	rows, err := s.query(ctx, func(ctx context.Context) ([]delivery.Row, error) { return s.cfg.Store.LeaseOver(ctx, s.cfg.Batch) })
	if err != nil {
		return err
	}
	if len(rows) > 0 {
		failpoint.At(fpAfterLeases)
	}
	s.note(CauseLeaseOver, rows)
	return s.alert(ctx, rows)
}

func (s *Sweeper) expired(ctx context.Context) error {
	rows, err := s.query(ctx, func(ctx context.Context) ([]delivery.Row, error) { return s.cfg.Store.Expire(ctx, s.cfg.Batch) })
	if err == nil && len(rows) > 0 {
		failpoint.At(fpAfterExpired)
	}
	return err
}

func (s *Sweeper) alert(ctx context.Context, rows []delivery.Row) error {
	return s.cfg.Alerts.Raise(ctx, AlertsOf(rows)...)
}

// AlertsOf returns the alerts for rows that the sweeper ended.
func AlertsOf(rows []delivery.Row) []alerts.Alert {
	var needed []alerts.Alert
	for _, r := range rows {
		switch r.Status {
		case delivery.Unknown:
			needed = append(needed, dlq.Alert(alerts.MailUnknown, r))
		case delivery.Expired:
			needed = append(needed, dlq.Alert(alerts.MailExpired, r))
		}
	}
	return needed
}

// dead publishes the dead letters and alerts of rows whose worker died before it
// did. The grace leaves a living worker the time to do it.
func (s *Sweeper) dead(ctx context.Context) error {
	rows, err := s.query(ctx, func(ctx context.Context) ([]delivery.Row, error) {
		return s.cfg.Store.DeadUnpublished(ctx, s.cfg.Grace, s.cfg.Batch)
	})
	if err != nil {
		return err
	}
	s.note(CauseDead, rows)
	ctx, cancel := context.WithTimeout(ctx, s.cfg.PublishTimeout)
	defer cancel()
	return s.cfg.Dead.Publish(ctx, rows...)
}

// unknown raises the alerts of rows whose worker died before it did. It continues a
// minute before the end of the last round, because two transitions can be committed
// in another order than their times say. The grace leaves a living worker the time to
// raise the alert.
func (s *Sweeper) unknown(ctx context.Context) error {
	const overlap = time.Minute
	after := s.seen
	for {
		rows, err := s.query(ctx, func(ctx context.Context) ([]delivery.Row, error) {
			return s.cfg.Store.UnknownRows(ctx, after, s.cfg.Batch)
		})
		if err != nil {
			return err
		}
		for _, r := range rows {
			if time.Since(r.ChangedAt) < s.cfg.Grace {
				return nil
			}
			fresh, err := s.cfg.Alerts.RaiseNew(ctx, dlq.Alert(alerts.MailUnknown, r))
			if err != nil {
				return err
			}
			if fresh > 0 {
				s.note(CauseUnknown, []delivery.Row{r})
			}
			after = delivery.After{ChangedAt: r.ChangedAt, ID: r.ID}
			s.seen = delivery.After{ChangedAt: r.ChangedAt.Add(-overlap)}
		}
		if len(rows) < s.cfg.Batch {
			return nil
		}
	}
}

// retention deletes settled rows in batches, so that no statement holds many locks
// (A1-09).
func (s *Sweeper) retention(ctx context.Context) error {
	for range maxBatches {
		n, err := s.deleteFinished(ctx)
		if err != nil || n < int64(s.cfg.Batch) {
			return err
		}
	}
	return nil
}

// maxBatches bounds the deletes of one round.
const maxBatches = 20

func (s *Sweeper) deleteFinished(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	return s.cfg.Store.DeleteFinished(ctx, s.cfg.Retention, s.cfg.Batch)
}

// overdue replaces the lost messages of one lane.
func (s *Sweeper) overdue(ctx context.Context, lane Lane) error {
	grace, known, err := s.lostAfter(ctx, lane)
	if err != nil || !known {
		return err
	}
	return s.replace(ctx, lane, grace)
}

// replace publishes a message for each row of the lane that has been due for longer than grace.
func (s *Sweeper) replace(ctx context.Context, lane Lane, grace time.Duration) error {
	rows, err := s.query(ctx, func(ctx context.Context) ([]delivery.Row, error) {
		return s.cfg.Store.OverdueIn(ctx, lane.Type, grace, s.cfg.Batch)
	})
	if err != nil {
		return err
	}
	if len(rows) > 0 {
		failpoint.At(fpAfterOverdue)
	}
	s.note(CauseOverdue, rows)
	return s.publishWakeUps(ctx, rows)
}

// lostAfter returns how long a row of the lane must have been due for its message
// to count as lost. known is false while rows may only be waiting their turn: more
// messages would make a slow lane slower.
//
// While messages wait in the queue, the consumers' windows are full and count too.
// With an empty queue, a message that was published before can only be in a
// window. The process that holds it there restarts the grace of its row: see
// [delivery.Attempts.MarkUnacked].
func (s *Sweeper) lostAfter(ctx context.Context, lane Lane) (grace time.Duration, known bool, err error) {
	queryCtx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	due, err := s.cfg.Store.CountDue(queryCtx, lane.Type)
	if err != nil {
		return 0, false, err
	}
	ready, prefetched, answered, err := s.announced(ctx, lane)
	switch {
	case err != nil:
		return 0, false, err
	case !answered:
		// RabbitMQ reports this too for a quorum queue whose leader does not answer
		// within 250 ms. If the queue really has no consumer, nobody would read a new
		// message either.
		return 0, false, nil
	case ready > 0:
		return s.cfg.Grace, int64(ready+prefetched) < due, nil
	}
	grace, known = s.emptyFor(lane.Type, s.cfg.Grace)
	return grace, known, nil
}

// announced returns how many rows the messages in the lane's queues name at most, and those in its
// consumers' windows. answered is false if a queue has neither messages nor consumers.
func (s *Sweeper) announced(ctx context.Context, lane Lane) (ready, prefetched int, answered bool, err error) {
	messages, consumers, err := s.cfg.Depth.Depth(ctx, lane.Type.Queue())
	ready, prefetched, answered = messages, consumers*lane.Prefetch, messages+consumers > 0
	if err != nil || lane.ChunkPrefetch == 0 {
		return ready, prefetched, answered, err
	}
	chunks, consumers, err := s.cfg.Depth.Depth(ctx, contract.QueueChunks)
	return ready + chunks*contract.MaxChunk, prefetched + consumers*lane.ChunkPrefetch*contract.MaxChunk, answered && chunks+consumers > 0, err
}

// emptyFor notes that the lane's queue is empty now, and returns the age of the
// youngest such note that is at least as old as minAge.
func (s *Sweeper) emptyFor(t contract.MailType, minAge time.Duration) (age time.Duration, known bool) {
	now := time.Now()
	notes := append(s.empty[t], now)
	for len(notes) > 1 && now.Sub(notes[1]) >= minAge {
		notes = notes[1:]
	}
	s.empty[t] = notes
	age = now.Sub(notes[0])
	return age, age >= minAge
}

// publishWakeUps publishes a message for each row, in chunks and at the limited rate.
func (s *Sweeper) publishWakeUps(ctx context.Context, rows []delivery.Row) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.PublishTimeout)
	defer cancel()
	for chunk := range slices.Chunk(rows, failpoint.Value("sweeper.publish-batch", chunkSize)) {
		if err := s.limit.WaitN(ctx, len(chunk)); err != nil {
			return err
		}
		msgs := make([]amqp.Message, len(chunk))
		for i, r := range chunk {
			msgs[i] = wakeup.Message(r)
		}
		if err := s.cfg.Messages.Publish(ctx, msgs...); err != nil {
			return err
		}
		failpoint.At(fpAfterPublish)
	}
	return nil
}

// note counts and logs recoveries.
func (s *Sweeper) note(cause string, rows []delivery.Row) {
	s.cfg.Metrics.Recovered(cause, len(rows))
	for _, r := range rows {
		s.cfg.Log.Warn("email recovered by sweeper", "cause", cause, logging.DedupeKey, r.DedupeKey, logging.EventID, r.EventIDText(),
			logging.Attempts, r.Attempts, "state", string(r.Status))
	}
}
