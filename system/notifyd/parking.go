package notifyd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/parked"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/intake/bridge"
	"mailproof/system/notifyd/config"
	"mailproof/system/platform/amqp"
)

// OperateParked runs do for a command that decides about parked events. Only a publisher
// runs beside it.
func OperateParked(ctx context.Context, cfg config.Config, log *slog.Logger, do func(context.Context, parked.Operator) error) error {
	return withService(ctx, cfg, log, func(ctx context.Context, s *service) error {
		return s.tickets.publishing(ctx, func(ctx context.Context) error { return do(ctx, s.intake.parked().operator()) })
	})
}

// parkedEvents replays and discards the events that the bridge has parked.
type parkedEvents struct {
	*connections
	bridge bridge.Config
}

func (s *intake) parked() parkedEvents {
	return parkedEvents{s.tickets, s.bridgeConfig(s.tickets.pool, s.tickets.store, s.requests)}
}

func (s parkedEvents) operator() parked.Operator {
	return parked.Operator{
		DB:      s.pool,
		Check:   bridge.Check,
		Handle:  s.replay,
		Release: s.release,
	}
}

// refuse makes an event that would be parked again an error.
type refuse struct{ bridge.Holds }

func (refuse) Park(_ context.Context, events ...parked.Event) error {
	return errors.New(events[0].Reason)
}

// replay handles a parked record as the bridge does. Its email is sent also if the event is
// older than NOTIFYD_STALE_AFTER, because an operator asks for it.
func (s parkedEvents) replay(ctx context.Context, r *kgo.Record) error {
	// The bridge waits for RabbitMQ as long as it takes. An operator does not.
	ctx, cancel := context.WithTimeout(ctx, 3*s.cfg.ConfirmTimeout)
	defer cancel()
	if err := s.mayReplay(ctx, r); err != nil {
		return err
	}
	cfg := s.bridge
	cfg.Parker, cfg.StaleAfter = refuse{bridge.Holds{Pool: s.pool}}, time.Duration(math.MaxInt64)
	cfg.MarkWaiting = nil // no later batch would write the mark
	b := bridge.New(cfg)
	if err := b.Handle(ctx, []*kgo.Record{r}); err != nil {
		return err
	}
	return b.Finish(ctx)
}

// mayReplay returns why the email of a parked confirmation would not be sent, or perhaps twice.
func (s parkedEvents) mayReplay(ctx context.Context, r *kgo.Record) error {
	if contract.IsRequestEvent(r.Value) { // its key is never forgotten
		return nil
	}
	e, err := contract.DecodeEvent(r.Value)
	if err != nil || !e.EventType.CreatesMail() {
		return err
	}
	now, err := s.store.Now(ctx)
	if err != nil {
		return err
	}
	if now.Sub(e.OccurredAt) > s.cfg.Retention {
		return fmt.Errorf("it is older than NOTIFYD_RETENTION, so its email may have been sent or cancelled, and its row deleted. "+
			"Look at the booking before you run bookingd re-emit %s (docs/runbooks/parked-events.md)", e.BookingID)
	}
	row, err := s.store.ByKey(ctx, e.DedupeKey)
	if err == nil && row.Status == delivery.Expired {
		return fmt.Errorf("its email is EXPIRED. Run: notifyd send-again %s, then discard this event", e.DedupeKey)
	}
	if errors.Is(err, delivery.ErrNoRow) {
		return nil
	}
	return err
}

const holdEvery = 5 * time.Second

func (s parkedEvents) holdRest(ctx context.Context) error {
	again := s.retry
	again.Timeout = time.Minute // for all bookings
	return again.Do(ctx, "hold emails of parked cancellations", nil, bridge.Holds{Pool: s.pool}.HoldRest)
}

// release lets the emails be sent that waited for the decision about a cancellation. If the
// process dies before their wake-up messages, the sweeper recovers them.
func (s parkedEvents) release(ctx context.Context, tx pgx.Tx, e parked.Event) (func(context.Context) error, error) {
	ids, err := bridge.Release(ctx, tx, e.BookingID)
	return func(ctx context.Context) error { return s.wake(ctx, ids) }, err
}

func (s parkedEvents) wake(ctx context.Context, ids []uuid.UUID) error {
	rows, err := s.store.Rows().ByIDs(ctx, ids)
	if err != nil {
		return err
	}
	var msgs []amqp.Message
	for _, r := range rows {
		if r.Status.Waiting() && !leftToSendAfter(r) {
			msgs = append(msgs, wakeup.Message(r))
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 3*s.cfg.ConfirmTimeout)
	defer cancel()
	return s.messages.Publish(ctx, msgs...)
}

// leftToSendAfter reports whether package sendafter has yet to publish the row's first message. Any other message would
// let a scheduled email pass the events that it waits for.
func leftToSendAfter(r delivery.Row) bool {
	if r.SendAfter == nil {
		return false
	}
	return r.PublishedAt == nil || r.PublishedAt.Before(*r.SendAfter)
}
