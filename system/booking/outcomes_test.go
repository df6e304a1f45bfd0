package booking

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/testkit/explaintest"
)

// shop is a bookingd that has been running since before its first booking.
type shop struct {
	*testing.T
	pool    *pgxpool.Pool
	service *Service
	running *unreportedTickets
}

func newShop(t *testing.T) shop {
	pool, err := pgxpool.New(t.Context(), servers.NewDatabase(t))
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	s := shop{T: t, pool: pool, service: NewService(pool, ServiceConfig{Timeout: time.Hour})}
	s.running = s.start()
	s.requireCount(0)
	return s
}

// start returns the state of a new process, with small pages.
func (s shop) start() *unreportedTickets {
	tickets := newUnreportedTickets(s.pool, time.Hour)
	tickets.pageSize = 3
	return tickets
}

func (s shop) exec(sql string, args ...any) {
	_, err := s.pool.Exec(s.Context(), sql, args...)
	require.NoError(s, err)
}

func (s shop) confirm(id string, channels ...contract.Channel) {
	request := Request{ID: id, Recipient: id + "@example.test", Channels: channels}
	if len(channels) > 0 {
		request.Phone = "+4915112345678"
	}
	_, _, err := s.service.Create(s.Context(), request)
	require.NoError(s, err)
	s.do(Confirm, id)
}

func (s shop) do(op Op, id string) {
	_, _, err := s.service.Transition(s.Context(), op, id, 0)
	require.NoError(s, err)
}

func (s shop) report(key string, outcome contract.MailEventType) {
	event := contract.MailEvent{DedupeKey: key, Generation: 1, EventType: outcome, Version: 1, OccurredAt: time.Now()}
	require.NoError(s, Mails{Pool: s.pool}.Save(s.Context(), []contract.MailEvent{event}))
}

// pass moves all stored times back.
func (s shop) pass(d time.Duration) {
	s.exec(`UPDATE bookings SET updated_at = updated_at - $1::interval`, d)
	s.exec(`UPDATE outbox SET created_at = created_at - $1::interval, published_at = published_at - $1::interval`, d)
	s.exec(`UPDATE booking_mails SET heard_at = heard_at - $1::interval`, d)
	s.exec(`UPDATE booking_repeat_turn SET taken_at = taken_at - $1::interval`, d)
}

func (s shop) requireCount(want int) {
	s.Helper()
	for name, process := range map[string]*unreportedTickets{"the running process": s.running, "a new process": s.start()} {
		got, err := process.count(s.Context())
		require.NoError(s, err)
		require.Equal(s, want, got, name)
	}
}

func TestATicketCountsFrom15MinutesToADay(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	for i := range 10 {
		s.confirm(fmt.Sprint("early", i))
	}
	s.pass(5 * time.Minute)
	s.requireCount(0)
	s.pass(11 * time.Minute)
	s.confirm("late")
	s.requireCount(10)
	s.pass(23 * time.Hour)
	s.requireCount(11)
	s.pass(45 * time.Minute)
	s.requireCount(1)
	s.pass(time.Hour)
	s.requireCount(0)
	require.Empty(t, s.running.open)
}

func TestAnyOutcomeOrACancellationEndsIt(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	endings := []func(id string){
		func(id string) { s.report("ticket:"+id, contract.EmailSent) },
		func(id string) { s.report("ticket:"+id, contract.EmailFailed) },
		func(id string) { s.report("ticket:"+id+":resend:1", contract.EmailSent) },
		func(id string) { s.do(Cancel, id) },
	}
	for i := range endings {
		s.confirm(fmt.Sprint("b", i))
	}
	s.pass(time.Hour)
	for i, end := range endings {
		s.requireCount(len(endings) - i)
		end(fmt.Sprint("b", i))
	}
	s.requireCount(0)
}

func TestEachChannelNeedsAnOutcome(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.confirm("both", contract.Email, contract.SMS)
	s.confirm("sms", contract.SMS)
	s.pass(time.Hour)
	s.requireCount(2)
	s.report("ticket:both", contract.EmailSent)
	s.report("ticket:sms:sms", contract.EmailSent)
	s.requireCount(1)
	s.report("ticket:both:sms", contract.EmailSent)
	s.requireCount(0)
}

func TestAReopenedBookingHasATicketOfItsOwn(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.confirm("b")
	s.report("ticket:b", contract.EmailSent)
	s.pass(2 * maxOutcomeAge)
	s.do(Cancel, "b")
	s.do(Reopen, "b")
	s.requireCount(0)
	s.pass(time.Hour)
	s.requireCount(1)
	s.report("ticket:b:v2", contract.EmailSent)
	s.requireCount(0)
}

func TestAReEmittedEventIsNoFurtherTicket(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.confirm("old")
	s.pass(2 * maxOutcomeAge)
	s.confirm("recent")
	for _, id := range []string{"old", "recent"} {
		_, _, err := s.service.ReEmit(s.Context(), id)
		require.NoError(t, err)
	}
	s.pass(time.Hour)
	s.requireCount(1)
}

// The event has the time at which its transaction began.
func TestATicketThatIsYoungerThanItsEventIsNotForgotten(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.confirm("b")
	s.exec(`UPDATE outbox SET created_at = created_at - interval '16 minutes'`)
	s.requireCount(0)
	s.pass(time.Hour)
	s.requireCount(1)
}

func TestAnEventThatCommitsAfterALaterOneIsNotSkipped(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.exec(`SELECT nextval('outbox_id_seq')`)
	s.confirm("fast")
	s.requireCount(0)
	s.confirm("slow")
	s.exec(`UPDATE outbox SET id = 1 WHERE key = 'slow'`)
	s.pass(time.Hour)
	s.requireCount(2)
}

func TestAFullCountGoesOnOnceTicketsAreReported(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	for i := range 5 {
		s.confirm(fmt.Sprint("b", i))
	}
	s.pass(time.Hour)
	s.running.maxOpen = 3
	n, err := s.running.count(t.Context())
	require.NoError(t, err)
	require.Equal(t, 3, n)
	for i := range 3 {
		s.report(fmt.Sprint("ticket:b", i), contract.EmailSent)
	}
	s.requireCount(2)
}

func TestTheGaugeIsAbsentWithoutACount(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	registry := prometheus.NewRegistry()
	w := NewOutcomeWatch(OutcomesConfig{Pool: s.pool, Timeout: time.Hour}, registry)
	exported := func() (values []float64) {
		families, err := registry.Gather()
		require.NoError(t, err)
		for _, family := range families {
			values = append(values, family.GetMetric()[0].GetGauge().GetValue())
		}
		return values
	}
	require.Empty(t, exported())
	require.NoError(t, w.export(t.Context()))
	require.Equal(t, []float64{0}, exported())
	s.confirm("b")
	s.pass(time.Hour)
	s.exec(`ALTER TABLE booking_mails RENAME TO hidden`)
	require.Error(t, w.export(t.Context()))
	require.Empty(t, exported())
	s.exec(`ALTER TABLE hidden RENAME TO booking_mails`)
	require.NoError(t, w.export(t.Context()))
	require.Equal(t, []float64{1}, exported())
}

// fillWeek stores a week of confirmations, of which every hundredth has no outcome.
func (s shop) fillWeek(rows int) {
	s.exec(`INSERT INTO bookings (id, status, recipient, updated_at)
SELECT 'b-' || i, 'CONFIRMED', 'guest@example.test', now() - ($1 - i) * interval '168 hours' / $1 FROM generate_series(1, $1::int) AS i`, rows)
	s.exec(`INSERT INTO outbox (event_id, topic, key, event_type, payload, created_at, published_at)
SELECT gen_random_uuid(), 'booking.events', id, 'BookingConfirmed', jsonb_build_object('dedupe_key', 'ticket:' || id, 'generation', 1),
  updated_at, updated_at FROM bookings ORDER BY updated_at`)
	s.exec(`INSERT INTO booking_mails (dedupe_key, booking_id, generation, event_type, version, occurred_at)
SELECT 'ticket:' || id, id, 1, 'EmailSent', 3, now() FROM bookings WHERE id NOT LIKE '%00'`)
	s.exec(`VACUUM ANALYZE bookings, outbox, booking_mails`)
}

func TestNoCountOfTicketsScansTheTable(t *testing.T) {
	t.Parallel()
	rows := explaintest.Rows(t, 35_000)
	s := newShop(t)
	s.fillWeek(rows)

	process := newUnreportedTickets(s.pool, time.Hour)
	start, err := process.findStart(t.Context())
	require.NoError(t, err)
	require.InDelta(t, rows*6/7, start, 1.5*pageSize, "a new process reads only the last day")
	n, err := process.count(t.Context())
	require.NoError(t, err)
	require.InEpsilon(t, rows/700, n, 0.05)
	require.InEpsilon(t, rows, process.after, 0.01, "the next count reads no old event")

	var bookings, keys []string
	for i := range pageSize {
		bookings = append(bookings, fmt.Sprint("b-", rows-i))
		keys = append(keys, contract.TicketKey(bookings[i], 1))
	}
	tx, err := s.pool.Begin(t.Context())
	require.NoError(t, err)
	t.Cleanup(func() { _ = tx.Rollback(context.WithoutCancel(t.Context())) })
	e := explaintest.New(t, tx, "outcomes", rows)
	e.Explain("page", pageSQL, 0, pageSize, minOutcomeAge.Microseconds(), maxOutcomeAge.Microseconds(), confirmationTypes)
	e.Explain("confirmed", confirmedSQL, bookings, minOutcomeAge.Microseconds(), maxOutcomeAge.Microseconds())
	e.Explain("unreported", unreportedSQL, keys)
	e.Check(func(string) int64 { return 2 * pageSize })
}
