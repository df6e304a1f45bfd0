package booking

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
	"mailproof/system/platform/retry"
)

const (
	maxRepeats = 2
	// All processes together repeat at most repeatsPerTurn events in each turnLength.
	repeatsPerTurn = 200
	turnLength     = 10 * time.Second
	// maxSilence is the time without any outcome after which nobody may be reading the events.
	maxSilence = 5 * time.Minute
)

// lacksOutcome is true of outbox row o if a channel of its booking has no outcome. Only an answer to the cancellation
// is the outcome of a cancellation. A confirmation whose generation is cancelled needs none.
var lacksOutcome = `coalesce((
  SELECT bool_or(CASE WHEN o.event_type = 'BookingCancelled'
    THEN (SELECT m.event_type IN ('EmailCancelled', 'EmailCancelTooLate') OR m.cancelled_too_late
      FROM booking_mails m WHERE m.dedupe_key = ticket.key) IS NOT TRUE
    ELSE b.status = 'CONFIRMED' AND b.generation::text = o.payload->>'generation' AND ` + isUnreported("ticket.key") + ` END)
  FROM bookings b, unnest(coalesce(nullif(b.channels, '{}'), '{EMAIL}')) AS channel,
    concat(o.payload->>'dedupe_key', CASE channel WHEN 'SMS' THEN ':sms' END) AS ticket(key)
  WHERE b.id = o.key), false)`

// isOpen is true of outbox row o while it may need a repeat, with maxOutcomeAge as $3 and maxRepeats as $4.
var isOpen = `coalesce(o.published_at > now() - $3::interval, true) AND o.repeats < $4 AND ` + lacksOutcome

// isDue is true of an open row that was published at least minOutcomeAge ($2) ago.
const isDue = `coalesce(o.published_at <= now() - $2::interval, false)`

var (
	openSQL = `SELECT o.id, ` + isDue + ` FROM outbox o WHERE o.id = ANY($1::bigint[]) AND ` + isOpen

	isSilentSQL = `SELECT coalesce(max(heard_at) < now() - $1::interval, true) FROM booking_mails`

	// repeatSQL hands rows back to the relay, which publishes the same bytes again. It takes no turn while the last repeats
	// wait for the relay: they would pile up during an outage of Kafka, and a confirmation could pass a cancellation.
	// A turn that lies far ahead was taken before the clock was set back.
	// $6 is the id of a probe, or NULL. A probe counts only if its event is older than maxOutcomeAge, so that the probes end.
	repeatSQL = `
WITH turn AS (
  INSERT INTO booking_repeat_turn AS t (taken_at, probe)
  SELECT now(), $6::bigint WHERE NOT EXISTS (SELECT FROM outbox WHERE published_at IS NULL AND dead_at IS NULL AND repeats > 0)
  ON CONFLICT (one) DO UPDATE SET taken_at = excluded.taken_at, probe = excluded.probe
  WHERE t.taken_at NOT BETWEEN now() - $5::interval AND now() + $5::interval
    AND (SELECT p.published_at IS NULL AND p.dead_at IS NULL FROM outbox p WHERE p.id = t.probe) IS NOT TRUE
  RETURNING true
)
UPDATE outbox o SET published_at = NULL,
  repeats = o.repeats + CASE WHEN o.id = $6 AND o.created_at > now() - $3::interval THEN 0 ELSE 1 END
WHERE EXISTS (TABLE turn) AND o.id = ANY($1::bigint[]) AND ` + isDue + ` AND ` + isOpen + `
RETURNING o.event_id::text, o.event_type, coalesce(o.payload->>'dedupe_key', ''), o.repeats`
)

// Repeater has the relay publish confirmations and cancellations again that have no outcome.
// It must not write a new event: a repeat keeps its event_id and its time, by which notifyd recognises it.
//
// While no outcomes arrive, notifyd may be down, and its outage must not use up the repeats. But a quiet shop has no
// outcomes either. So each turn then repeats one event as a probe, which does not count. Its outcome ends the silence.
type Repeater struct {
	cfg OutcomesConfig
	// Each kind has its own limit of open events, so that no number of confirmations hides a cancellation.
	cancellations, confirmations *openEvents
	// perTurn is the constant, except in tests.
	perTurn int
}

func NewRepeater(cfg OutcomesConfig) *Repeater {
	follow := func(types []contract.EventType) *openEvents {
		return &openEvents{outboxCursor: newOutboxCursor(cfg.Pool, cfg.Timeout, types), open: map[int64]bool{}}
	}
	return &Repeater{cfg: cfg, cancellations: follow(cancellationTypes), confirmations: follow(confirmationTypes), perTurn: repeatsPerTurn}
}

// Run repeats events until ctx ends.
func (r *Repeater) Run(ctx context.Context) {
	for failures := 0; ctx.Err() == nil; {
		wereDue, err := r.round(ctx)
		wait := countEvery
		if wereDue {
			wait = turnLength
		}
		if err == nil || ctx.Err() != nil {
			failures = 0
			_ = retry.Sleep(ctx, wait) // the loop sees the end of ctx
			continue
		}
		failures++
		if retry.LogWorthy(failures) {
			r.cfg.Log.WarnContext(ctx, "events without an outcome not repeated, retrying", "failures", failures, "error", err)
		}
		_ = retry.Sleep(ctx, retryAfter)
	}
}

// round repeats cancellations, or confirmations if no cancellation is due. It never mixes them, because the relay
// publishes in the order of the ids.
func (r *Repeater) round(ctx context.Context) (wereDue bool, err error) {
	for _, kind := range []*openEvents{r.cancellations, r.confirmations} {
		due, err := kind.findDue(ctx, r.perTurn)
		if err != nil {
			return false, err
		}
		if len(due) > 0 {
			return true, r.repeat(ctx, due)
		}
	}
	return false, nil
}

// repeat does nothing if it is not this process's turn.
func (r *Repeater) repeat(ctx context.Context, ids []int64) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
	defer cancel()
	var isSilent bool
	if err := r.cfg.Pool.QueryRow(ctx, isSilentSQL, maxSilence).Scan(&isSilent); err != nil {
		return fmt.Errorf("read the time of the last outcome: %w", err)
	}
	var probe *int64
	if isSilent {
		ids = ids[:1]
		probe = &ids[0]
	}
	var eventID, eventType, key string
	var repeats int
	rows, _ := r.cfg.Pool.Query(ctx, repeatSQL, ids, minOutcomeAge, maxOutcomeAge, maxRepeats, turnLength, probe) // ForEachRow returns its error
	_, err := pgx.ForEachRow(rows, []any{&eventID, &eventType, &key, &repeats}, func() error {
		r.cfg.Log.WarnContext(ctx, "event repeated, because it has no outcome", "dedupe_key", key, "event_id", eventID, "event_type", eventType, "repeats", repeats,
			"probe", isSilent)
		return nil
	})
	if err != nil {
		return fmt.Errorf("repeat %d events: %w", len(ids), err)
	}
	return nil
}

// openEvents follows one kind of event.
type openEvents struct {
	outboxCursor
	// open has the ids of those that may need a repeat, and whether that was due at the last look.
	open map[int64]bool
}

// findDue returns the oldest events whose repeat is due, at most limit.
func (e *openEvents) findDue(ctx context.Context, limit int) ([]int64, error) {
	err := e.readOn(ctx, func() int { return len(e.open) }, func(p outboxPage) error { return e.lookUp(ctx, p.events) })
	if err != nil {
		return nil, err
	}
	var due []int64
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(e.open)), e.pageSize) {
		if err := e.lookUp(ctx, ids); err != nil {
			return nil, err
		}
		due = append(due, slices.DeleteFunc(ids, func(id int64) bool { return !e.open[id] })...)
		if len(due) >= limit {
			return due[:limit], nil
		}
	}
	return due, nil
}

// lookUp brings e.open up to date for these events.
func (e *openEvents) lookUp(ctx context.Context, ids []int64) error {
	ctx, cancel := context.WithTimeout(ctx, e.timeout)
	defer cancel()
	rows, _ := e.pool.Query(ctx, openSQL, ids, minOutcomeAge, maxOutcomeAge, maxRepeats) // CollectRows returns its error
	open, err := pgx.CollectRows(rows, pgx.RowToStructByPos[struct {
		ID    int64
		IsDue bool
	}])
	if err != nil {
		return fmt.Errorf("read the outcomes: %w", err)
	}
	for _, id := range ids {
		delete(e.open, id)
	}
	for _, event := range open {
		e.open[event.ID] = event.IsDue
	}
	return nil
}
