package delivery

import (
	"context"
	"fmt"
	"strings"

	"mailproof/system/contract/address"
)

// An event may be read long after it occurred, because it was lost and repeated, or waited in Kafka. Table erasures
// keeps such an event from bringing an erased person back: insert, cancel and note_late_request call the function
// erased_after. An advisory lock orders them and an erasure (migration 00046).

// erasureLock is the first key of that lock: "eras".
const erasureLock = `1701994867`

const sqlLockErasures = `-- lock_erasures
SELECT pg_advisory_xact_lock(` + erasureLock + `, 0)`

const sqlNoteErasure = `-- note_erasure
INSERT INTO erasures AS e (recipient_hash, erased_at)
SELECT DISTINCT hash, ` + clock + ` FROM unnest($1::text[]) AS hash
ON CONFLICT (recipient_hash) DO UPDATE SET erased_at = greatest(e.erased_at, EXCLUDED.erased_at)`

// NoteErasure records that the canonical addresses and phone numbers are erased now. When it returns, each row of an
// earlier event is either committed, or will be CANCELLED and empty from the start.
func (s Erasures) NoteErasure(ctx context.Context, recipients []string) error {
	err := s.atomically(ctx, func(s table) error {
		if _, err := s.db.Exec(ctx, sqlLockErasures); err != nil {
			return err
		}
		_, err := s.db.Exec(ctx, sqlNoteErasure, hashesOf(recipients))
		return err
	})
	if err != nil {
		return fmt.Errorf("note the erasure: %w", err)
	}
	return nil
}

func hashesOf(recipients []string) []string {
	hashes := make([]string, len(recipients))
	for i, recipient := range recipients {
		hashes[i] = address.Hash(recipient)
	}
	return hashes
}

// erasureKey is the first argument of erased_after. It is nil without a recipient, and the function is then not called.
func erasureKey(recipient string) *string {
	if recipient == "" {
		return nil
	}
	return new(strings.Join(hashesOf(address.Meant(recipient)), " "))
}

// erasureKey is nil for a row that no erasure can have preceded.
func (r NewRow) erasureKey() *string {
	if r.OccurredAt.IsZero() {
		return nil
	}
	return erasureKey(r.Recipient)
}
