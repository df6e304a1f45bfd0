package bridge

import (
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/contract"
	"mailproof/system/delivery/parked"
	"mailproof/system/platform/kafka"
	"mailproof/system/platform/logging"
	"mailproof/system/platform/metrics"
)

// Repeats drops the repeats of booking events that were parked. A parked event has no outcome, so bookingd publishes the
// same key and body again. They must not be parked twice, hold emails again, or overrule an operator's decision.
type Repeats struct {
	Pool    *pgxpool.Pool
	Timeout time.Duration // of one statement
	Metrics *metrics.Set
	Log     *slog.Logger
}

// Drop returns a handler that passes all other records on to next. Like a bridge, it takes one batch after the other.
func (p Repeats) Drop(next kafka.Handler) kafka.Handler {
	var dropped map[*kgo.Record]bool // of the present batch
	others := func(records []*kgo.Record) []*kgo.Record {
		return slices.DeleteFunc(slices.Clone(records), func(r *kgo.Record) bool { return dropped[r] })
	}
	h := next
	h.Begin = func(ctx context.Context, records []*kgo.Record) (err error) {
		dropped, err = p.find(ctx, records)
		if err != nil {
			return err
		}
		if err := next.Begin(ctx, others(records)); err != nil {
			return err
		}
		p.Metrics.Bridge("duplicate", len(dropped))
		for r := range dropped {
			p.Log.Info("repeated booking event dropped", logging.EventID, logging.Plain(bookingEventID(r), 200))
		}
		return nil
	}
	h.Handle = func(ctx context.Context, records []*kgo.Record) error { return next.Handle(ctx, others(records)) }
	return h
}

// find also returns the repeats of an earlier record of the batch, which may yet be parked.
func (p Repeats) find(ctx context.Context, records []*kgo.Record) (map[*kgo.Record]bool, error) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	repeatsParked, err := parked.AreRepeats(ctx, p.Pool, records)
	if err != nil {
		return nil, err
	}
	repeats := map[*kgo.Record]bool{}
	type content struct{ key, body string }
	kept := map[content]bool{}
	for i, r := range records {
		c := content{string(r.Key), string(r.Value)}
		isRepeat := repeatsParked[i] || kept[c]
		if isRepeat && bookingEventID(r) != "" {
			repeats[r] = true
			continue
		}
		kept[c] = true
	}
	return repeats, nil
}

// bookingEventID is empty for a record without an id, and for a request, which its sender may mean to make again.
func bookingEventID(r *kgo.Record) string {
	if contract.IsRequestEvent(r.Value) {
		return ""
	}
	var e struct {
		EventID string `json:"event_id"`
	}
	_ = json.Unmarshal(r.Value, &e) // a malformed body has no id
	return e.EventID
}
