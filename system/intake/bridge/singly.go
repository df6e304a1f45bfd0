package bridge

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/platform/retry"
)

// This file serves programs that set neither Config.CancelEach nor Config.ApplyEach. notifyd sets both.

func (b *Bridge) cancelSingly(ctx context.Context, all []delivery.CancelRequest) ([]delivery.Cancelling, error) {
	booking := func(c delivery.CancelRequest) string { return c.BookingID }
	return inOrderOf(ctx, all, booking, func(ctx context.Context, c delivery.CancelRequest) (delivery.Cancelling, error) {
		ctx, cancel := context.WithTimeout(ctx, b.cfg.Timeout)
		defer cancel()
		return b.cfg.Store.Cancel(ctx, c)
	})
}

type refusal interface {
	error
	Refused()
}

func (b *Bridge) applySingly(ctx context.Context, events []contract.RequestEvent, staleAfter time.Duration) ([]error, error) {
	key := func(e contract.RequestEvent) string { return e.Notification.Key }
	return inOrderOf(ctx, events, key, func(ctx context.Context, e contract.RequestEvent) (refused, err error) {
		err = b.cfg.Requests.Apply(ctx, e, staleAfter)
		if reason, ok := errors.AsType[refusal](err); ok {
			return reason, nil
		}
		return nil, err
	})
}

// keysAtOnce limits the keys whose events are applied at the same time: half of the database
// connections that notifyd has by default.
const keysAtOnce = 8

// inOrderOf calls do for each event: for those with the same key one after the other.
func inOrderOf[E, R any](ctx context.Context, events []E, key func(E) string, do func(context.Context, E) (R, error)) ([]R, error) {
	var keys []string
	positions := map[string][]int{}
	for i, e := range events {
		k := key(e)
		if positions[k] == nil {
			keys = append(keys, k)
		}
		positions[k] = append(positions[k], i)
	}
	results := make([]R, len(events))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(keysAtOnce)
	for _, k := range keys {
		group.Go(func() error {
			return retry.Safely(func() error {
				for _, i := range positions[k] {
					result, err := do(ctx, events[i])
					if err != nil {
						return err
					}
					results[i] = result
				}
				return nil
			})
		})
	}
	return results, group.Wait()
}
