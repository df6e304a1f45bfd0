package targets

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/harness/evidence"
	"mailproof/harness/infra"
	"mailproof/harness/overdue"
)

// ReportedStatus is what the booking service says about the email of a booking:
// pending, sent, failed, cancelled, too-late; "" of a booking that was never
// confirmed.
func (p *Pipeline) ReportedStatus(ctx context.Context, booking string) (string, error) {
	var body statusOfBooking
	err := p.bookings.get(ctx, "/bookings/"+booking, &body)
	return body.Mail.Status, err
}

type statusOfBooking struct {
	Generation int
	Mail, SMS  struct{ Status string }
}

// reportedStatus returns the status of each channel that the booking asked for, by the key of its
// latest generation.
func (p *Pipeline) reportedStatus(ctx context.Context, booking string) (map[string]string, error) {
	var body statusOfBooking
	if err := p.bookings.get(ctx, "/bookings/"+booking, &body); err != nil {
		return nil, err
	}
	all := map[string]string{}
	key := ticketKey(booking, body.Generation)
	c := p.channelsOf(booking)
	if !c.noEmail {
		all[key] = body.Mail.Status
	}
	if c.phone != "" {
		all[key+smsSuffix] = body.SMS.Status
	}
	return all, nil
}

const unreportedSQL = `SELECT count(*) FROM outbox WHERE published_at IS NULL AND dead_at IS NULL`

// Unreported is how many events about emails the mail service has not published.
func (p *Pipeline) Unreported(ctx context.Context) (int, error) {
	n, err := query(ctx, p.dbs[notifyDB], "unpublished mail events", unreportedSQL, pgx.RowTo[int])
	if err != nil {
		return 0, err
	}
	return n[0], nil
}

// Counted is the value of one metric of a process, by its name and labels as
// they are printed; 0 where it has not been counted yet.
func (p *Pipeline) Counted(ctx context.Context, process, metric string) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.Addr(process)+"/metrics", http.NoBody)
	if err != nil {
		return 0, fmt.Errorf("metrics of %s: %w", process, err)
	}
	wait := overdue.Begin(overdue.Response)
	resp, err := p.bookings.http.Do(req)
	if err != nil {
		return 0, wait.Ended(ctx, fmt.Errorf("metrics of %s: %w", process, err))
	}
	defer func() { _ = resp.Body.Close() }() // only read
	in := bufio.NewScanner(resp.Body)
	for in.Scan() {
		if value, ok := strings.CutPrefix(in.Text(), metric+" "); ok {
			return strconv.ParseFloat(value, 64)
		}
	}
	return 0, in.Err()
}

const (
	eventSQL = `
SELECT payload::text FROM outbox WHERE key = $1 AND event_type = $2 AND (payload->>'generation')::int = $3`
	unpublishedSQL = `SELECT id FROM outbox WHERE key = $1 AND published_at IS NULL`
)

// RepeatCancel waits until the booking's events are published, then produces the cancellation
// of that generation again. So does a relay that died before marking it as published.
func (p *Pipeline) RepeatCancel(ctx context.Context, booking string, generation int) error {
	if err := p.awaitPublished(ctx, booking); err != nil {
		return err
	}
	body, err := p.event(ctx, booking, eventCancelled, generation)
	if err != nil {
		return err
	}
	return p.produce(ctx, booking, body)
}

// RepeatConfirm puts the booking's first confirmation on the topic once more, as
// soon as it is published: byte for byte, or as an event of another id.
func (p *Pipeline) RepeatConfirm(ctx context.Context, booking string, foreign bool) error {
	if err := p.awaitPublished(ctx, booking); err != nil {
		return err
	}
	body, err := p.event(ctx, booking, eventConfirmed, 1)
	if err != nil {
		return err
	}
	if foreign {
		body, err = withNewEventID(body)
		if err != nil {
			return fmt.Errorf("event of %s: %w", booking, err)
		}
	}
	return p.produce(ctx, booking, body)
}

// withNewEventID returns the same event, as another producer would write it.
func withNewEventID(body []byte) ([]byte, error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(body, &fields); err != nil {
		return nil, err
	}
	fields["event_id"] = json.RawMessage(strconv.Quote(uuid.New().String()))
	return json.Marshal(fields)
}

// event is the one of that type and generation that the booking's outbox holds.
func (p *Pipeline) event(ctx context.Context, booking, eventType string, generation int) ([]byte, error) {
	bodies, err := query(ctx, p.dbs[bookingDB], eventType+" of "+booking, eventSQL, pgx.RowTo[string], booking, eventType, generation)
	if err != nil {
		return nil, err
	}
	if len(bodies) != 1 {
		return nil, fmt.Errorf("booking %s has %d events %s of generation %d", booking, len(bodies), eventType, generation)
	}
	return []byte(bodies[0]), nil
}

// CancelOvertakes produces a cancellation before the booking's first event, as a relay that
// does not keep the order could (TRAP-2-7, LAB-TOMB).
func (p *Pipeline) CancelOvertakes(ctx context.Context, booking, recipient string) error {
	body, err := earlyCancellation(booking, recipient)
	if err != nil {
		return fmt.Errorf("cancellation of %s: %w", booking, err)
	}
	return p.produce(ctx, booking, body)
}

func earlyCancellation(booking, recipient string) ([]byte, error) {
	id := uuid.NewV7()
	e := bookingEvent{
		EventID: id.String(), EventType: eventCancelled, Version: 1, OccurredAt: time.Now(),
		BookingID: booking, Generation: 1, DedupeKey: ticketKey(booking, 1),
	}
	e.Data.Recipient = recipient
	return json.Marshal(e)
}

// produce as the relay does: records of a booking come to one partition.
func (p *Pipeline) produce(ctx context.Context, booking string, body []byte) error {
	producer, err := p.producer.get(p.cfg.Stack.Kafka().Brokers())
	if err != nil {
		return fmt.Errorf("produce for %s: %w", booking, err)
	}
	record := &kgo.Record{
		Topic: p.topic, Key: []byte(booking), Value: body,
		Headers: []kgo.RecordHeader{{Key: evidence.HeaderProducer, Value: []byte("customer")}},
	}
	if err := producer.ProduceSync(ctx, record).FirstErr(); err != nil {
		return fmt.Errorf("produce for %s: %w", booking, err)
	}
	return nil
}

// awaitPublished returns when no event of the booking waits in the outbox.
func (p *Pipeline) awaitPublished(ctx context.Context, booking string) error {
	wait := overdue.Begin(overdue.Response)
	err := infra.Until(ctx, 50*time.Millisecond, func() (bool, error) {
		left, err := query(ctx, p.dbs[bookingDB], "events of "+booking, unpublishedSQL, pgx.RowTo[int64], booking)
		if err != nil || len(left) == 0 {
			return true, err
		}
		return false, fmt.Errorf("%d events of booking %s are not published", len(left), booking)
	})
	return wait.Ended(ctx, err)
}

// adminTimeout limits a request to the admin API. A replay answers only after it has queued all its emails.
const adminTimeout = 2 * time.Minute

// DeadCount is how many dead emails the mail service lists, at most 1000.
func (p *Pipeline) DeadCount(ctx context.Context) (int, error) {
	var list []struct{}
	err := p.admin(ctx, http.MethodGet, "/admin/dlq?limit=1000", nil, &list)
	return len(list), err
}

const deadSQL = `SELECT count(*) FROM notifications WHERE status = 'DEAD'`

// Dead is how many dead letters there must be: one of each email that is DEAD, and one of each
// malformed message.
func (p *Pipeline) Dead(ctx context.Context) (int, error) {
	n, err := query(ctx, p.dbs[notifyDB], "dead emails", deadSQL, pgx.RowTo[int])
	if err != nil {
		return 0, err
	}
	return n[0] + int(p.malformed.Load()), nil
}

// ReplayReport is what a replay did, by emails and by dead letters.
type ReplayReport struct {
	Matched     int `json:"matched"`
	Replayed    int `json:"replayed"`
	Refused     int `json:"refused"`
	DeadLetters struct {
		Removed int `json:"removed"`
	} `json:"dead_letters"`
}

// ReplayDead gives every dead email more attempts, at so many emails per second (0:
// as fast as it goes).
func (p *Pipeline) ReplayDead(ctx context.Context, attempts int, rate float64) (ReplayReport, error) {
	var r ReplayReport
	err := p.admin(ctx, http.MethodPost, "/admin/dlq/replay", map[string]any{
		"all": true, "attempts": attempts, "rate": rate, "actor": "mailproof", "why": "the server works again",
	}, &r)
	return r, err
}

func (p *Pipeline) admin(ctx context.Context, method, path string, body, into any) error {
	return p.adminOf(ctx, "notifyd-1", method, path, body, into)
}

func (p *Pipeline) adminOf(ctx context.Context, process, method, path string, body, into any) error {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	wait := overdue.Begin(overdue.Response)
	// Without the customers' client, whose requests end sooner.
	if err := CallJSON(ctx, streaming(), method, "http://"+p.Addr(process)+path, nil, body, into); err != nil {
		return wait.Ended(ctx, fmt.Errorf("no result from %s: %w", process, err))
	}
	return nil
}
