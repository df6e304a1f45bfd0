package monolith

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"mailproof/system/contract"
	"mailproof/system/contract/address"
	"mailproof/system/delivery"
	"mailproof/system/delivery/copies"
	"mailproof/system/dispatch/sweeper"
	"mailproof/system/platform/pgsession"
)

// Order is one order as its customer sees it.
type Order struct {
	ID     string `json:"id"`
	Status string `json:"status"` // PLACED or CANCELLED
	// Email is what became of the confirmation, and of the copies that an operator sent:
	//
	//	pending    it will be sent, it is being sent now, or its outcome is unknown
	//	sent       the customer has it
	//	bounced    it was sent, and reported undeliverable
	//	cancelled  it was not sent, and will not be
	//	too-late   the order was cancelled, and the customer has the email
	//	failed     it could not be sent; an operator was alerted
	//
	// It is empty when the email's row was deleted after [Config.Retention].
	Email string `json:"email,omitempty"`
	contract.EventData
}

const (
	channel     = delivery.WakeChannel
	sameSQL     = `SELECT details = $2 FROM orders WHERE id = $1`
	standingSQL = `SELECT id FROM orders WHERE id = ANY($1) AND status = 'PLACED'`
	cancelSQL   = `UPDATE orders SET status = 'CANCELLED', changed_at = now() WHERE id = $1`

	uniqueViolation = "23505"

	// timeoutGrace is how much longer than the statement timeout an order waits for Postgres. Only
	// the error of Postgres's own timeout proves that the order will not be committed later.
	timeoutGrace = time.Second
)

// placeSQL is the whole transaction of an order, and returns a row if the order is new. It commits
// before Go can look, so it decides by itself:
//
//   - A known order gets no email, also if its first one was purged.
//   - If the email's key exists, it belongs to a deleted order with this id, and the new order would
//     get no email. So that insert has no ON CONFLICT: its error undoes the order.
//   - Postgres notifies the workers at the commit, and never after a rollback. All commits with a
//     NOTIFY wait for one lock, so $10 says whether it is needed.
const placeSQL = `
WITH placed AS (
  INSERT INTO orders (id, details) VALUES ($1, $2) ON CONFLICT (id) DO NOTHING
  RETURNING id, details
), email AS (
  INSERT INTO notifications (id, dedupe_key, booking_id, event_id, type, channel, recipient, payload, status, generation, attempt_limit)
  SELECT $3, $4, placed.id, $5, $6, $7, $8, placed.details, 'PENDING', 1, $9 FROM placed
  RETURNING dedupe_key
)
SELECT CASE WHEN $10 THEN pg_notify('` + channel + `', dedupe_key) END FROM email`

// readSQL has the sendings of the order's email, the oldest first. A row without an event id is a
// tombstone: the email's own row was deleted before.
var readSQL = `
SELECT o.status, o.details, (
  SELECT json_agg(json_build_object('key', n.dedupe_key, 'status', n.status, 'reports', ARRAY(
    SELECT r.event FROM provider_reports r WHERE r.notification_id = n.id AND NOT ` + copies.DespiteBounce("n") + `)) ORDER BY n.created_at)
  FROM notifications n
  WHERE n.booking_id = $1 AND n.booking_id <> '' AND split_part(n.dedupe_key, ':resend:', 1) = $2 AND n.event_id IS NOT NULL)
FROM orders o WHERE o.id = $1`

// idPattern has no colon, so that the keys of two orders differ.
var idPattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`)

func key(id string) string { return contract.TicketKey(id, 1) }

// Place stores an order and its email, both or neither. It may be repeated, because the client
// chooses the id.
func (s *Service) Place(ctx context.Context, id string, details contract.EventData) (o Order, err error) {
	if details.Recipient == "" && details.Phone != "" {
		return Order{}, invalid("recipient must not be empty: monolithd sends no SMS")
	}
	details.Phone = "" // it has no effect, and the repeat of an order from an earlier release must be the same order
	if !idPattern.MatchString(id) || details.Recipient == "" {
		return Order{}, invalid("id must match " + idPattern.String() + ", and recipient must not be empty")
	}
	// It does not end when the client disconnects, because the client could then not know whether the order was stored.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.cfg.StatementTimeout+timeoutGrace)
	defer cancel()
	if tooLong := details.CheckTicket(); tooLong != nil {
		o, err = s.repeated(ctx, id, details) // an earlier release may have stored it, and then 400 would be untrue
		if errors.Is(err, pgx.ErrNoRows) || errors.Is(err, ErrConflict) {
			return Order{}, invalid(tooLong.Error())
		}
		return o, err
	}
	isNew, err := s.commitOrder(ctx, id, details)
	if err != nil {
		return Order{}, fmt.Errorf("place order %s: %w", id, err)
	}
	if !isNew {
		return s.repeated(ctx, id, details)
	}
	if s.broker != nil {
		s.broker.wake() // after the commit: another server must not decide about the order (A1-03)
	} else {
		s.wake()
	}
	return Order{ID: id, Status: "PLACED", Email: "pending", EventData: details}, nil
}

// commitOrder needs one round trip.
func (s *Service) commitOrder(ctx context.Context, id string, details contract.EventData) (isNew bool, err error) {
	acquiring, cancel := context.WithTimeout(ctx, s.cfg.StatementTimeout)
	defer cancel()
	conn, err := s.pool.Acquire(acquiring) // after an error here, nothing was sent to Postgres
	if err != nil {
		return false, err
	}
	defer conn.Release()
	isNew, err = s.place(ctx, conn, id, details)
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok && pgErr.Code == uniqueViolation && pgErr.TableName == "notifications" {
		return false, ErrConflict
	}
	// A text that Postgres refuses is invalid, also if the server translates the severity that MayBeCommitted reads.
	if pgsession.MayBeCommitted(err) && !delivery.IsDataError(err) {
		return false, fmt.Errorf("%w: %w", ErrUnknown, err)
	}
	return isNew, err
}

// place runs the statement of an order. Outside a transaction, that commits it.
func (s *Service) place(ctx context.Context, db delivery.DB, id string, details contract.EventData) (isNew bool, err error) {
	emailID := uuid.NewV7()                           // ordered by time, so that new keys land on the same index pages
	notify := s.broker == nil && s.loop.Emails() == 0 // a busy process wakes only itself
	tag, err := db.Exec(ctx, placeSQL, id, details,
		emailID, key(id), "order:"+id, contract.TicketConfirmation, contract.Email, address.Trim(details.Recipient), s.cfg.MaxAttempts, notify)
	if err != nil {
		return false, err
	}
	return tag.RowsAffected() == 1, nil
}

// repeated answers a request whose id is that of a stored order.
func (s *Service) repeated(ctx context.Context, id string, details contract.EventData) (Order, error) {
	var same bool
	if err := s.pool.QueryRow(ctx, sameSQL, id, details).Scan(&same); err != nil {
		return Order{}, fmt.Errorf("place order %s: %w", id, err)
	}
	if !same {
		return Order{}, fmt.Errorf("place order %s: %w", id, ErrConflict)
	}
	return read(ctx, s.pool, id)
}

func cancellation(id string) delivery.CancelRequest {
	return delivery.CancelRequest{BookingID: id, DedupeKey: key(id), Generation: 1}
}

// Cancel cancels an order and all of its emails, in one transaction (C-02, C-04). It may
// be repeated. [Order.Email] says whether the cancellation came in time.
func (s *Service) Cancel(ctx context.Context, id string) (o Order, err error) {
	var emails delivery.Cancelling
	err = s.transaction(ctx, "cancel order "+id, func(ctx context.Context, tx pgx.Tx) error {
		switch tag, err := tx.Exec(ctx, cancelSQL, id); {
		case err != nil:
			return err
		case tag.RowsAffected() == 0:
			return ErrNotFound
		}
		emails, err = s.emails.On(tx).Intake().Cancel(ctx, cancellation(id))
		if err != nil {
			return err
		}
		o, err = read(ctx, tx, id)
		return err
	})
	if err == nil { // an email whose outcome is unknown needs an operator; what fails here the sweeper repeats
		ctx, cancel := context.WithTimeout(ctx, s.cfg.StatementTimeout)
		defer cancel()
		_ = s.alerts.Raise(ctx, sweeper.AlertsOf(append(emails.Others, emails.Row))...)
	}
	return o, err
}

type querier interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

func read(ctx context.Context, db querier, id string) (Order, error) {
	o := Order{ID: id}
	var all []sending
	err := db.QueryRow(ctx, readSQL, id, key(id)).Scan(&o.Status, &o.EventData, &all)
	o.Email = emailStatus(o, all)
	if errors.Is(err, pgx.ErrNoRows) {
		err = ErrNotFound
	}
	return o, err
}

// transaction runs do and commits. It does not end when the client disconnects, because
// the client could then not know whether the order was stored.
func (s *Service) transaction(ctx context.Context, what string, do func(context.Context, pgx.Tx) error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.cfg.StatementTimeout)
	defer cancel()
	tx, err := s.pool.Begin(ctx)
	if err == nil {
		defer func() { _ = tx.Rollback(ctx) }() // does nothing after a commit
		err = do(ctx, tx)
	}
	if err == nil {
		if err = tx.Commit(ctx); pgsession.MayBeCommitted(err) {
			err = fmt.Errorf("%w: %w", ErrUnknown, err)
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}
