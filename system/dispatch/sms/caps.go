package sms

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/delivery"
)

// Caps bound the bill of one account: by country, and by the number of SMS in any 24 hours. The zero value allows
// everything.
//
// An attempt is counted in Postgres before it is made, and taken back only if the provider has
// certainly refused it. So neither several processes nor a crash exceed a cap.
//
// A refused SMS is DEAD and can be replayed, but waits for no operator: it has no dead letter and no alert of
// its own, and is deleted after the retention.
type Caps struct {
	DB                  *pgxpool.Pool
	Countries           []string // calling codes, or longer prefixes
	Total, PerRecipient int
}

// Reasons why an SMS may not be sent.
var (
	ErrCountry   = errors.New(reasonCountry)
	ErrRecipient = errors.New(reasonRecipient)
	ErrTotal     = errors.New(reasonTotal)
)

// Refused reports whether err is one of these reasons.
func Refused(err error) bool {
	return errors.Is(err, ErrCountry) || errors.Is(err, ErrRecipient) || errors.Is(err, ErrTotal)
}

// allowedPrefix matches a calling code, or a longer prefix. Only the codes 1 and 7 have a single digit. Another one
// would allow a continent.
var allowedPrefix = regexp.MustCompile(`^\+([17]|[1-9]\d{1,6})$`)

func prefix(country string) string { return "+" + strings.TrimPrefix(strings.TrimSpace(country), "+") }

// CheckCountries names the first entry that is no calling code.
func CheckCountries(countries []string) error {
	for _, c := range countries {
		if !allowedPrefix.MatchString(prefix(c)) {
			return fmt.Errorf("%q is not a country calling code; write a list such as +49,+43,+1", c)
		}
	}
	return nil
}

const (
	sqlLock = `-- sms_cap_lock
SELECT pg_advisory_xact_lock(hashtext('sms_attempts'))`

	sqlForget = `-- sms_cap_forget
DELETE FROM sms_attempts WHERE made_at < statement_timestamp() - interval '24 hours'`

	sqlRelease = `-- sms_cap_release
DELETE FROM sms_attempts WHERE notification_id = $1 AND token = $2`

	// sqlReserve finds the recipient in notifications, so that no second table holds phone numbers.
	sqlReserve = `-- sms_cap_reserve
WITH reached AS (
  SELECT $4::bigint > 0 AND $4 <= (
      SELECT count(*) FROM notifications n JOIN sms_attempts a ON a.notification_id = n.id
      WHERE n.channel = 'SMS' AND n.recipient = $3) AS recipient,
    $5::bigint > 0 AND $5 <= (SELECT count(*) FROM sms_attempts) AS total
), counted AS (
  INSERT INTO sms_attempts (notification_id, token) SELECT $1, $2 FROM reached WHERE NOT recipient AND NOT total
)
SELECT recipient, total FROM reached`
)

func (c Caps) counts() bool { return c.Total > 0 || c.PerRecipient > 0 }

// Reserve counts the attempt of a claimed row, or returns why it may not be made. It may be repeated.
func (c Caps) Reserve(ctx context.Context, row delivery.Row) error {
	allows := func(country string) bool { return strings.HasPrefix(row.Recipient, prefix(country)) }
	if len(c.Countries) > 0 && !slices.ContainsFunc(c.Countries, allows) {
		return ErrCountry
	}
	if !c.counts() {
		return nil
	}
	// A batch is one transaction in one round trip: a process that stands still cannot keep the lock.
	var batch pgx.Batch
	var recipient, total bool
	batch.Queue(sqlLock)
	batch.Queue(sqlForget)
	batch.Queue(sqlRelease, row.ID, row.Token)
	batch.Queue(sqlReserve, row.ID, row.Token, row.Recipient, c.PerRecipient, c.Total).
		QueryRow(func(r pgx.Row) error { return r.Scan(&recipient, &total) })
	switch err := c.DB.SendBatch(ctx, &batch).Close(); {
	case err != nil:
		return fmt.Errorf("count SMS %s: %w", row.DedupeKey, err)
	case total:
		return fmt.Errorf("%w (NOTIFYD_SMS_DAILY_CAP=%d)", ErrTotal, c.Total)
	case recipient:
		return fmt.Errorf("%w (NOTIFYD_SMS_DAILY_CAP_PER_RECIPIENT=%d)", ErrRecipient, c.PerRecipient)
	}
	return nil
}

// Release takes back an attempt that the provider did not accept. It may be repeated.
func (c Caps) Release(ctx context.Context, row delivery.Row) error {
	if !c.counts() {
		return nil
	}
	if _, err := c.DB.Exec(ctx, sqlRelease, row.ID, row.Token); err != nil {
		return fmt.Errorf("uncount SMS %s: %w", row.DedupeKey, err)
	}
	return nil
}
