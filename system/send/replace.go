package send

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// The outcomes of [Replace], beside [Cancelled] and [TooLate].
const (
	// Requested: the key was new.
	Requested Outcome = "requested"
	// Replaced: the waiting email has the new values.
	Replaced Outcome = "replaced"
	// Unchanged: the key has these values already. Its email may be sent.
	Unchanged Outcome = "unchanged"
	// Held: a cancellation of the key is in progress.
	Held Outcome = "held"
	// Erased: its recipient was erased.
	Erased Outcome = "erased"
)

// Replace is [Request], but gives an email that still waits for its first attempt the new values, all of them.
// It changes nothing unless it returns [Requested] or [Replaced]. [TooLate] means that an attempt has begun, or that
// the email is DEAD or EXPIRED.
//
// Its own errors are [ErrInvalid] and [ErrNoMonolithd].
func Replace(ctx context.Context, tx pgx.Tx, e Email) (Outcome, error) {
	prepared, err := prepare([]Email{e})
	if err != nil {
		return "", invalid(err)
	}
	return callForOne[Outcome](ctx, tx, `SELECT mailproof.replace_prepared($1, $2)`, prepared.JSON, prepared.Contents)
}
