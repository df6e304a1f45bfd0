package booking

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/contract"
	"mailproof/system/delivery/sendagain"
	"mailproof/system/platform/keybatch"
)

// MailStatus is the reported status of a booking's email. It changes only when the
// mail service has reported it: the email of a cancelled booking is "pending" until
// it is known whether the cancellation came in time (C-12, TRAP-C2-6).
type MailStatus string

const (
	MailPending   MailStatus = "pending" // nothing was reported yet, or the email was replayed or sent again
	MailSent      MailStatus = "sent"
	MailFailed    MailStatus = "failed" // not sent; the mail service may still send it later
	MailCancelled MailStatus = "cancelled"
	MailTooLate   MailStatus = "too-late" // it was sent before the cancellation
	MailBounced   MailStatus = "bounced"  // it was sent, and the recipient's server returned it
)

// Mail is the email of a booking's generation.
type Mail struct {
	Status MailStatus `json:"status"`
	// Since is when the mail service found out; nil while pending.
	Since *time.Time `json:"since,omitempty"`
}

// emailReplayed is how an event with [contract.MailEvent.Replayed] is stored.
const emailReplayed = "EmailReplayed"

func storedType(e contract.MailEvent) string {
	if e.EventType == contract.EmailFailed && e.Replayed {
		return emailReplayed
	}
	return string(e.EventType)
}

func statusOf(t contract.MailEventType) MailStatus {
	switch t {
	case contract.EmailSent:
		return MailSent
	case contract.EmailFailed:
		return MailFailed
	case contract.EmailCancelled:
		return MailCancelled
	case contract.EmailCancelTooLate:
		return MailTooLate
	case contract.EmailBounced:
		return MailBounced
	default:
		return MailPending
	}
}

const (
	// Events arrive at least once, and in any order after a rebalance. The highest
	// version counts. With the same version, EmailBounced replaces EmailCancelTooLate,
	// and both replace EmailSent.
	//
	// EmailCancelled is the last event of a row. With a lower version than one before it, it is
	// of a new row: the first was deleted after NOTIFYD_RETENTION. If that email was sent, the
	// cancellation came too late. A failure or a replay that arrives after it is from before it.
	saveMailSQL = `
INSERT INTO booking_mails AS m (dedupe_key, booking_id, generation, event_type, version, occurred_at)
SELECT * FROM unnest($1::text[], $2::text[], $3::integer[], $4::text[], $5::bigint[], $6::timestamptz[]) ORDER BY 1
ON CONFLICT (dedupe_key) DO UPDATE SET
    event_type = CASE WHEN (m.event_type, EXCLUDED.event_type) IN (('EmailSent', 'EmailCancelled'), ('EmailCancelled', 'EmailSent'))
      THEN 'EmailCancelTooLate' ELSE EXCLUDED.event_type END,
    version = greatest(m.version, EXCLUDED.version), occurred_at = EXCLUDED.occurred_at, heard_at = now()
WHERE EXCLUDED.event_type = 'EmailCancelled' AND m.event_type IN ('EmailSent', 'EmailFailed', 'EmailReplayed')
  OR NOT (m.event_type = 'EmailCancelled' AND EXCLUDED.event_type IN ('EmailFailed', 'EmailReplayed'))
  AND (EXCLUDED.version, array_position(ARRAY['EmailCancelTooLate', 'EmailBounced'], EXCLUDED.event_type) IS NOT NULL,
       EXCLUDED.event_type = 'EmailBounced')
    > (m.version, array_position(ARRAY['EmailCancelTooLate', 'EmailBounced'], m.event_type) IS NOT NULL,
       m.event_type = 'EmailBounced')`

	mailSQL = `
SELECT dedupe_key, event_type, occurred_at FROM booking_mails WHERE dedupe_key = ANY($1::text[])
ORDER BY array_position($1::text[], dedupe_key)`
)

// Mails stores the reported status of each email.
type Mails struct{ Pool *pgxpool.Pool }

// tooLateSQL follows saveMailSQL, which has locked the rows.
const tooLateSQL = `UPDATE booking_mails SET cancelled_too_late = true WHERE dedupe_key = ANY($1::text[]) AND NOT cancelled_too_late`

// Save stores all events, or none of them. It may be repeated. It takes one statement, and one more for each
// further event of one email, and for the cancellations that came too late.
func (m Mails) Save(ctx context.Context, events []contract.MailEvent) error {
	var batch pgx.Batch
	for _, round := range keybatch.Of(events, func(e contract.MailEvent) []string { return []string{e.DedupeKey} }).Rounds {
		batch.Queue(saveMailSQL, saveMailArgs(keybatch.Pick(events, round)...)...)
	}
	var tooLate []string
	for _, e := range events {
		if e.EventType == contract.EmailCancelTooLate {
			tooLate = append(tooLate, e.DedupeKey)
		}
	}
	if len(tooLate) > 0 {
		batch.Queue(tooLateSQL, tooLate)
	}
	// One implicit transaction: pgx sends a batch as one.
	if err := m.Pool.SendBatch(ctx, &batch).Close(); err != nil {
		return fmt.Errorf("store %d mail events: %w", len(events), err)
	}
	return nil
}

func saveMailArgs(events ...contract.MailEvent) []any {
	var keys, bookings, types []string
	var generations []int
	var versions []int64
	var times []time.Time
	for _, e := range events {
		keys = append(keys, e.DedupeKey)
		bookings = append(bookings, e.BookingID)
		generations = append(generations, e.Generation)
		types = append(types, storedType(e))
		versions = append(versions, e.Version)
		times = append(times, e.OccurredAt)
	}
	return []any{keys, bookings, generations, types, versions, times}
}

// Mail returns the reported status of the booking's email, which covers the copies that an
// operator sent. It is nil if the booking was never confirmed or has no email.
func (s *Service) Mail(ctx context.Context, b Booking) (*Mail, error) {
	return s.reported(ctx, b, contract.Email)
}

// SMS is [Service.Mail] for the booking's SMS.
func (s *Service) SMS(ctx context.Context, b Booking) (*Mail, error) {
	return s.reported(ctx, b, contract.SMS)
}

func (s *Service) reported(ctx context.Context, b Booking, channel contract.Channel) (*Mail, error) {
	if !goesBy(b.Channels, channel) {
		return nil, nil
	}
	ctx, cancel := s.detach(ctx)
	defer cancel()
	key := contract.ChannelKey(contract.TicketKey(b.ID, b.Generation), channel)
	rows, _ := s.pool.Query(ctx, mailSQL, sendagain.Keys(key)) // CollectRows returns its error
	all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[sending])
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the email of booking %s: %w", b.ID, err)
	case len(all) == 0 && b.Status == New:
		return nil, nil
	case len(all) == 0 || all[0].Key != key:
		all = slices.Insert(all, 0, sending{Key: key})
	}
	decisive := sendagain.Decisive(all, sending.outcome)
	mail := &Mail{Status: statusOf(decisive.Event), Since: decisive.At}
	// After its retention, the mail service reports a cancellation for the first sending only.
	if copyArrived := decisive.Key != key && mail.Status == MailSent; copyArrived && b.Status == Cancelled {
		mail.Status = MailTooLate
	}
	return mail, nil
}

// sending is the first email of a generation, or a copy that an operator sent, with its newest event if it has one.
type sending struct {
	Key   string
	Event contract.MailEventType
	At    *time.Time
}

func (s sending) outcome() sendagain.Outcome {
	switch statusOf(s.Event) {
	case MailSent, MailTooLate:
		return sendagain.Sent
	case MailBounced:
		return sendagain.Bounced
	case MailFailed:
		return sendagain.Failed
	case MailCancelled:
		return sendagain.Stopped
	default:
		return sendagain.Waiting
	}
}
