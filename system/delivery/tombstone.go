package delivery

import (
	"context"
	"fmt"
	"uuid"

	"mailproof/system/contract/address"
)

// LateRequest says whether the request of a tombstone has arrived.
type LateRequest string

const (
	NoRequest LateRequest = ""
	// FreshRequest is too young to have had a row that the retention has deleted.
	FreshRequest LateRequest = "fresh"
	// StaleRequest may repeat a request whose message was sent, and whose row was deleted.
	StaleRequest LateRequest = "stale"
	// ErasedFirst keeps a request from bringing back the recipient that the cancellation named.
	ErasedFirst LateRequest = "erased"
)

// sqlNoteLateRequest gives a tombstone the recipient and the type of its request, which a cancellation need not name.
// It does so once, and not for an erased address, so that a repeated event undoes no erasure. It is no transition.
// It leaves out a locked row, because no other message should wait for a note.
const sqlNoteLateRequest = `-- note_late_request
UPDATE notifications n SET late_request = ($2::text[])` + ofRow + `,
  type = ($5::text[])` + ofRow + `, channel = ($6::text[])` + ofRow + `,
  recipient = CASE
    WHEN erased_after(($7::text[])` + ofRow + `, '-infinity') THEN n.recipient
    WHEN (SELECT x.address = '' FROM suppressions x WHERE x.address_hash = ($4::text[])` + ofRow + `) THEN n.recipient
    ELSE ($3::text[])` + ofRow + ` END
WHERE n.id = ANY(ARRAY(
  SELECT n.id FROM notifications n WHERE ` + among + ` AND coalesce(n.event_id, n.late_request) IS NULL
  FOR NO KEY UPDATE SKIP LOCKED))`

// lateRequests are the arrays of sqlNoteLateRequest.
type lateRequests struct {
	ids                       []uuid.UUID
	kinds, recipients, hashes []string
	types, channels           []string
	erasureKeys               []*string
}

// add ignores a row that is not the tombstone of a cancellation, or that has had its request.
func (l *lateRequests) add(found Row, request NewRow) {
	isTombstone := found.EventID == nil && found.CampaignID == nil
	if !isTombstone || found.LateRequest != NoRequest {
		return
	}
	kind := FreshRequest
	if request.Stale {
		kind = StaleRequest
	}
	l.ids = append(l.ids, found.ID)
	l.kinds = append(l.kinds, string(kind))
	l.recipients = append(l.recipients, request.Recipient)
	l.types = append(l.types, string(request.Type))
	l.channels = append(l.channels, string(request.Channel))
	l.erasureKeys = append(l.erasureKeys, request.erasureKey())
	l.hashes = append(l.hashes, address.Hash(address.Canonical(request.Recipient)))
}

func (s *Store) noteLateRequests(ctx context.Context, l lateRequests) error {
	if len(l.ids) == 0 {
		return nil
	}
	if _, err := s.db.Exec(ctx, sqlNoteLateRequest, binary(l.ids), l.kinds, l.recipients, l.hashes, l.types, l.channels, l.erasureKeys); err != nil {
		return fmt.Errorf("note the requests of %d tombstones: %w", len(l.ids), err)
	}
	return nil
}
