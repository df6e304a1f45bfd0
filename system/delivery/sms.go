package delivery

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

const sqlSMSTo = `-- sms_to
SELECT ` + columns + `, ` + mailColumn + ` FROM notifications n
WHERE n.channel = 'SMS' AND n.recipient = $1 AND n.changed_at >= $2 AND n.first_claimed_at <= $3
ORDER BY n.changed_at LIMIT $4`

// SMSTo returns the SMS to a number, with their texts, that were first claimed until one time and
// have changed since another.
func (s Rows) SMSTo(ctx context.Context, number string, since, until time.Time, limit int) ([]Row, error) {
	res, err := s.db.Query(ctx, sqlSMSTo, number, since, until, limit)
	if err != nil {
		return nil, fmt.Errorf("SMS to one number: %w", err)
	}
	rows, err := pgx.CollectRows(res, scanWithMail)
	if err != nil {
		return nil, fmt.Errorf("SMS to one number: %w", err)
	}
	return rows, nil
}
