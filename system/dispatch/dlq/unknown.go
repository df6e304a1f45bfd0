package dlq

import (
	"context"

	"github.com/jackc/pgx/v5"

	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/retention"
)

// DiscardUnknown gives an UNKNOWN email up. It stays UNKNOWN and gets no further attempt, its alert
// ends, and its content is deleted after the retention. It may be repeated.
func (o Operator) DiscardUnknown(ctx context.Context, r Request) (*Case, error) {
	if err := r.validateAudit(); err != nil {
		return nil, err
	}
	err := o.transaction(ctx, func(ctx context.Context, tx pgx.Tx) error {
		store := o.Store.On(tx)
		row, err := store.ByKey(ctx, r.Key)
		if err != nil {
			return err
		}
		out, err := store.Outcomes().Discard(ctx, row.ID)
		switch {
		case err != nil:
			return err
		case out.Row.Status != delivery.Unknown:
			return invalid("email %s is %s, not UNKNOWN", r.Key, out.Row.Status)
		}
		// The audit tells a repetition, because a row that was sent again has the mark already.
		if fresh, err := writeAudit(ctx, tx, "discard", out.Row, r); !fresh {
			return err
		}
		if _, err := store.Outcomes().ResolveUnknown(ctx, string(alerts.MailUnknown)); err != nil {
			return err
		}
		return retention.SchedulePurge(ctx, tx, out.Row)
	})
	if err != nil {
		return nil, o.withHint(ctx, r.Key, err)
	}
	return o.Inspect(ctx, r)
}
