package delivery

import (
	"context"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
	"mailproof/system/contract"
)

// testLease is so short that a test which needs it to last fails always, and
// not only on a busy machine. bench.claim, bench.leaseRuns and
// bench.leaseRunsOut set the row's own time.
const testLease = time.Millisecond

func testConfig(p Policy) Config {
	return Config{
		Lease:       testLease,
		RetryDelays: []time.Duration{10 * time.Second, time.Minute, 5 * time.Minute},
		MaxAttempts: 3,
		Policies:    map[contract.MailType]Policy{contract.TicketConfirmation: p, contract.Marketing: p},
	}
}

// bench is a store with a database of its own.
type bench struct {
	t    *testing.T
	pool *pgxpool.Pool
	*Store
}

func newBench(t *testing.T, p Policy) bench {
	t.Helper()
	pool := newDatabase(t)
	return bench{t, pool, New(pool, testConfig(p))}
}

func ticket(booking string) NewRow {
	return NewRow{
		DedupeKey: contract.TicketKey(booking, 1), BookingID: booking, EventID: "event-" + booking,
		Type: contract.TicketConfirmation, Channel: contract.Email, Recipient: booking + "@example.com",
		Payload: []byte(`{"bookingId":"` + booking + `"}`), Generation: 1,
	}
}

func (b bench) insert(rows ...NewRow) []Inserted {
	b.t.Helper()
	out, err := b.Intake().Insert(b.t.Context(), rows)
	require.NoError(b.t, err)
	return out
}

func (b bench) ticket(booking string) uuid.UUID {
	b.t.Helper()
	return b.insert(ticket(booking))[0].ID
}

func (b bench) claim(id uuid.UUID) Row {
	b.t.Helper()
	c, err := b.Attempts().Claim(b.t.Context(), id, uuid.New())
	require.NoError(b.t, err)
	require.NotNil(b.t, c.Row, "claim refused: %s, wait %s", c.Status, c.Wait)
	b.leaseRuns(id)
	return *c.Row
}

func (b bench) refusedClaim(id uuid.UUID) Claim {
	b.t.Helper()
	c, err := b.Attempts().Claim(b.t.Context(), id, uuid.New())
	require.NoError(b.t, err)
	require.Nil(b.t, c.Row, "claim won")
	return c
}

// leaseRuns for as long as the test needs: only leaseRunsOut ends it.
func (b bench) leaseRuns(id uuid.UUID) {
	b.t.Helper()
	b.exec(`UPDATE notifications SET locked_until = now() + interval '1 hour' WHERE id = $1`, id)
}

// leaseRunsOut and the like move the row's times instead of waiting for them.
func (b bench) leaseRunsOut(id uuid.UUID) {
	b.exec(`UPDATE notifications SET locked_until = now() - interval '1 second' WHERE id = $1 AND status = 'SENDING'`, id)
}

func (b bench) becomesDue(id uuid.UUID) {
	b.exec(`UPDATE notifications SET next_attempt_at = now() - interval '1 second' WHERE id = $1`, id)
}

func (b bench) exec(sql string, args ...any) {
	b.t.Helper()
	_, err := b.pool.Exec(b.t.Context(), sql, args...)
	require.NoError(b.t, err)
}

func (b bench) get(id uuid.UUID) Row {
	b.t.Helper()
	r, err := b.Get(b.t.Context(), id)
	require.NoError(b.t, err)
	return r
}

func (b bench) cancel(booking string, generation int) Cancelling {
	b.t.Helper()
	c, err := b.Intake().Cancel(b.t.Context(), cancelOf(booking, generation))
	require.NoError(b.t, err)
	return c
}

func cancelOf(booking string, generation int) CancelRequest {
	return CancelRequest{BookingID: booking, DedupeKey: contract.TicketKey(booking, generation), Generation: generation}
}

func (b bench) begin() pgx.Tx {
	b.t.Helper()
	tx, err := b.pool.Begin(b.t.Context())
	require.NoError(b.t, err)
	b.t.Cleanup(func() { _ = tx.Rollback(context.WithoutCancel(b.t.Context())) })
	return tx
}

// waitsForLock returns when n sessions of the database wait for a lock.
func (b bench) waitsForLock(n int) {
	b.t.Helper()
	testwait.Until(b.t, func() bool {
		var waiting int
		err := b.pool.QueryRow(b.t.Context(), `SELECT count(*) FROM pg_stat_activity
			WHERE datname = current_database() AND wait_event_type = 'Lock'`).Scan(&waiting)
		return err == nil && waiting == n
	}, "%d sessions wait for a lock", n)
}

func must[T any](v T, err error) func(t *testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		require.NoError(t, err)
		return v
	}
}

func ids(rows []Row) []uuid.UUID {
	var out []uuid.UUID
	for _, r := range rows {
		out = append(out, r.ID)
	}
	return out
}

// LAB-CLAIM: two workers, the first holds its locks; neither waits and neither
// gets a row of the other.
func TestLabClaim(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	var want []uuid.UUID
	for _, booking := range []string{"1", "2", "3", "4"} {
		want = append(want, b.ticket(booking))
	}
	claim := func(tx pgx.Tx, ids []uuid.UUID) []uuid.UUID {
		claims, err := b.On(tx).Attempts().ClaimEach(t.Context(), ids, uuid.New())
		require.NoError(t, err)
		var got []uuid.UUID
		for _, c := range claims {
			require.Equal(t, int64(1), c.Row.Token)
			got = append(got, c.Row.ID)
		}
		return got
	}
	first, second := b.begin(), b.begin()
	require.ElementsMatch(t, want[:2], claim(first, want[:2]))
	require.ElementsMatch(t, want[2:], claim(second, want), "while the first still holds its locks")
}

// LAB-DEDUP: a second insert of the key is an error without ON CONFLICT, and no
// row with it.
func TestLabDedup(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	b.ticket("42")
	_, err := b.pool.Exec(t.Context(), `INSERT INTO notifications
		(id, dedupe_key, booking_id, event_id, type, channel, recipient, payload, status, generation, attempt_limit)
		VALUES (gen_random_uuid(), 'ticket:42', '42', 'other', 'TICKET_CONFIRMATION', 'EMAIL', 'a@example.com', '{}', 'PENDING', 1, 3)`)
	var pgErr *pgconn.PgError
	require.ErrorAs(t, err, &pgErr)
	require.Equal(t, "notifications_dedupe_key", pgErr.ConstraintName)
	require.False(t, b.insert(ticket("42"))[0].New)
}

// LAB-FENCE: the lease runs out, another claims; the first one's finish changes
// nothing, the second one's does.
func TestLabFence(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	id := b.ticket("42")
	first := b.claim(id)
	b.leaseRunsOut(id)
	second := b.claim(id)
	before := b.get(id)
	require.False(t, must(b.Attempts().Transient(t.Context(), id, first.Token, Refusal{Err: "451"}))(t).Applied)
	require.Equal(t, before, b.get(id), "an old token changed the row")
	require.True(t, must(b.Attempts().Accepted(t.Context(), id, first.Token, "first"))(t).Flagged, "a 250 is never thrown away")
	out := must(b.Attempts().Transient(t.Context(), id, second.Token, Refusal{Err: "451"}))(t)
	require.True(t, out.Applied)
	require.Equal(t, Sent, out.Row.Status)
	require.Equal(t, "first", *out.Row.ProviderMsgID)
}

// LAB-AB-COMMIT and LAB-AB-ROLLBACK: a second consumer waits for the first
// one's transaction; then it finds its row, or makes the row itself.
func TestLabABCommit(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	tx := b.begin()
	a := must(b.On(tx).Intake().Insert(t.Context(), []NewRow{ticket("42")}))(t)
	require.True(t, a[0].New)
	other := b.insertInBackground(ticket("42"))
	b.waitsForLock(1)
	require.NoError(t, tx.Commit(t.Context()))
	got := <-other
	require.False(t, got.New)
	require.Equal(t, a[0].ID, got.ID)
	require.Equal(t, Pending, got.Status)
}

func TestLabABRollback(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	tx := b.begin()
	a := must(b.On(tx).Intake().Insert(t.Context(), []NewRow{ticket("42")}))(t)
	other := b.insertInBackground(ticket("42"))
	b.waitsForLock(1)
	require.NoError(t, tx.Rollback(t.Context()))
	got := <-other
	require.True(t, got.New)
	require.NotEqual(t, a[0].ID, got.ID)
}

func (b bench) insertInBackground(r NewRow) <-chan Inserted {
	out := make(chan Inserted, 1)
	go func() {
		defer close(out)
		got, err := b.Intake().Insert(b.t.Context(), []NewRow{r})
		if assert.NoError(b.t, err) {
			out <- got[0]
		}
	}()
	return out
}

// LAB-E1, LAB-E2, LAB-E3: the first delivery makes a row; the same event again
// does not, nor does another event for the same intent.
func TestLabE1E2E3(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	e1 := b.insert(ticket("42"))[0]
	require.True(t, e1.New)
	require.True(t, e1.NeedsMessage())

	e2 := b.insert(ticket("42"))[0]
	require.Equal(t, Inserted{ID: e1.ID, Status: Pending}, e2)
	require.True(t, e2.NeedsMessage(), "nothing was published yet")

	require.NoError(t, b.Intake().MarkPublished(t.Context(), []uuid.UUID{e1.ID}))
	again := ticket("42")
	again.EventID = "another event"
	e3 := b.insert(again)[0]
	require.Equal(t, Inserted{ID: e1.ID, Status: Pending, Published: true}, e3)
	require.False(t, e3.NeedsMessage())
}

func TestInsertOfABatchAnswersInOrder(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	old := b.ticket("2")
	stale := ticket("3")
	stale.Stale = true
	twin := ticket("1")
	twin.EventID = "twin"
	got := b.insert(ticket("1"), ticket("2"), stale, twin)
	require.True(t, got[0].New)
	require.Equal(t, Inserted{ID: old, Status: Pending}, got[1])
	require.Equal(t, Inserted{ID: got[2].ID, New: true, Status: Expired}, got[2])
	require.False(t, got[2].NeedsMessage())
	require.Equal(t, Inserted{ID: got[0].ID, Status: Pending}, got[3], "the same key twice in one batch")
	require.Equal(t, Expired, b.get(got[2].ID).Status)
}

// One event that asks for two mails: the second has no row, and that must not
// look like a duplicate.
func TestInsertReportsAnEventThatAsksForTwoEmails(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	id := b.ticket("42")
	other := ticket("42")
	other.DedupeKey = "reminder:42"
	require.Equal(t, Inserted{ID: id, Status: Pending, Clash: true}, b.insert(other)[0])
}

func TestInsertRefusesWhatHasNoKey(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	for name, spoil := range map[string]func(*NewRow){
		"dedupe key is empty":   func(r *NewRow) { r.DedupeKey = "" },
		"event id is empty":     func(r *NewRow) { r.EventID = "" },
		"generation 0 is below": func(r *NewRow) { r.Generation = 0 },
	} {
		bad := ticket("42")
		spoil(&bad)
		_, err := b.Intake().Insert(t.Context(), []NewRow{ticket("41"), bad})
		require.ErrorContains(t, err, name)
	}
	rows := must(b.Rows().DeadWhere(t.Context(), DeadFilter{}, After{}, 1))(t)
	require.Empty(t, rows)
}

// LAB-FOUR: a cancel over each of the four states.
func TestLabFour(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	pending, sending, sent := b.ticket("pending"), b.ticket("sending"), b.ticket("sent")
	b.claim(sending)
	must(b.Attempts().Accepted(t.Context(), sent, b.claim(sent).Token, "p"))(t)

	c := b.cancel("pending", 1)
	require.True(t, c.Changed)
	require.Equal(t, Cancelled, b.get(pending).Status)

	c = b.cancel("sending", 1)
	require.True(t, c.Changed)
	require.Equal(t, Sending, c.Row.Status)
	require.True(t, c.Row.CancelAsked)

	before := b.get(sent)
	c = b.cancel("sent", 1)
	require.False(t, c.Changed)
	require.Equal(t, Sent, c.Row.Status, "too late")
	require.Equal(t, before, b.get(sent))

	c = b.cancel("absent", 1)
	require.True(t, c.Changed)
	require.True(t, c.Tombstone)
	require.Equal(t, Cancelled, c.Row.Status)
	require.Nil(t, c.Row.EventID)

	for _, booking := range []string{"pending", "sending", "absent"} {
		again := b.cancel(booking, 1)
		require.False(t, again.Changed, "%s: the same cancel again", booking)
		require.False(t, again.Tombstone)
	}
}

// LAB-POISON: the tombstones of two emails that one cancel event is about.
func TestLabPoison(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	for _, key := range []string{"ticket:42", "reminder:42"} {
		req := cancelOf("42", 1)
		req.DedupeKey = key
		require.True(t, must(b.Intake().Cancel(t.Context(), req))(t).Tombstone, key)
	}
	// With the event's id on both, the second violates notifications_event_id.
	_, err := b.pool.Exec(t.Context(), `UPDATE notifications SET event_id = 'the cancel'`)
	var pgErr *pgconn.PgError
	require.ErrorAs(t, err, &pgErr)
	require.Equal(t, "notifications_event_id", pgErr.ConstraintName)
}

// LAB-C1: cancel first.
func TestLabC1(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	id := b.ticket("42")
	require.Equal(t, Cancelled, b.cancel("42", 1).Row.Status)
	require.Equal(t, Claim{Status: Cancelled}, b.refusedClaim(id))
}

// LAB-C2: the worker first; the cancel waits for its lock and is too late.
func TestLabC2(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	id := b.ticket("42")
	tx := b.begin()
	require.NotNil(t, must(b.On(tx).Attempts().Claim(t.Context(), id, uuid.New()))(t).Row)
	done := make(chan Cancelling, 1)
	go func() {
		defer close(done)
		c, err := b.Intake().Cancel(t.Context(), cancelOf("42", 1))
		if assert.NoError(t, err) {
			done <- c
		}
	}()
	b.waitsForLock(1)
	require.NoError(t, tx.Commit(t.Context()))
	c := <-done
	require.Equal(t, Sending, c.Row.Status)
	require.True(t, c.Row.CancelAsked)
}

// LAB-C3: the cancel holds the lock while the worker comes.
func TestLabC3(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	id := b.ticket("42")
	tx := b.begin()
	require.Equal(t, Cancelled, must(b.On(tx).Intake().Cancel(t.Context(), cancelOf("42", 1)))(t).Row.Status)
	done := make(chan Claim, 1)
	go func() {
		defer close(done)
		c, err := b.Attempts().Claim(t.Context(), id, uuid.New())
		if assert.NoError(t, err) {
			done <- c
		}
	}()
	b.waitsForLock(1)
	require.NoError(t, tx.Commit(t.Context()))
	require.Equal(t, Claim{Status: Cancelled}, <-done)
}

// C-04: all emails of the booking, and only of this one.
func TestCancelStopsTheBookingsOtherMails(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	b.ticket("42")
	other := b.ticket("43")
	reminder := ticket("42")
	reminder.DedupeKey, reminder.EventID = "reminder:42", "reminder"
	id := b.insert(reminder)[0].ID
	c := b.cancel("42", 1)
	require.Equal(t, []uuid.UUID{id}, ids(c.Others))
	require.Equal(t, Cancelled, b.get(id).Status)
	require.Equal(t, Pending, b.get(other).Status)
}
