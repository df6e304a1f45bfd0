// Package bridge carries events from Kafka to the row store and RabbitMQ.
//
// For each batch the order is: hold what it cancels → apply the cancellations → insert the rows → publish
// their wake-up messages (confirmed and mandatory) → mark the rows of earlier batches as published, if they still
// wait → commit the offsets. After a crash between two steps the batch is read again: the
// insert finds the rows, and only unmarked rows are published again (M6-18, A2-10,
// TRAP-M6-7, TRAP-2-1). It guarantees:
//
//   - An offset is committed only when everything before it in its partition is
//     in the table and, where it asks for an email, confirmed by RabbitMQ.
//   - While Postgres or RabbitMQ is unavailable nothing is skipped and nothing is
//     committed.
//   - An event that is malformed, or that fails while others succeed (see
//     [kafka.Handler]), is parked with its reason and an alert; the partition goes on
//     (A2-12, TRAP-2-5, TRAP-2-6).
//   - Nothing that a cancellation names is claimed once its batch has begun, also if the
//     cancellation then fails, waits for a lock or is parked (package holds).
//   - The events of rows that stay locked are retried and parked together.
//   - An event that asks for an email and is older than a bound leaves an EXPIRED
//     row and an alert instead of an email (A2-13, CASE-3). Cancellations are never
//     stale.
//   - An event that occurred before its recipient was erased leaves a CANCELLED row without the recipient.
//   - A ticket has one row for each of its channels. Without a sender of SMS the event is parked, and its
//     email is sent.
//
// A batch takes a fixed number of statements, whatever its events are, because the tickets behind it wait
// meanwhile. Only failures, and different events for one key, add more.
//
// It must not import package provider: only workers send.
package bridge

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/contract"
	"mailproof/system/contract/address"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/holds"
	"mailproof/system/delivery/parked"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/logging"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
)

// Crash points between two steps.
const (
	fpAfterPoll    = "bridge.after-poll"
	fpAfterPark    = "bridge.after-park"
	fpAfterRows    = "bridge.after-rows"
	fpAfterInsert  = "bridge.after-insert"
	fpAfterCancel  = "bridge.after-cancel"
	fpAfterPublish = "bridge.after-publish"
	fpAfterMark    = "bridge.after-stamp"
	fpAfterCommit  = "bridge.after-commit"
)

// Store is what the bridge needs of the row store.
type Store interface {
	// Now returns the database's time. The clock of this machine may be wrong.
	Now(ctx context.Context) (time.Time, error)
	Insert(ctx context.Context, rows []delivery.NewRow) ([]delivery.Inserted, error)
	Cancel(ctx context.Context, c delivery.CancelRequest) (delivery.Cancelling, error)
	MarkPublished(ctx context.Context, ids []uuid.UUID) error
}

// Parker stores events that are put aside. Parking the same one again changes nothing.
type Parker interface {
	Park(ctx context.Context, events ...parked.Event) error
}

type Alerts interface {
	Raise(ctx context.Context, a ...alerts.Alert) error
}

type Config struct {
	Store    Store
	Parker   Parker
	Alerts   Alerts
	Messages wakeup.Publisher
	Retry    retry.Retrier
	Metrics  *metrics.Set
	Log      *slog.Logger
	// Timeout limits one database call: a server that was stopped keeps its connections
	// open and never answers.
	Timeout time.Duration
	// StaleAfter is the age from which an event is too old for its email.
	StaleAfter time.Duration
	// Requests is nil where such events are parked.
	Requests Requests
	// InsertSMS is [delivery.Intake.InsertUnlessCancelled], because an earlier release leaves no tombstone for
	// an SMS. It is nil where no SMS are sent.
	InsertSMS func(context.Context, []delivery.NewRow) ([]delivery.Inserted, error)
	// MarkWaiting is [delivery.Intake.MarkWaiting]. If it is nil, each batch marks its own rows through Store.
	MarkWaiting func(ctx context.Context, ids []uuid.UUID) error
	// CancelEach is [delivery.Intake.CancelEach]. If it is nil, each cancellation is a call of Store.
	CancelEach func(context.Context, []delivery.CancelRequest) ([]delivery.Cancelling, error)
	// ApplyEach is Requests.Apply for a batch. It returns, for each event, nil or the reason to park it.
	// If it is nil, each event is a call of Requests.
	ApplyEach func(ctx context.Context, events []contract.RequestEvent, staleAfter time.Duration) ([]error, error)
}

// Bridge processes batches, one after the other.
type Bridge struct {
	cfg Config
	// messages are the wake-up messages of the present batch by the id of their row.
	messages map[uuid.UUID]amqp.Message
	unmarked unmarked
	// clock is what the database answered at askedAt.
	clock, askedAt time.Time
	locks          locks
}

func New(cfg Config) *Bridge {
	return &Bridge{cfg: cfg, messages: map[uuid.UUID]amqp.Message{}, locks: locks{waiting: map[*kgo.Record]bool{}}}
}

// batch holds the records of one poll by what they ask for. Their order does not matter, also when a
// booking was reopened, because a cancellation changes only its own generation and older ones.
type batch struct {
	parked   []parking
	mails    []mailEvent
	texts    []mailEvent
	requests []requestEvent
	cancels  []cancelEvent
}

type mailEvent struct {
	record *kgo.Record
	row    delivery.NewRow
}

// Handle stores what the records ask for. [kafka.Handler] then calls [Bridge.Finish], which
// publishes the wake-up messages. Handle may be repeated.
func (b *Bridge) Handle(ctx context.Context, records []*kgo.Record) error {
	failpoint.At(fpAfterPoll)
	ctx = b.locks.limitWait(ctx)
	now, err := b.now(ctx)
	if err != nil {
		return err
	}
	batch := b.classify(records, now)
	if err := b.park(ctx, batch.parked...); err != nil {
		return err
	}
	if err := b.cancelAll(ctx, batch.cancels); err != nil {
		return err
	}
	failpoint.At(fpAfterCancel)
	if err := b.insert(ctx, batch.mails); err != nil {
		return err
	}
	if err := b.insertBy(ctx, b.cfg.InsertSMS, batch.texts); err != nil {
		return err
	}
	if err := b.applyRequests(ctx, batch.requests); err != nil {
		return err
	}
	failpoint.At(fpAfterInsert)
	return nil
}

// trustClock is how long one reading of the database's clock is used.
const trustClock = 10 * time.Second

// now returns the database's time: its last reading, plus the time since then.
func (b *Bridge) now(ctx context.Context) (time.Time, error) {
	if since := time.Since(b.askedAt); since < trustClock {
		return b.clock.Add(since), nil
	}
	err := b.limited(ctx, func(ctx context.Context) (err error) {
		b.clock, err = b.cfg.Store.Now(ctx)
		return err
	})
	if err == nil {
		b.askedAt = time.Now()
	}
	return b.clock, err
}

func (b *Bridge) classify(records []*kgo.Record, now time.Time) batch {
	var out batch
	for _, r := range records {
		if b.cfg.Requests != nil && contract.IsRequestEvent(r.Value) {
			out.addRequest(r)
			continue
		}
		e, err := contract.DecodeEvent(r.Value)
		switch {
		case err != nil:
			out.parked = append(out.parked, putAside(r, err.Error()))
		case !e.EventType.CreatesMail():
			out.cancels = append(out.cancels, cancelEvent{Event: e, record: r})
		default:
			if err := b.addTicket(&out, r, e, now); err != nil {
				out.parked = append(out.parked, putAside(r, err.Error()))
			}
		}
	}
	return out
}

// NoSMS is why an SMS is refused or parked.
const NoSMS = "channel SMS is not set up: notifyd needs NOTIFYD_TWILIO_URL and its other Twilio settings (docs/system/sms.md)"

// addTicket adds a row for each channel that has a sender. No row holds the other channel's recipient.
func (b *Bridge) addTicket(out *batch, r *kgo.Record, e contract.Event, now time.Time) error {
	var unsent error
	for _, channel := range e.TicketChannels() {
		own := e
		if channel == contract.SMS {
			own.Data.Recipient = ""
		} else {
			own.Data.Phone = ""
		}
		row, err := b.newRow(own, now)
		switch {
		case err != nil:
			return err
		case channel == contract.Email:
			out.mails = append(out.mails, mailEvent{record: r, row: row})
		case b.cfg.InsertSMS == nil:
			unsent = errors.New(NoSMS)
		default:
			// An event id belongs to one row.
			row.DedupeKey, row.EventID = contract.ChannelKey(e.DedupeKey, channel), contract.ChannelKey(e.EventID, channel)
			row.Type, row.Channel, row.Recipient = contract.TextMessage, channel, e.Data.Phone
			out.texts = append(out.texts, mailEvent{record: r, row: row})
		}
	}
	return unsent
}

// newRow is the email that an event asks for.
func (b *Bridge) newRow(e contract.Event, now time.Time) (delivery.NewRow, error) {
	payload, err := json.Marshal(e.Data)
	if err != nil {
		return delivery.NewRow{}, fmt.Errorf("data: %w", err)
	}
	return delivery.NewRow{
		DedupeKey: e.DedupeKey, BookingID: e.BookingID, EventID: e.EventID,
		Type: contract.TicketConfirmation, Channel: contract.Email,
		Recipient: address.Trim(e.Data.Recipient), Payload: payload, Generation: e.Generation,
		Stale: now.Sub(e.OccurredAt) > b.cfg.StaleAfter,

		OccurredAt: e.OccurredAt,
	}, nil
}

// parking is an event to park, and the text of its alert.
type parking struct {
	event  parked.Event
	detail string
}

// putAside reads what a record cancels while it still has its headers.
func putAside(r *kgo.Record, reason string) parking {
	e := parked.Of(r, logging.Plain(reason, 1000))
	h, ok := holds.OfRecord(r)
	if !ok {
		return parking{e, e.Reason}
	}
	e.BookingID, e.Generation = h.Booking, h.Generation
	return parking{e, fmt.Sprintf("cancellation of %s, its emails wait for your decision (notifyd parked list): %s", h, e.Reason)}
}

// Park puts one record aside, with an alert.
func (b *Bridge) Park(ctx context.Context, r *kgo.Record, reason string) error {
	b.locks.noteParked(r, b.cfg.Timeout)
	return b.park(ctx, putAside(r, reason))
}

func (b *Bridge) park(ctx context.Context, all ...parking) error {
	if len(all) == 0 {
		return nil
	}
	events, raised := make([]parked.Event, len(all)), make([]alerts.Alert, len(all))
	for i, p := range all {
		e := p.event
		events[i], raised[i] = e, alerts.Alert{
			Kind: alerts.EventParked, Subject: fmt.Sprintf("%s/%d/%d", e.Topic, e.Partition, e.Offset),
			Occurrence: parked.Digest(e.Body), Detail: p.detail,
		}
	}
	if err := b.limited(ctx, func(ctx context.Context) error { return b.cfg.Parker.Park(ctx, events...) }); err != nil {
		return err
	}
	failpoint.At(fpAfterPark)
	if err := b.raise(ctx, raised...); err != nil {
		return err
	}
	b.cfg.Metrics.Bridge("parked", len(events))
	return nil
}

// limited makes one database call with a time limit.
func (b *Bridge) limited(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, b.cfg.Timeout)
	defer cancel()
	return f(ctx)
}

// insert makes the missing rows. It notes a wake-up message for each row that waits, unless
// it is marked as published or this bridge has just published one.
func (b *Bridge) insert(ctx context.Context, mails []mailEvent) error {
	return b.insertBy(ctx, b.cfg.Store.Insert, mails)
}

type insertFunc = func(context.Context, []delivery.NewRow) ([]delivery.Inserted, error)

func (b *Bridge) insertBy(ctx context.Context, insert insertFunc, mails []mailEvent) error {
	for len(mails) > 0 {
		count := countUntilClash(mails)
		if err := b.insertAtOnce(ctx, insert, mails[:count]); err != nil {
			return err
		}
		mails = mails[count:]
	}
	return nil
}

// countUntilClash returns the number of events before the first that reuses an event id for another key. The
// earlier one must get the row, and one statement would give it to the lower key.
func countUntilClash(mails []mailEvent) int {
	keyOfEvent := map[string]string{}
	for i, m := range mails {
		if key, seen := keyOfEvent[m.row.EventID]; seen && key != m.row.DedupeKey {
			return i
		}
		keyOfEvent[m.row.EventID] = m.row.DedupeKey
	}
	return len(mails)
}

func (b *Bridge) insertAtOnce(ctx context.Context, insert insertFunc, mails []mailEvent) error {
	rows := make([]delivery.NewRow, len(mails))
	for i, m := range mails {
		rows[i] = m.row
	}
	var found []delivery.Inserted
	err := b.limited(ctx, func(ctx context.Context) (err error) {
		found, err = insert(ctx, rows)
		return err
	})
	if err != nil {
		return err
	}
	failpoint.At(fpAfterRows)
	return b.handleInserted(ctx, mails, found)
}

func (b *Bridge) handleInserted(ctx context.Context, mails []mailEvent, found []delivery.Inserted) error {
	var clashes []parking
	var expired []alerts.Alert
	for i, f := range found {
		m := mails[i]
		b.logStored(m.row, f)
		switch {
		case f.Clash:
			clashes = append(clashes, putAside(m.record, "an email with another dedupe_key has the same event_id"))
		case m.row.Stale && f.Status == delivery.Expired:
			// Also when it is not new: the first reader may have died before this.
			b.cfg.Metrics.Bridge("stale", 1)
			expired = append(expired, alerts.Alert{
				Kind: alerts.MailExpired, Subject: m.row.DedupeKey, Occurrence: "stale event", EventID: m.row.EventID,
				Detail: fmt.Sprintf("the event is older than %s", b.cfg.StaleAfter),
			})
		case f.NeedsMessage() && !b.unmarked.has(f.ID):
			b.messages[f.ID] = wakeup.Message(m.row.Inserted(f.ID))
		}
	}
	if err := b.park(ctx, clashes...); err != nil {
		return err
	}
	return b.raise(ctx, expired...)
}

func (b *Bridge) logStored(row delivery.NewRow, f delivery.Inserted) {
	result := "duplicate"
	if f.New {
		result = "inserted"
	}
	b.cfg.Metrics.Bridge(result, 1)
	b.cfg.Log.Info("booking event stored", "result", result, logging.DedupeKey, row.DedupeKey, logging.EventID, row.EventID, "state", string(f.Status))
}

// Finish publishes the wake-up messages of the batch, and marks rows as published. It
// returns an error only when ctx ends.
func (b *Bridge) Finish(ctx context.Context) error {
	clear(b.locks.waiting)
	if len(b.messages) == 0 {
		return nil
	}
	ids := make([]uuid.UUID, 0, len(b.messages))
	msgs := make([]amqp.Message, 0, len(b.messages))
	for id, message := range b.messages {
		ids, msgs = append(ids, id), append(msgs, message)
	}
	if err := b.cfg.Messages.Publish(ctx, msgs...); err != nil {
		return err
	}
	failpoint.At(fpAfterPublish)
	if err := b.markPublished(ctx, ids); err != nil {
		return err
	}
	failpoint.At(fpAfterMark)
	b.cfg.Metrics.Bridge("published", len(ids))
	clear(b.messages)
	return nil
}

// Committed is the crash point after the offsets were committed.
func (*Bridge) Committed() { failpoint.At(fpAfterCommit) }

func (b *Bridge) raise(ctx context.Context, a ...alerts.Alert) error {
	if len(a) == 0 {
		return nil
	}
	return b.limited(ctx, func(ctx context.Context) error { return b.cfg.Alerts.Raise(ctx, a...) })
}
