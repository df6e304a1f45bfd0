package unsubscribe

import (
	"context"
	"errors"
)

// CheckURLIsSet returns the reason to refuse campaigns if the setting does not say where their links lead.
func CheckURLIsSet(url string) error {
	if url != "" {
		return nil
	}
	return errors.New("NOTIFYD_UNSUBSCRIBE_URL is not set, so nobody could unsubscribe: " +
		"set it to an address that reaches NOTIFYD_WEBHOOK_ADDR (docs/system/unsubscribes-and-erasure.md)")
}

// Links have been signed since migration 12.
const unsignedOverdue = `-- unsigned_overdue
SELECT ($1 OR EXISTS (SELECT FROM unsigned_campaigns))
  AND EXISTS (SELECT FROM goose_delivery WHERE version_id = 12 AND tstamp < now() - interval '60 days')`

// Overdue returns a warning if unsigned links are still accepted 60 days after the upgrade, or else "".
func (l *Links) Overdue(ctx context.Context) (warning string, err error) {
	overdue := false
	if l.Unsigned != "none" {
		err = l.DB.QueryRow(ctx, unsignedOverdue, l.Unsigned == "all").Scan(&overdue)
	}
	if !overdue {
		return "", err
	}
	return "unsubscribe links have been signed for over 60 days, and unsigned ones are still accepted: whoever knows the id of an old " +
		"campaign can unsubscribe any address. NOTIFYD_UNSUBSCRIBE_UNSIGNED=none ends them", nil
}
