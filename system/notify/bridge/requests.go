package bridge

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"mailproof/system/contract"
	"mailproof/system/retry"
)

// Requests carries out the events that ask for a notification, or cancel one. Their rows need no
// message from the bridge: package schedule publishes it.
type Requests interface {
	// Apply may be repeated. An error with the method Refused says that the event must be parked.
	Apply(ctx context.Context, e contract.RequestEvent, staleAfter time.Duration) error
}

type refusal interface {
	error
	Refused()
}

type requestEvent struct {
	record *kgo.Record
	event  contract.RequestEvent
	reason string // why it was refused
}

// Check returns why a record's value would be parked unread, or nil.
func Check(body []byte) (err error) {
	if contract.IsRequestEvent(body) {
		_, err = contract.DecodeRequestEvent(body)
	} else {
		_, err = contract.DecodeEvent(body)
	}
	return err
}

func (out *batch) addRequest(r *kgo.Record) {
	e, err := contract.DecodeRequestEvent(r.Value)
	if err != nil {
		out.parked = append(out.parked, putAside(r, err.Error()))
		return
	}
	if e.OccurredAt.IsZero() && r.Timestamp.Unix() > 0 {
		e.OccurredAt = r.Timestamp
	}
	out.requests = append(out.requests, &requestEvent{record: r, event: e})
}

// applyRequests stores requests and their cancellations, and parks those that are refused.
func (b *Bridge) applyRequests(ctx context.Context, requests []*requestEvent) error {
	key := func(r *requestEvent) string { return r.event.Notification.Key }
	err := inOrderOf(ctx, requests, key, func(ctx context.Context, r *requestEvent) error {
		err := b.cfg.Requests.Apply(ctx, r.event, b.cfg.StaleAfter)
		if refused, ok := errors.AsType[refusal](err); ok {
			r.reason, err = refused.Error(), nil
		}
		return err
	})
	if err != nil {
		return err
	}
	var refused []parking
	for _, r := range requests {
		if r.reason != "" {
			refused = append(refused, putAside(r.record, r.reason))
		}
	}
	return b.park(ctx, refused...)
}

// keysAtOnce limits the keys whose events are applied at the same time: half of the database
// connections that notifyd has by default.
const keysAtOnce = 8

// inOrderOf calls do for each event: for those with the same key one after the other.
func inOrderOf[E any](ctx context.Context, events []E, key func(E) string, do func(context.Context, E) error) error {
	var keys []string
	of := map[string][]E{}
	for _, e := range events {
		k := key(e)
		if of[k] == nil {
			keys = append(keys, k)
		}
		of[k] = append(of[k], e)
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(keysAtOnce)
	for _, k := range keys {
		group.Go(func() error {
			return retry.Safely(func() error {
				for _, e := range of[k] {
					if err := do(ctx, e); err != nil {
						return err
					}
				}
				return nil
			})
		})
	}
	return group.Wait()
}
