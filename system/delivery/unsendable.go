package delivery

import (
	"context"
	"fmt"
	"slices"
	"uuid"
)

// sqlUnsendable finds the rows that are settled, or that their next claim would cancel or expire.
const sqlUnsendable = `-- unsendable
SELECT ARRAY(SELECT n.id FROM notifications n
  WHERE ` + among + ` AND CASE WHEN ` + waiting + ` THEN ` + pastExpiry + ` OR ` + unwanted + ` ELSE n.status <> 'SENDING' END)`

// EndUnsendable ends the waiting emails among ids that are expired, cancelled, suppressed or of a stopped campaign, as
// their claims would. It returns all settled rows among ids, including those that were settled before, so that a
// repeated call still tells which ones need an alert. It skips a row that another transaction holds.
func (s Attempts) EndUnsendable(ctx context.Context, ids []uuid.UUID) (settled []Row, err error) {
	found, err := scalar[[]uuid.UUID](ctx, s.db, sqlUnsendable, binary(ids))
	if err != nil {
		return nil, fmt.Errorf("find the unsendable ones of %d emails: %w", len(ids), err)
	}
	if len(found) == 0 {
		return nil, nil
	}
	for _, end := range []string{sqlCancelCampaignGroup, sqlExpireGroup} {
		if _, err := s.rows(ctx, end, binary(found)); err != nil {
			return nil, fmt.Errorf("end %d unsendable emails: %w", len(found), err)
		}
	}
	rows, err := Rows{table: s.table}.ByIDs(ctx, found)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(rows, func(r Row) bool { return !r.Status.Settled() }), nil
}
