package postfixlog

import (
	"context"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/delivery"
)

// hasQueueID tells the queue id of a 250 from the reference or the provider's id that the reader or a report has stored.
const hasQueueID = `provider_msg_id ~ '^[0-9A-Za-z]+$'`

// isRequest leaves out a request's copies, and an event whose key only looks like a request's.
const isRequest = `CASE WHEN starts_with(dedupe_key, 'request:')
    THEN (SELECT r.digest FROM notification_requests r WHERE r.dedupe_key = notifications.dedupe_key) IS NOT NULL ELSE false END`

// awaitsProof: the row waits only because the outcome of its last attempt is unknown. After a refusal, the email must
// wait for its retry delay whatever became of an earlier attempt.
const awaitsProof = `CASE status WHEN 'SENDING' THEN dot_token IS NOT DISTINCT FROM token
    WHEN 'FAILED' THEN (SELECT true FROM failed_attempts f
      WHERE f.notification_id = notifications.id AND f.token = notifications.token AND f.outcome = 'unconfirmed' LIMIT 1) IS NOT NULL
    ELSE false END`

// mayHaveWorker: the worker of the last attempt has recorded no outcome, and no retry has taken its place.
const mayHaveWorker = `CASE status WHEN 'SENDING' THEN true
    WHEN 'UNKNOWN' THEN (SELECT true FROM failed_attempts f
      WHERE f.notification_id = notifications.id AND f.token = notifications.token AND f.outcome = 'interrupted' LIMIT 1) IS NOT NULL
    ELSE false END`

const selectEmails = `SELECT id, dedupe_key, recipient, type = 'MARKETING', status, token, attempts, provider_token > 0, discarded_at IS NOT NULL,
  CASE WHEN ` + hasQueueID + ` THEN provider_msg_id ELSE '' END, ` + isRequest + `,
  first_claimed_at, changed_at, created_at, statement_timestamp(),
  version, coalesce(locked_until, next_attempt_at, changed_at), ` + awaitsProof + `, ` + mayHaveWorker + `
FROM notifications WHERE channel = 'EMAIL' AND first_claimed_at IS NOT NULL`

// sqlUnresolved reads the emails that an attempt may have delivered, those with a retry ahead first. An attempt
// that is still running is left to its worker for $1, or for a third of a short lease.
const sqlUnresolved = `-- postfix_unresolved
(` + selectEmails + ` AND status IN ('PENDING', 'FAILED') AND unsettled > 0 ORDER BY changed_at)
UNION ALL
(` + selectEmails + ` AND status = 'SENDING' AND NOT late_accepted
  AND (unsettled > 1 OR changed_at + least($1::interval, (locked_until - changed_at) / 3) <= statement_timestamp()))
UNION ALL
(` + selectEmails + ` AND status = 'UNKNOWN' AND (discarded_at IS NULL OR recipient <> '') ORDER BY first_claimed_at)`

const sqlRunning = `-- postfix_running
SELECT coalesce(array_agg(id), '{}'), coalesce(array_agg(token), '{}'), statement_timestamp()
FROM notifications WHERE status = 'SENDING' AND channel = 'EMAIL'`

// selectSent reads the emails that must be in the log under a signed Message-ID. One that an operator has marked as
// sent has no provider's id, and an erased one has no recipient.
const selectSent = selectEmails + ` AND status = 'SENT' AND provider_token = 0 AND provider_msg_id <> '' AND recipient <> ''
  AND created_at >= (SELECT created_at FROM bounce_key WHERE one)`

const selectWithQueueID = selectSent + ` AND ` + hasQueueID

const sqlLastBefore = `-- postfix_last_before
` + selectWithQueueID + ` AND changed_at < $1 ORDER BY changed_at DESC LIMIT 1`

const sqlFirstClaimedAfter = `-- postfix_first_claimed_after
` + selectWithQueueID + ` AND changed_at > $1 AND first_claimed_at > $1 ORDER BY changed_at LIMIT 1`

const sqlSentWithin = `-- postfix_sent_within
` + selectSent + ` AND changed_at BETWEEN $1 AND $2 ORDER BY changed_at`

const sqlSentAround = `-- postfix_sent_around
(` + selectWithQueueID + ` AND changed_at < $1 ORDER BY changed_at DESC LIMIT 20)
UNION ALL
(` + selectWithQueueID + ` AND changed_at >= $1 ORDER BY changed_at LIMIT 20)`

const sqlLastSent = `-- postfix_last_sent
` + selectSent + ` AND changed_at BETWEEN statement_timestamp() - $2::interval AND statement_timestamp() - $1::interval
  AND first_claimed_at > statement_timestamp() - $3::interval ORDER BY changed_at DESC LIMIT 1`

// database reads emails from table notifications.
type database struct {
	db        *pgxpool.Pool
	reference func(delivery.Row) string
	timeout   time.Duration
}

// find returns the first email of a query that matches, or nil.
func (d database) find(ctx context.Context, matches func(email) bool, sql string, args ...any) (*email, error) {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	askedAt := time.Now()
	rows, err := d.db.Query(ctx, sql, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		e := email{clock: clocks{before: askedAt, after: time.Now()}}
		err := rows.Scan((*[16]byte)(&e.id), &e.key, &e.recipient, &e.marketing, &e.status, &e.token, &e.attempts,
			&e.elsewhere, &e.givenUp, &e.queueID, &e.isRequest, &e.firstClaimed, &e.changed, &e.created, &e.clock.database,
			&e.version, &e.retryAt, &e.awaitsProof, &e.mayHaveWorker)
		if err != nil {
			return nil, err
		}
		e.reference = d.reference(delivery.Row{DedupeKey: e.key, Recipient: e.recipient, CreatedAt: e.created})
		if matches(e) {
			return &e, nil
		}
	}
	return nil, rows.Err()
}

func anyEmail(email) bool { return true }

// unresolved returns the email of a key, or all with "".
func (d database) unresolved(ctx context.Context, key string, runningFor time.Duration) ([]email, error) {
	var emails []email
	collect := func(e email) bool {
		if key == "" || e.key == key {
			emails = append(emails, e)
		}
		return false
	}
	_, err := d.find(ctx, collect, sqlUnresolved, runningFor)
	return emails, err
}

// running returns the claims of all SENDING emails, and the database's time.
func (d database) running(ctx context.Context) (claims []attempt, now time.Time, err error) {
	var ids []uuid.UUID
	var tokens []int64
	err = d.db.QueryRow(ctx, sqlRunning).Scan(&ids, &tokens, &now)
	if err != nil {
		return nil, now, err
	}
	for i, id := range ids {
		claims = append(claims, attempt{id, tokens[i]})
	}
	return claims, now, nil
}

func (d database) lastBefore(ctx context.Context, at time.Time) (*email, error) {
	return d.find(ctx, anyEmail, sqlLastBefore, at)
}

func (d database) firstClaimedAfter(ctx context.Context, at time.Time) (*email, error) {
	return d.find(ctx, anyEmail, sqlFirstClaimedAfter, at)
}

func (d database) firstMatch(ctx context.Context, within period, matches func(email) bool) (*email, error) {
	return d.find(ctx, matches, sqlSentWithin, within.from, within.to)
}

func (d database) firstMatchAround(ctx context.Context, at time.Time, matches func(email) bool) (*email, error) {
	return d.find(ctx, matches, sqlSentAround, at)
}

// lastSent returns the last email that became SENT between minAge and maxAge ago, and was first claimed less than
// maxClaimAge ago. A late report can make an email SENT that is older than the log.
func (d database) lastSent(ctx context.Context, minAge, maxAge, maxClaimAge time.Duration) (*email, error) {
	return d.find(ctx, anyEmail, sqlLastSent, minAge, maxAge, maxClaimAge)
}
