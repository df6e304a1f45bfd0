package dlq

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"mailproof/system/delivery"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/platform/logging"
)

// wasAbsentBeforeSQL is true of a row that an operator or a reconciler has found absent once already. That resets
// its count of unresolved attempts ($2), but not their record.
const wasAbsentBeforeSQL = `
SELECT EXISTS (SELECT FROM dlq_audit WHERE notification_id = $1 AND action = 'not-sent')
  OR $2 < (SELECT count(*) FROM failed_attempts WHERE notification_id = $1 AND outcome IN ('unconfirmed', 'interrupted'))`

// errDryRun rolls a transaction back.
var errDryRun = errors.New("dry run")

// NotSent gives an UNKNOWN email one more attempt, because the operator found out that it did not arrive. An email
// whose cancellation was requested becomes CANCELLED instead.
//
// The decision covers the attempts up to token (see [delivery.Row]), so a repetition sends nothing, even if the new
// attempt has ended UNKNOWN too. A token of 0 holds only for an email that was never found absent before. An email
// that the decision does not fit is refused with [ErrInvalid].
func (o Operator) NotSent(ctx context.Context, r Request, token int64) (*Mail, error) {
	if err := r.validateAudit(); err != nil && !r.DryRun {
		return nil, err
	}
	var row delivery.Row
	err := o.transaction(ctx, func(ctx context.Context, tx pgx.Tx) (err error) {
		row, err = o.recordAbsent(ctx, tx, r.Key, token)
		if err != nil {
			return err
		}
		if r.DryRun {
			return errDryRun
		}
		_, err = writeAudit(ctx, tx, "not-sent", row, r)
		return err
	})
	if err != nil && !errors.Is(err, errDryRun) {
		return nil, o.withHint(ctx, r.Key, err)
	}
	if row.Status.Waiting() && !r.DryRun {
		if err := o.Messages.Publish(ctx, wakeup.Message(row)); err != nil {
			o.Log.Warn("wake-up message not published, the sweeper will recover the email", logging.DedupeKey, row.DedupeKey, "error", err)
		}
	}
	mail := View(row)
	return &mail, nil
}

func (o Operator) recordAbsent(ctx context.Context, tx pgx.Tx, key string, token int64) (delivery.Row, error) {
	store := o.Store.On(tx)
	row, err := store.ByKey(ctx, key)
	if err != nil {
		return row, err
	}
	if token == 0 && row.Status == delivery.Unknown {
		var repeated bool
		if err := tx.QueryRow(ctx, wasAbsentBeforeSQL, row.ID, row.Unresolved).Scan(&repeated); err != nil {
			return row, fmt.Errorf("read the attempts of %s: %w", key, err)
		}
		if repeated {
			return row, invalid("email %s was tried again after an earlier decision: look its new attempt up, and name its token, %d", key, row.Token)
		}
		token = row.Token
	}
	out, err := store.Outcomes().ProvenAbsent(ctx, row.ID, token)
	switch {
	case err != nil || out.Applied:
		return out.Row, err
	case out.Row.Status != delivery.Unknown:
		return row, invalid("email %s is %s, not UNKNOWN", key, out.Row.Status)
	case out.Row.Token != token:
		return row, invalid("email %s has the token %d, not %d: list it again, and look its last attempt up", key, out.Row.Token, token)
	}
	return row, invalid("email %s was sent again or discarded, so it gets no further attempt", key)
}
