package delivery

import (
	"context"
	"errors"
	"fmt"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
)

// Attempts is what a worker does with a row: it claims it (claim.go), stores its email, and records the reply.
type Attempts struct {
	table
	timers
	policies
	maxAttempts       int
	marketingProvider string // see [Config]
	providerWebhook   bool
}

// ErrNotHeld is returned to a caller that needs to hold the row and does not.
var ErrNotHeld = errors.New("the row is not held under this token")

// StoreRendered keeps the email's bytes and returns the ones that are to be
// sent: those stored first, by whichever attempt (OB-03). It returns
// [ErrNotHeld] when the caller no longer holds the row.
func (s Attempts) StoreRendered(ctx context.Context, id uuid.UUID, token int64, mail []byte) ([]byte, error) {
	stored, err := s.bytes(ctx, sqlStoreMail, id, token, mail)
	if err == nil {
		return mail, nil
	}
	if errors.Is(err, pgx.ErrNoRows) {
		stored, err = s.bytes(ctx, sqlStoreMailLook, id, token)
	}
	if errors.Is(err, pgx.ErrNoRows) {
		err = ErrNotHeld
	}
	return stored, wrapID("store mail", id, err)
}

// Accepted records a 250. It also accepts an outdated token: a row
// that waits or is UNKNOWN becomes SENT, and one that another worker holds is
// flagged (Outcome.Flagged). A settled row is left alone.
func (s Attempts) Accepted(ctx context.Context, id uuid.UUID, token int64, providerID string) (Outcome, error) {
	out, found, err := s.transition(ctx, sqlAccepted, id, token, providerID)
	if err != nil || found {
		return out, wrapID("accepted", id, err)
	}
	out, found, err = s.transition(ctx, sqlAcceptedLate, id, token, providerID)
	if err != nil {
		return Outcome{}, wrapID("accepted late", id, err)
	}
	if !found {
		return s.refused(ctx, "accepted", id)
	}
	if out.Row.Status == Sending {
		out.Applied, out.Flagged = false, true
	}
	return out, nil
}

// Refusal describes a definite failure of one attempt.
type Refusal struct {
	Err string
	// RetryAfter overrides the configured delay when the server named one. A negative one says how long the email has been
	// due, so that it keeps its place in a backlog.
	RetryAfter time.Duration
	// Free is set for a throttle (429) or a failure of the whole lane: the attempt does not count towards the limit.
	Free bool
	// HardBounce is set if the address does not exist: [Attempts.Permanent] then suppresses it.
	HardBounce bool
	// BackupRejected makes [Attempts.Transient] set [Row.BackupRejected].
	BackupRejected bool
	// Unrenderable makes [Attempts.Transient] set [Row.UnrenderableSince], unless it is set.
	Unrenderable bool
	// Replies are set if the attempt had two providers, so that each is kept as an attempt of its own.
	// The first one has decided what the attempt costs.
	Replies [2]Reply
}

// Transient records that the email was definitely not taken and may be later:
// FAILED with its next_attempt_at, or the end when the attempts are used up or
// a cancellation was requested.
func (s Attempts) Transient(ctx context.Context, id uuid.UUID, token int64, r Refusal) (Outcome, error) {
	var after *time.Duration
	if r.RetryAfter != 0 {
		after = &r.RetryAfter
	}
	args := []any{id, token, r.Free, after, s.retryDelays, r.Err, r.BackupRejected}
	args = append(args, r.replies()...)
	out, found, err := s.transition(ctx, sqlTransient, append(args, r.Unrenderable)...)
	return s.orRefused(ctx, "transient", id, out, found, err)
}

// Permanent records that the email was definitely not taken and never will be
// (AC5). RetryAfter and Free mean nothing here.
func (s Attempts) Permanent(ctx context.Context, id uuid.UUID, token int64, r Refusal) (Outcome, error) {
	if r.HardBounce {
		if err := (Suppressions{s.table}).suppressBounced(ctx, id); err != nil {
			return Outcome{}, wrapID("permanent", id, err)
		}
	}
	out, found, err := s.transition(ctx, sqlPermanent, append([]any{id, token, r.Err}, r.replies()...)...)
	return s.orRefused(ctx, "permanent", id, out, found, err)
}

// Ambiguous records that the email may have been taken: by the type's policy it
// is tried again or becomes UNKNOWN. The attempt stays unresolved.
func (s Attempts) Ambiguous(ctx context.Context, id uuid.UUID, token int64, reason string) (Outcome, error) {
	out, found, err := s.transition(ctx, sqlAmbiguous, id, token, s.resendable, s.retryDelays, reason,
		s.atLeastOnce, s.providerWebhook)
	return s.orRefused(ctx, "ambiguous", id, out, found, err)
}

// GiveUp ends a waiting row whose channel has no sender. The row becomes DEAD with the
// reason, and so gets a dead letter and an alert.
func (s Attempts) GiveUp(ctx context.Context, id uuid.UUID, reason string) (Outcome, error) {
	out, found, err := s.transition(ctx, sqlGiveUp, id, reason)
	return s.orRefused(ctx, "give up", id, out, found, err)
}

// MarkUnacked records that a worker still holds the messages of these rows. [Sweeps.OverdueIn] then leaves them
// alone for another grace. It does not write a row whose grace began less than minAge ago.
func (s Attempts) MarkUnacked(ctx context.Context, ids []uuid.UUID, minAge time.Duration) error {
	if _, err := s.db.Exec(ctx, sqlMarkUnacked, binary(ids), minAge); err != nil {
		return fmt.Errorf("mark %d emails as held by a worker: %w", len(ids), err)
	}
	return nil
}

// MarkDelayed records that the message of a waiting row returns from a retry queue only after delay, which may be long
// after the row is due. The grace of [Sweeps.OverdueIn] begins then.
func (s Attempts) MarkDelayed(ctx context.Context, id uuid.UUID, delay time.Duration) error {
	_, err := s.db.Exec(ctx, sqlMarkDelayed, id, delay)
	return wrapID("mark as delayed", id, err)
}
