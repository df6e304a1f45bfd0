package dlq

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"
	"uuid"

	amqp091 "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/retry"
)

// world is a queue and a table in memory.
type world struct {
	deadLetters []DeadLetter // in the queue
	rows        map[uuid.UUID]delivery.Row
	discarded   map[uuid.UUID]int64 // row versions
	removed     []int               // indexes of letters
	published   []uuid.UUID
	revived     map[string]int
	failing     bool // RabbitMQ accepts no message
	browsed     int
	unfinished  bool // a browse did not end
}

func (w *world) Count(context.Context) (int, error) { return len(w.deadLetters) - len(w.removed), nil }

func (w *world) Browse(_ context.Context, do func([]DeadLetter) error) error {
	w.browsed++
	w.unfinished = true
	defer func() { w.unfinished = false }()
	var all []DeadLetter
	for i, l := range w.deadLetters {
		if slices.Contains(w.removed, i) {
			continue
		}
		l.Remove = func() error { w.removed = append(w.removed, i); return nil }
		all = append(all, l)
	}
	for batch := range slices.Chunk(all, browseBatch) {
		if err := do(batch); err != nil {
			return err
		}
	}
	return nil
}

func (w *world) ByIDs(_ context.Context, ids []uuid.UUID) ([]delivery.Row, error) {
	var out []delivery.Row
	for id, r := range w.rows {
		if slices.Contains(ids, id) {
			out = append(out, r)
		}
	}
	return out, nil
}

func (w *world) isDiscarded(r delivery.Row) bool {
	version, ok := w.discarded[r.ID]
	return ok && version == r.Version
}

func (w *world) Discarded(_ context.Context, rows []delivery.Row) (map[uuid.UUID]bool, error) {
	out := map[uuid.UUID]bool{}
	for _, r := range rows {
		out[r.ID] = w.isDiscarded(r)
	}
	return out, nil
}

func (w *world) CountDeadLetters(context.Context) (int, error) {
	n := 0
	for _, r := range w.rows {
		if r.Status == delivery.Dead && !w.isDiscarded(r) {
			n++
		}
	}
	return n, nil
}

func (w *world) Publish(_ context.Context, msgs []amqp.Message) []error {
	out := make([]error, len(msgs))
	for i, m := range msgs {
		if w.failing {
			out[i] = errors.New("unavailable")
			continue
		}
		w.published = append(w.published, rowID(m.Body))
	}
	return out
}

func (w *world) DeadLetterRevived(_, cause string) { w.revived[cause]++ }
func (w *world) Wait(string)                       {}

func newWorld() *world {
	return &world{rows: map[uuid.UUID]delivery.Row{}, discarded: map[uuid.UUID]int64{}, revived: map[string]int{}}
}

func (w *world) syncer() Syncer {
	log := slog.New(slog.DiscardHandler)
	quick := retry.Backoff{First: time.Microsecond, Max: time.Microsecond}
	return Syncer{
		Queue: w, Rows: w, Discards: w, Count: w, Log: log, Timeout: time.Minute,
		Messages: wakeup.Publisher{Broker: w, Backoff: quick, Log: log, Count: w},
	}
}

func (w *world) deadLetter(status delivery.Status, cause string) uuid.UUID {
	id := uuid.New()
	w.rows[id] = delivery.Row{ID: id, Status: status, Version: 3, Type: contract.TicketConfirmation, DedupeKey: id.String()}
	w.again(id, cause)
	return id
}

func (w *world) again(id uuid.UUID, cause string) {
	body, _ := json.Marshal(contract.Message{NotificationID: id.String()})
	w.deadLetters = append(w.deadLetters, DeadLetter{Body: body, Cause: cause})
}

func TestADeadLetterStaysWhileItsRowIsDead(t *testing.T) {
	t.Parallel()
	w := newWorld()
	dead := w.deadLetter(delivery.Dead, "")
	w.deadLetter(delivery.Sent, "")
	w.deadLetter(delivery.Cancelled, "delivery_limit")
	live := w.deadLetter(delivery.Failed, "delivery_limit")
	replayed := w.deadLetter(delivery.Pending, "")
	w.again(dead, "") // a second dead letter of the same row
	w.again(uuid.New(), "")
	w.deadLetters = append(w.deadLetters, DeadLetter{Body: []byte("not a message")})
	w.discarded[w.deadLetter(delivery.Dead, "")] = 3
	w.discarded[w.deadLetter(delivery.Dead, "")] = 1 // it died again since
	justPublished := w.deadLetter(delivery.Pending, "")

	tally, err := w.syncer().Sync(t.Context(), map[uuid.UUID]bool{justPublished: true})
	require.NoError(t, err)
	require.Equal(t, Tally{Removed: 5, Republished: 2, Kept: 2, Unreadable: 2}, tally)
	require.Equal(t, []int{1, 2, 3, 4, 5, 8, 10}, w.removed)
	require.Equal(t, []uuid.UUID{live, replayed}, w.published)
	require.Equal(t, map[string]int{"delivery_limit": 1, "replayed": 1}, w.revived)
}

func TestNoDeadLetterIsRemovedBeforeItsWakeUpMessageIsConfirmed(t *testing.T) {
	t.Parallel()
	w := newWorld()
	w.deadLetter(delivery.Pending, "")
	w.failing = true
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, err := w.syncer().Sync(ctx, nil)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.Empty(t, w.removed)
	require.False(t, w.unfinished)
}

// Emails that die do not make notifyd read the whole queue, and neither do dead
// letters without a row that it has seen.
func TestTheQueueIsReadOnlyWhenItHasTooManyDeadLetters(t *testing.T) {
	t.Parallel()
	w := newWorld()
	unreadable, browsed := 0, 0
	look := func(reads bool) {
		t.Helper()
		var err error
		unreadable, err = w.syncer().Round(t.Context(), unreadable)
		require.NoError(t, err)
		if reads {
			browsed++
		}
		require.Equal(t, browsed, w.browsed)
	}
	w.deadLetter(delivery.Dead, "")
	look(false)
	w.deadLetter(delivery.Dead, "")
	look(false)
	w.again(uuid.New(), "")
	look(true)
	look(false)
	w.deadLetter(delivery.Sent, "")
	look(true)
	look(false)
	require.Len(t, w.removed, 1)
}

// Whatever the queue holds: a DEAD row keeps exactly one dead letter, an email that
// is still to be sent gets a wake-up message for its dead letter, and no other row
// keeps any.
func TestSyncOfAnyQueue(t *testing.T) {
	t.Parallel()
	states := []delivery.Status{
		delivery.Pending, delivery.Failed, delivery.Sending, delivery.Sent, delivery.Dead,
		delivery.Unknown, delivery.Cancelled, delivery.Expired,
	}
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld()
		var ids []uuid.UUID
		for range rapid.IntRange(0, 2*browseBatch+5).Draw(t, "letters") {
			if len(ids) > 0 && rapid.IntRange(0, 3).Draw(t, "again") == 0 {
				w.again(rapid.SampledFrom(ids).Draw(t, "row"), "")
				continue
			}
			ids = append(ids, w.deadLetter(rapid.SampledFrom(states).Draw(t, "state"), ""))
		}
		if _, err := w.syncer().Sync(context.Background(), nil); err != nil {
			t.Fatal(err)
		}
		left := map[uuid.UUID]int{}
		for i, l := range w.deadLetters {
			if !slices.Contains(w.removed, i) {
				left[rowID(l.Body)]++
			}
		}
		for id, r := range w.rows {
			want := 0
			if r.Status == delivery.Dead {
				want = 1
			}
			if left[id] != want {
				t.Fatalf("%s row has %d dead letters left", r.Status, left[id])
			}
			if !r.Status.Settled() && !slices.Contains(w.published, id) {
				t.Fatalf("%s row lost its dead letter and got no wake-up message", r.Status)
			}
		}
	})
}

func TestCauseIsThatOfTheNewestDeath(t *testing.T) {
	t.Parallel()
	require.Empty(t, cause(nil))
	require.Empty(t, cause(amqp091.Table{"x-death": "nonsense"}))
	require.Equal(t, "delivery_limit", cause(amqp091.Table{"x-death": []any{
		amqp091.Table{"reason": "delivery_limit"}, amqp091.Table{"reason": "expired"},
	}}))
}
