package bridge

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/contract"
	"mailproof/system/contract/address"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/platform/logging"
)

type cancelEvent struct {
	contract.Event
	record *kgo.Record
}

// cancelAll applies each cancellation to the keys of its channels, and to the booking's other rows. The new
// emails of the batch wait for it. A row that it settles needs no message.
func (b *Bridge) cancelAll(ctx context.Context, events []cancelEvent) error {
	if len(events) == 0 {
		return nil
	}
	var requests []delivery.CancelRequest
	var eventIDs []string
	recordsOfKey := map[string][]*kgo.Record{}
	for _, e := range events {
		for _, channel := range e.TicketChannels() {
			request := cancelRequest(e.Event, channel)
			requests = append(requests, request)
			recordsOfKey[request.DedupeKey] = append(recordsOfKey[request.DedupeKey], e.record)
			eventIDs = append(eventIDs, e.EventID)
		}
	}
	// Some may be applied despite an error. The next attempt would not return their other rows again.
	results, err := b.cancelEach(ctx, requests)
	var unknown []alerts.Alert
	for i, done := range results {
		if applied := done.Row.Status != ""; !applied {
			continue
		}
		b.cfg.Metrics.Bridge("cancelled", 1)
		b.cfg.Log.Info("cancellation applied", logging.DedupeKey, requests[i].DedupeKey, logging.EventID, eventIDs[i],
			"state", string(done.Row.Status), "tombstone", done.Tombstone, "changed", done.Changed)
		for _, row := range append(done.Others, done.Row) {
			if row.Status.Settled() {
				delete(b.messages, row.ID)
			}
			if row.Status == delivery.Unknown && row.DiscardedAt == nil {
				unknown = append(unknown, dlq.Alert(alerts.MailUnknown, row))
			}
		}
	}
	return errors.Join(b.locks.nameRecords(err, recordsOfKey), b.raise(ctx, unknown...))
}

func cancelRequest(e contract.Event, channel contract.Channel) delivery.CancelRequest {
	request := delivery.CancelRequest{
		BookingID: e.BookingID, DedupeKey: e.DedupeKey, Generation: e.Generation,
		Type: contract.TicketConfirmation, Channel: channel, Recipient: address.Trim(e.Data.To(channel)),
	}
	if channel == contract.SMS {
		request.Type = contract.TextMessage
		request.DedupeKey = contract.ChannelKey(e.DedupeKey, channel)
	}
	return request
}

func (b *Bridge) cancelEach(ctx context.Context, requests []delivery.CancelRequest) ([]delivery.Cancelling, error) {
	if b.cfg.CancelEach == nil {
		return b.cancelSingly(ctx, requests)
	}
	ctx, cancel := context.WithTimeout(ctx, b.cfg.Timeout)
	defer cancel()
	return b.cfg.CancelEach(ctx, requests)
}
