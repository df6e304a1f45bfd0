package notifyd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/intake/bridge"
	"mailproof/system/render"
	"mailproof/system/watch/outage"
)

// bridged is a service with all that its bridge needs, on a database of its own.
type bridged struct {
	*operated
	ctx        context.Context
	logged     *bytes.Buffer
	statements *statementCounter
}

func newBridged(t *testing.T) bridged {
	t.Helper()
	s := bridged{operated: newOperated(t), ctx: t.Context(), logged: &bytes.Buffer{}, statements: &statementCounter{}}
	config := s.pool.Config()
	config.MaxConns = 8
	config.ConnConfig.Tracer = s.statements
	config.ConnConfig.RuntimeParams["synchronous_commit"] = "off"
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)

	folder := t.TempDir()
	text := `{{define "subject"}}Code{{end}}{{define "body"}}{{.code}}{{end}}`
	require.NoError(t, os.WriteFile(filepath.Join(folder, "code.en.txt"), []byte(text), 0o600))
	templates, err := render.LoadTemplates(folder)
	require.NoError(t, err)

	s.pool = pool
	s.bridgePool = pool
	s.cfg.TwilioURL = "http://127.0.0.1:1" // never called
	s.cfg.StatementTimeout = time.Hour
	s.store = delivery.New(pool, delivery.Config{
		MaxAttempts: 4, Lease: time.Hour, RetryDelays: []time.Duration{time.Hour}, Events: "mail.events", RequestEvents: "request.events",
		Policies: map[contract.MailType]delivery.Policy{contract.TicketConfirmation: delivery.AtLeastOnce},
	})
	s.alerts = alerts.New((&outage.Watch{DB: pool}).Filter(s.store.Incidents()), s.log, s.metrics, "")
	s.log = slog.New(slog.NewTextHandler(s.logged, &slog.HandlerOptions{ReplaceAttr: withoutTime}))
	s.templates = templates
	return s
}

func withoutTime(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey {
		return slog.Attr{}
	}
	return a
}

// poll does with a batch what the consumer does, but repeats nothing that fails.
func (s bridged) poll(records ...*kgo.Record) error {
	if err := s.intake().holdCancelled(s.ctx, records); err != nil {
		return err
	}
	cfg := s.intake().bridgeConfig(s.pool, s.store, s.intake().requests)
	cfg.MarkWaiting = nil // this bridge has no later batch, and the rows show what it has published
	b := bridge.New(cfg)
	if err := b.Handle(s.ctx, records); err != nil {
		return err
	}
	return b.Finish(s.ctx)
}

func (s bridged) texts(t require.TestingT, sql string) []string {
	rows, _ := s.pool.Query(s.ctx, sql)
	texts, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(t, err)
	return texts
}

// statementCounter also counts each statement of a pipeline.
type statementCounter struct{ atomic.Int64 }

func (c *statementCounter) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	c.Add(1)
	return ctx
}

func (c *statementCounter) TraceBatchStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceBatchStartData) context.Context {
	c.Add(int64(data.Batch.Len()))
	return ctx
}

func (*statementCounter) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData)     {}
func (*statementCounter) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}
func (*statementCounter) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData)     {}

var (
	nextWeek   = time.Now().Add(7 * 24 * time.Hour)
	lastWeek   = time.Now().Add(-7 * 24 * time.Hour)
	lastOffset atomic.Int64
)

func recordsOf(t require.TestingT, events ...any) (records []*kgo.Record) {
	for _, event := range events {
		value, err := json.Marshal(event)
		require.NoError(t, err)
		records = append(records, &kgo.Record{Topic: "booking.events", Offset: lastOffset.Add(1), Value: value})
	}
	return records
}

func bookingEvent(kind contract.EventType, booking string, generation int, channels ...contract.Channel) contract.Event {
	return contract.Event{
		EventID: fmt.Sprintf("%s-%s-%d", kind, booking, generation), EventType: kind, Version: 1, OccurredAt: time.Now(),
		BookingID: booking, Generation: generation, DedupeKey: contract.TicketKey(booking, generation), Channels: channels,
		Data: contract.EventData{Recipient: "anna@example.test", Phone: "+99910000001"},
	}
}

func requestEvent(key, booking string) contract.RequestEvent {
	return contract.RequestEvent{EventType: contract.NotificationRequested, Version: 1, Notification: contract.Request{
		Key: key, To: "anna@example.test", Template: "code", Data: `{"code":"1"}`, BookingID: booking,
		Attachments: []contract.Attachment{{Filename: "a.txt", Content: []byte(key)}, {Filename: "b.txt", Content: []byte("b")}},
	}}
}

func requestCancellation(key string) contract.RequestEvent {
	return contract.RequestEvent{EventType: contract.NotificationCancelled, Version: 1, Notification: contract.Request{Key: key}}
}
