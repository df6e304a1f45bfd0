package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/platform/lockwait"
	"mailproof/system/platform/pgsession"
	"mailproof/system/platform/retry"
)

// Handler processes the records of a topic so that no record stops the others.
//
// A record whose Handle fails, or panics, again and again while the dependencies work is
// itself the cause, whatever the error says: it is parked. While a dependency is
// unavailable, or connections to it break, nothing is parked or skipped.
type Handler struct {
	// Handle processes records, without repeating what fails. It is called again after an
	// error, also with parts of the batch and in another order.
	Handle func(ctx context.Context, records []*kgo.Record) error
	// Works does what Handle does, with harmless data that leave no trace. It returns nil
	// if the dependencies of Handle work. It limits its own time.
	Works func(ctx context.Context) error
	// Park puts a record aside with an alert. It may be repeated.
	Park func(ctx context.Context, r *kgo.Record, reason string) error
	// Finish runs once all records of a batch are handled or parked. It repeats what fails,
	// and returns an error only when ctx ends. It may be nil.
	Finish func(ctx context.Context) error
	// Retry waits between the attempts. [NewConsumer] takes it from its Config.
	Retry retry.Retrier
	// Begin gets the whole batch before Handle gets any of it, and is repeated until it succeeds. It
	// limits its own time, and may be nil.
	Begin func(ctx context.Context, records []*kgo.Record) error
}

// proofs is how often in a row a record must fail while the dependencies work, until it is
// parked: about a second with [retry.Default], because the next events wait meanwhile. One
// proof is not enough: an outage can end between the failure and the call of Works.
const proofs = 6

// worksWithin is how soon Works must return after a record timed out: a slow database may be
// the cause.
const worksWithin = time.Second

// Process returns nil when each record is handled or parked, and an error only when ctx
// ends.
func (h Handler) Process(ctx context.Context, records []*kgo.Record) error {
	h.Retry.Timeout = 0
	if err := h.begin(ctx, records); err != nil {
		return err
	}
	proven := 0
	err := h.Retry.Do(ctx, "handle events", nil, func(ctx context.Context) error {
		failed, err := h.isolate(ctx, records)
		if err != nil {
			proven = 0
			return err
		}
		if len(failed) == 0 {
			return nil
		}
		if proven++; proven == proofs {
			proven = 0
			return h.park(ctx, failed)
		}
		records = make([]*kgo.Record, len(failed)) // the others are done
		for i, f := range failed {
			records[i] = f.record
		}
		return fmt.Errorf("%d events fail although the dependencies work, %d of %d attempts: %w", len(failed), proven, proofs, failed[0].err)
	})
	if err != nil || h.Finish == nil {
		return err
	}
	return h.Retry.Do(ctx, "finish events", nil, func(ctx context.Context) error {
		return retry.Safely(func() error { return h.Finish(ctx) })
	})
}

func (h Handler) begin(ctx context.Context, records []*kgo.Record) error {
	if h.Begin == nil {
		return nil
	}
	return h.Retry.Do(ctx, "handle events", nil, func(ctx context.Context) error {
		return retry.Safely(func() error { return h.Begin(ctx, records) })
	})
}

// failure is a record that fails alone.
type failure struct {
	record *kgo.Record
	err    error
}

// isolate handles records, and returns those that fail alone. It returns an error if a
// dependency is unavailable: then nothing is known about any record.
func (h Handler) isolate(ctx context.Context, records []*kgo.Record) ([]failure, error) {
	err := retry.Safely(func() error { return h.Handle(ctx, records) })
	if err == nil {
		return nil, nil
	}
	if pgsession.Disconnected(err) {
		return nil, err
	}
	if down := h.works(ctx, err); down != nil {
		return nil, errors.Join(err, down)
	}
	if len(records) == 1 {
		return []failure{{records[0], err}}, nil
	}
	if locked, others := splitLocked(records, err); len(locked) > 0 {
		if len(others) == 0 {
			return locked, nil
		}
		failed, err := h.isolate(lockwait.Brief(ctx), others) // one wait for each attempt
		return append(locked, failed...), err
	}
	half := len(records) / 2
	first, err := h.isolate(ctx, records[:half])
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(first, func(f failure) bool { return lockwait.TimedOut(f.err) }) {
		ctx = lockwait.Brief(ctx)
	}
	second, err := h.isolate(ctx, records[half:])
	return append(first, second...), err
}

func (h Handler) works(ctx context.Context, failed error) error {
	if lockwait.TimedOut(failed) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, worksWithin)
		defer cancel()
	}
	return retry.Safely(func() error { return h.Works(ctx) })
}

// splitLocked separates the records that err names as waiting for locks. Both parts keep their order.
func splitLocked(records []*kgo.Record, err error) (locked []failure, others []*kgo.Record) {
	named, ok := errors.AsType[*lockwait.Error[*kgo.Record]](err)
	if !ok {
		return nil, records
	}
	for _, r := range records {
		if slices.Contains(named.Items, r) {
			locked = append(locked, failure{r, err})
		} else {
			others = append(others, r)
		}
	}
	return locked, others
}

func (h Handler) park(ctx context.Context, failed []failure) error {
	for _, f := range failed {
		if err := retry.Safely(func() error { return h.Park(ctx, f.record, f.err.Error()) }); err != nil {
			return fmt.Errorf("park event: %w", err)
		}
	}
	return nil
}
