package sweeper

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/wakeup"
	"mailproof/system/dispatch/dlq"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
)

type world struct {
	over, expired, dead, unknown, late []delivery.Row
	due                                int64
	ready, consumers                   int
	chunks, chunkConsumers             int
	failLeases                         bool

	published []amqp.Message
	alerts    map[string]bool
	marked    []uuid.UUID
	grace     time.Duration
}

func (w *world) LeaseOver(context.Context, int) ([]delivery.Row, error) {
	if w.failLeases {
		return nil, errors.New("away")
	}
	return w.over, nil
}
func (w *world) Expire(context.Context, int) ([]delivery.Row, error) { return w.expired, nil }
func (w *world) CountDue(context.Context, contract.MailType) (int64, error) {
	return w.due, nil
}

func (w *world) OverdueIn(_ context.Context, _ contract.MailType, grace time.Duration, limit int) ([]delivery.Row, error) {
	w.grace = grace
	return w.late[:min(limit, len(w.late))], nil
}

func (w *world) DeadUnpublished(context.Context, time.Duration, int) ([]delivery.Row, error) {
	return w.dead, nil
}

func (w *world) UnknownRows(_ context.Context, after delivery.After, limit int) ([]delivery.Row, error) {
	var out []delivery.Row
	for _, r := range w.unknown {
		if r.ChangedAt.After(after.ChangedAt) && len(out) < limit {
			out = append(out, r)
		}
	}
	return out, nil
}

func (w *world) DeleteFinished(context.Context, time.Duration, int) (int64, error) { return 0, nil }

func (w *world) MarkDLQPublished(_ context.Context, rows []delivery.Row) error {
	for _, r := range rows {
		w.marked = append(w.marked, r.ID)
	}
	return nil
}

func (w *world) Depth(_ context.Context, queue string) (int, int, error) {
	if queue == contract.QueueChunks {
		return w.chunks, w.chunkConsumers, nil
	}
	return w.ready, w.consumers, nil
}

func (w *world) Publish(_ context.Context, m []amqp.Message) []error {
	w.published = append(w.published, m...)
	return make([]error, len(m))
}

func (w *world) Raise(ctx context.Context, a ...alerts.Alert) error {
	_, err := w.RaiseNew(ctx, a...)
	return err
}

func (w *world) RaiseNew(_ context.Context, a ...alerts.Alert) (int, error) {
	fresh := 0
	for _, one := range a {
		key := string(one.Kind) + " " + one.Subject + " " + one.Occurrence
		if !w.alerts[key] {
			fresh++
			w.alerts[key] = true
		}
	}
	return fresh, nil
}

func rows(status delivery.Status, n int, age time.Duration) []delivery.Row {
	out := make([]delivery.Row, n)
	for i := range out {
		out[i] = delivery.Row{
			ID: uuid.New(), DedupeKey: "ticket:" + strconv.Itoa(i), Type: contract.TicketConfirmation, Channel: contract.Email,
			Status: status, Version: 3, ChangedAt: time.Now().Add(-age).Add(time.Duration(i) * time.Millisecond),
		}
	}
	return out
}

func (w *world) sweeper(m *metrics.Set) *Sweeper {
	w.alerts = map[string]bool{}
	log := slog.New(slog.DiscardHandler)
	quick := retry.Backoff{First: time.Microsecond, Max: time.Microsecond}
	retry := retry.Retrier{Backoff: quick, Log: log, Count: m}
	publishWakeUps := wakeup.Publisher{Broker: w, Backoff: quick, Log: log, Count: m}
	return New(Config{
		Store: w, Messages: publishWakeUps, Alerts: w, Depth: w, Metrics: m, Log: log,
		Dead:  dlq.Publisher{Store: w, Messages: publishWakeUps, Alerts: w, Retry: retry, Count: m},
		Grace: time.Minute, Batch: 100, Rate: 1e6, Retention: time.Hour,
		Lanes: []Lane{{Type: contract.TicketConfirmation, Prefetch: 10}}, Timeout: time.Second, PublishTimeout: 10 * time.Second,
	})
}

func recoveries(t *testing.T, m *metrics.Set) map[string]float64 {
	t.Helper()
	out := map[string]float64{}
	families, err := m.Registry.Gather()
	require.NoError(t, err)
	for _, f := range families {
		if f.GetName() != "notifyd_sweeper_rescues_total" {
			continue
		}
		for _, v := range f.GetMetric() {
			out[v.GetLabel()[0].GetValue()] = v.GetCounter().GetValue()
		}
	}
	return out
}

func TestNothingToDoMovesNothing(t *testing.T) {
	t.Parallel()
	w, m := &world{}, metrics.New()
	require.NoError(t, w.sweeper(m).Round(t.Context()))
	require.Empty(t, recoveries(t, m))
	require.Empty(t, w.published)
}

func TestEachCauseIsRecoveredAndCounted(t *testing.T) {
	t.Parallel()
	w, m := &world{
		over: append(rows(delivery.Unknown, 2, time.Hour), rows(delivery.Sent, 1, time.Hour)...), dead: rows(delivery.Dead, 3, time.Hour),
		unknown: rows(delivery.Unknown, 4, time.Hour), late: rows(delivery.Pending, 5, time.Hour), due: 5, consumers: 2, expired: rows(delivery.Expired, 1, time.Hour),
	}, metrics.New()
	s := w.sweeper(m)
	s.emptySince(time.Hour)
	require.NoError(t, s.Round(t.Context()))
	require.Equal(t, map[string]float64{CauseLeaseOver: 3, CauseDead: 3, CauseUnknown: 2, CauseOverdue: 5}, recoveries(t, m),
		"two of the four unknown rows had just been alerted as leases over")
	require.Len(t, w.marked, 3)
	require.Len(t, w.published, 8)
	require.False(t, w.alerts["mail-expired ticket:0 version 3"], "the store raises it, with the transition")
}

// emptySince lets the sweeper have seen the tickets' queue empty so long ago.
func (s *Sweeper) emptySince(age time.Duration) {
	s.empty[contract.TicketConfirmation] = []time.Time{time.Now().Add(-age)}
}

// A lane that is merely slow gets no more wake-up messages than it has (CASE-2).
func TestRowsThatWaitTheirTurnAreLeftAlone(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		due       int64
		ready     int
		consumers int
		wakeUps   int
	}{
		"a message for each due row":      {due: 5, ready: 5, wakeUps: 0},
		"more messages than due rows":     {due: 5, ready: 9, wakeUps: 0},
		"some wake-up messages are lost":  {due: 5, ready: 4, wakeUps: 5},
		"the rest stands in full windows": {due: 25, ready: 5, consumers: 2, wakeUps: 0},
		"windows are not wide enough":     {due: 26, ready: 5, consumers: 2, wakeUps: 5},
		"nothing waits, windows unknown":  {due: 5, ready: 0, consumers: 2, wakeUps: 5},
		"empty queue, dead worker's rows": {due: 0, ready: 0, consumers: 2, wakeUps: 5},
		"the queue's leader is silent":    {due: 5, ready: 0, consumers: 0, wakeUps: 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, m := &world{late: rows(delivery.Pending, 5, time.Hour), due: c.due, ready: c.ready, consumers: c.consumers}, metrics.New()
			s := w.sweeper(m)
			s.emptySince(time.Hour)
			require.NoError(t, s.Round(t.Context()))
			require.Len(t, w.published, c.wakeUps)
		})
	}
}

// The rows of a backlog are old when their messages reach the consumers' windows:
// only what was due before the queue was empty has lost its message.
func TestGraceBeginsWhenTheQueueIsEmpty(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, m := &world{late: rows(delivery.Pending, 5, time.Hour), due: 30, ready: 20, consumers: 2}, metrics.New()
		s := w.sweeper(m)
		for range 10 { // the backlog
			require.NoError(t, s.Round(t.Context()))
			time.Sleep(10 * time.Second)
		}
		w.due, w.ready = 5, 0
		for range 6 {
			require.NoError(t, s.Round(t.Context()))
			require.Empty(t, w.published)
			time.Sleep(10 * time.Second)
		}
		require.NoError(t, s.Round(t.Context()))
		require.Len(t, w.published, 5)
		require.Equal(t, time.Minute, w.grace, "a row that became due later may have its message in a window")
	})
}

// A worker that is about to raise the alert itself is not rescued.
func TestYoungUnknownRowsAreLeftToTheirWorker(t *testing.T) {
	t.Parallel()
	w, m := &world{unknown: rows(delivery.Unknown, 2, time.Second)}, metrics.New()
	require.NoError(t, w.sweeper(m).Round(t.Context()))
	require.Empty(t, w.alerts)
}

func TestUnknownRowsAreAlertedOnce(t *testing.T) {
	t.Parallel()
	w, m := &world{unknown: rows(delivery.Unknown, 250, time.Hour)}, metrics.New()
	s := w.sweeper(m)
	for range 3 {
		require.NoError(t, s.Round(t.Context()))
	}
	require.Equal(t, map[string]float64{CauseUnknown: 250}, recoveries(t, m))
}

func TestOneFailingDutyDoesNotStopTheOthers(t *testing.T) {
	t.Parallel()
	w, m := &world{failLeases: true, dead: rows(delivery.Dead, 1, time.Hour)}, metrics.New()
	require.Error(t, w.sweeper(m).Round(t.Context()))
	require.Len(t, w.marked, 1)
}

func TestRowsThatWaitInChunksAreNotLost(t *testing.T) {
	for name, test := range map[string]struct {
		world world
		lost  bool
	}{
		"in the queue and the windows":  {world{due: 50_850, chunks: 200, chunkConsumers: 1, consumers: 2}, false},
		"one more":                      {world{due: 50_851, chunks: 200, chunkConsumers: 1, consumers: 2}, true},
		"the chunks' leader is silent":  {world{due: 50_000, ready: 1, consumers: 2}, false},
		"the singles' leader is silent": {world{due: 50_000, chunks: 1, chunkConsumers: 1}, false},
	} {
		_, lost, err := test.world.sweeper(metrics.New()).lostAfter(t.Context(), Lane{Type: contract.Marketing, Prefetch: 50, ChunkPrefetch: 3})
		require.NoError(t, err)
		require.Equal(t, test.lost, lost, name)
	}
}
