package targets

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"uuid"

	"github.com/jackc/pgx/v5"
	amqp091 "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/harness/evidence"
)

// What follows puts the system into states that it rarely reaches by itself:
// lost wake-up messages, events that cannot be decoded or published.

const statesSQL = `SELECT dedupe_key, lower(status) FROM notifications`

// States is the state of each email's row, in the words of package evidence.
func (p *Pipeline) States(ctx context.Context) (map[string]string, error) {
	type row struct{ Key, State string }
	rows, err := query(ctx, p.dbs[notifyDB], "states of the emails", statesSQL, pgx.RowToStructByPos[row])
	if err != nil {
		return nil, err
	}
	states := make(map[string]string, len(rows))
	for _, r := range rows {
		states[r.Key] = r.State
	}
	return states, nil
}

// PurgeRetryQueues empties the tickets' retry queues, as somebody who purges the
// wrong queue does, and returns how many wake-up messages were lost.
func (p *Pipeline) PurgeRetryQueues(context.Context) (int, error) {
	conn, ch, err := p.channel()
	if err != nil {
		return 0, fmt.Errorf("purge retry queues: %w", err)
	}
	defer func() { _ = conn.Close() }() // each purge was answered
	lost := 0
	for _, d := range p.cfg.RetryDelays {
		n, err := ch.QueuePurge(retryQueue("ticket", d), false)
		if err != nil {
			return lost, fmt.Errorf("purge retry queues: %w", err)
		}
		lost += n
	}
	return lost, nil
}

const expireSQL = `UPDATE notifications SET expires_at = clock_timestamp() WHERE dedupe_key = ANY($1) AND status = 'FAILED'`

// ExpireNow sets the expiry of emails that wait for their next attempt to now, and
// returns how many it found waiting.
func (p *Pipeline) ExpireNow(ctx context.Context, keys []string) (int, error) {
	n, err := p.exec(ctx, notifyDB, expireSQL, keys)
	if err != nil {
		return 0, fmt.Errorf("expire emails: %w", err)
	}
	return n, nil
}

func (p *Pipeline) exec(ctx context.Context, service, sql string, args ...any) (int, error) {
	tag, err := p.dbs[service].Exec(ctx, sql, args...)
	return int(tag.RowsAffected()), err
}

// ProduceMalformedEvent puts a record that cannot be decoded on the events' topic.
func (p *Pipeline) ProduceMalformedEvent(ctx context.Context, key, value string) error {
	return p.ProduceRecord(ctx, p.topic, key, value)
}

// malformed marks the records of [Pipeline.ProduceRecord].
const malformed = "malformed"

// ProduceRecord puts a record that no service writes on a topic.
func (p *Pipeline) ProduceRecord(ctx context.Context, topic, key, value string) error {
	producer, err := kgo.NewClient(kgo.SeedBrokers(p.cfg.Stack.Kafka().Brokers()...))
	if err != nil {
		return fmt.Errorf("produce a malformed record: %w", err)
	}
	defer producer.Close()
	record := &kgo.Record{
		Topic: topic, Key: []byte(key), Value: []byte(value),
		Headers: []kgo.RecordHeader{{Key: evidence.HeaderProducer, Value: []byte(malformed)}},
	}
	if err := producer.ProduceSync(ctx, record).FirstErr(); err != nil {
		return fmt.Errorf("produce a malformed record: %w", err)
	}
	return nil
}

// PublishMalformed publishes a message that no service writes, to one queue after the other: the lanes,
// their retry queues, the dead-letter queue. Each must end as a dead letter.
func (p *Pipeline) PublishMalformed(ctx context.Context, m amqp091.Publishing) error {
	type address struct{ exchange, key string }
	var all []address
	for _, lane := range []string{"ticket", "marketing"} {
		key := emailRoutingKey(lane)
		all = append(all, address{exchangeMain, key}, address{exchangeDLQ, key})
		for _, d := range p.cfg.RetryDelays {
			all = append(all, address{retryExchange(lane, d), key})
		}
	}
	conn, ch, err := p.channel()
	if err != nil {
		return fmt.Errorf("publish a malformed message: %w", err)
	}
	defer func() { _ = conn.Close() }() // the message was confirmed
	if err := ch.Confirm(false); err != nil {
		return fmt.Errorf("publish a malformed message: %w", err)
	}
	to := all[int(p.malformed.Add(1))%len(all)]
	confirm, err := ch.PublishWithDeferredConfirmWithContext(ctx, to.exchange, to.key, false, false, m)
	if err != nil {
		return fmt.Errorf("publish a malformed message: %w", err)
	}
	if ok, err := confirm.WaitContext(ctx); err != nil || !ok {
		return fmt.Errorf("publish a malformed message: confirmed %t: %w", ok, err)
	}
	return nil
}

const parkedLikeSQL = `
SELECT (SELECT count(*) FROM parked_events WHERE body = $1),
       (SELECT count(*) FROM alerts a JOIN parked_events e
        ON a.kind = 'event-parked' AND a.dedupe_key = e.topic || '/' || e.partition || '/' || e."offset"
        WHERE e.body = $1)`

// ParkedLike returns the number of parked events with that body, and of their alerts.
func (p *Pipeline) ParkedLike(ctx context.Context, value string) (parked, alerts int, err error) {
	type counts struct{ Parked, Alerts int }
	rows, err := query(ctx, p.dbs[notifyDB], "parked events", parkedLikeSQL, pgx.RowToStructByPos[counts], []byte(value))
	if err != nil {
		return 0, 0, err
	}
	return rows[0].Parked, rows[0].Alerts, nil
}

// insertBrokenSQL has a topic name that no broker takes.
const insertBrokenSQL = `
INSERT INTO outbox (event_id, topic, key, event_type, payload) VALUES ($1, 'no topic!', $2, 'BookingConfirmed', $3)
ON CONFLICT (event_id) DO NOTHING`

// WriteRefusedEvent writes an event that the broker always rejects into the outbox. It does not
// notify the relay.
func (p *Pipeline) WriteRefusedEvent(ctx context.Context, name string) error {
	payload, err := json.Marshal(map[string]string{"dedupe_key": name})
	if err != nil {
		return fmt.Errorf("write a refused event: %w", err)
	}
	digest := sha256.Sum256([]byte(name))
	id := uuid.UUID(digest[:16]) // a repetition after a lost answer writes no second event
	if _, err := p.exec(ctx, bookingDB, insertBrokenSQL, id, name, payload); err != nil {
		return fmt.Errorf("write a refused event: %w", err)
	}
	return nil
}

const deadEventSQL = `
SELECT count(*) FROM outbox WHERE payload->>'dedupe_key' = $1 AND dead_at IS NOT NULL AND alerted_at IS NOT NULL`

// DeadEvent reports whether the event is dead and its alert is recorded.
func (p *Pipeline) DeadEvent(ctx context.Context, name string) (bool, error) {
	n, err := query(ctx, p.dbs[bookingDB], "dead event", deadEventSQL, pgx.RowTo[int], name)
	return err == nil && n[0] == 1, err
}

// ReplayOne asks a process to give one dead email more attempts.
func (p *Pipeline) ReplayOne(ctx context.Context, process, key string, attempts int) (ReplayReport, error) {
	var r ReplayReport
	err := p.adminOf(ctx, process, http.MethodPost, "/admin/dlq/replay", map[string]any{
		"key": key, "attempts": attempts, "actor": "mailproof", "why": "the server works again",
	}, &r)
	return r, err
}

// DiscardOne asks a process to discard one dead email.
func (p *Pipeline) DiscardOne(ctx context.Context, process, key string) error {
	var r struct{}
	return p.adminOf(ctx, process, http.MethodPost, "/admin/dlq/discard", map[string]any{
		"key": key, "actor": "mailproof", "why": "nobody wants it",
	}, &r)
}

// Command runs a command of bookingd or notifyd in the environment of that service.
func (p *Pipeline) Command(ctx context.Context, service string, args ...string) ([]byte, error) {
	i := slices.IndexFunc(p.programs, func(prog *program) bool { return prog.name == service+"-1" })
	if i < 0 {
		return nil, fmt.Errorf("no service is called %q", service)
	}
	command := p.programs[i].command
	command.Args = args
	return p.programs[i].run(ctx, p.cfg.LogDir, command)
}
