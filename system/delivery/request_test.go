package delivery

import (
	"io/fs"
	"testing"
	"testing/fstest"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"mailproof/system/contract"
	"mailproof/system/delivery/migrations"
	"mailproof/system/platform/migrate"
)

func invoice(key string) contract.Request {
	return contract.Request{
		Key: key, To: "anna@example.test", Template: "invoice", Data: `{"total":19.90}`,
		Attachments: []contract.Attachment{{Filename: "a.pdf", Content: []byte("%PDF")}, {Filename: "b.txt", ContentType: "text/plain", Content: []byte("b")}},
	}
}

func reminder(key, booking string, generation int) contract.Request {
	r := invoice(key)
	r.BookingID, r.Generation, r.SendAfter = booking, generation, new(time.Now().Add(time.Hour))
	return r
}

func (b bench) request(r contract.Request) Requested {
	b.t.Helper()
	return must(b.Requests().Request(b.t.Context(), r, false))(b.t)
}

func (b bench) requireTaken(r contract.Request) {
	b.t.Helper()
	r.To = "other@example.test"
	_, err := b.Requests().Request(b.t.Context(), r, false)
	require.ErrorIs(b.t, err, ErrOtherRequest)
}

func (b bench) send(r Row) {
	b.t.Helper()
	must(b.Attempts().Accepted(b.t.Context(), r.ID, b.claim(r.ID).Token, "p"))(b.t)
}

func (b bench) number(query string) (n int) {
	b.t.Helper()
	require.NoError(b.t, b.pool.QueryRow(b.t.Context(), query).Scan(&n))
	return n
}

func TestARequestOutlivesItsRow(t *testing.T) {
	t.Parallel()
	b, r := newBench(t, AtLeastOnce), invoice("i-1")
	first := b.request(r)
	require.True(t, first.New)
	require.NotContains(t, string(first.Row.Payload), "a.pdf")
	require.Equal(t, r.Attachments, must(b.Rows().Attachments(t.Context(), first.Row))(t))
	require.Len(t, must(b.Sweeps().Scheduled(t.Context(), contract.Transactional, 10))(t), 1, "its message is published without the caller")
	require.Equal(t, Requested{Row: first.Row}, b.request(r))
	b.requireTaken(r)

	b.send(first.Row)
	second := must(b.sendAgain(first.Row.DedupeKey))(t)
	require.EqualValues(t, 1, must(b.Sweeps().DeleteFinished(t.Context(), 0, 10))(t))
	require.Equal(t, r.Attachments, must(b.Rows().Attachments(t.Context(), second))(t), "a second sending still needs them")
	late := must(b.Requests().CancelRequested(t.Context(), r.Key))(t)
	require.Equal(t, Sent, late.Row.Status)
	require.Equal(t, Cancelled, b.get(second.ID).Status)
	require.EqualValues(t, 1, must(b.Sweeps().DeleteFinished(t.Context(), 0, 10))(t))
	require.Zero(t, b.number(`SELECT count(*) FROM notification_attachments`))

	again := b.request(r)
	require.True(t, again.Deleted && !again.New)
	require.Equal(t, Sent, again.Row.Status)
	b.requireTaken(r)
	require.Zero(t, b.number(`SELECT count(*) FROM notifications`))
}

func TestAnEarlyCancellationWins(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	_, err := b.Requests().Requested(t.Context(), "soon")
	require.ErrorIs(t, err, ErrNoRow)
	for _, key := range []string{"soon", "after-retention"} {
		require.Equal(t, Cancelled, must(b.Requests().CancelRequested(t.Context(), key))(t).Row.Status)
	}
	require.Equal(t, Cancelled, b.request(invoice("soon")).Row.Status)
	b.requireTaken(invoice("soon"))
	must(b.Sweeps().DeleteFinished(t.Context(), 0, 10))(t)
	require.Equal(t, Cancelled, b.request(invoice("after-retention")).Row.Status)
	require.Zero(t, b.number(`SELECT (SELECT count(*) FROM notifications) + (SELECT count(*) FROM notification_attachments)`))
}

// The cancellation begins while the request is not committed, and so cannot see its row.
func TestACancellationWaitsForARequestInProgress(t *testing.T) {
	t.Parallel()
	for name, cancel := range map[string]func(b bench) error{
		"of the key":     func(b bench) error { _, err := b.Requests().CancelRequested(b.t.Context(), "r"); return err },
		"of the booking": func(b bench) error { _, err := b.Intake().Cancel(b.t.Context(), cancelOf("b1", 2)); return err },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, AtLeastOnce)
			tx := b.begin()
			made := must(b.On(tx).Requests().Request(t.Context(), reminder("r", "b1", 2), false))(t)
			var cancelling errgroup.Group
			cancelling.Go(func() error { return cancel(b) })
			b.waitsForLock(1)
			require.NoError(t, tx.Commit(t.Context()))
			require.NoError(t, cancelling.Wait())
			require.Equal(t, Cancelled, b.get(made.Row.ID).Status)
		})
	}
}

func TestRowsOfABookingThatWasCancelledFirst(t *testing.T) {
	t.Parallel()
	b := eventsBench(t, AtLeastOnce)
	b.cancel("b1", 1)
	require.Equal(t, Cancelled, b.request(reminder("r1", "b1", 0)).Row.Status)
	require.Equal(t, Pending, b.request(reminder("r2", "b1", 2)).Row.Status, "reopened")
	require.Equal(t, Pending, b.request(reminder("r3", "b2", 1)).Row.Status)

	var texts []NewRow
	for _, booking := range []string{"b2", "b1"} {
		sms := ticket(booking)
		sms.DedupeKey, sms.Type, sms.Channel = sms.DedupeKey+":sms", contract.TextMessage, contract.SMS
		texts = append(texts, sms)
	}
	made := must(b.Intake().InsertUnlessCancelled(t.Context(), texts))(t)
	require.Equal(t, []Status{Pending, Cancelled}, []Status{made[0].Status, made[1].Status})
	b.claim(made[0].ID)
	events := b.events()
	require.Equal(t, "ticket:b1:sms", events[len(events)-1].DedupeKey)
	require.Equal(t, contract.EmailCancelled, events[len(events)-1].EventType)
}

func migratedBefore(t *testing.T, migration string) *pgxpool.Pool {
	t.Helper()
	pool, old, files := connect(t, servers.EmptyDatabase(t)), migrations.Schema(), fstest.MapFS{}
	for _, name := range must(fs.Glob(old.Files, "*"))(t) {
		if name < migration {
			files[name] = &fstest.MapFile{Data: must(fs.ReadFile(old.Files, name))(t)}
		}
	}
	old.Files = files
	require.NoError(t, migrate.Up(t.Context(), pool, old))
	return pool
}

// Rows that an earlier release left keep their meaning.
func TestMigrationToRequests(t *testing.T) {
	t.Parallel()
	pool := migratedBefore(t, "00011")
	b, taken, sms := bench{t, pool, New(pool, testConfig(AtLeastOnce))}, ticket("b2"), ticket("b3")
	taken.DedupeKey, sms.Channel = contract.RequestKey("i-1"), contract.SMS
	for _, r := range []NewRow{ticket("b1"), taken, sms} {
		b.exec(`INSERT INTO notifications (id, dedupe_key, booking_id, event_id, type, channel, recipient, payload, status, generation, attempt_limit)
VALUES (gen_random_uuid(), $1, $2, $3, $4, $5, $6, '{}', 'PENDING', 1, 4)`, r.DedupeKey, r.BookingID, r.EventID, r.Type, r.Channel, r.Recipient)
	}
	require.NoError(t, migrations.Up(t.Context(), pool))

	b.send(must(b.ByKey(t.Context(), ticket("b1").DedupeKey))(t))
	require.Equal(t, Dead, b.refusedClaim(must(b.ByKey(t.Context(), sms.DedupeKey))(t).ID).Status, "the tickets' lane sends no SMS")
	b.requireTaken(invoice("i-1"))
	require.True(t, b.request(invoice("i-2")).New)
}

func TestMigrationKeepsEarlierErasures(t *testing.T) {
	t.Parallel()
	pool := migratedBefore(t, "00045")
	b := bench{t, pool, New(pool, testConfig(AtLeastOnce))}
	must(b.Suppressions().Suppress(t.Context(), ReasonErased, "anna@example.test"))(t)
	must(b.Suppressions().Suppress(t.Context(), ReasonUnsubscribed, "ben@example.test"))(t)
	require.NoError(t, migrations.Up(t.Context(), pool))

	for name, want := range map[string]Status{"anna": Cancelled, "ben": Pending} {
		row := ticket(name)
		row.Recipient = name + "@example.test"
		row.OccurredAt = time.Now().Add(-time.Hour)
		require.Equal(t, want, must(b.Intake().Insert(t.Context(), []NewRow{row}))(t)[0].Status, name)
	}
}

// runRequests is part of TestNoStatementScansTheTable.
func runRequests(t *testing.T, s *Store) {
	t.Helper()
	ctx, r := t.Context(), reminder("explained", "3", 1)
	must(s.Requests().RequestEach(ctx, []NewRequest{{Request: r}, {Request: invoice("2")}, {Request: invoice("wanted")}}))(t)
	must(s.Requests().CancelRequestedEach(ctx, []string{r.Key, "1", "never-seen"}))(t)
	must(s.Requests().Request(ctx, invoice("never-seen"), false))(t)
	must(s.Requests().Requested(ctx, "1"))(t)
	must(s.Attempts().ClaimableRequests(ctx, map[contract.MailType]int{contract.Transactional: batch}, nil))(t)
	must(s.Requests().Reopened(ctx, []string{"3", "never-seen"}))(t)
	must(s.Requests().State(ctx, "1"))(t)
	must(s.Requests().IsMistakenKey(ctx, "request:1"))(t)
	must(s.Intake().InsertUnlessCancelled(ctx, []NewRow{ticket("late")}))(t)
	require.NoError(t, s.Intake().noteLateRequests(ctx, lateRequests{keys: []string{"ticket:1"}}))
	explainOnly(t, s, sqlLockCancelled, `{"5": 1, "6": 1}`)
	explainOnly(t, s, sqlAttachments, "request:1")
	explainOnly(t, s, sqlAttachmentsSize, "request:1", uuid.New())
}

func fillRequests(b bench, rows int) {
	b.exec(`INSERT INTO notification_requests (dedupe_key, digest, status, ended_at)
SELECT 'request:' || i, 'digest', 'SENT', now() FROM generate_series(1, $1::int / 10) AS i`, rows)
	b.exec(`INSERT INTO notification_attachments SELECT dedupe_key, 0, 'a.pdf', '', digest FROM notification_requests`)
	b.exec(`ANALYZE notification_requests, notification_attachments`)
}

// The copy "request:i:resend:resend:1" would get the attachments of the request "i".
func TestAKeyThatEndsWithResendIsNotSentAgain(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	row := b.request(invoice("i:resend")).Row
	b.send(row)
	_, err := b.sendAgain(row.DedupeKey)
	require.ErrorContains(t, err, "under a new key")
}
