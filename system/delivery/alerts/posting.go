package alerts

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/system/delivery"
	"mailproof/system/platform/retry"
)

const (
	// pollEvery is also the pause after a failed post, so that a webhook that is down is not asked for each alert at once.
	pollEvery = time.Second
	// statementTimeout includes the commit, which can hang.
	statementTimeout = 5 * time.Second
	// lease is how long a claimed alert is left to its process. It outlasts the claim, the post and the record of its result.
	lease = 20 * time.Second
)

// RepostBackoff is the wait after each failed post of one alert.
var RepostBackoff = retry.Backoff{First: 5 * time.Second, Max: 5 * time.Minute}

// sqlClaim has the order of the index alerts_unposted. It holds no lock during the post, because whoever raises the
// same alert again would wait for that.
const sqlClaim = `-- claim_alert
UPDATE alerts SET post_after = statement_timestamp() + $1::interval
WHERE id = (
  SELECT id FROM alerts WHERE post_after <= statement_timestamp() AND posted_at IS NULL
  ORDER BY kind NOT IN ('not-ready', 'lane-late', 'urgent-waiting'), post_after, id
  LIMIT 1 FOR UPDATE SKIP LOCKED)
RETURNING id, failed_posts, kind, dedupe_key, event_id, attempts, details`

const sqlPosted = `-- alert_posted
UPDATE alerts SET posted_at = statement_timestamp() WHERE id = $1 AND posted_at IS NULL`

const sqlPostFailed = `-- alert_post_failed
UPDATE alerts SET failed_posts = $2, post_after = statement_timestamp() + $3::interval WHERE id = $1`

// claim is an alert that this process is to post.
type claim struct {
	Alert
	id          int64
	failedPosts int
}

// Run posts the unposted alerts of all processes until ctx ends.
func (r *Raiser) Run(ctx context.Context, db delivery.DB) {
	if r.hook == nil {
		return
	}
	failures := 0
	retry.Rounds(ctx, pollEvery, func(ctx context.Context) error {
		err := r.postDue(ctx, db)
		if err == nil {
			failures = 0
		}
		return err
	}, func(err error) {
		failures++
		if retry.LogWorthy(failures) {
			r.log.Warn("alerts not posted, retrying", "failures", failures, "error", err)
		}
	})
}

// postDue posts alerts until none is due, or one fails.
func (r *Raiser) postDue(ctx context.Context, db delivery.DB) error {
	for {
		c, err := claimNext(ctx, db)
		if errors.Is(err, pgx.ErrNoRows) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("table alerts: %w", err)
		}
		// A stop waits for the post, or the next process would repeat it.
		if err := r.hook.post(context.WithoutCancel(ctx), c.Alert); err != nil {
			failed := c.failedPosts + 1
			return errors.Join(fmt.Errorf("alert %s: %w", c.Kind, err), record(ctx, db, sqlPostFailed, c.id, failed, RepostBackoff.Step(failed)))
		}
		if err := r.markPosted(ctx, db, c.id); err != nil {
			return err
		}
	}
}

func claimNext(ctx context.Context, db delivery.DB) (claim, error) {
	ctx, cancel := context.WithTimeout(ctx, statementTimeout)
	defer cancel()
	rows, _ := db.Query(ctx, sqlClaim, lease) // CollectExactlyOneRow returns its error
	return pgx.CollectExactlyOneRow(rows, func(row pgx.CollectableRow) (c claim, err error) {
		err = row.Scan(&c.id, &c.failedPosts, &c.Kind, &c.Subject, &c.EventID, &c.Attempts, &c.Detail)
		return c, err
	})
}

// markPosted waits for Postgres, so that an outage does not make this process post the alert again.
func (r *Raiser) markPosted(ctx context.Context, db delivery.DB, id int64) error {
	retrier := retry.Retrier{Backoff: retry.Default(), Log: r.log}
	return retrier.Do(ctx, "mark an alert as posted", nil, func(ctx context.Context) error { return record(ctx, db, sqlPosted, id) })
}

// record stores the result of a post, also when ctx has ended.
func record(ctx context.Context, db delivery.DB, sql string, args ...any) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), statementTimeout)
	defer cancel()
	_, err := db.Exec(ctx, sql, args...)
	return err
}
