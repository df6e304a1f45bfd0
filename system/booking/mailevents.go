package booking

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/internal/sleep"
	"mailproof/system/contract"
	"mailproof/system/delivery/parked"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/kafka"
	"mailproof/system/platform/observe"
	"mailproof/system/platform/retry"
)

// Crash points between read, written and committed offsets.
const (
	fpPolled    = "mailevents.after-poll"
	fpWritten   = "mailevents.after-write"
	fpCommitted = "mailevents.after-commit"
)

type MailEventsConfig struct {
	Brokers []string
	// KafkaOpts of the clients: TLS and login.
	KafkaOpts []kgo.Opt
	Topic     string
	Group     string
	// Instance names this process in Kafka's tools.
	Instance string
	Mails    Mails
	Log      *slog.Logger
	// Timeout of one write.
	Timeout time.Duration
	// SessionTimeout: a process that is silent for longer loses its partitions.
	// 0 means Kafka's own default of 45 s.
	SessionTimeout time.Duration
}

// MailEvents consumes the events of the mail service. It commits offsets after the events are
// stored; events that are read again after a crash change nothing. An event that is malformed, or
// that fails while others succeed, is parked with an alert in the log. Its email keeps its reported
// status, and the partition continues (A2-12).
type MailEvents struct {
	cfg      MailEventsConfig
	consumer *kafka.Consumer
	consumed *prometheus.CounterVec
	lag      *prometheus.GaugeVec
}

// NewMailEvents returns a consumer and registers its metrics.
func NewMailEvents(cfg MailEventsConfig, reg prometheus.Registerer) *MailEvents {
	m := &MailEvents{cfg: cfg, consumed: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "booking_mail_events_total", Help: "Mail events by result: noted, parked.",
	}, []string{"result"})}
	m.lag = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "booking_mail_events_lag", Help: "Mail events that this group has not committed; absent while Kafka is unavailable.",
	}, []string{"partition"})
	m.consumer = kafka.NewConsumer(kafka.Config{
		Brokers: cfg.Brokers, KafkaOpts: cfg.KafkaOpts, Topic: cfg.Topic, Group: cfg.Group, Member: "bookingd-" + cfg.Instance,
		MemberVariable: "BOOKINGD_INSTANCE",
		SessionTimeout: cfg.SessionTimeout, Committed: func() { failpoint.At(fpCommitted) },
		Handler: kafka.Handler{Handle: m.handleRecords, Works: m.works, Park: m.park},
		Retry:   retry.Retrier{Backoff: retry.Default(), Log: cfg.Log}, Log: cfg.Log, Ping: m.ping,
	})
	reg.MustRegister(m.consumed, m.lag, observe.Busy("booking_mail_events_batch_seconds", m.consumer.Busy))
	return m
}

// WatchLag updates the lag metric until ctx ends.
func (m *MailEvents) WatchLag(ctx context.Context) {
	lag := observe.Lag{
		Brokers: m.cfg.Brokers, KafkaOpts: m.cfg.KafkaOpts, Group: m.cfg.Group, Topic: m.cfg.Topic, ClientID: "bookingd-" + m.cfg.Instance + "-lag",
	}
	defer lag.Close()
	for {
		m.askLag(ctx, &lag)
		if !sleep.For(ctx, lagEvery) {
			return
		}
	}
}

func (m *MailEvents) askLag(ctx context.Context, lag *observe.Lag) {
	ctx, cancel := context.WithTimeout(ctx, lagEvery)
	defer cancel()
	behind, err := lag.Ask(ctx)
	if err != nil {
		m.lag.Reset()
		return
	}
	for _, p := range behind {
		m.lag.WithLabelValues(strconv.Itoa(int(p.Partition))).Set(float64(p.Lag))
	}
}

const lagEvery = 5 * time.Second

// Run consumes until ctx ends. It waits for a topic that does not exist yet.
func (m *MailEvents) Run(ctx context.Context) error { return m.consumer.Run(ctx) }

func (m *MailEvents) handleRecords(ctx context.Context, records []*kgo.Record) error {
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Timeout)
	defer cancel()
	failpoint.At(fpPolled)
	events, err := m.decode(ctx, records)
	if err != nil {
		return err
	}
	if len(events) > 0 {
		if err := m.cfg.Mails.Save(ctx, events); err != nil {
			return err
		}
		m.consumed.WithLabelValues("noted").Add(float64(len(events)))
		m.note(ctx, events)
	}
	failpoint.At(fpWritten)
	return nil
}

func (m *MailEvents) ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Timeout)
	defer cancel()
	return m.cfg.Mails.Pool.Ping(ctx)
}

// works tests the database: it stores a dummy event and rolls back.
func (m *MailEvents) works(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Timeout)
	defer cancel()
	return parked.Works(ctx, m.cfg.Mails.Pool, func(tx pgx.Tx) error {
		dummy := contract.MailEvent{DedupeKey: "works:" + uuid.New().String(), Generation: 1, EventType: contract.EmailSent, Version: 1, OccurredAt: time.Now()}
		_, err := tx.Exec(ctx, saveMailSQL, saveMailArgs(dummy)...)
		return err
	})
}

func (m *MailEvents) park(ctx context.Context, r *kgo.Record, reason string) error {
	reason = strings.ReplaceAll(strings.ToValidUTF8(reason, "\uFFFD"), "\x00", "\uFFFD")
	if err := parked.Park(ctx, m.cfg.Mails.Pool, parked.Of(r, reason)); err != nil {
		return err
	}
	m.consumed.WithLabelValues("parked").Inc()
	m.cfg.Log.ErrorContext(ctx, "mail event parked, list it with bookingd parked list", "alert", "parked_mail_event",
		"topic", r.Topic, "partition", r.Partition, "offset", r.Offset, "error", reason)
	return nil
}

// ParkedOperator decides about parked mail events.
func (m Mails) ParkedOperator() parked.Operator {
	return parked.Operator{
		DB:    m.Pool,
		Check: func(body []byte) error { _, err := contract.DecodeMailEvent(body); return err },
		Handle: func(ctx context.Context, r *kgo.Record) error {
			e, err := contract.DecodeMailEvent(r.Value)
			if err != nil {
				return err
			}
			return m.Save(ctx, []contract.MailEvent{e})
		},
	}
}

// note logs the stored events (OB-13).
func (m *MailEvents) note(ctx context.Context, events []contract.MailEvent) {
	for _, e := range events {
		m.cfg.Log.InfoContext(ctx, "mail event", "dedupe_key", e.DedupeKey, "event_id", e.EventID, "event_type", string(e.EventType),
			"attempts", e.Attempts, "provider_id", e.ProviderID)
	}
}

// decode returns the events of records, and parks the others.
func (m *MailEvents) decode(ctx context.Context, records []*kgo.Record) ([]contract.MailEvent, error) {
	events := make([]contract.MailEvent, 0, len(records))
	for _, r := range records {
		e, err := contract.DecodeMailEvent(r.Value)
		if err == nil {
			events = append(events, e)
			continue
		}
		if err := m.park(ctx, r, err.Error()); err != nil {
			return nil, err
		}
	}
	return events, nil
}
