package reconciler

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"mailproof/system/delivery"
	"mailproof/system/platform/retry"
)

const (
	sqlTakeTurn = `-- take_list_turn
INSERT INTO provider_list_turn AS t (taken_until) VALUES (statement_timestamp() + $1::interval)
ON CONFLICT (one) DO UPDATE SET taken_until = excluded.taken_until
WHERE t.taken_until <= statement_timestamp()
   OR t.taken_until > excluded.taken_until + $1::interval -- the interval was shortened, or the clock set back`

	sqlKeepTurn = `-- keep_list_turn
UPDATE provider_list_turn SET taken_until = statement_timestamp() + $1::interval`

	sqlIsUnreachable = `-- is_unreachable
SELECT EXISTS (SELECT FROM provider_list_unreachable WHERE notification_id = $1 AND token = $2)`

	// sqlAddUnreachable also says so in the row's error, unless its data was erased.
	sqlAddUnreachable = `-- add_unreachable
WITH explained AS (
  UPDATE notifications n SET last_error = concat_ws('; ', $3::text, n.last_error)
  WHERE n.id = $1 AND n.token = $2 AND coalesce(n.status = 'UNKNOWN', false) AND n.recipient <> ''
    AND NOT starts_with(coalesce(n.last_error, ''), $3)
)
INSERT INTO provider_list_unreachable (notification_id, token) VALUES ($1, $2)
ON CONFLICT (notification_id) DO UPDATE SET token = excluded.token`

	sqlForgetDecided = `-- forget_unreachable
DELETE FROM provider_list_unreachable u
WHERE (SELECT n.status = 'UNKNOWN' AND n.discarded_at IS NULL FROM notifications n WHERE n.id = u.notification_id) IS NOT TRUE`
)

const (
	unreachableError = "too far back in the provider's list to be looked up"
	renewalsPerTurn  = 3
)

// ListState keeps what all processes must know about the provider's list of emails, whose requests count against the
// account's rate: whose turn it is to read, and which emails lie too far back.
//
// Both only save requests. No proof about an email depends on them.
type ListState struct {
	DB      *pgxpool.Pool
	Timeout time.Duration // of one statement
}

// InTurn calls round, unless another process is in one, or has completed one within the last interval. After a round
// that failed, another process may begin at once, because this one may be cut off from the provider. A process that
// dies loses its turn after one interval.
func (s ListState) InTurn(ctx context.Context, interval time.Duration, round func(context.Context) error) error {
	taken, err := s.exec(ctx, sqlTakeTurn, interval)
	if !taken {
		return err
	}
	failed := s.renewing(ctx, interval, round)
	if failed != nil {
		interval = 0
	}
	_, keepErr := s.exec(ctx, sqlKeepTurn, interval)
	_, forgetErr := s.exec(ctx, sqlForgetDecided)
	return errors.Join(failed, keepErr, forgetErr)
}

// renewing keeps the turn while round runs.
func (s ListState) renewing(ctx context.Context, interval time.Duration, round func(context.Context) error) error {
	var renewer sync.WaitGroup
	defer renewer.Wait()
	running, stop := context.WithCancel(ctx)
	defer stop()
	renewer.Go(func() {
		for retry.Sleep(running, interval/renewalsPerTurn) == nil {
			_, _ = s.exec(ctx, sqlKeepTurn, interval) // at worst, two processes read the list
		}
	})
	return round(ctx)
}

// Has reports whether the list did not reach the row, and the row has had no attempt since.
func (s ListState) Has(ctx context.Context, row delivery.Row) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	var has bool
	if err := s.DB.QueryRow(ctx, sqlIsUnreachable, row.ID, row.Token).Scan(&has); err != nil {
		return false, fmt.Errorf("read the state of the provider's list: %w", err)
	}
	return has, nil
}

// Add records that the list does not reach the row.
func (s ListState) Add(ctx context.Context, row delivery.Row) error {
	_, err := s.exec(ctx, sqlAddUnreachable, row.ID, row.Token, unreachableError)
	return err
}

func (s ListState) exec(ctx context.Context, sql string, args ...any) (changed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	tag, err := s.DB.Exec(ctx, sql, args...)
	if err != nil {
		return false, fmt.Errorf("write the state of the provider's list: %w", err)
	}
	return tag.RowsAffected() > 0, nil
}
