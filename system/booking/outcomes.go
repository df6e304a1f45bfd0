package booking

import (
	"context"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/prometheus/client_golang/prometheus"

	"mailproof/system/platform/retry"
)

const (
	// A ticket counts from minOutcomeAge after its confirmation until maxOutcomeAge, when notifyd would let it expire by default.
	minOutcomeAge = 15 * time.Minute
	maxOutcomeAge = 24 * time.Hour

	countEvery = time.Minute
	retryAfter = 5 * time.Second
)

// OutcomesConfig is for the two parts that find the events about which notifyd has reported nothing, whatever the cause.
// A [Repeater] has them published again, and an [OutcomeWatch] counts their tickets.
//
// Table bookings has no index on a time, so the outbox says what has happened lately. A process reads the events of the
// last day by id, and remembers those that have no outcome yet. A round therefore costs the new events and the open ones,
// however large the tables are. Each process reads for itself, and all share the limits of the repeats.
type OutcomesConfig struct {
	Pool *pgxpool.Pool
	// Timeout of one statement.
	Timeout time.Duration
	// Retention of the outbox.
	Retention time.Duration
	Log       *slog.Logger
}

// OutcomeWatch exports the number of tickets without an outcome.
type OutcomeWatch struct {
	cfg     OutcomesConfig
	gauge   *prometheus.GaugeVec // without labels: a vector can be absent
	tickets *unreportedTickets
}

// NewOutcomeWatch registers the gauge, which is absent until the first count.
func NewOutcomeWatch(cfg OutcomesConfig, reg prometheus.Registerer) *OutcomeWatch {
	gauge := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "booking_tickets_without_outcome",
		Help: "Tickets confirmed between 15 minutes and 24 hours ago, and not cancelled, about which notifyd has reported nothing; alert when it rises. " +
			"It stops at about 100,000, and is absent without the database or with MAIL_EVENTS_TOPIC=off.",
	}, nil)
	reg.MustRegister(gauge)
	return &OutcomeWatch{cfg: cfg, gauge: gauge, tickets: newUnreportedTickets(cfg.Pool, cfg.Timeout)}
}

// Run counts until ctx ends.
func (w *OutcomeWatch) Run(ctx context.Context) {
	if w.cfg.Retention < maxOutcomeAge {
		w.cfg.Log.WarnContext(ctx, "the outbox keeps events for less than a day, so lost events may be neither repeated nor counted: "+
			"raise BOOKINGD_OUTBOX_RETENTION", "retention", w.cfg.Retention.String())
	}
	for failures := 0; ctx.Err() == nil; {
		err := w.export(ctx)
		if err == nil || ctx.Err() != nil {
			failures = 0
			_ = retry.Sleep(ctx, countEvery) // the loop sees the end of ctx
			continue
		}
		failures++
		if retry.LogWorthy(failures) {
			w.cfg.Log.WarnContext(ctx, "tickets without an outcome not counted, retrying", "failures", failures, "error", err)
		}
		_ = retry.Sleep(ctx, retryAfter)
	}
}

func (w *OutcomeWatch) export(ctx context.Context) error {
	n, err := w.tickets.count(ctx)
	if err != nil {
		w.gauge.Reset()
		return err
	}
	w.gauge.WithLabelValues().Set(float64(n))
	return nil
}
