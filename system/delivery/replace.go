package delivery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/system/platform/retry"
)

// ErrReplaced says that an email has a later sending already.
var ErrReplaced = errors.New("it has a later sending")

const sqlDelayCopy = `-- delay_copy
UPDATE notifications n SET next_attempt_at = ` + clock + ` + $2::interval, expires_at = $3 WHERE n.id = $1
RETURNING ` + columns

// Replace is [Resends.SendAgain] for a SENT email that its provider has given up unsent. The copy expires when the email would
// have. Each further copy waits twice as long, up to an hour, so that the permitted copies outlast a daily quota.
//
// It must run in a transaction. A repetition returns [ErrReplaced].
func (s Resends) Replace(ctx context.Context, failed Row) (Row, error) {
	fail := func(err error) (Row, error) { return Row{}, fmt.Errorf("replace %s: %w", failed.DedupeKey, err) }
	first, _, _ := strings.Cut(failed.DedupeKey, resendMark)
	if _, err := s.lockFirstSending(ctx, first); err != nil {
		return fail(err)
	}
	all, err := Rows{table: s.table}.Sendings(ctx, first)
	if err != nil {
		return fail(err)
	}
	if slices.ContainsFunc(all, func(r Row) bool { return r.CreatedAt.After(failed.CreatedAt) }) {
		return fail(ErrReplaced)
	}
	made, err := s.SendAgain(ctx, first)
	if err != nil {
		return fail(err)
	}
	delay := retry.Backoff{First: 10 * time.Second, Max: time.Hour}.Step(len(all))
	delayed, err := s.rows(ctx, sqlDelayCopy, made.ID, delay, failed.ExpiresAt)
	if err != nil {
		return fail(err)
	}
	return delayed[0], nil
}
