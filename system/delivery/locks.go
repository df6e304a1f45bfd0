package delivery

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// Batches of requests and cancellations take their locks in one order:
//
//  1. the keys in notification_requests, by dedupe key
//  2. the advisory locks of bookings, by their hash (late.go)
//  3. the rows in notifications, by dedupe key, as insert and stamp_published do
//
// Claims of several rows, the sweeper and retention skip what is locked, so they are part of no cycle.
// A person in psql, or an earlier release, keeps to no order. So a batch also waits only briefly for a lock.

// sqlLimitLockWait outlasts a concurrent statement, and ends before Postgres looks for a deadlock, by default after 1 s.
const sqlLimitLockWait = `-- limit_lock_wait
SELECT set_config('lock_timeout', '200ms', true)`

// applyAroundLocks applies independent items, so that one that must wait for a lock does not hold up the others.
// apply returns a result for each item that it gets.
//
// All items share one transaction. If that has to wait, it is rolled back and halved, until the items that wait are
// alone. These are applied last, and wait as long as ctx allows. After an error, the items that are known to be
// applied have their results, and the others have zero values.
//
// Inside a caller's transaction, the caller's limits hold and nothing is halved.
func applyAroundLocks[I, R any](ctx context.Context, s *Store, items []I, apply func(*Store, []I) ([]R, error)) ([]R, error) {
	if len(items) == 0 {
		return nil, nil
	}
	results := make([]R, len(items))
	type span struct{ from, to int }
	var withoutTimeout []span
	withTimeout := []span{{0, len(items)}}
	if _, inTransaction := s.db.(pgx.Tx); inTransaction || len(items) == 1 {
		withoutTimeout, withTimeout = withTimeout, nil
	}
	for len(withTimeout) > 0 {
		next := withTimeout[0]
		withTimeout = withTimeout[1:]
		applied, err := applyWithLockTimeout(ctx, s, items[next.from:next.to], apply)
		switch {
		case err == nil:
			copy(results[next.from:], applied)
		case !isLockTimeout(err):
			return results, err
		case next.to-next.from == 1:
			withoutTimeout = append(withoutTimeout, next)
		default:
			middle := (next.from + next.to) / 2
			withTimeout = append(withTimeout, span{next.from, middle}, span{middle, next.to})
		}
	}
	for _, next := range withoutTimeout {
		applied, err := apply(s, items[next.from:next.to])
		if err != nil {
			return results, err
		}
		copy(results[next.from:], applied)
	}
	return results, nil
}

func applyWithLockTimeout[I, R any](ctx context.Context, s *Store, items []I, apply func(*Store, []I) ([]R, error)) (results []R, err error) {
	err = s.atomically(ctx, func(s *Store) error {
		if _, err := s.db.Exec(ctx, sqlLimitLockWait); err != nil {
			return err
		}
		results, err = apply(s, items)
		return err
	})
	return results, err
}

// atomically runs do in a transaction; inside the caller's, in a savepoint. A nested call adds neither.
func (s *Store) atomically(ctx context.Context, do func(*Store) error) error {
	db, ok := s.db.(interface {
		Begin(context.Context) (pgx.Tx, error)
	})
	if !ok || s.isAtomic {
		return do(s)
	}
	return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
		inside := s.On(tx)
		inside.isAtomic = true
		return do(inside)
	})
}

// firstOf names the keys of a batch in an error.
func firstOf(keys []string) string {
	if len(keys) == 1 {
		return keys[0]
	}
	return fmt.Sprintf("%s and %d more", keys[0], len(keys)-1)
}
