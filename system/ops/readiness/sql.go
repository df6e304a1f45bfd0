package readiness

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/system/delivery"
	"mailproof/system/platform/logging"
)

const (
	// shownFor is how long other processes show a failure after its last report. One report may come late.
	shownFor = 3 * every
	// maxReason is in bytes.
	maxReason = 2000
)

// sqlShare begins a new incident after $5 without a report.
const sqlShare = `-- share_readiness
INSERT INTO readiness_failures AS f (subject, began_at, seen_at, instance, checks, reason)
VALUES ($1, statement_timestamp(), statement_timestamp(), $2, coalesce($3::text[], '{}'), $4)
ON CONFLICT (subject) DO UPDATE SET
  began_at = CASE WHEN f.seen_at < EXCLUDED.seen_at - $5::interval THEN EXCLUDED.began_at ELSE f.began_at END,
  seen_at = EXCLUDED.seen_at, instance = EXCLUDED.instance, checks = EXCLUDED.checks, reason = EXCLUDED.reason
RETURNING f.began_at`

const sqlOfOthers = `-- readiness_of_others
SELECT subject, instance, checks, reason FROM readiness_failures
WHERE instance NOT IN ('', $1) AND seen_at > statement_timestamp() - $2::interval
ORDER BY subject`

// Store is table readiness_failures.
type Store struct{ DB delivery.DB }

// Share reports a failure to the other processes, and returns the occurrence of its alert. That is the same in all
// processes until none has reported the subject for [After]. A failure without an instance is over, and is not shown.
func (s Store) Share(ctx context.Context, f Failure) (occurrence string, err error) {
	rows, _ := s.DB.Query(ctx, sqlShare, string(f.Subject), f.Instance, f.Checks, logging.Plain(f.Reason, maxReason), After)
	began, err := pgx.CollectExactlyOneRow(rows, pgx.RowTo[time.Time]) // it returns the error of Query
	if err != nil {
		return "", fmt.Errorf("table readiness_failures: %w", err)
	}
	return strconv.FormatInt(began.UnixMilli(), 10), nil
}

func (s Store) ofOthers(ctx context.Context, instance string) ([]Failure, error) {
	rows, _ := s.DB.Query(ctx, sqlOfOthers, instance, shownFor) // CollectRows returns its error
	failures, err := pgx.CollectRows(rows, pgx.RowToStructByPos[Failure])
	if err != nil {
		return nil, fmt.Errorf("table readiness_failures: %w", err)
	}
	return failures, nil
}
