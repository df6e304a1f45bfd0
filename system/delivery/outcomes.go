package delivery

import (
	"context"
	"fmt"
	"time"
	"uuid"
)

// Outcomes records what becomes known after an attempt: from a provider's log or webhook, from a mail server's log
// (evidence.go), from a bounce (reported.go), or from an operator.
type Outcomes struct {
	table
	timers
	policies
	topic   string // see [Config.topicOfRow]
	bounced string // the statement of [Outcomes.Bounced]; "" where no events are written
}

// AskAgain lets an UNKNOWN email be sent once more under the same key. A mail server that has the
// email returns the id of the first copy, and otherwise accepts it now. The attempt needs a claim
// like any other, so a cancellation still stops it.
//
// lifetime is how long the mail server remembers a key, counted from the first claim, minus the
// time limit of an attempt (OB-09). Applied is false if the key is older, the policy is not
// idempotent, a cancellation was requested, the email expired, its campaign was stopped, or the row
// has another token, was discarded or was sent again.
func (s Outcomes) AskAgain(ctx context.Context, id uuid.UUID, token int64, lifetime time.Duration) (Outcome, error) {
	out, found, err := s.transition(ctx, sqlAskAgain, id, token, s.idempotent, lifetime)
	return s.orRefused(ctx, "ask again", id, out, found, err)
}

// Discard marks an UNKNOWN email as given up: it gets no further attempt, and lists and counts leave it out.
// Proof of a copy still makes it SENT. Applied is false in another state, and for a repetition.
func (s Outcomes) Discard(ctx context.Context, id uuid.UUID) (Outcome, error) {
	out, found, err := s.transition(ctx, sqlDiscard, id)
	return s.orRefused(ctx, "discard", id, out, found, err)
}

// sqlResolveUnknown ends the alerts about emails that were UNKNOWN and no longer
// are, whatever moved them, and about discarded ones.
const sqlResolveUnknown = `-- resolve_unknown
UPDATE alerts a SET resolved_at = ` + clock + `
WHERE a.kind = $1 AND a.resolved_at IS NULL
  AND NOT EXISTS (SELECT FROM notifications n WHERE n.dedupe_key = a.dedupe_key AND ` + undecided + `)`

// ResolveUnknown resolves the alerts of a kind whose email is no longer UNKNOWN, and returns their
// number. It reads only the present states, so it may be repeated and catches up after a crash.
func (s Outcomes) ResolveUnknown(ctx context.Context, kind string) (int64, error) {
	tag, err := s.db.Exec(ctx, sqlResolveUnknown, kind)
	if err != nil {
		return 0, fmt.Errorf("resolve alerts %s: %w", kind, err)
	}
	return tag.RowsAffected(), nil
}

// Found records that the provider's log shows an UNKNOWN email as delivered.
func (s Outcomes) Found(ctx context.Context, id uuid.UUID, providerID string) (Outcome, error) {
	out, found, err := s.transition(ctx, sqlFound, id, providerID)
	return s.orRefused(ctx, "found", id, out, found, err)
}

// ProvenAbsent records a proof that an UNKNOWN email was not delivered and will
// not be by any earlier attempt: it is tried once more, or is CANCELLED when
// that was asked for. "Not found so far" is no such proof.
//
// token is the row's as it was when the proof was made (Row.Token): the proof
// says nothing of later attempts, so it is refused, with Applied false, for a
// row that was tried again and is UNKNOWN once more. A row that was discarded or sent again gets no attempt either.
func (s Outcomes) ProvenAbsent(ctx context.Context, id uuid.UUID, token int64) (Outcome, error) {
	out, found, err := s.transition(ctx, sqlProvenAbsent, id, token)
	return s.orRefused(ctx, "proven absent", id, out, found, err)
}

// Bounced writes the event EmailBounced for a SENT email. The row keeps its state, and the email is
// not sent again. It does nothing for a row in another state or without a topic, or if the event
// exists already.
func (s Outcomes) Bounced(ctx context.Context, key string) error {
	if s.bounced == "" {
		return nil
	}
	if _, err := s.db.Exec(ctx, s.bounced, key); err != nil {
		return fmt.Errorf("bounced %s: %w", key, err)
	}
	return nil
}

// After is a place in a list that is ordered by the last transition; the zero
// value is its start.
type After struct {
	ChangedAt time.Time
	ID        uuid.UUID
}

// UnknownRows lists UNKNOWN rows that are not discarded, the longest unknown first (OB-07).
func (s Outcomes) UnknownRows(ctx context.Context, after After, limit int) ([]Row, error) {
	rows, err := s.rows(ctx, sqlListUnknown, after.ChangedAt, after.ID, limit)
	if err != nil {
		return nil, fmt.Errorf("list unknown rows: %w", err)
	}
	return rows, nil
}

// AcceptedLate records that a provider has the email, as [Attempts.Accepted] does for an outdated token.
func (s Outcomes) AcceptedLate(ctx context.Context, id uuid.UUID, providerID string) (Outcome, error) {
	const noClaim = 0 // the token of no worker
	return Attempts{table: s.table}.Accepted(ctx, id, noClaim, providerID)
}
