package sms

import (
	"context"
	"fmt"
	"strings"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
)

// The reasons are stored as the last error of a row, and compared later: do not reword them.
const (
	reasonCountry   = "not sent: the number's country code is not in NOTIFYD_SMS_COUNTRIES"
	reasonRecipient = "not sent: the daily cap for this recipient is reached"
	reasonTotal     = "not sent: the daily cap on all SMS is reached"
)

var capNames = map[string]string{reasonCountry: "countries", reasonRecipient: "daily cap per recipient", reasonTotal: "daily cap"}

// CapOf returns the name of the cap that made a row DEAD, or "".
func CapOf(r delivery.Row) string {
	if r.Status != delivery.Dead || r.Channel != contract.SMS || r.LastError == nil {
		return ""
	}
	reason, _, _ := strings.Cut(*r.LastError, " (")
	return capNames[reason]
}

// IsRefused is [CapOf] as an SQL condition on the row n.
const IsRefused = `(n.status = 'DEAD' AND n.channel = 'SMS' AND split_part(coalesce(n.last_error, ''), ' (', 1) IN (
  $r$` + reasonCountry + `$r$, '` + reasonRecipient + `', '` + reasonTotal + `'))`

// sqlDeleteRefused keeps a row that has had an alert of its own, as all have that an earlier release refused: it
// waits for an operator, and the queue may hold its dead letter.
const sqlDeleteRefused = `-- sms_cap_delete_refused
WITH old AS (
  SELECT n.id FROM notifications n
  WHERE ` + IsRefused + ` AND n.changed_at < statement_timestamp() - $1::interval
    AND NOT EXISTS (SELECT FROM alerts a WHERE a.kind = 'mail-dead' AND a.dedupe_key = n.dedupe_key)
  ORDER BY n.changed_at
  LIMIT $2 FOR UPDATE OF n SKIP LOCKED
), mails AS (
  DELETE FROM notification_mails m WHERE m.notification_id = ANY(ARRAY(SELECT id FROM old))
)
DELETE FROM notifications n WHERE n.id = ANY(ARRAY(SELECT id FROM old))`

// DeleteRefused deletes up to limit rows that a cap refused longer ago than retention, and returns their number.
func (c Caps) DeleteRefused(ctx context.Context, retention time.Duration, limit int) (int64, error) {
	tag, err := c.DB.Exec(ctx, sqlDeleteRefused, retention, limit)
	if err != nil {
		return 0, fmt.Errorf("delete SMS that a cap refused: %w", err)
	}
	return tag.RowsAffected(), nil
}
