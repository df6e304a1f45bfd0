package bridge

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/contract"
)

// Requests carries out the events that ask for a notification, or cancel one. Their rows need no
// message from the bridge: package sendafter publishes it.
type Requests interface {
	// Apply may be repeated. An error with the method Refused says that the event must be parked.
	Apply(ctx context.Context, e contract.RequestEvent, staleAfter time.Duration) error
}

type requestEvent struct {
	record *kgo.Record
	event  contract.RequestEvent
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
	out.requests = append(out.requests, requestEvent{record: r, event: e})
}

// applyRequests stores requests and their cancellations, and parks those that are refused.
func (b *Bridge) applyRequests(ctx context.Context, requests []requestEvent) error {
	if len(requests) == 0 {
		return nil
	}
	events := make([]contract.RequestEvent, len(requests))
	recordsOfKey := map[string][]*kgo.Record{}
	for i, r := range requests {
		events[i] = r.event
		key := contract.RequestKey(r.event.Notification.Key)
		recordsOfKey[key] = append(recordsOfKey[key], r.record)
	}
	applyEach := b.cfg.ApplyEach
	if applyEach == nil {
		applyEach = b.applySingly
	}
	refusals, err := applyEach(ctx, events, b.cfg.StaleAfter)
	if err != nil {
		return b.locks.nameRecords(err, recordsOfKey)
	}
	var refused []parking
	for i, reason := range refusals {
		if reason != nil {
			refused = append(refused, putAside(requests[i].record, reason.Error()))
		}
	}
	return b.park(ctx, refused...)
}
