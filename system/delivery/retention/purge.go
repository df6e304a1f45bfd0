package retention

import (
	"context"
	"fmt"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
)

// PurgeReason replaces the errors about a purged email or event, which may quote its content. It is
// stored, and [IsPurged] compares it: do not reword it.
const PurgeReason = "its content was deleted after the retention"

// IsPurged reports whether an email was purged.
func IsPurged(r delivery.Row) bool {
	return r.Recipient == "" && r.LastError != nil && *r.LastError == PurgeReason
}

// SchedulePurge must run in the transaction that discards this version of the row.
func SchedulePurge(ctx context.Context, tx pgx.Tx, r delivery.Row) error {
	_, err := tx.Exec(ctx, sqlSchedule, r.ID, r.Version)
	return err
}

// Purger deletes the content of discarded emails and of decided parked events, a retention after the decision.
// It also deletes the rows of address_reports and rejection_runs, a retention after the report.
//
// It never touches what nobody has decided on. What an earlier release decided waits for [Purger.All].
// It works on the database of one service. Several may run at once.
type Purger struct {
	DB        *pgxpool.Pool
	Retention time.Duration
	Timeout   time.Duration // of one batch
	Parked    bool          // the database has parked events
}

// PurgeReport counts what was purged.
type PurgeReport struct {
	Messages     int `json:"messages"`
	ParkedEvents int `json:"parked_events"`
	// Later are those whose retention is not over: the service purges them then.
	Later  int  `json:"later"`
	DryRun bool `json:"dry_run,omitempty"`
}

const purgeBatch = 50 // an email may have 12 MB

// Round purges what is scheduled and due.
func (p Purger) Round(ctx context.Context) error {
	err := p.batches(ctx, p.mails)
	if err == nil && p.Parked {
		err = p.batches(ctx, p.events)
	}
	if err == nil {
		err = p.batches(ctx, p.deleting(SQLAddressReports))
	}
	if err == nil {
		err = p.batches(ctx, p.deleting(SQLRejectionRuns))
	}
	return err
}

// All also schedules what earlier releases decided, and then does a round.
func (p Purger) All(ctx context.Context, dryRun bool) (PurgeReport, error) {
	r := PurgeReport{DryRun: dryRun}
	adopt := func(sql string, due *int) error {
		later := 0
		err := p.DB.QueryRow(ctx, sql, p.Retention, dryRun).Scan(due, &later)
		r.Later += later
		return err
	}
	err := adopt(sqlAdoptMails, &r.Messages)
	if err == nil && p.Parked {
		err = adopt(sqlAdoptEvents, &r.ParkedEvents)
	}
	if err == nil && !dryRun {
		err = p.Round(ctx)
	}
	return r, err
}

func (p Purger) batches(ctx context.Context, one func(context.Context, pgx.Tx) (int, error)) error {
	for taken := purgeBatch; taken == purgeBatch; {
		ctx, cancel := context.WithTimeout(ctx, p.Timeout)
		err := pgx.BeginFunc(ctx, p.DB, func(tx pgx.Tx) (err error) {
			taken, err = one(ctx, tx)
			return err
		})
		cancel()
		if err != nil {
			return fmt.Errorf("purge: %w", err)
		}
	}
	return nil
}

func (p Purger) mails(ctx context.Context, tx pgx.Tx) (taken int, err error) {
	var ids []uuid.UUID
	var keys []string
	if err = tx.QueryRow(ctx, sqlRows, p.Retention, purgeBatch).Scan(&taken, &ids, &keys); err == nil && len(ids) > 0 {
		_, err = tx.Exec(ctx, sqlOtherTables, ids, keys, alerts.Kinds())
	}
	return taken, err
}

func (p Purger) events(ctx context.Context, tx pgx.Tx) (taken int, err error) {
	err = tx.QueryRow(ctx, sqlEvents, p.Retention, purgeBatch, string(alerts.EventParked)).Scan(&taken)
	return taken, err
}

func (p Purger) deleting(sql string) func(context.Context, pgx.Tx) (int, error) {
	return func(ctx context.Context, tx pgx.Tx) (int, error) {
		deleted, err := tx.Exec(ctx, sql, p.Retention, purgeBatch)
		return int(deleted.RowsAffected()), err
	}
}
