package delivery

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"mailproof/system/contract"
	"mailproof/system/platform/pgsession"
)

// Sweeps finds the rows that time has made due, overdue, expired or old enough to delete. schedule.go has those that
// were requested for a later time.
type Sweeps struct {
	table
	timers
	policies
}

// LeaseOver turns SENDING rows past their lease that nobody may claim into
// UNKNOWN (or SENT when a late 250 was flagged), at most limit of them.
func (s Sweeps) LeaseOver(ctx context.Context, limit int) ([]Row, error) {
	rows, err := s.sweep(ctx, sqlLeaseOverBatch, limit, s.lease, s.resendable)
	if err != nil {
		return nil, fmt.Errorf("lease over: %w", err)
	}
	return rows, nil
}

// OverdueIn finds rows of one type that a worker could claim and that have
// been due for longer than grace (doubling with each recovery of the row): their
// wake-up message is lost. Each returned row counts as recovered and is not returned
// again before its new grace, so a sweeper that dies before it has published delays the
// recovery and duplicates no message.
func (s Sweeps) OverdueIn(ctx context.Context, t contract.MailType, grace time.Duration, limit int) ([]Row, error) {
	if limit <= 0 {
		return nil, nil
	}
	waiting, err := s.sweep(ctx, withoutReminders(sqlOverdue, t), limit, grace, string(t))
	if err != nil {
		return nil, fmt.Errorf("overdue %s: %w", t, err)
	}
	if len(waiting) >= limit {
		return waiting, nil
	}
	leases, err := s.sweep(ctx, sqlOverdueLease, limit-len(waiting), s.lease, s.resendable, grace, string(t))
	if err != nil {
		return nil, fmt.Errorf("overdue leases of %s: %w", t, err)
	}
	return append(waiting, leases...), nil
}

// withoutReminders returns the form of a statement about the announced rows of a type that reads no unreleased reminder.
func withoutReminders(sql string, t contract.MailType) string {
	if t == contract.TicketConfirmation || t == contract.Marketing {
		return sql
	}
	return strings.Replace(sql, waiting, waitingRequest, 1)
}

// sweep runs a statement that changes up to limit rows, which is its $1. One row that Postgres rejects must not
// keep the others waiting, so they are then taken one by one. It returns the error only if it changed none.
func (s Sweeps) sweep(ctx context.Context, sql string, limit int, args ...any) ([]Row, error) {
	rows, err := s.attempt(ctx, sql, append([]any{limit}, args...))
	next := strings.Replace(s.statement(sql), "LIMIT $1", "OFFSET $1 LIMIT 1", 1)
	for passed := 0; rejects(err) && len(rows)+passed < limit; {
		one, failed := s.attempt(ctx, next, append([]any{passed}, args...))
		if rows = append(rows, one...); rejects(failed) {
			passed++
		} else if len(one) == 0 {
			break
		}
	}
	if len(rows) > 0 {
		return rows, nil
	}
	return nil, err
}

// attempt runs a statement whose failure must not end the caller's transaction.
func (s Sweeps) attempt(ctx context.Context, sql string, args []any) (rows []Row, err error) {
	if _, inside := s.db.(pgx.Tx); !inside {
		return s.rows(ctx, sql, args...)
	}
	err = s.atomically(ctx, func(s table) error {
		rows, err = s.rows(ctx, sql, args...)
		return err
	})
	return rows, err
}

func rejects(err error) bool {
	_, answered := errors.AsType[*pgconn.PgError](err)
	return answered && !pgsession.Disconnected(err)
}

// CountDue counts the waiting rows of one type that are due now, and should have a message.
func (s Sweeps) CountDue(ctx context.Context, t contract.MailType) (int64, error) {
	res, err := s.db.Query(ctx, withoutReminders(sqlCountDue, t), string(t))
	if err != nil {
		return 0, fmt.Errorf("count due %s: %w", t, err)
	}
	n, err := pgx.CollectExactlyOneRow(res, pgx.RowTo[int64])
	if err != nil {
		return 0, fmt.Errorf("count due %s: %w", t, err)
	}
	return n, nil
}

// DeadUnpublished lists DEAD rows whose dead letter and alert are not confirmed.
func (s Sweeps) DeadUnpublished(ctx context.Context, olderThan time.Duration, limit int) ([]Row, error) {
	rows, err := s.rows(ctx, sqlDeadUnpublished, olderThan, limit)
	if err != nil {
		return nil, fmt.Errorf("list dead rows without a confirmed dead letter: %w", err)
	}
	return rows, nil
}

// MarkDLQPublished records that the dead letter and the alert of each row are confirmed. It marks
// only the version that was read: a row that was replayed and became DEAD again needs a new dead
// letter.
func (s Sweeps) MarkDLQPublished(ctx context.Context, rows []Row) error {
	if len(rows) == 0 {
		return nil
	}
	ids, versions := make([]uuid.UUID, len(rows)), make([]int64, len(rows))
	for i, r := range rows {
		ids[i], versions[i] = r.ID, r.Version
	}
	if _, err := s.db.Exec(ctx, sqlMarkDLQPublished, ids, versions); err != nil {
		return fmt.Errorf("mark the dead letters of %d rows as published: %w", len(rows), err)
	}
	return nil
}

// Expire ends waiting rows past their expires_at, at most limit of them:
// EXPIRED, or UNKNOWN when an attempt is unresolved.
func (s Sweeps) Expire(ctx context.Context, limit int) ([]Row, error) {
	rows, err := s.sweep(ctx, sqlExpireBatch, limit)
	if err != nil {
		return nil, fmt.Errorf("expire: %w", err)
	}
	return rows, nil
}

// DeleteFinished removes up to limit SENT, CANCELLED and EXPIRED rows whose last
// transition is older than keep, and says how many. keep must exceed the
// broker's retention: a key that is gone can be sent again (A2-13, C-11).
// The ids of campaigns and the cancellations of bookings stay for ever.
func (s Sweeps) DeleteFinished(ctx context.Context, keep time.Duration, limit int) (int64, error) {
	tag, err := s.db.Exec(ctx, sqlDeleteFinished, keep, limit)
	if err != nil {
		return 0, fmt.Errorf("delete finished rows for %s: %w", keep, err)
	}
	return tag.RowsAffected(), nil
}
