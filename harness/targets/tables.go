package targets

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/harness/evidence"
)

// Tables reads the database of the service that sends: notifyd or monolithd.
type Tables struct {
	db         *pgxpool.Pool
	reconciles bool // the system looks UNKNOWN emails up, so they count as pending
}

// query reads one result set from one of the run's databases.
func query[T any](ctx context.Context, db *pgxpool.Pool, what, sql string, scan pgx.RowToFunc[T], args ...any) ([]T, error) {
	rows, err := db.Query(ctx, sql, args...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	out, err := pgx.CollectRows(rows, scan)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	return out, nil
}

const rowsSQL = `
SELECT dedupe_key, booking_id, recipient, lower(status), attempts, token, unsettled,
       coalesce(event_id::text, ''), coalesce(provider_msg_id, ''), coalesce(last_error, ''), dlq_published_at IS NOT NULL
FROM notifications ORDER BY created_at, id`

func (t *Tables) rows(ctx context.Context) ([]evidence.MailState, error) {
	return query(ctx, t.db, "rows of the emails", rowsSQL, pgx.RowToStructByPos[evidence.MailState])
}

const alertsSQL = `SELECT kind, dedupe_key, created_at FROM alerts ORDER BY id`

func (t *Tables) alerts(ctx context.Context) ([]evidence.Alert, error) {
	return query(ctx, t.db, "alerts", alertsSQL, pgx.RowToStructByPos[evidence.Alert])
}

const (
	// What the mail service has and has not settled. DEAD counts as settled once
	// its dead letter and its alert are confirmed.
	pendingSQL = `
SELECT dedupe_key,
       status || ' after ' || attempts || ' of ' || attempt_limit || ' attempts'
       || CASE WHEN status = 'SENDING' THEN ', leased for ' || round(extract(epoch FROM locked_until - clock_timestamp())::numeric, 1) || ' s'
               WHEN status = 'DEAD' THEN ', its dead letter is not confirmed'
               WHEN next_attempt_at > clock_timestamp() THEN ', due in ' || round(extract(epoch FROM next_attempt_at - clock_timestamp())::numeric, 1) || ' s'
               ELSE ', due' END
       || CASE WHEN published_at IS NULL THEN ', not marked as published' ELSE '' END
       || coalesce(', last error: ' || left(last_error, 80), '')
FROM notifications
WHERE campaign_id IS NULL
  AND (status IN ('PENDING', 'SENDING', 'FAILED') OR (status = 'DEAD' AND dlq_published_at IS NULL) OR (status = 'UNKNOWN' AND $1 AND ` + mayBeReconciled + `))`

	// The log is the primary's, so an email that went to the backup stays UNKNOWN. It counts as pending until a
	// reconciler that trusts that log would have sent it again. Older releases have no such column.
	mayBeReconciled = `(to_jsonb(notifications)->>'provider' IS DISTINCT FROM 'backup' OR changed_at > clock_timestamp() - interval '18 seconds')`

	// Marketing emails are only counted, from the index. Reading 50,000 rows several times a second
	// would disturb the measurement.
	pendingCampaignsSQL = `
SELECT campaign_id, status, count(*) FROM notifications
WHERE campaign_id IS NOT NULL AND (status IN ('PENDING', 'SENDING', 'FAILED') OR (status = 'UNKNOWN' AND $1))
GROUP BY campaign_id, status ORDER BY campaign_id, status`
)

// pendingEmails adds what each email waits for that is not settled, and belongs to no campaign.
func (t *Tables) pendingEmails(ctx context.Context, pending map[string]string) error {
	type pendingRow struct{ Key, Reason string }
	rows, err := query(ctx, t.db, "pending emails", pendingSQL, pgx.RowToStructByPos[pendingRow], t.reconciles)
	for _, r := range rows {
		pending[r.Key] = r.Reason
	}
	return err
}

// pendingCampaigns adds the emails of each campaign together, under its name and their number.
func (t *Tables) pendingCampaigns(ctx context.Context, pending map[string]string) error {
	type count struct {
		Campaign, Status string
		N                int
	}
	counts, err := query(ctx, t.db, "pending campaigns", pendingCampaignsSQL, pgx.RowToStructByPos[count], t.reconciles)
	if err != nil {
		return err
	}
	total, reason := map[string]int{}, map[string]string{}
	for _, c := range counts {
		total[c.Campaign] += c.N
		reason[c.Campaign] += fmt.Sprintf(" %s %d", c.Status, c.N)
	}
	for campaign, n := range total {
		pending[fmt.Sprintf("campaign:%s, %d emails", campaign, n)] = strings.TrimSpace(reason[campaign])
	}
	return nil
}

const statesSQL = `SELECT dedupe_key, lower(status) FROM notifications`

// States is the state of each email's row, in the words of package evidence.
func (t *Tables) States(ctx context.Context) (map[string]string, error) {
	type row struct{ Key, State string }
	rows, err := query(ctx, t.db, "states of the emails", statesSQL, pgx.RowToStructByPos[row])
	if err != nil {
		return nil, err
	}
	states := make(map[string]string, len(rows))
	for _, r := range rows {
		states[r.Key] = r.State
	}
	return states, nil
}

const expireSQL = `UPDATE notifications SET expires_at = clock_timestamp() WHERE dedupe_key = ANY($1) AND status = 'FAILED'`

// ExpireNow sets the expiry of emails that wait for their next attempt to now, and
// returns how many it found waiting.
func (t *Tables) ExpireNow(ctx context.Context, keys []string) (int, error) {
	tag, err := t.db.Exec(ctx, expireSQL, keys)
	if err != nil {
		return 0, fmt.Errorf("expire emails: %w", err)
	}
	return int(tag.RowsAffected()), nil
}

const parkedLikeSQL = `
SELECT (SELECT count(*) FROM parked_events WHERE body = $1),
       (SELECT count(*) FROM alerts a JOIN parked_events e
        ON a.kind = 'event-parked' AND a.dedupe_key = e.topic || '/' || e.partition || '/' || e."offset"
        WHERE e.body = $1)`

// ParkedLike returns the number of parked events with that body, and of their alerts.
func (t *Tables) ParkedLike(ctx context.Context, value string) (parked, alerts int, err error) {
	type counts struct{ Parked, Alerts int }
	rows, err := query(ctx, t.db, "parked events", parkedLikeSQL, pgx.RowToStructByPos[counts], []byte(value))
	if err != nil {
		return 0, 0, err
	}
	return rows[0].Parked, rows[0].Alerts, nil
}

const unreportedSQL = `SELECT count(*) FROM outbox WHERE published_at IS NULL AND dead_at IS NULL`

// Unreported is how many events about emails the mail service has not published.
func (t *Tables) Unreported(ctx context.Context) (int, error) {
	n, err := query(ctx, t.db, "unpublished mail events", unreportedSQL, pgx.RowTo[int])
	if err != nil {
		return 0, err
	}
	return n[0], nil
}

const deadSQL = `SELECT count(*) FROM notifications WHERE status = 'DEAD'`

// Dead is how many emails are DEAD.
func (t *Tables) Dead(ctx context.Context) (int, error) {
	n, err := query(ctx, t.db, "dead emails", deadSQL, pgx.RowTo[int])
	if err != nil {
		return 0, err
	}
	return n[0], nil
}

const sentSQL = `SELECT dedupe_key, sent_at FROM notifications WHERE dedupe_key = ANY($1) AND sent_at IS NOT NULL`

// SentAt is when each of these emails became SENT, by key: the time of the
// statement on the database's wall clock.
func (t *Tables) SentAt(ctx context.Context, keys []string) (map[string]time.Time, error) {
	type sent struct {
		Key string
		At  time.Time
	}
	rows, err := query(ctx, t.db, "times of SENT", sentSQL, pgx.RowToStructByPos[sent], keys)
	if err != nil {
		return nil, err
	}
	out := make(map[string]time.Time, len(rows))
	for _, r := range rows {
		out[r.Key] = r.At
	}
	return out, nil
}

const deadAtSQL = `SELECT recipient, dlq_published_at FROM notifications WHERE status = 'DEAD' AND dlq_published_at IS NOT NULL`

// DeadAt is when the dead letter of each dead email was known to be confirmed, by
// recipient, on the database's wall clock.
func (t *Tables) DeadAt(ctx context.Context) (map[string]time.Time, error) {
	type dead struct {
		Recipient string
		At        time.Time
	}
	rows, err := query(ctx, t.db, "times of dead letters", deadAtSQL, pgx.RowToStructByPos[dead])
	if err != nil {
		return nil, err
	}
	out := make(map[string]time.Time, len(rows))
	for _, r := range rows {
		out[r.Recipient] = r.At
	}
	return out, nil
}
