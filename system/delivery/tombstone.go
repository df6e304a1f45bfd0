package delivery

import (
	"context"
	"fmt"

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

// sqlNoteLateRequest tells tombstones that their requests have arrived: see the function in migration 00049.
const sqlNoteLateRequest = `-- note_late_request
SELECT note_late_request(key, is_stale, type, channel, recipient, hash, erasure_key)
FROM unnest($1::text[], $2::boolean[], $3::text[], $4::text[], $5::text[], $6::text[], $7::text[])
  AS u(key, is_stale, type, channel, recipient, hash, erasure_key)`

// lateRequests are the arrays of sqlNoteLateRequest.
type lateRequests struct {
	keys, types, channels, recipients, hashes []string
	areStale                                  []bool
	erasureKeys                               []*string
}

// add ignores a row that is not the tombstone of a cancellation, or that has had its request.
func (l *lateRequests) add(found Row, request NewRow) {
	isTombstone := found.EventID == nil && found.CampaignID == nil
	if !isTombstone || found.LateRequest != NoRequest {
		return
	}
	l.keys = append(l.keys, found.DedupeKey)
	l.areStale = append(l.areStale, request.Stale)
	l.recipients = append(l.recipients, request.Recipient)
	l.types = append(l.types, string(request.Type))
	l.channels = append(l.channels, string(request.Channel))
	l.erasureKeys = append(l.erasureKeys, request.erasureKey())
	l.hashes = append(l.hashes, address.Hash(address.Canonical(request.Recipient)))
}

func (s Intake) noteLateRequests(ctx context.Context, l lateRequests) error {
	if len(l.keys) == 0 {
		return nil
	}
	if _, err := s.db.Exec(ctx, sqlNoteLateRequest, l.keys, l.areStale, l.types, l.channels, l.recipients, l.hashes, l.erasureKeys); err != nil {
		return fmt.Errorf("note the requests of %d tombstones: %w", len(l.keys), err)
	}
	return nil
}
