package notifyd

import (
	"context"
	"fmt"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/dispatch/accounts"
	"mailproof/system/dispatch/worker"
	"mailproof/system/notifyd/lanes"
	"mailproof/system/platform/amqp"
)

// laneBuilder makes the lanes from what their workers share.
type laneBuilder struct {
	process
	tickets, marketing *connections
	providers          providers
	from               string // the renderer's address
	render             func(delivery.Row) ([]byte, error)
	memory             *worker.MemoryLimit
	precedence         *worker.Precedence
}

// laneSpec is how a lane differs from the others.
type laneSpec struct {
	lanes.Size
	via         *connections
	store       worker.Store
	storeLate   bool
	limit       worker.Limiter // nil: none
	attachments func(context.Context, delivery.Row) ([]contract.Attachment, error)
}

func (b laneBuilder) buildAll() (all laneSet, err error) {
	for _, spec := range b.specs() {
		l, err := b.build(spec)
		if err != nil {
			return nil, err
		}
		all = append(all, l)
	}
	return all, nil
}

func (b laneBuilder) specs() []laneSpec {
	likeTickets := func(t contract.MailType) laneSpec {
		return laneSpec{
			Size: lanes.SizeOf(b.cfg, t), via: b.tickets, store: b.tickets.store.Attempts(),
			attachments: b.tickets.store.Rows().Attachments, // an earlier release wakes the tickets' workers for any row
		}
	}
	// Only tickets share statements: a request's attachments would delay the others of its batch.
	tickets := likeTickets(contract.TicketConfirmation)
	tickets.store = delivery.NewLowLatencyStore(b.tickets.store.Attempts(), b.cfg.StatementTimeout)
	specs := []laneSpec{tickets}
	for _, t := range lanes.OfRequests(b.cfg) {
		specs = append(specs, likeTickets(t))
	}
	if b.cfg.MarketingConsumers == 0 {
		return specs
	}
	marketing := laneSpec{Size: lanes.SizeOf(b.cfg, contract.Marketing), via: b.marketing}
	// Resend refuses a key that comes again with other bytes.
	marketing.storeLate = b.cfg.MarketingPolicy == delivery.AtMostOnce && b.cfg.Transport != "resend"
	marketing.store = delivery.NewBatchingStore(b.marketing.store.Attempts(), b.cfg.StatementTimeout, marketing.Workers())
	if b.cfg.MarketingRate > 0 {
		marketing.limit = worker.NewBucket(b.cfg.MarketingRate, marketing.Workers())
	}
	return append(specs, marketing)
}

func (b laneBuilder) build(l laneSpec) (*lane, error) {
	t := l.Type
	slow := l.SlowSends(b.cfg.SlowSends)
	// A pool of its own for each lane: marketing cannot take the tickets'
	// connections (M6-17, TRAP-M6-6).
	providers, err := b.providers.of(t, l.Workers()+slow)
	if err != nil {
		return nil, fmt.Errorf("sender of lane %s: %w", t.Lane(), err)
	}
	w := worker.New(worker.Config{
		Type: t, RetryDelays: b.cfg.RetryDelays, SlowSends: slow, From: b.cfg.EnvelopeSender(b.from),
		Store: l.store, Works: l.via.works, Render: b.render, Messages: l.via.messages, Dead: l.via.deadLetters(), Alerts: l.via.alerts,
		Providers: providers, Router: b.providers.further.Router, FailOver: b.tickets.store.Attempts().FailOver, EndUnsendable: l.via.store.Attempts().EndUnsendable,
		Retry: b.retry, Limit: l.limit, KeyLifetime: l.via.shared().KeyLifetimeOf(t), Metrics: b.metrics, Log: b.log.With("lane", t.Lane()),
		Pause: accounts.Pause, Attachments: l.attachments, StoreLate: l.storeLate, Precedence: b.precedence,
		AddressRejected: l.via.relays().Rejected, MarkDelayed: markDelayed(b.tickets, t),
	})
	w.SetLimits(b.memory, b.providers.sms.caps())
	retryQueues := make([]string, len(b.cfg.RetryDelays))
	for i, d := range b.cfg.RetryDelays {
		retryQueues[i] = contract.RetryQueue(t, d)
	}
	b.metrics.Start(t.Lane(), retryQueues)
	consumers := l.Connect(w, func(duty string) amqp.Config { return b.tickets.amqp(duty, t) }, b.marketing.store.Rows().ByIDs)
	return &lane{mailType: t, providers: providers, worker: w, consumers: consumers}, nil
}
