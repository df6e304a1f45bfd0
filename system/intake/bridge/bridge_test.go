package bridge

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/parked"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/kafka"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
)

var (
	today   = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	errDied = errors.New("the process has died")
	errNUL  = errors.New("invalid byte sequence")
)

// world keeps what outlives a process: rows, queue, parked events, alerts.
type world struct {
	sync.Mutex         // the fallbacks run at the same time
	bridge     *Bridge // of the running process
	requests   map[string]bool
	slow       time.Duration            // what a statement that cancels takes
	rows       map[string]*delivery.Row // by dedupe key
	events     map[string]string        // event id → dedupe key
	published  map[string]int           // messages per dedupe key
	parked     []parked.Event
	alerts     map[string]int
	steps      []string
	dieAt      int // before this step of a process, from 1; 0: never
	dead       bool
	cancel     context.CancelFunc
	failing    map[string]int
	broken     []string // steps that always fail while the database works
}

func newWorld() *world {
	return &world{requests: map[string]bool{}, rows: map[string]*delivery.Row{}, events: map[string]string{}, published: map[string]int{}, alerts: map[string]int{}, failing: map[string]int{}}
}

func (w *world) step(name string) error {
	if w.dead {
		return errDied
	}
	if len(w.steps)+1 == w.dieAt {
		w.dead = true
		w.cancel()
		return errDied
	}
	if w.failing[name] > 0 {
		w.failing[name]--
		return errors.New("away")
	}
	if slices.Contains(w.broken, name) {
		return errors.New("index is corrupted")
	}
	w.steps = append(w.steps, name)
	return nil
}

// Now is the database's clock. That of the machine is months away.
func (*world) Now(context.Context) (time.Time, error) { return today, nil }

func (w *world) Insert(_ context.Context, rows []delivery.NewRow) ([]delivery.Inserted, error) {
	for _, r := range rows {
		if strings.ContainsRune(r.Recipient, 0) {
			return nil, errNUL
		}
	}
	if err := w.step("insert"); err != nil {
		return nil, err
	}
	out := make([]delivery.Inserted, len(rows))
	for i, r := range rows {
		if key, ok := w.events[r.EventID]; ok && key != r.DedupeKey {
			out[i] = delivery.Inserted{ID: w.rows[key].ID, Status: w.rows[key].Status, Clash: true}
			continue
		}
		have, ok := w.rows[r.DedupeKey]
		if !ok {
			have = &delivery.Row{ID: uuid.New(), DedupeKey: r.DedupeKey, Status: delivery.Pending, Generation: r.Generation, Recipient: r.Recipient}
			if r.Stale {
				have.Status = delivery.Expired
			}
			w.rows[r.DedupeKey], w.events[r.EventID] = have, r.DedupeKey
		}
		out[i] = delivery.Inserted{ID: have.ID, New: !ok, Status: have.Status, Published: have.PublishedAt != nil}
	}
	return out, nil
}

func (w *world) Cancel(_ context.Context, c delivery.CancelRequest) (delivery.Cancelling, error) {
	time.Sleep(w.slow)
	w.Lock()
	defer w.Unlock()
	if err := w.step("cancel " + c.DedupeKey); err != nil {
		return delivery.Cancelling{}, err
	}
	return w.cancelRow(c), nil
}

// CancelEach is one statement, which fails as a whole.
func (w *world) CancelEach(_ context.Context, all []delivery.CancelRequest) ([]delivery.Cancelling, error) {
	time.Sleep(w.slow)
	name := "cancel"
	for _, c := range all {
		name += " " + c.DedupeKey
	}
	if err := w.step(name); err != nil {
		return nil, err
	}
	out := make([]delivery.Cancelling, len(all))
	for i, c := range all {
		out[i] = w.cancelRow(c)
	}
	return out, nil
}

func (w *world) cancelRow(c delivery.CancelRequest) delivery.Cancelling {
	have, ok := w.rows[c.DedupeKey]
	if !ok {
		have = &delivery.Row{ID: uuid.New(), DedupeKey: c.DedupeKey, Status: delivery.Cancelled, Generation: c.Generation}
		w.rows[c.DedupeKey] = have
		return delivery.Cancelling{Row: *have, Tombstone: true, Changed: true}
	}
	if have.Status == delivery.Pending {
		have.Status = delivery.Cancelled
		return delivery.Cancelling{Row: *have, Changed: true}
	}
	return delivery.Cancelling{Row: *have}
}

// refusedKey is that of a request which must be parked.
const refusedKey = "refused"

type refusedRequest struct{ error }

func (refusedRequest) Refused() {}

func (w *world) Apply(_ context.Context, e contract.RequestEvent, _ time.Duration) error {
	if e.Notification.Key == refusedKey {
		return refusedRequest{errors.New("no such template")}
	}
	w.Lock()
	defer w.Unlock()
	w.requests[e.Notification.Key] = true
	return nil
}

func (w *world) ApplyEach(ctx context.Context, events []contract.RequestEvent, staleAfter time.Duration) ([]error, error) {
	if err := w.step("requests"); err != nil {
		return nil, err
	}
	refusals := make([]error, len(events))
	for i, e := range events {
		refusals[i] = w.Apply(ctx, e, staleAfter)
	}
	return refusals, nil
}

func (w *world) states() map[string]delivery.Status {
	states := map[string]delivery.Status{}
	for key, r := range w.rows {
		states[key] = r.Status
	}
	return states
}

// ageMarks makes the marks of all published rows due in the next batch.
func (w *world) ageMarks() {
	for id := range w.bridge.unmarked.publishedAt {
		w.bridge.unmarked.publishedAt[id] = time.Now().Add(-markAfter - markEvery)
	}
}

func (w *world) MarkPublished(_ context.Context, ids []uuid.UUID) error {
	if err := w.step("mark"); err != nil {
		return err
	}
	for _, r := range w.rows {
		for _, id := range ids {
			if r.ID == id {
				r.PublishedAt = &today
			}
		}
	}
	return nil
}

func (w *world) Publish(_ context.Context, msgs []amqp.Message) []error {
	errs := make([]error, len(msgs))
	if err := w.step("publish"); err != nil {
		for i := range errs {
			errs[i] = amqp.ErrUnconfirmed
		}
		return errs
	}
	for i, m := range msgs {
		if len(m.Body) > 16<<20 { // RabbitMQ's default since 4.0
			errs[i] = amqp.ErrUnconfirmed
			continue
		}
		msg, err := contract.DecodeMessage(m.Body)
		if err != nil {
			panic(err)
		}
		w.published[msg.DedupeKey]++
	}
	return errs
}

func (w *world) Park(_ context.Context, p ...parked.Event) error {
	if err := w.step("park"); err != nil {
		return err
	}
	for _, e := range p {
		if !slices.ContainsFunc(w.parked, func(have parked.Event) bool { return have.Offset == e.Offset }) {
			w.parked = append(w.parked, e)
		}
	}
	return nil
}

func (w *world) Raise(_ context.Context, a ...alerts.Alert) error {
	if err := w.step("alert"); err != nil {
		return err
	}
	for _, one := range a {
		w.alerts[string(one.Kind)+" "+one.Subject+" "+one.Occurrence]++
	}
	return nil
}

// newBridge sets the optional functions that notifyd sets.
func (w *world) newBridge() *Bridge {
	m := metrics.New()
	quick := retry.Backoff{First: time.Microsecond, Max: time.Microsecond}
	log := slog.New(slog.DiscardHandler)
	return New(Config{
		Store: w, Parker: w, Alerts: w, Metrics: m, Log: log,
		Messages:   wakeup.Publisher{Broker: w, Backoff: quick, Log: log, Count: m},
		Retry:      retry.Retrier{Backoff: quick, Log: log, Count: m},
		StaleAfter: 24 * time.Hour, Timeout: time.Minute, Requests: w,
		CancelEach: w.CancelEach, ApplyEach: w.ApplyEach, MarkWaiting: w.MarkPublished,
	})
}

// process gives a batch to the running process, or to a new one if that has died.
func (w *world) process(t *testing.T, records []*kgo.Record) error {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if w.bridge == nil || w.dead {
		w.bridge = w.newBridge()
	}
	w.cancel, w.steps, w.dead = cancel, nil, false
	b := w.bridge
	return kafka.Handler{
		Handle: b.Handle, Park: b.Park, Finish: b.Finish, Retry: b.cfg.Retry,
		Works: func(context.Context) error {
			if w.dead || len(w.failing) > 0 {
				return errors.New("away")
			}
			return nil
		},
	}.Process(ctx, records)
}

type option func(*contract.Event)

func event(t *testing.T, offset int64, kind contract.EventType, booking string, options ...option) *kgo.Record {
	e := contract.Event{
		EventID: fmt.Sprintf("event-%d", offset), EventType: kind, Version: 1, OccurredAt: today.Add(-time.Minute),
		BookingID: booking, Generation: 1, Data: contract.EventData{Recipient: "anna@example.test"},
	}
	for _, o := range options {
		o(&e)
	}
	if e.DedupeKey == "" {
		e.DedupeKey = contract.TicketKey(e.BookingID, e.Generation)
	}
	value, err := json.Marshal(e)
	require.NoError(t, err)
	return &kgo.Record{Topic: "booking.events", Partition: 1, Offset: offset, Key: []byte(booking), Value: value}
}

func requested(offset int64, key string) *kgo.Record {
	const format = `{"event_id":"event-%d","event_type":"NotificationRequested","version":1,"notification":{"key":%q,"template":"reset","to":"anna@example.test"}}`
	return &kgo.Record{Topic: "booking.events", Partition: 1, Offset: offset, Value: fmt.Appendf(nil, format, offset, key)}
}

func aged(d time.Duration) option { return func(e *contract.Event) { e.OccurredAt = today.Add(-d) } }
func generation(g int) option     { return func(e *contract.Event) { e.Generation = g } }
func sameEvent(id int) option {
	return func(e *contract.Event) { e.EventID = fmt.Sprintf("event-%d", id) }
}
func recipient(addr string) option { return func(e *contract.Event) { e.Data.Recipient = addr } }

func TestOneBatch(t *testing.T) {
	t.Parallel()
	w := newWorld()
	records := []*kgo.Record{
		event(t, 1, contract.BookingConfirmed, "b1"),
		event(t, 2, contract.BookingConfirmed, "b2"),
		{Topic: "booking.events", Partition: 1, Offset: 3, Value: []byte(`{"version":2}`)},
		event(t, 4, contract.BookingCancelled, "b2"),
		event(t, 5, contract.BookingReopened, "b2", generation(2)),
		event(t, 6, contract.BookingCancelled, "b3"),
		event(t, 7, contract.BookingConfirmed, "b4", aged(25*time.Hour)),
		event(t, 8, contract.BookingCancelled, "b5", aged(1000*time.Hour)),
	}
	require.NoError(t, w.process(t, records))
	require.Equal(t, []string{"park", "alert", "cancel ticket:b2 ticket:b3 ticket:b5", "insert", "alert", "publish"}, w.steps)
	require.Equal(t, map[string]int{"ticket:b1": 1, "ticket:b2:v2": 1}, w.published)
	require.Equal(t, map[string]delivery.Status{
		"ticket:b1": delivery.Pending, "ticket:b2": delivery.Cancelled, "ticket:b2:v2": delivery.Pending,
		"ticket:b3": delivery.Cancelled, "ticket:b4": delivery.Expired, "ticket:b5": delivery.Cancelled,
	}, w.states())
	require.Len(t, w.parked, 1)
	require.Contains(t, w.parked[0].Reason, "version 2 is not supported")
	require.Equal(t, int64(3), w.parked[0].Offset)
	require.Len(t, w.alerts, 2, "one for the parked event, one for the stale one: %v", w.alerts)
}

// The sweeper would send a row that waits, while the batch is not read again.
func TestNoStepLeavesACancelledEmailWaiting(t *testing.T) {
	t.Parallel()
	records := []*kgo.Record{event(t, 1, contract.BookingCancelled, "b1"), event(t, 2, contract.BookingConfirmed, "b1")}
	for dieAt := 1; dieAt <= 2; dieAt++ {
		w := newWorld()
		w.dieAt = dieAt
		require.Error(t, w.process(t, records))
		for key, row := range w.rows {
			require.Equal(t, delivery.Cancelled, row.Status, key)
		}
	}
}

// With a slow database, 16 cancellations once held up the tickets of their batch for 12 s.
func TestCancellationsDoNotHoldUpTickets(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		w.slow = time.Second
		records := []*kgo.Record{event(t, 0, contract.BookingConfirmed, "b0")}
		for i := range int64(16) {
			records = append(records, event(t, 1+i, contract.BookingCancelled, fmt.Sprintf("c%d", i)))
		}
		began := time.Now()
		require.NoError(t, w.process(t, records))
		require.Equal(t, map[string]int{"ticket:b0": 1}, w.published)
		require.Equal(t, w.slow, time.Since(began))
	})
}

// AC1: five copies of an event, and the same intent under another event id.
func TestDuplicatesPublishOneWakeUp(t *testing.T) {
	t.Parallel()
	w := newWorld()
	var records []*kgo.Record
	for range 5 {
		records = append(records, event(t, 1, contract.BookingConfirmed, "b1"))
	}
	records = append(records, event(t, 9, contract.BookingConfirmed, "b1"))
	require.NoError(t, w.process(t, records))
	require.NoError(t, w.process(t, records), "the same records once more, before their mark")
	require.Equal(t, map[string]int{"ticket:b1": 1}, w.published)
	require.Len(t, w.rows, 1)
}

func TestOneEventForTwoMailsIsParked(t *testing.T) {
	t.Parallel()
	w := newWorld()
	require.NoError(t, w.process(t, []*kgo.Record{
		event(t, 1, contract.BookingConfirmed, "b1"),
		event(t, 2, contract.BookingConfirmed, "b2", sameEvent(1)),
	}))
	require.Equal(t, map[string]int{"ticket:b1": 1}, w.published)
	require.Len(t, w.parked, 1)
	require.Contains(t, w.parked[0].Reason, "another dedupe_key")
}

func TestDataTheDatabaseRefusesIsParkedAlone(t *testing.T) {
	t.Parallel()
	w := newWorld()
	require.NoError(t, w.process(t, []*kgo.Record{
		event(t, 1, contract.BookingConfirmed, "b1"),
		event(t, 2, contract.BookingConfirmed, "b2", recipient("a\x00b@example.test")),
		event(t, 3, contract.BookingConfirmed, "b3"),
	}))
	require.Equal(t, map[string]int{"ticket:b1": 1, "ticket:b3": 1}, w.published)
	require.Len(t, w.parked, 1)
	require.Equal(t, int64(2), w.parked[0].Offset)
}

func TestRowThatCannotBeMarkedStopsNobody(t *testing.T) {
	t.Parallel()
	w := newWorld()
	w.broken = []string{"mark"}
	require.NoError(t, w.process(t, []*kgo.Record{event(t, 1, contract.BookingConfirmed, "b1")}))
	w.ageMarks()
	require.NoError(t, w.process(t, []*kgo.Record{event(t, 2, contract.BookingConfirmed, "b2")}))
	require.Equal(t, map[string]int{"ticket:b1": 1, "ticket:b2": 1}, w.published)
	require.False(t, w.bridge.unmarked.has(w.rows["ticket:b1"].ID), "its mark is given up")
}

func TestCancellationThatFailsIsParkedAlone(t *testing.T) {
	t.Parallel()
	for _, version := range []int{1, 2} { // 2 is malformed
		w := newWorld()
		w.broken = []string{"cancel ticket:b1"}
		require.NoError(t, w.process(t, []*kgo.Record{
			event(t, 1, contract.BookingCancelled, "b1", func(e *contract.Event) { e.Version = version }),
			event(t, 2, contract.BookingConfirmed, "b2"),
		}))
		require.Len(t, w.parked, 1)
		require.Len(t, w.alerts, 1)
		require.Equal(t, map[string]int{"ticket:b2": 1}, w.published)
	}
}

func TestEventTooLargeForRabbitMQIsParked(t *testing.T) {
	t.Parallel()
	w := newWorld()
	// In the message, each of these characters has six bytes.
	sized := func(r *kgo.Record, size int) *kgo.Record {
		r.Value = bytes.Replace(r.Value, []byte(`"recipient"`), []byte(`"event":"`+strings.Repeat("<", size)+`","recipient"`), 1)
		return r
	}
	require.NoError(t, w.process(t, []*kgo.Record{
		sized(event(t, 1, contract.BookingConfirmed, "b1"), 1<<20-1000),
		sized(event(t, 2, contract.BookingConfirmed, "b2"), 3<<20),
		event(t, 3, contract.BookingConfirmed, "b3"),
	}))
	require.Equal(t, map[string]int{"ticket:b1": 1, "ticket:b3": 1}, w.published)
	require.Len(t, w.parked, 1)
	require.Contains(t, w.parked[0].Reason, "the limit is 1048576")
}

// worldWithADueMark has published the message of b0, whose mark the next batch writes.
func worldWithADueMark(t *testing.T) *world {
	t.Helper()
	w := newWorld()
	require.NoError(t, w.process(t, []*kgo.Record{event(t, 0, contract.BookingConfirmed, "b0")}))
	w.ageMarks()
	return w
}

func TestNothingIsSkippedWhileADependencyIsUnavailable(t *testing.T) {
	t.Parallel()
	w := worldWithADueMark(t)
	w.failing = map[string]int{"insert": 3, "publish": 4, "mark": 2, "park": 2, "alert": 2, "cancel ticket:b2": 2, "requests": 2}
	require.NoError(t, w.process(t, []*kgo.Record{
		event(t, 1, contract.BookingConfirmed, "b1"),
		{Topic: "booking.events", Offset: 2, Value: []byte("{")},
		event(t, 3, contract.BookingCancelled, "b2"),
		requested(4, "r1"),
	}))
	require.Equal(t, map[string]int{"ticket:b0": 1, "ticket:b1": 1}, w.published)
	require.Equal(t, delivery.Cancelled, w.states()["ticket:b2"])
	require.True(t, w.requests["r1"])
	require.NotNil(t, w.rows["ticket:b0"].PublishedAt)
	require.Len(t, w.parked, 1)
}

// A process that dies before any step has not let its offsets be committed, and
// the next process that reads the records completes them.
func TestDyingAtAnyStepLosesNothing(t *testing.T) {
	t.Parallel()
	records := []*kgo.Record{
		event(t, 1, contract.BookingConfirmed, "b1"),
		{Topic: "booking.events", Offset: 2, Value: []byte("{")},
		event(t, 3, contract.BookingConfirmed, "b2", aged(48*time.Hour)),
		event(t, 4, contract.BookingCancelled, "b3"),
		requested(5, "r1"),
	}
	whole := worldWithADueMark(t)
	require.NoError(t, whole.process(t, records))
	require.Subset(t, whole.steps, []string{"requests", "mark"})
	for i, step := range whole.steps {
		t.Run(fmt.Sprintf("before step %d, %s", i+1, step), func(t *testing.T) {
			t.Parallel()
			w := worldWithADueMark(t)
			w.dieAt = i + 1
			require.Error(t, w.process(t, records), "no offset may be committed")
			w.dieAt = 0
			require.NoError(t, w.process(t, records))
			require.Equal(t, whole.alerts, onlyKeys(w.alerts))
			require.NotEmpty(t, w.parked)
			require.Len(t, w.rows, 4)
			require.Equal(t, whole.states(), w.states())
			require.True(t, w.requests["r1"])
			most := 1
			if step == "mark" {
				most = 2 // confirmed, not marked: a second wake-up message, which the row absorbs
			}
			require.Equal(t, most, w.published["ticket:b1"])
		})
	}
}

// onlyKeys: raising the same alert again makes no second row.
func onlyKeys(m map[string]int) map[string]int {
	out := map[string]int{}
	for k := range m {
		out[k] = 1
	}
	return out
}

func TestPastedAddressIsStoredBare(t *testing.T) {
	t.Parallel()
	w := newWorld()
	require.NoError(t, w.process(t, []*kgo.Record{
		event(t, 1, contract.BookingConfirmed, "b1", recipient("\u202aann@example.test\u202c\n")),
		event(t, 2, contract.BookingConfirmed, "b2", recipient("\u200b")),
	}))
	require.Equal(t, "ann@example.test", w.rows["ticket:b1"].Recipient)
	require.NotEmpty(t, w.rows["ticket:b2"].Recipient, "it would count as erased")
}
