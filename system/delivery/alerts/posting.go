package alerts

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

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

// RepostBackoff is how long a process leaves an alert alone after it has failed to post it.
var RepostBackoff = retry.Backoff{First: 5 * time.Second, Max: 5 * time.Minute}

// sqlClaim takes the oldest alert of the first kind after $2, except the ids $3. It has the order of the index
// alerts_unposted_by_kind. It holds no lock during the post, because whoever raises the same alert again would wait for that.
const sqlClaim = `-- claim_alert
UPDATE alerts SET post_after = statement_timestamp() + $1::interval
WHERE id = (
  SELECT id FROM alerts
  WHERE post_after <= statement_timestamp() AND posted_at IS NULL AND kind > $2 AND id <> ALL(coalesce($3::bigint[], '{}'))
  ORDER BY kind, post_after, id
  LIMIT 1 FOR UPDATE SKIP LOCKED)
RETURNING id, failed_posts, created_at, kind, dedupe_key, event_id, attempts, details`

const sqlPosted = `-- alert_posted
UPDATE alerts SET posted_at = statement_timestamp() WHERE id = $1 AND posted_at IS NULL`

// sqlPostFailed gives the alert back at once, because another process may reach the webhook.
const sqlPostFailed = `-- alert_post_failed
UPDATE alerts SET failed_posts = $2, post_after = statement_timestamp() WHERE id = $1`

// claim is an alert that this process is to post.
type claim struct {
	Alert
	id          int64
	failedPosts int
	raisedAt    time.Time
}

// Run posts the unposted alerts of all processes until ctx ends. The table need not exist yet.
func (r *Raiser) Run(ctx context.Context, db delivery.DB) {
	if r.hook == nil {
		return
	}
	p := r.newPoster(db)
	failures := 0
	retry.Rounds(ctx, pollEvery, func(ctx context.Context) error {
		err := p.postDue(ctx)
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

// poster posts stored alerts. The kinds take turns, so that a flood of one delays another by a single post.
type poster struct {
	hook    *webhook
	db      delivery.DB
	retrier retry.Retrier
	// lastKind has had the last turn.
	lastKind Kind
	// retryAt has the alerts that this process has failed to post, by id. It gains at most one in each round.
	retryAt map[int64]time.Time
}

func (r *Raiser) newPoster(db delivery.DB) *poster {
	return &poster{hook: r.hook, db: db, retrier: retry.Retrier{Backoff: retry.Default(), Log: r.log}, retryAt: map[int64]time.Time{}}
}

// postDue posts alerts until none is due, or one fails.
func (p *poster) postDue(ctx context.Context) error {
	for posted := 0; ; posted++ {
		c, err := p.claimNext(ctx)
		if errors.Is(err, pgx.ErrNoRows) || isUnmigrated(err) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("table alerts: %w", err)
		}
		// A stop waits for the post, or the next process would repeat it.
		err = p.hook.post(context.WithoutCancel(ctx), c.Alert, c.raisedAt)
		// A failure after a success may be the webhook's rate limit, which would strike the same kind in each round.
		keepsItsTurn := err != nil && posted > 0
		if !keepsItsTurn {
			p.lastKind = c.Kind
		}
		if err != nil {
			return errors.Join(fmt.Errorf("alert %s: %w", c.Kind, err), p.giveBack(ctx, c))
		}
		if err := p.markPosted(ctx, c.id); err != nil {
			return err
		}
	}
}

// isUnmigrated reports that the table cannot have stored an alert for posting yet.
func isUnmigrated(err error) bool {
	const undefinedTable, undefinedColumn = "42P01", "42703"
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (refusal.Code == undefinedTable || refusal.Code == undefinedColumn)
}

// claimNext begins again with the first kind if no later one has an alert.
func (p *poster) claimNext(ctx context.Context) (claim, error) {
	maps.DeleteFunc(p.retryAt, func(_ int64, at time.Time) bool { return time.Now().After(at) })
	c, err := p.claimAfter(ctx, p.lastKind)
	if errors.Is(err, pgx.ErrNoRows) && p.lastKind != "" {
		p.lastKind = ""
		return p.claimAfter(ctx, p.lastKind)
	}
	return c, err
}

func (p *poster) claimAfter(ctx context.Context, kind Kind) (claim, error) {
	ctx, cancel := context.WithTimeout(ctx, statementTimeout)
	defer cancel()
	rows, _ := p.db.Query(ctx, sqlClaim, lease, string(kind), slices.Collect(maps.Keys(p.retryAt))) // CollectExactlyOneRow returns its error
	return pgx.CollectExactlyOneRow(rows, func(row pgx.CollectableRow) (c claim, err error) {
		err = row.Scan(&c.id, &c.failedPosts, &c.raisedAt, &c.Kind, &c.Subject, &c.EventID, &c.Attempts, &c.Detail)
		return c, err
	})
}

// giveBack leaves an alert to the other processes for a while.
func (p *poster) giveBack(ctx context.Context, c claim) error {
	failedPosts := c.failedPosts + 1
	p.retryAt[c.id] = time.Now().Add(RepostBackoff.Step(failedPosts))
	return p.record(ctx, sqlPostFailed, c.id, failedPosts)
}

// markPosted waits for Postgres, so that an outage does not make this process post the alert again.
func (p *poster) markPosted(ctx context.Context, id int64) error {
	return p.retrier.Do(ctx, "mark an alert as posted", nil, func(ctx context.Context) error { return p.record(ctx, sqlPosted, id) })
}

// record stores the result of a post, also when ctx has ended.
func (p *poster) record(ctx context.Context, sql string, args ...any) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), statementTimeout)
	defer cancel()
	_, err := p.db.Exec(ctx, sql, args...)
	return err
}
