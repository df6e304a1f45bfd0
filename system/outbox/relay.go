package outbox

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/handover"
	"mailproof/system/platform/kafka"
	"mailproof/system/platform/kafka/kafkaclient"
	"mailproof/system/platform/retry"
)

// Crash points between two steps: read → produced → acknowledged → marked, and the end of an event
// that the broker refuses: dead → alert → marked as alerted.
const (
	fpBeforeProduce = "outbox.before-produce"
	fpAfterProduce  = "outbox.after-produce"
	fpBeforeMark    = "outbox.before-mark"
	fpAfterMark     = "outbox.after-mark"
	fpAfterDead     = "outbox.after-dead"
	fpAfterAlert    = "outbox.after-alert"
)

const (
	// markEvery is how often acknowledged events are marked while the rest of the
	// batch is waited for.
	markEvery = 250 * time.Millisecond
	// lateAfter is how long the next batch waits for a record that gets no answer.
	lateAfter = time.Second
	// maintenanceEvery is how often dead events without an alert and rows past
	// their retention are looked for.
	maintenanceEvery = 30 * time.Second
	// reconnectAfter is the wait after a session that could not be opened or
	// was lost.
	reconnectAfter = 500 * time.Millisecond
)

// Relay publishes one table outbox. Of its relays one leads, and the
// others stand by.
type Relay struct {
	cfg     Config
	leading atomic.Bool
	m       counters
	reach   reach
	// resignAfter is [handover.After], except in tests.
	resignAfter time.Duration
	// beforeMark is called between acknowledgement and mark; tests end a relay
	// there. An error ends the term without marking.
	beforeMark func() error
}

// NewRelay checks cfg and makes a relay. Run starts it.
func NewRelay(cfg Config) (*Relay, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	opts := append(producerOpts(&cfg), kgo.SeedBrokers(cfg.Brokers...))
	if err := kgo.ValidateOpts(append(opts, cfg.KafkaOpts...)...); err != nil {
		return nil, fmt.Errorf("outbox relay: producer: %w", err)
	}
	return &Relay{
		cfg: cfg, reach: reach{answersAgain: make(chan struct{}, 1)}, beforeMark: func() error { return nil },
		resignAfter: failpoint.Value("handover.after", handover.After),
	}, nil
}

// Leading reports whether this relay holds the lock, as far as it knows.
func (r *Relay) Leading() bool { return r.leading.Load() }

// Run relays, or stands by, until ctx ends. Then it waits at most Drain for the
// acknowledgements of its last batch, marks them and gives the lock back. It
// returns nil after ctx ended, or an error that no waiting can repair.
func (r *Relay) Run(ctx context.Context) error {
	// The client's own retries would pause for seconds, and delay the end of an outage.
	prober, err := kafkaclient.New(r.cfg.Brokers, r.cfg.KafkaOpts, append(producerOpts(&r.cfg), kgo.RequestRetries(0))...)
	if err != nil {
		return fmt.Errorf("outbox producer: %w", err)
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	defer prober.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() { r.watchKafka(ctx, prober) })
	return r.runTerms(ctx)
}

func (r *Relay) runTerms(ctx context.Context) error {
	for failures := 1; ctx.Err() == nil; failures++ {
		err := retry.Safely(func() error { return r.connectAndLead(ctx) })
		if r.leading.Swap(false) {
			failures = 1 // it had a session
		}
		if errors.Is(err, errPooled) {
			return err
		}
		if err == nil || ctx.Err() != nil {
			continue
		}
		if errors.Is(err, errKafkaUnavailable) {
			r.cfg.Log.WarnContext(ctx, "outbox relay gives up its lock", "relay", r.cfg.Instance, "error", err)
			// Each relay that stands by asks for the lock meanwhile.
			_ = retry.Sleep(ctx, max(2*r.cfg.StandbyInterval, r.cfg.BackoffUnit))
			continue
		}
		r.m.lost.Add(1)
		if retry.LogWorthy(failures) {
			r.cfg.Log.WarnContext(ctx, "outbox relay has no database session, retrying", "relay", r.cfg.Instance, "failures", failures, "error", err)
		}
		_ = retry.Sleep(ctx, reconnectAfter) // the loop sees the end of ctx
	}
	return nil
}

// connectAndLead opens a session, waits for the lock, and publishes until the session or Kafka is lost.
func (r *Relay) connectAndLead(ctx context.Context) error {
	s, err := openSession(ctx, &r.cfg)
	if err != nil {
		return err
	}
	defer s.close()

	if err := r.standBy(ctx, s); err != nil || ctx.Err() != nil {
		return err
	}
	r.leading.Store(true)
	r.cfg.Log.InfoContext(ctx, "outbox relay leads", "relay", r.cfg.Instance)
	return r.lead(ctx, s)
}

// standBy returns once the session holds the lock, or ctx has ended. It asks for the lock only while Kafka answers.
func (r *Relay) standBy(ctx context.Context, s *session) error {
	for ctx.Err() == nil {
		if r.reach.answers.Load() {
			if ok, err := s.tryLock(ctx); err != nil || ok {
				return err
			}
		} else if err := s.ping(ctx); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-r.reach.answersAgain:
		case <-time.After(r.cfg.StandbyInterval):
		}
	}
	return nil
}

// lead publishes until ctx ends or the session is lost.
func (r *Relay) lead(ctx context.Context, s *session) error {
	if err := s.listen(ctx); err != nil {
		return err
	}
	client, err := kafkaclient.New(r.cfg.Brokers, r.cfg.KafkaOpts, producerOpts(&r.cfg)...)
	if err != nil {
		return fmt.Errorf("outbox producer: %w", err)
	}
	// What is still buffered when the lock is gone must not be sent.
	defer client.Close()

	l := &leader{Relay: r, s: s, client: client}
	for ctx.Err() == nil {
		if err := l.step(ctx); err != nil {
			return err
		}
	}
	return l.settleLate(ctx)
}

// leader is the state of one term.
type leader struct {
	*Relay
	s      *session
	client *kgo.Client
	// unbatched is how many rows from the first on are published one at a time,
	// because the broker rejected a batch without naming the record.
	unbatched int
	// late are the batches with records that Kafka has not answered yet. The next batches
	// leave out the keys of these records.
	late []*batch
	// deleted are topics that were deleted. The client must forget them, or it never uses a new
	// topic of the same name.
	deleted []string
	// accepted is when Kafka last accepted a record.
	accepted time.Time
	// maintained is when runMaintenance last finished.
	maintained time.Time
	// askedForTopic is when nameMissingTopic last asked Kafka.
	askedForTopic time.Time
}

// step handles one batch, or waits for one.
func (l *leader) step(ctx context.Context) error {
	if time.Since(l.maintained) > failpoint.Value("relay.maintenance-interval", maintenanceEvery) {
		if err := l.runMaintenance(ctx); err != nil {
			return err
		}
	}
	if err := l.settleLate(ctx); err != nil {
		return err
	}
	if cause := l.reach.outage.Load(); cause != nil && time.Since(l.accepted) > l.resignAfter {
		return fmt.Errorf("%w: %w", errKafkaUnavailable, *cause)
	}
	var stuck []string
	for _, b := range l.late {
		stuck = append(stuck, b.stuck()...)
	}
	l.client.PurgeTopicsFromProducing(l.deleted...) // can take long: the next statement sees whether the lock is still ours
	l.deleted = nil
	rows, err := l.s.unpublished(ctx, stuck)
	if err != nil {
		return err
	}
	if len(rows) == 0 {
		l.unbatched = 0
		return l.s.await(ctx, l.cfg.PollInterval)
	}
	rows = l.limit(rows)
	if l.s.silent() > l.cfg.SessionTimeout/2 {
		return nil // the process was paused since it read the batch: read it again, which also checks the lock
	}
	next := time.Now().Add(l.cfg.intervalAfter(len(rows)))
	if err := l.publish(ctx, rows); err != nil {
		return err
	}
	_ = retry.Sleep(ctx, time.Until(next)) // the caller sees the end of ctx
	return nil
}

// limit returns the rows that are produced together. A row that was rejected before is produced
// alone, so that it cannot fail others.
func (l *leader) limit(rows []row) []row {
	if l.unbatched > 0 || rows[0].rejections > 0 {
		l.unbatched = max(l.unbatched-1, 0)
		return rows[:1]
	}
	for i := range rows {
		if rows[i].rejections > 0 {
			return rows[:i]
		}
	}
	return rows
}

// publish produces rows pipelined, marks what Kafka accepts, also when another record
// failed, and notes the first failure.
func (l *leader) publish(ctx context.Context, rows []row) error {
	failpoint.At(fpBeforeProduce)
	b := l.produce(rows)
	failpoint.At(fpAfterProduce)
	if err := l.awaitAcks(ctx, b); err != nil {
		return err
	}
	if b.answered < b.sent {
		l.late = append(l.late, b)
		l.nameMissingTopic(ctx, b)
		return nil
	}
	b.end()
	return l.handleFailure(ctx, b)
}

// nameMissingTopic logs a topic that the batch waits for. The producer reports only a timeout,
// and much later. It does not wait for Kafka, and asks once per DeliveryTimeout.
func (l *leader) nameMissingTopic(ctx context.Context, b *batch) {
	if time.Since(l.askedForTopic) < l.cfg.DeliveryTimeout {
		return
	}
	l.askedForTopic = time.Now()
	topic := b.rows[slices.Index(b.state, unanswered)].topic
	go func() {
		if err := kafka.CheckTopic(ctx, l.client, topic); err != nil {
			l.cfg.Log.WarnContext(ctx, "events wait in the outbox", "error", err)
		}
	}()
}

// settleLate handles the answers to late batches.
func (l *leader) settleLate(ctx context.Context) error {
	late := l.late
	l.late = nil
	var failed *batch // during an outage, handling one failed batch is enough
	for _, b := range late {
		for len(b.acks) > 0 {
			l.note(ctx, b, <-b.acks)
		}
		if err := l.markAcked(ctx, b); err != nil {
			return err
		}
		if b.answered < b.sent {
			l.late = append(l.late, b)
			continue
		}
		b.end()
		if !l.accepted.After(b.begun) {
			failed = b
			continue
		}
		if err := l.handleFailure(ctx, b); err != nil {
			return err
		}
	}
	if failed == nil {
		return nil
	}
	return l.handleFailure(ctx, failed)
}

// batch is what is in flight.
type batch struct {
	rows     []row
	begun    time.Time
	sent     int // rows[:sent] were produced
	answered int // so many of them were accepted or have failed
	acks     chan ack
	end      context.CancelFunc // of all records, once they are answered
	state    []recordState
	// failed are the rows that failed, err is the error of the first of them.
	failed []row
	first  int
	err    error
}

type recordState int

const (
	unanswered recordState = iota // or failed
	accepted
	marked
)

// stuck returns the keys of rows that were produced and are not marked.
func (b *batch) stuck() []string {
	var keys []string
	for i, r := range b.rows[:b.sent] {
		if b.state[i] != marked {
			keys = append(keys, r.key)
		}
	}
	return keys
}

// markable returns the rows that Kafka has accepted, without those behind a row of their key
// that it has not: they are published again behind it.
func (b *batch) markable() (rows []row, at []int) {
	behind := map[string]bool{}
	for i, r := range b.rows[:b.sent] {
		switch {
		case b.state[i] == unanswered:
			behind[r.key] = true
		case b.state[i] == accepted && !behind[r.key]:
			rows, at = append(rows, r), append(at, i)
		}
	}
	return rows, at
}

type ack struct {
	i   int
	err error
}

// produce hands the rows to the producer in order, and stops as soon as one of
// them is known to have failed: what follows may belong to the same key.
func (l *leader) produce(rows []row) *batch {
	b := &batch{rows: rows, begun: time.Now(), acks: make(chan ack, len(rows)), state: make([]recordState, len(rows)), first: len(rows)}
	ctx, cancel := context.WithTimeout(context.Background(), l.cfg.DeliveryTimeout)
	b.end = cancel
	var failed atomic.Bool
	for i := range rows {
		if failed.Load() {
			break
		}
		// The records' context does not end with the relay's: a record that is given up in flight
		// causes an avoidable duplicate.
		l.client.Produce(ctx, rows[i].record(), func(_ *kgo.Record, err error) {
			if err != nil {
				failed.Store(true)
			}
			if errors.Is(err, context.DeadlineExceeded) {
				err = kgo.ErrRecordTimeout
			}
			b.acks <- ack{i, err}
		})
		b.sent++
	}
	return b
}

// awaitAcks waits for the answers to all records, or for some time if others can be published
// meanwhile. It marks what was accepted, so that one slow record does not make the others be
// published again.
func (l *leader) awaitAcks(ctx context.Context, b *batch) error {
	tick := time.NewTicker(min(markEvery, l.cfg.PingInterval))
	defer tick.Stop()
	var drained <-chan time.Time
	stop := ctx.Done()
	for b.answered < b.sent {
		select {
		case a := <-b.acks:
			l.note(ctx, b, a)
		case <-tick.C:
			if err := l.markAcked(ctx, b); err != nil {
				return err
			}
			// With more records in its buffer, the producer could block.
			if ctx.Err() == nil && time.Since(b.begun) > lateAfter && l.client.BufferedProduceRecords() <= MaxBatch {
				return nil
			}
		case <-stop:
			stop, drained = nil, time.After(l.cfg.Drain)
		case <-drained:
			if err := l.markAcked(ctx, b); err != nil {
				return err
			}
			return fmt.Errorf("outbox relay: stopped with %d records not acknowledged within %v", b.sent-b.answered, l.cfg.Drain)
		}
	}
	return l.markAcked(ctx, b)
}

// logPublished logs an event, with the ids of its email if the payload has them (OB-13).
func (l *leader) logPublished(ctx context.Context, r row) {
	if !l.cfg.Log.Enabled(ctx, slog.LevelInfo) {
		return
	}
	var p struct {
		DedupeKey  string `json:"dedupe_key"`
		Attempts   *int   `json:"attempts"`
		ProviderID string `json:"provider_id"`
	}
	attrs := []slog.Attr{slog.String("event_id", r.eventID.String()), slog.String("event_type", r.eventType), slog.String("topic", r.topic)}
	if json.Unmarshal(r.payload, &p) == nil && p.DedupeKey != "" { // another payload has no email to name
		attrs = append(attrs, slog.String("dedupe_key", p.DedupeKey))
		if p.Attempts != nil {
			attrs = append(attrs, slog.Int("attempts", *p.Attempts), slog.String("provider_id", p.ProviderID))
		}
	}
	l.cfg.Log.LogAttrs(ctx, slog.LevelInfo, "event published", attrs...)
}

func (l *leader) note(ctx context.Context, b *batch, a ack) {
	b.answered++
	l.m.note(a.err)
	if a.err == nil {
		b.state[a.i], l.accepted = accepted, time.Now()
		l.logPublished(ctx, b.rows[a.i])
		return
	}
	b.failed = append(b.failed, b.rows[a.i])
	if errors.Is(a.err, kerr.UnknownTopicID) {
		l.deleted = append(l.deleted, b.rows[a.i].topic)
	}
	if a.i < b.first {
		b.first, b.err = a.i, a.err
	}
}

// markAcked marks what was accepted, or keeps the session alive.
func (l *leader) markAcked(ctx context.Context, b *batch) error {
	rows, at := b.markable()
	if len(rows) == 0 {
		if l.s.silent() < l.cfg.PingInterval {
			return nil
		}
		return l.s.ping(ctx)
	}
	failpoint.At(fpBeforeMark)
	if err := l.beforeMark(); err != nil {
		return err
	}
	if err := l.s.mark(ctx, rows); err != nil {
		return err
	}
	for _, i := range at {
		b.state[i] = marked
	}
	failpoint.At(fpAfterMark)
	return nil
}

// handleFailure notes what became of the first record that was not published, or of all
// that failed while others succeeded.
func (l *leader) handleFailure(ctx context.Context, b *batch) error {
	if len(b.failed) == 0 {
		return nil
	}
	r, cause := b.rows[b.first], b.err
	log := l.cfg.Log.With("event_id", r.eventID, "key", r.key, "attempts", r.attempts+1, "error", cause)
	switch {
	case ownFault(cause) && b.sent > 1:
		// Kafka rejected the batch without naming the record, so publish these rows one at a time.
		log.WarnContext(ctx, "batch rejected by Kafka, publishing its events one at a time", "batch", b.sent)
		l.unbatched = b.sent
		return nil
	case ownFault(cause):
	case l.accepted.After(b.begun):
		// A partition without a leader, a missing topic, or an error that nobody foresaw.
		log.WarnContext(ctx, "events not published while Kafka accepted others, their keys wait", "events", len(b.failed))
		return l.s.failed(ctx, b.failed, cause, l.cfg.backoff())
	default:
		log.WarnContext(ctx, "event not published, Kafka unavailable")
		if err := l.s.failed(ctx, []row{r}, cause, retry.Backoff{}); err != nil {
			return err
		}
		// The next term also has a new client. This one keeps some errors for ever, such as a refused producer id.
		return fmt.Errorf("%w: %w", errKafkaUnavailable, cause)
	}
	log.WarnContext(ctx, "event rejected by Kafka", "rejections", r.rejections+1)
	dead, err := l.s.rejected(ctx, r, cause)
	if err != nil || !dead {
		return err
	}
	failpoint.At(fpAfterDead)
	return l.alertDead(ctx)
}

func (l *leader) runMaintenance(ctx context.Context) error {
	if err := l.alertDead(ctx); err != nil {
		return err
	}
	n, err := l.s.purge(ctx)
	if err != nil {
		return err
	}
	// A full batch means that there is more: the next step goes on with it. So
	// two rows are purged for each that is published, whatever the load, and
	// publishing waits for one batch at most.
	if n < purgeBatch {
		l.maintained = time.Now()
	}
	return nil
}

// alertDead raises the missing alerts of dead events. They are marked after the
// alert, so a crash between the two repeats it.
func (l *leader) alertDead(ctx context.Context) error {
	dead, err := l.s.unalerted(ctx)
	if err != nil {
		return err
	}
	for _, d := range dead {
		if err := l.cfg.OnDead(ctx, d); err != nil {
			l.cfg.Log.ErrorContext(ctx, "alert for a dead event failed, retrying", "event_id", d.EventID, "error", err)
			continue
		}
		failpoint.At(fpAfterAlert)
		if err := l.s.alerted(ctx, d); err != nil {
			return err
		}
	}
	return nil
}
