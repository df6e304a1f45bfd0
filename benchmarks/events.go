package benchmarks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/harness/faults"
	"mailproof/harness/targets"
)

const (
	// The tickets behind a flood arrive within a fifth of a second, so that all of them wait for nearly all of it.
	ticketsBehindEvents = 20
	rateBehindEvents    = 100
	// eventsTimeout limits each wait for a flood.
	eventsTimeout = 5 * time.Minute

	lateConfirmations = "late confirmations"
)

// eventFlood is the latency of tickets behind a number of other events. Each list has one element for each repeat.
type eventFlood struct {
	Kind      string    `json:"kind"`
	Events    int       `json:"events"`
	Tickets   Repeats   `json:"tickets"`
	PerSecond []float64 `json:"events_per_second"`
	// ReportedMillis is the time from the first confirmation until bookingd reports every ticket as sent.
	ReportedMillis []float64 `json:"reported_ms"`
}

// floodOf is one event for each booking of a group.
type floodOf struct {
	kind, group string
	event       func(booking string) map[string]any
}

// soldTickets comes before the floods, and is not measured.
var soldTickets = floodOf{group: "sold", event: bookingEvent("BookingConfirmed")}

// eventFloods run in this order, because each finds the rows that the earlier ones of its group have left.
var eventFloods = []floodOf{
	{"cancellations of unknown bookings", "unknown", bookingEvent("BookingCancelled")},
	{lateConfirmations, "unknown", bookingEvent("BookingConfirmed")},
	{"reminders", "sold", reminderEvent},
	{"cancellations of sent tickets", "sold", bookingEvent("BookingCancelled")},
}

func bookingEvent(kind string) func(string) map[string]any {
	return func(booking string) map[string]any {
		return map[string]any{
			"event_id": kind + ":" + booking, "event_type": kind, "version": 1, "occurred_at": time.Now(),
			"booking_id": booking, "generation": 1, "dedupe_key": "ticket:" + booking,
			"data": map[string]any{"recipient": booking + "@customers.test"},
		}
	}
}

func reminderEvent(booking string) map[string]any {
	return map[string]any{"event_type": "NotificationRequested", "version": 1, "notification": map[string]any{
		"key": "reminder:" + booking, "booking_id": booking, "to": booking + "@customers.test", "send_after": time.Now().AddDate(0, 0, 7),
		"template": targets.CodeTemplate, "data": map[string]any{"name": "Anna", "code": "481516"},
	}}
}

func (r *runner) eventsSection(ctx context.Context) error {
	for range r.size.repeats {
		for _, n := range r.size.events {
			if err := r.measureFloods(ctx, n); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *runner) measureFloods(ctx context.Context, n int) (err error) {
	s, err := r.start(ctx, systemConfig{name: "events", defaults: true, requests: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop(ctx)) }()

	r.say("events: sending %d tickets that will be cancelled", n)
	if err := r.produceFlood(ctx, s, soldTickets, n); err != nil {
		return err
	}
	if err := awaitFlood(ctx, "the tickets are sent", func() (bool, error) { return s.stored() >= n, nil }); err != nil {
		return err
	}
	if _, err := r.send(ctx, s, "warm", warmUp); err != nil {
		return err
	}
	for i, flood := range eventFloods {
		tickets, err := drawTicketsAt(r.cfg.Seed, fmt.Sprint("events", i), ticketsBehindEvents, rateBehindEvents)
		if err != nil {
			return err
		}
		if err := s.book(ctx, tickets); err != nil {
			return err
		}
		if err := r.awaitReported(ctx, s); err != nil {
			return err
		}
		if err := r.measureFlood(ctx, s, flood, n, tickets); err != nil {
			return fmt.Errorf("%d %s: %w", n, flood.kind, err)
		}
	}
	return s.checkFloods(ctx, n)
}

func (r *runner) measureFlood(ctx context.Context, s *system, flood floodOf, n int, tickets schedule) error {
	began := time.Now()
	if err := r.produceFlood(ctx, s, flood, n); err != nil {
		return err
	}
	confirming := time.Now()
	run, err := s.confirm(ctx, tickets)
	if err != nil {
		return err
	}
	if err := r.awaitConsumed(ctx, s.Topics.Events); err != nil {
		return err
	}
	perSecond := float64(n) / time.Since(began).Seconds()
	for _, t := range tickets {
		err := awaitFlood(ctx, "bookingd reports the tickets", func() (bool, error) {
			status, err := s.Bookings.ReportedStatus(ctx, t.Op.booking)
			return status == "sent", err
		})
		if err != nil {
			return err
		}
	}
	reported := time.Since(confirming)
	latencies, err := s.latencies(ctx, run, eventsTimeout)
	if err != nil {
		return err
	}

	out := r.result.eventFlood(flood.kind, n)
	if out == nil {
		out = &eventFlood{Kind: flood.kind, Events: n}
		r.result.Events = append(r.result.Events, out)
	}
	out.Tickets = append(out.Tickets, latencies)
	out.PerSecond = append(out.PerSecond, perSecond)
	out.ReportedMillis = append(out.ReportedMillis, float64(reported.Milliseconds()))
	r.say("events: behind %d %s, p95 %s", n, flood.kind, Repeats{latencies}.P95().Millis())
	return nil
}

func (r *runner) produceFlood(ctx context.Context, s *system, flood floodOf, n int) error {
	records := make([]*kgo.Record, n)
	for i := range records {
		booking := fmt.Sprintf("%s-%d", flood.group, i)
		value, err := json.Marshal(flood.event(booking))
		if err != nil {
			return err
		}
		records[i] = &kgo.Record{Topic: s.Topics.Events, Key: []byte(booking), Value: value}
	}
	producer, err := kgo.NewClient(kgo.SeedBrokers(r.stack.Kafka().Brokers()...))
	if err != nil {
		return err
	}
	defer producer.Close()
	return producer.ProduceSync(ctx, records...).FirstErr()
}

// awaitReported returns when bookingd has stored every outcome so far.
func (r *runner) awaitReported(ctx context.Context, s *system) error {
	err := awaitFlood(ctx, "the outcomes are published", func() (bool, error) {
		left, err := s.Tables.Unreported(ctx)
		return left == 0, err
	})
	if err != nil {
		return err
	}
	return r.awaitConsumed(ctx, s.Topics.Mail)
}

func (r *runner) awaitConsumed(ctx context.Context, topic string) error {
	return awaitFlood(ctx, "topic "+topic+" is consumed", func() (bool, error) {
		lag, _, err := faults.GroupLag(ctx, r.stack.Kafka().Brokers(), topic)
		return lag == 0, err
	})
}

// awaitFlood is [await] with an error at its timeout.
func awaitFlood(ctx context.Context, what string, done func() (bool, error)) error {
	isDone := false
	err := await(ctx, 2*pollEvery, eventsTimeout, func() (_ bool, err error) {
		isDone, err = done()
		return isDone, err
	})
	if err == nil && !isDone {
		return fmt.Errorf("not within %s: %s", eventsTimeout, what)
	}
	return err
}

// checkFloods fails unless the events were carried out: parking them could be faster.
func (s *system) checkFloods(ctx context.Context, n int) error {
	databases := s.Databases()
	var cancelled int
	if err := ask(ctx, databases[len(databases)-1].URL, `SELECT count(*) FROM notifications WHERE status = 'CANCELLED'`, &cancelled); err != nil {
		return err
	}
	if cancelled != 2*n {
		return fmt.Errorf("%d rows are cancelled, but there were %d unknown bookings and as many reminders", cancelled, n)
	}
	return nil
}

// eventFlood returns nil if that flood was not measured.
func (r *Result) eventFlood(kind string, n int) *eventFlood {
	i := slices.IndexFunc(r.Events, func(f *eventFlood) bool { return f.Kind == kind && f.Events == n })
	if i < 0 {
		return nil
	}
	return r.Events[i]
}

// overLateConfirmations divides the p95 behind a flood by that behind as many late confirmations.
func (r *Result) overLateConfirmations(f *eventFlood) Spread {
	baseline := r.eventFlood(lateConfirmations, f.Events)
	if baseline == nil {
		return spreadOf()
	}
	return ratio(f.Tickets.Pooled(), baseline.Tickets.Pooled(), 0.95)
}
