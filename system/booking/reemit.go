package booking

import (
	"context"
	"errors"
	"fmt"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
	"mailproof/system/outbox"
)

// unansweredSQL finds cancelled bookings without a final status of their email. That
// the email bounced is one, because this event replaces the answer to the cancellation.
//
// It reads all bookings, page by page: operators need it rarely, and an index on the
// status would prevent heap-only updates. It is a scalar subquery, which reads the
// index once per row. With EXISTS the planner may read all emails for one page.
var unansweredSQL = `
SELECT b.id, b.status = 'CANCELLED' AND b.updated_at < now() - $3 * interval '1 microsecond'
  AND (b.channels <> '{SMS}' AND ` + unanswered("") + ` OR 'SMS' = ANY(b.channels) AND ` + unanswered(":sms") + `)
FROM bookings b WHERE b.id > $1 ORDER BY b.id LIMIT $2`

// unanswered is the condition for the channel whose key ends in suffix.
func unanswered(suffix string) string {
	return `NOT coalesce((SELECT m.event_type IN ('EmailCancelled', 'EmailCancelTooLate', 'EmailBounced') FROM booking_mails m
    WHERE m.dedupe_key = 'ticket:' || b.id || CASE WHEN b.generation > 1 THEN ':v' || b.generation ELSE '' END || '` + suffix + `'), false)`
}

const unansweredPage = 1000

// Unanswered lists the bookings that were cancelled at least age ago, and for which
// the mail service has not reported what happened to the email.
func (s *Service) Unanswered(ctx context.Context, age time.Duration) ([]string, error) {
	var found []string
	for after := ""; ; {
		ids, left, err := s.unansweredAfter(ctx, after, age)
		if err != nil {
			return nil, fmt.Errorf("list unanswered bookings: %w", err)
		}
		found = append(found, left...)
		if len(ids) < unansweredPage {
			return found, nil
		}
		after = ids[len(ids)-1]
	}
}

func (s *Service) unansweredAfter(ctx context.Context, after string, age time.Duration) (ids, left []string, err error) {
	ctx, cancel := s.detach(ctx)
	defer cancel()
	rows, err := s.pool.Query(ctx, unansweredSQL, after, unansweredPage, age.Microseconds())
	if err != nil {
		return nil, nil, err
	}
	var id string
	var isLeft bool
	_, err = pgx.ForEachRow(rows, []any{&id, &isLeft}, func() error {
		ids = append(ids, id)
		if isLeft {
			left = append(left, id)
		}
		return nil
	})
	return ids, left, err
}

// ReEmit writes the event of a booking's present state again, with a new event_id,
// because the first one was lost. If it did arrive, the second one changes nothing.
// For a booking that was never confirmed there is no event, and the type is empty.
func (s *Service) ReEmit(ctx context.Context, id string) (event uuid.UUID, t contract.EventType, err error) {
	if !ValidID(id) {
		return uuid.Nil(), "", fmt.Errorf("%w: %q", ErrNotFound, id)
	}
	ctx, cancel := s.detach(ctx)
	defer cancel()
	key := ""
	err = pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
		var now time.Time // the event keeps the time of what happened
		b, err := scan(tx.QueryRow(ctx, lockSQL, id), &now)
		if err := readError(id, err); err != nil {
			return err
		}
		key = contract.TicketKey(b.ID, b.Generation)
		if t = stateEvent(b); t == "" {
			return nil
		}
		event, err = outbox.Write(ctx, tx, s.event(b, t))
		return err
	})
	if errors.Is(err, ErrNotFound) {
		return uuid.Nil(), "", fmt.Errorf("re-emit: %w", err)
	}
	if err != nil {
		return uuid.Nil(), "", fmt.Errorf("re-emit %s: %w", id, commitError(err))
	}
	if t != "" {
		s.cfg.Log.InfoContext(ctx, "event written again", "dedupe_key", key, "event_id", event.String(), "event_type", string(t))
		s.cfg.OnEvent()
	}
	return event, t, nil
}

// stateEvent is the event that led to a booking's state.
func stateEvent(b Booking) contract.EventType {
	switch {
	case b.Status == Cancelled:
		return contract.BookingCancelled
	case b.Status == Confirmed && b.Generation > 1:
		return contract.BookingReopened
	case b.Status == Confirmed:
		return contract.BookingConfirmed
	default:
		return ""
	}
}
