package delivery

import (
	"context"
	"fmt"
	"time"
	"uuid"

	"mailproof/system/contract"
)

// AskAgain lets an UNKNOWN email be sent once more under the same key. A mail server that has the
// email returns the id of the first copy, and otherwise accepts it now. The attempt needs a claim
// like any other, so a cancellation still stops it.
//
// lifetime is how long the mail server remembers a key, counted from the first claim, minus the
// time limit of an attempt (OB-09). Applied is false if the key is older, the policy is not
// idempotent, a cancellation was requested, the email expired, its campaign was stopped, or the row
// has another token, was discarded or was sent again.
func (s *Store) AskAgain(ctx context.Context, id uuid.UUID, token int64, lifetime time.Duration) (Outcome, error) {
	out, found, err := s.transition(ctx, sqlAskAgain, id, token, s.cfg.typesWith(Idempotent), lifetime)
	return s.orRefused(ctx, "ask again", id, out, found, err)
}

// Discard marks an UNKNOWN email as given up: it gets no further attempt, and lists and counts leave it out.
// Proof of a copy still makes it SENT. Applied is false in another state, and for a repetition.
func (s *Store) Discard(ctx context.Context, id uuid.UUID) (Outcome, error) {
	out, found, err := s.transition(ctx, sqlDiscard, id)
	return s.orRefused(ctx, "discard", id, out, found, err)
}

// Idempotent reports whether a type's mail server deduplicates.
func (c Config) Idempotent(t contract.MailType) bool { return c.Policies[t] == Idempotent }

// sqlResolveUnknown ends the alerts about emails that were UNKNOWN and no longer
// are, whatever moved them, and about discarded ones.
const sqlResolveUnknown = `-- resolve_unknown
UPDATE alerts a SET resolved_at = ` + clock + `
WHERE a.kind = $1 AND a.resolved_at IS NULL
  AND NOT EXISTS (SELECT FROM notifications n WHERE n.dedupe_key = a.dedupe_key AND ` + undecided + `)`

// ResolveUnknown resolves the alerts of a kind whose email is no longer UNKNOWN, and returns their
// number. It reads only the present states, so it may be repeated and catches up after a crash.
func (s *Store) ResolveUnknown(ctx context.Context, kind string) (int64, error) {
	tag, err := s.db.Exec(ctx, sqlResolveUnknown, kind)
	if err != nil {
		return 0, fmt.Errorf("resolve alerts %s: %w", kind, err)
	}
	return tag.RowsAffected(), nil
}
