package delivery

import (
	"context"
	"fmt"

	"mailproof/system/delivery/copies"
)

// newestEventMayBeBounce is true of row n unless the outbox still has events of its version, and none is EmailBounced.
const newestEventMayBeBounce = `coalesce((
  SELECT bool_or(o.event_type = 'EmailBounced') FROM outbox o WHERE o.event_id = ANY(ARRAY(
    SELECT ` + mailEventID + `
    FROM (SELECT n.id, n.version, unnest(ARRAY['EmailSent', 'EmailCancelTooLate', 'EmailBounced']) AS told) AS m))), true)`

const movedByDelivery = `SELECT n.*, CASE
    WHEN n.booking_id <> '' AND cancellation_of(n.booking_id, n.generation, '') = 'stored' OR n.cancel_requested THEN 'EmailCancelTooLate'
    ELSE 'EmailSent' END AS told
  FROM moved n`

// retractBounce raises the version, because no event of the same version outweighs EmailBounced.
// It leaves a row without a topic alone, whose outbox could never show that it is done.
func retractBounce(topic string) string {
	return withEvent(`-- retract_bounce
UPDATE notifications m SET version = m.version + 1
WHERE m.dedupe_key = $1 AND m.status = 'SENT' AND `+topic+` IS NOT NULL
  AND (SELECT `+copies.DespiteBounce("n")+` AND `+newestEventMayBeBounce+` FROM (SELECT m.id, m.version, m.unsettled) AS n)
RETURNING m.*`, movedByDelivery, topic, "id")
}

// Reported publishes the outcome of a SENT email that has a bounce. Call it after each report about such an
// email is stored. It writes EmailBounced, unless another copy was delivered: it then replaces an earlier
// EmailBounced by an EmailSent or EmailCancelTooLate of a higher version. It may be repeated.
func (s Outcomes) Reported(ctx context.Context, key string) error {
	topic := s.topic
	if topic == "" {
		return nil
	}
	// Either statement may miss a report that is being stored, so the other one follows whatever it writes.
	for {
		if err := s.Bounced(ctx, key); err != nil {
			return err
		}
		retracted, err := s.db.Exec(ctx, retractBounce(topic), key)
		if err != nil {
			return fmt.Errorf("retract the bounce of %s: %w", key, err)
		}
		if retracted.RowsAffected() == 0 {
			return nil
		}
	}
}
