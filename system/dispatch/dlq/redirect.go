package dlq

import (
	"context"

	"github.com/jackc/pgx/v5"

	"mailproof/system/contract"
	"mailproof/system/contract/address"
	"mailproof/system/delivery"
	"mailproof/system/delivery/retention"
	"mailproof/system/provider"
)

// correctedNote ends the reason in the audit. It names no address, because the audit outlives the copy's row.
const correctedNote = " (copy to a corrected address)"

// copyTo makes a copy for the address in r.To. It discards the DEAD sendings, so that a replay of all dead
// emails sends nothing to the wrong address.
func (o Operator) copyTo(ctx context.Context, tx pgx.Tx, r Request) (delivery.Row, error) {
	store := o.Store.On(tx)
	first, err := store.ByKey(ctx, r.Key)
	if err != nil {
		return delivery.Row{}, err
	}
	to, err := parseRecipient(first.Channel, *r.To)
	if err != nil {
		return delivery.Row{}, invalid("to: %v", err)
	}
	made, err := store.Resends().SendCopy(ctx, r.Key, delivery.Copy{To: to, Note: r.Note})
	if err != nil {
		return delivery.Row{}, err
	}
	return made, discardDead(ctx, tx, store, r)
}

func parseRecipient(channel contract.Channel, typed string) (string, error) {
	if channel == contract.SMS {
		return provider.ParseNumber(typed)
	}
	return provider.ParseAddress(address.Trim(typed))
}

func discardDead(ctx context.Context, tx pgx.Tx, store *delivery.Store, r Request) error {
	sendings, err := store.Rows().Sendings(ctx, r.Key)
	if err != nil {
		return err
	}
	for _, row := range sendings {
		if row.Status != delivery.Dead {
			continue
		}
		isNew, err := writeAudit(ctx, tx, "discard", row, r)
		if err == nil && isNew {
			err = retention.SchedulePurge(ctx, tx, row)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
