package overtake

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/platform/retry"
)

const (
	// The pause after a failed scan is short at first, because a broker may only have been replaced. It doubles with each
	// further failure, because each scan reads the whole backlog again. A lack of memory gets the longest at once.
	firstPause = time.Second
	maxPause   = time.Minute
	// samples is how many records of a batch show what the backlog consists of.
	samples = 20
)

// Config of a [Reader].
type Config struct {
	Brokers []string
	// KafkaOpts are those of the group's client, without the group. They must keep control records, and read only
	// committed ones.
	KafkaOpts    []kgo.Opt
	ClientID     string
	Group, Topic string
	// Batch is the size of a full batch of the group. No more events overtake between two batches, so that the backlog
	// gets at least half of the time.
	Batch int
	Log   *slog.Logger
}

// Reader serves one membership in the group. Start, Unhandled and HandOn must not run at the same time.
type Reader struct {
	cfg Config

	mu     sync.Mutex
	member *member
	scan   *scan // nil while none runs
	// notBefore is the earliest start of the next scan.
	notBefore time.Time
	pause     time.Duration // after the last failure
	// inherited is set while the group works through a backlog that may be older than the member's partitions. An earlier
	// owner may have let events overtake it.
	inherited bool
}

// NewReader returns a reader that has no partitions, and no connection before its first scan.
func NewReader(cfg Config) *Reader { return &Reader{cfg: cfg, member: newMember()} }

// Assign adds partitions to those of the member, and stops the scan.
func (r *Reader) Assign(partitions []int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stop()
	for _, partition := range partitions {
		r.member.owned[partition] = true
		r.inherited = true
	}
}

// Revoke takes partitions from the member, and stops the scan.
func (r *Reader) Revoke(partitions []int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stop()
	r.member.revoke(partitions)
}

// Stop ends the scan, if one runs.
func (r *Reader) Stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stop()
}

func (r *Reader) stop() {
	if r.scan != nil {
		r.scan.cancel()
		r.scan = nil
	}
}

func (r *Reader) fail(err error) {
	r.cfg.Log.Warn("no event overtakes the backlog for now", "topic", r.cfg.Topic, "error", err)
	r.stop()
	switch {
	case errors.Is(err, errMemory):
		r.pause = maxPause
	case time.Since(r.notBefore) > maxPause:
		r.pause = firstPause
	default:
		r.pause = min(2*r.pause, maxPause)
	}
	r.notBefore = time.Now().Add(r.pause)
}

// Start begins a scan if the group's batch is full, and either holds mostly events that are not urgent, or events may have
// overtaken whose cancellations must follow. The scan ends with ctx.
func (r *Reader) Start(ctx context.Context, batch []*kgo.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(batch) < r.cfg.Batch {
		r.inherited = false
		return
	}
	if r.scan != nil && r.scan.queue.scope == onlyCancellations && !isMostlyUrgent(batch) {
		r.stop()
	}
	if r.scan != nil || time.Now().Before(r.notBefore) {
		return
	}
	q := newQueue(r.member)
	if len(r.member.handled) == 0 && isMostlyUrgent(batch) {
		q.scope = onlyCancellations
	}
	if q.scope == onlyCancellations && !r.inherited {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	s := &scan{cfg: &r.cfg, cancel: cancel, mu: &r.mu, queue: q}
	r.scan = s
	go func() {
		err := retry.Safely(func() error { return s.run(ctx) })
		r.mu.Lock()
		defer r.mu.Unlock()
		if ctx.Err() == nil {
			r.fail(err)
		}
	}()
}

func isMostlyUrgent(batch []*kgo.Record) bool {
	count := 0
	for i := range samples {
		if classify(batch[i*len(batch)/samples]).kind == urgent {
			count++
		}
	}
	return count > samples/2
}

// Unhandled must get each batch of the group. It returns the records that have not overtaken.
func (r *Reader) Unhandled(batch []*kgo.Record) []*kgo.Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.member.noteRead(batch)
}

// HandOn gives handle the records that may overtake now, if there are any. If handle fails, they wait for their turn.
func (r *Reader) HandOn(handle func([]*kgo.Record) error) {
	records := r.take()
	if len(records) == 0 {
		return
	}
	if err := handle(records); err != nil {
		r.Stop()
		return
	}
	r.cfg.Log.Info("events overtook the backlog", "topic", r.cfg.Topic, "events", len(records))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.member.noteHandled(records)
}

func (r *Reader) take() []*kgo.Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.scan == nil {
		return nil
	}
	records, err := r.scan.queue.take(r.cfg.Batch)
	if err != nil {
		r.fail(err)
	}
	return records
}
