package delivery

import (
	"context"
	"fmt"
	"io/fs"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"mailproof/system/contract"
	"mailproof/system/delivery/migrations"
)

func TestConfigNamesEverythingThatIsWrong(t *testing.T) {
	t.Parallel()
	require.NoError(t, testConfig(AtLeastOnce).Validate())
	err := Config{
		RetryDelays: []time.Duration{time.Second, 0},
		Policies:    map[contract.MailType]Policy{contract.Marketing: "maybe"},
	}.Validate()
	for _, want := range []string{"lease 0s", "max attempts 0", "retry delay 2 is 0s", `policy "maybe" of MARKETING`} {
		require.ErrorContains(t, err, want)
	}
	require.ErrorContains(t, Config{Lease: 1, MaxAttempts: 1}.Validate(), "no retry delay")
}

// A type without a policy is held: the safe side.
func TestResendableTypes(t *testing.T) {
	t.Parallel()
	cfg := Config{Policies: map[contract.MailType]Policy{contract.TicketConfirmation: Idempotent, contract.Marketing: AtMostOnce}}
	require.Equal(t, []string{"TICKET_CONFIRMATION"}, cfg.typesWith(Idempotent, AtLeastOnce))
	cfg.Policies[contract.Marketing] = AtLeastOnce
	require.Equal(t, []string{"MARKETING", "TICKET_CONFIRMATION"}, cfg.typesWith(Idempotent, AtLeastOnce))
	require.Empty(t, Config{}.typesWith(Idempotent, AtLeastOnce))
}

func TestMigrateSideBySide(t *testing.T) {
	t.Parallel()
	var pools []*pgxpool.Pool
	first := connect(t, servers.EmptyDatabase(t))
	for range 4 {
		pool, err := pgxpool.NewWithConfig(t.Context(), first.Config())
		require.NoError(t, err)
		defer pool.Close()
		pools = append(pools, pool)
	}
	g, ctx := errgroup.WithContext(t.Context())
	for _, pool := range pools {
		g.Go(func() error { return migrations.Up(ctx, pool) })
	}
	require.NoError(t, g.Wait())
	require.NoError(t, migrations.Up(t.Context(), first), "once more")

	var identity string
	require.NoError(t, first.QueryRow(t.Context(),
		`SELECT relreplident::text FROM pg_class WHERE relname = 'notifications'`).Scan(&identity))
	require.Equal(t, "f", identity, "old and new values in the WAL")
	var applied int
	require.NoError(t, first.QueryRow(t.Context(), `SELECT count(*) FROM goose_delivery WHERE version_id > 0`).Scan(&applied))
	files, err := fs.ReadDir(migrations.Schema().Files, ".")
	require.NoError(t, err)
	require.Equal(t, len(files), applied, "each once")
}

func TestUnknownIDs(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	id := uuid.New()
	_, err := b.Attempts().Claim(t.Context(), id, uuid.New())
	require.ErrorIs(t, err, ErrNoRow)
	_, err = b.Attempts().Accepted(t.Context(), id, 1, "p")
	require.ErrorIs(t, err, ErrNoRow)
	_, err = b.Attempts().Transient(t.Context(), id, 1, Refusal{})
	require.ErrorIs(t, err, ErrNoRow)
	_, err = b.ByKey(t.Context(), "nobody")
	require.ErrorIs(t, err, ErrNoRow)
	_, err = b.Resends().Replay(t.Context(), id, 0)
	require.ErrorContains(t, err, "below 1")
}

// AC4: exactly N tries at the configured delays, then DEAD, once.
func TestAttemptsFollowTheDelays(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	cfg := testConfig(AtLeastOnce)
	cfg.MaxAttempts = 5
	s := bench{t, b.pool, New(b.pool, cfg)}
	id := s.ticket("42")
	for try, delay := range []time.Duration{10 * time.Second, time.Minute, 5 * time.Minute, 5 * time.Minute} {
		r := s.claim(id)
		require.Equal(t, try+1, r.Attempts)
		out := must(s.Attempts().Transient(t.Context(), id, r.Token, Refusal{Err: "451"}))(t)
		require.Equal(t, Failed, out.Row.Status)
		require.Equal(t, delay, out.Wait)
		require.Equal(t, delay, out.Row.NextAttemptAt.Sub(out.Row.ChangedAt))
		require.InDelta(t, delay.Seconds(), s.refusedClaim(id).Wait.Seconds(), 5)
		s.becomesDue(id)
	}
	out := must(s.Attempts().Transient(t.Context(), id, s.claim(id).Token, Refusal{Err: "451 at last"}))(t)
	require.Equal(t, Dead, out.Row.Status)
	require.Zero(t, out.Wait)
	require.Equal(t, "451 at last", *out.Row.LastError)
	require.Equal(t, Claim{Status: Dead, Token: 5, Attempts: 5}, s.refusedClaim(id))
}

// A throttle costs no attempt, and the server's own wait counts.
func TestThrottleIsFree(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	id := b.ticket("42")
	for range 10 {
		r := b.claim(id)
		require.Equal(t, 1, r.Attempts)
		out := must(b.Attempts().Transient(t.Context(), id, r.Token, Refusal{Err: "429", Free: true, RetryAfter: 7 * time.Second}))(t)
		require.Equal(t, Failed, out.Row.Status)
		require.Equal(t, 7*time.Second, out.Wait)
		require.Zero(t, out.Row.Attempts)
		require.Zero(t, out.Row.Unresolved)
		b.becomesDue(id)
	}
	require.Equal(t, int64(11), b.claim(id).Token, "the token rises all the same")
}

// The database commits a claim and its answer is lost: the repetition of the claim
// is given the row, and nobody else is.
// An operator who leaves a transaction open must not occupy the workers. A statement that ends
// soon is waited for.
func TestClaimDoesNotWaitForAnOpenTransaction(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	id := b.ticket("1")
	claimBeside := func(unlock func(context.Context, pgx.Tx) error) (Claim, error) {
		tx, err := b.pool.Begin(t.Context())
		require.NoError(t, err)
		_, err = tx.Exec(t.Context(), `SELECT FROM notifications WHERE id = $1 FOR UPDATE`, id)
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var unlocking errgroup.Group
		unlocking.Go(func() error { return unlock(ctx, tx) })
		c, err := b.Attempts().Claim(ctx, id, uuid.New())
		cancel()
		require.NoError(t, unlocking.Wait())
		return c, err
	}
	c, err := claimBeside(func(ctx context.Context, tx pgx.Tx) error {
		<-ctx.Done()
		return tx.Rollback(t.Context())
	})
	require.NoError(t, err)
	require.Nil(t, c.Row)
	require.Equal(t, Pending, c.Status)
	require.Positive(t, c.Wait, "a message must bring it back")

	began := time.Now()
	c, err = claimBeside(func(_ context.Context, tx pgx.Tx) error {
		time.Sleep(200 * time.Millisecond)
		return tx.Rollback(t.Context())
	})
	require.NoError(t, err)
	if c.Row == nil { // a busy machine can delay the rollback
		require.GreaterOrEqual(t, time.Since(began), time.Second, "the claim gave up before its lock timeout")
	}
}

func TestRepeatedClaimFindsItsOwnRow(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtMostOnce)
	for name, claim := range map[string]func(id, claimID uuid.UUID) error{
		"alone": func(id, claimID uuid.UUID) error {
			_, err := b.Attempts().Claim(t.Context(), id, claimID)
			return err
		},
		"in a group": func(id, claimID uuid.UUID) error {
			_, err := b.Attempts().claimGroup(t.Context(), []claiming{{b.ticket("another"), uuid.New()}, {id, claimID}})
			return err
		},
	} {
		id, mine := b.ticket(name), uuid.New()
		require.NoError(t, claim(id, mine), name)
		b.leaseRuns(id)
		before := b.get(id)
		must(b.Attempts().StoreRendered(t.Context(), id, before.Token, []byte("mail")))(t)

		require.Nil(t, must(b.Attempts().Claim(t.Context(), id, uuid.New()))(t).Row, "%s: another worker's claim", name)
		c := must(b.Attempts().Claim(t.Context(), id, mine))(t)
		require.NotNil(t, c.Row, name)
		require.Equal(t, int64(1), c.Token)
		require.Equal(t, []byte("mail"), c.Row.Rendered)
		require.InDelta(t, time.Hour.Seconds(), c.LeaseLeft.Seconds(), 60, "what is left of the lease")
		before.Rendered = []byte("mail")
		require.Equal(t, before, b.get(id), "%s: nothing changed in the row", name)

		must(b.Attempts().Accepted(t.Context(), id, c.Token, "p"))(t)
		require.Equal(t, Claim{Status: Sent, Token: 1, Attempts: 1}, must(b.Attempts().Claim(t.Context(), id, mine))(t), name)
	}
}

// Under a claim whose answer was lost nothing was sent. Where the row may not be
// sent under it any more, its owner gives it back instead of leaving it UNKNOWN.
func TestRepeatedClaimGivesTheRowBack(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtMostOnce)
	lost := func(booking string) (id, claimID uuid.UUID) {
		id, claimID = b.ticket(booking), uuid.New()
		must(b.Attempts().Claim(t.Context(), id, claimID))(t)
		b.leaseRuns(id)
		return id, claimID
	}

	id, mine := lost("lease over")
	b.leaseRunsOut(id)
	c := must(b.Attempts().Claim(t.Context(), id, mine))(t)
	require.NotNil(t, c.Row, "%+v", c)
	require.Equal(t, []int{2, 1, 1}, []int{int(c.Token), c.Attempts, c.Row.Unresolved}, "a new claim of the first attempt")
	require.Equal(t, testLease, c.LeaseLeft)

	id, mine = lost("cancelled")
	b.cancel("cancelled", 1)
	require.Equal(t, Cancelled, must(b.Attempts().Claim(t.Context(), id, mine))(t).Status)

	// A worker that was paused past its lease brings a 250 while the row is owned by
	// a claim whose answer was lost.
	b = bench{t, b.pool, New(b.pool, testConfig(AtLeastOnce))}
	id, mine = b.ticket("accepted"), uuid.New()
	b.claim(id)
	b.leaseRunsOut(id)
	must(b.Attempts().Claim(t.Context(), id, mine))(t)
	b.leaseRuns(id)
	require.True(t, must(b.Attempts().Accepted(t.Context(), id, 1, "p"))(t).Flagged)
	require.Equal(t, Sent, must(b.Attempts().Claim(t.Context(), id, mine))(t).Status)
}

func TestRepeatedClaimLeavesATakenOverRow(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	for name, takeOver := range map[string]func(id uuid.UUID) error{
		"alone": func(id uuid.UUID) error { b.claim(id); return nil },
		"in a group": func(id uuid.UUID) error {
			_, err := b.Attempts().claimGroup(t.Context(), []claiming{{id, uuid.New()}})
			return err
		},
		"in a batch": func(uuid.UUID) error {
			_, err := b.claimDue(t.Context(), contract.TicketConfirmation, 10, uuid.New())
			return err
		},
	} {
		id, mine := b.ticket(name), uuid.New()
		must(b.Attempts().Claim(t.Context(), id, mine))(t)
		b.leaseRunsOut(id)
		require.NoError(t, takeOver(id), name)
		b.leaseRuns(id)
		c := must(b.Attempts().Claim(t.Context(), id, mine))(t)
		require.Nil(t, c.Row, name)
		require.Equal(t, int64(2), c.Token, name)
	}
}

// claimDue claims the next rows as monolithd does.
func (s *Store) claimDue(ctx context.Context, t contract.MailType, limit int, claimID uuid.UUID) ([]Claim, error) {
	rows, err := s.Attempts().NewCursor().Claimable(ctx, map[contract.MailType]int{t: limit}, nil)
	if err != nil {
		return nil, err
	}
	return s.Attempts().ClaimEach(ctx, ids(rows), claimID)
}

// A worker that did not hear which emails it had claimed sends none of them.
func TestBatchIsGivenBack(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtMostOnce)
	lost, others := b.ticket("42"), b.ticket("43")
	claimID := uuid.New()
	require.Len(t, must(b.claimDue(t.Context(), contract.TicketConfirmation, 1, claimID))(t), 1)
	require.Len(t, must(b.claimDue(t.Context(), contract.TicketConfirmation, 1, uuid.New()))(t), 1)
	for range 2 {
		require.NoError(t, b.Attempts().GiveBack(t.Context(), claimID))
	}
	require.Equal(t, Sending, b.get(others).Status)
	again := must(b.claimDue(t.Context(), contract.TicketConfirmation, 10, uuid.New()))(t)
	require.Len(t, again, 1)
	require.Equal(t, lost, again[0].Row.ID)
	require.Equal(t, 1, again[0].Row.Attempts, "nothing was sent, so it costs no attempt")
}

// During a backlog, the email of a worker that died must not wait until everybody else has theirs.
func TestBatchTakesEndedLeasesFirst(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	first := b.ticket("1")
	b.claim(first)
	b.leaseRunsOut(first)
	b.ticket("2")
	b.ticket("3")
	claims := must(b.claimDue(t.Context(), contract.TicketConfirmation, 1, uuid.New()))(t)
	require.Len(t, claims, 1)
	require.Equal(t, first, claims[0].Row.ID)
}

func TestClaimableReadsWhatClaimEachWins(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	first, known, held, abandoned, last := b.ticket("1"), b.ticket("2"), b.ticket("3"), b.ticket("4"), b.ticket("5")
	b.claim(held)
	b.claim(abandoned)
	b.leaseRunsOut(abandoned)
	read := func(limit int) (ids []uuid.UUID) {
		limits := map[contract.MailType]int{contract.TicketConfirmation: limit, contract.Urgent: 10}
		for _, r := range must(b.Attempts().NewCursor().Claimable(t.Context(), limits, []uuid.UUID{known}))(t) {
			require.Equal(t, b.get(r.ID).Recipient, r.Recipient)
			ids = append(ids, r.ID)
		}
		return ids
	}
	require.Equal(t, []uuid.UUID{abandoned, first}, read(2))
	require.Equal(t, []uuid.UUID{abandoned, first, last}, read(10))

	claimID := uuid.New()
	var won []uuid.UUID
	for _, c := range must(b.Attempts().ClaimEach(t.Context(), []uuid.UUID{first, held, abandoned, uuid.New()}, claimID))(t) {
		won = append(won, c.Row.ID)
		b.leaseRuns(c.Row.ID)
	}
	require.ElementsMatch(t, []uuid.UUID{first, abandoned}, won)
	require.Equal(t, []uuid.UUID{last}, read(10))
	require.NoError(t, b.Attempts().GiveBack(t.Context(), claimID))
	require.Contains(t, read(10), first)
}

func TestAClaimThatIsGivenBackCanKeepItsPlace(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	recalled, deferred, waiting := b.ticket("1"), b.ticket("2"), b.ticket("3")
	for _, c := range must(b.Attempts().ClaimEach(t.Context(), []uuid.UUID{recalled, deferred}, uuid.New()))(t) {
		after := map[uuid.UUID]time.Duration{recalled: -time.Hour, deferred: time.Microsecond}[c.Row.ID]
		require.Zero(t, must(b.Attempts().Transient(t.Context(), c.Row.ID, c.Token, Refusal{Free: true, RetryAfter: after}))(t).Wait/time.Millisecond)
	}
	due := must(b.Attempts().NewCursor().Claimable(t.Context(), map[contract.MailType]int{contract.TicketConfirmation: 3}, nil))(t)
	require.Equal(t, []uuid.UUID{recalled, waiting, deferred}, ids(due))
}

// A takeover needs the database to have been up for longer than a lease: what
// was sent while it was down could not be marked.
func TestTakeoverWaitsAfterTheDatabaseStarted(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	cfg := testConfig(AtLeastOnce)
	cfg.Lease = 24 * time.Hour
	slow := bench{t, b.pool, New(b.pool, cfg)}
	id := b.ticket("42")
	b.claim(id)
	b.leaseRunsOut(id)

	c := slow.refusedClaim(id)
	require.Equal(t, Sending, c.Status)
	require.Greater(t, c.Wait, 23*time.Hour)
	require.Empty(t, must(slow.claimDue(t.Context(), contract.TicketConfirmation, 10, uuid.New()))(t))
	slow.exec(`UPDATE notifications SET cancel_requested = true WHERE id = $1`, id)
	require.Empty(t, must(slow.Sweeps().LeaseOver(t.Context(), 10))(t))
	require.Equal(t, Sending, b.get(id).Status)
	require.Equal(t, Unknown, b.refusedClaim(id).Status, "with a lease that is shorter than the server's life")
}

// C-13 and LAB-DELAY: a reminder waits in its row, without a message, and a cancel finds
// it there. When it is due it gets one message, however many processes look.
func TestLabDelay(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	inThreeDays := time.Now().Add(72 * time.Hour)
	scheduled := func() []uuid.UUID {
		return ids(must(b.Sweeps().Scheduled(t.Context(), contract.TicketConfirmation, 10))(t))
	}
	insert := func(booking string) uuid.UUID {
		reminder := ticket(booking)
		reminder.SendAfter = &inThreeDays
		for range 2 {
			require.False(t, b.insert(reminder)[0].NeedsMessage())
		}
		return b.insert(reminder)[0].ID
	}
	id, cancelled := insert("42"), insert("43")
	require.Equal(t, Claim{Status: Pending}, b.refusedClaim(id), "no message is needed before it is due")
	require.Empty(t, must(b.claimDue(t.Context(), contract.TicketConfirmation, 10, uuid.New()))(t))
	require.Empty(t, scheduled())
	require.Equal(t, Cancelled, b.cancel("43", 1).Row.Status)

	b.exec(`UPDATE notifications SET send_after = send_after - interval '73 hours', next_attempt_at = next_attempt_at - interval '73 hours'`)
	require.Equal(t, Claim{Status: Cancelled}, b.refusedClaim(cancelled))
	require.Empty(t, must(b.Sweeps().OverdueIn(t.Context(), contract.TicketConfirmation, 0, 10))(t), "its message is not lost, but to come")
	require.Equal(t, []uuid.UUID{id}, scheduled())
	require.Empty(t, scheduled(), "another process publishes the message")
	b.exec(`UPDATE notifications SET rescued_at = now() - interval '5 seconds'`)
	require.Equal(t, []uuid.UUID{id}, scheduled(), "that process died, or never got the response")
	require.NoError(t, b.Intake().MarkPublished(t.Context(), []uuid.UUID{id}))
	b.exec(`UPDATE notifications SET rescued_at = now() - interval '1 hour'`)
	require.Empty(t, scheduled())
	require.Equal(t, []uuid.UUID{id}, ids(must(b.Sweeps().OverdueIn(t.Context(), contract.TicketConfirmation, 0, 10))(t)), "from now on its message can be lost")
	b.claim(id)
}

// The emails of a booking are held and released; what was published before counts no more.
func TestPostponedEmailsWait(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	const years = 50 * 365 * 24 * time.Hour
	waits, sends, other := b.ticket("42"), b.insert(NewRow{
		DedupeKey: "reminder:42", BookingID: "42", EventID: "reminder", Type: contract.TicketConfirmation, Channel: contract.Email, Generation: 1,
	})[0].ID, b.ticket("43")
	require.NoError(t, b.Intake().MarkPublished(t.Context(), []uuid.UUID{waits, sends, other}))
	b.claim(sends)
	b.exec(`UPDATE notifications SET send_after = now() + $1::interval WHERE booking_id = '42'`, years)
	b.leaseRunsOut(sends)
	require.Equal(t, Claim{Status: Pending}, b.refusedClaim(waits))
	require.Greater(t, b.refusedClaim(sends).Wait, years/2, "its worker died, and no other takes it over")
	b.claim(other)

	b.exec(`UPDATE notifications SET send_after = now() WHERE booking_id = '42'`)
	require.Equal(t, []uuid.UUID{waits}, ids(must(b.Sweeps().Scheduled(t.Context(), contract.TicketConfirmation, 10))(t)))
	b.claim(waits)
	b.claim(sends)
}

// A replay may forget the bytes that were refused, of an email that was dead and of
// none other; without a transaction of the replay's it forgets nothing.
func TestForgetMail(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	forget := func(id uuid.UUID) {
		t.Helper()
		tx := b.begin()
		require.NoError(t, b.On(tx).Resends().ForgetMail(t.Context(), id))
		require.NoError(t, tx.Commit(t.Context()))
	}
	dead, open, sent := b.ticket("dead"), b.ticket("open"), b.ticket("sent")
	for _, id := range []uuid.UUID{dead, open, sent} {
		token := b.claim(id).Token
		must(b.Attempts().StoreRendered(t.Context(), id, token, []byte("broken")))(t)
		switch id {
		case dead:
			must(b.Attempts().Permanent(t.Context(), id, token, Refusal{Err: "550"}))(t)
			must(b.Resends().Replay(t.Context(), id, 1))(t)
		case open:
			must(b.Attempts().Ambiguous(t.Context(), id, token, "no reply"))(t) // waits, and may have left a copy
		case sent:
			must(b.Attempts().Accepted(t.Context(), id, token, "p"))(t)
		}
	}
	require.Error(t, b.Resends().ForgetMail(t.Context(), dead))
	require.Equal(t, "broken", string(b.get(dead).Rendered))
	for _, id := range []uuid.UUID{dead, open, sent} {
		forget(id)
	}
	require.Empty(t, b.get(dead).Rendered)
	require.Equal(t, "broken", string(b.get(open).Rendered))
	require.Equal(t, "broken", string(b.get(sent).Rendered))
	claimed := b.claim(dead)
	require.Equal(t, "fixed", string(must(b.Attempts().StoreRendered(t.Context(), dead, claimed.Token, []byte("fixed")))(t)))
}

// A letter that was confirmed for one death is not taken for the next one's.
func TestEachDeathNeedsItsOwnDeadLetter(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	id := b.ticket("42")
	die := func() {
		must(b.Attempts().Permanent(t.Context(), id, b.claim(id).Token, Refusal{Err: "550"}))(t)
	}
	die()
	first := must(b.Sweeps().DeadUnpublished(t.Context(), 0, 10))(t)
	require.Len(t, first, 1)
	require.Empty(t, must(b.Sweeps().DeadUnpublished(t.Context(), time.Hour, 10))(t), "the worker gets its time first")

	must(b.Resends().Replay(t.Context(), id, 1))(t)
	die()
	require.NoError(t, b.Sweeps().MarkDLQPublished(t.Context(), first))
	second := must(b.Sweeps().DeadUnpublished(t.Context(), 0, 10))(t)
	require.Len(t, second, 1, "the second death is not marked by the first one's letter")

	require.NoError(t, b.Sweeps().MarkDLQPublished(t.Context(), second))
	require.Empty(t, must(b.Sweeps().DeadUnpublished(t.Context(), 0, 10))(t))
	require.Equal(t, []uuid.UUID{id}, ids(must(b.Rows().DeadWhere(t.Context(), DeadFilter{}, After{}, 10))(t)))
}

func TestIncidents(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	raise := func(incident string) bool {
		return must(b.Incidents().RaiseIncident(t.Context(), "lane-paused", "ticket", incident, "535"))(t)
	}
	require.True(t, raise("1"))
	require.False(t, raise("1"))
	require.True(t, raise("2"))
}

// The sweeper's grace doubles with each rescue, and a claim ends the count.
func TestOverdueGraceGrowsPerRow(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	id := b.ticket("42")
	overdue := func() []uuid.UUID {
		return ids(must(b.Sweeps().OverdueIn(t.Context(), contract.TicketConfirmation, time.Minute, 10))(t))
	}
	sinceRescue := func(d time.Duration) {
		b.exec(`UPDATE notifications SET rescued_at = now() - $1::interval`, d)
	}
	require.Empty(t, overdue(), "due for less than the grace")
	b.exec(`UPDATE notifications SET next_attempt_at = now() - interval '1 hour'`)
	require.Equal(t, int64(1), must(b.Sweeps().CountDue(t.Context(), contract.TicketConfirmation))(t))
	require.Zero(t, must(b.Sweeps().CountDue(t.Context(), contract.Marketing))(t))
	require.Empty(t, must(b.Sweeps().OverdueIn(t.Context(), contract.Marketing, 0, 10))(t))
	require.Empty(t, must(b.Sweeps().OverdueIn(t.Context(), contract.TicketConfirmation, 0, 0))(t), "none allowed")
	version := b.get(id).Version

	require.Equal(t, []uuid.UUID{id}, overdue())
	require.Empty(t, overdue(), "a second sweeper, or the same one again")
	for rescues, wait := range []time.Duration{2 * time.Minute, 4 * time.Minute, 8 * time.Minute} {
		sinceRescue(wait - time.Second)
		require.Empty(t, overdue())
		sinceRescue(wait + time.Second)
		require.Equal(t, []uuid.UUID{id}, overdue())
		require.Equal(t, rescues+2, b.get(id).Recoveries)
	}
	require.Equal(t, version, b.get(id).Version, "a rescue is no transition")
	require.Zero(t, b.claim(id).Recoveries)

	b.exec(`UPDATE notifications SET locked_until = now() - interval '61 seconds'`)
	require.Equal(t, []uuid.UUID{id}, overdue(), "a lease that a worker may take over")
	require.Empty(t, overdue())
	hold := New(b.pool, testConfig(AtMostOnce))
	b.exec(`UPDATE notifications SET rescued_at = NULL`)
	require.Empty(t, must(hold.Sweeps().OverdueIn(t.Context(), contract.TicketConfirmation, time.Minute, 10))(t), "under at-most-once nobody may")
}

func TestRetentionKeepsWhatSomebodyWaitsFor(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	sent, dead, pending := b.ticket("sent"), b.ticket("dead"), b.ticket("pending")
	r := b.claim(sent)
	must(b.Attempts().StoreRendered(t.Context(), sent, r.Token, []byte("mail")))(t)
	must(b.Attempts().Accepted(t.Context(), sent, r.Token, "p"))(t)
	must(b.Attempts().Permanent(t.Context(), dead, b.claim(dead).Token, Refusal{Err: "550"}))(t)
	for i := range 3 {
		b.cancel(fmt.Sprintf("absent-%d", i), 1)
	}
	b.exec(`UPDATE notifications SET changed_at = now() - interval '8 days'`)
	recent := b.cancel("recent", 1).Row.ID

	week := 7 * 24 * time.Hour
	require.Equal(t, int64(3), must(b.Sweeps().DeleteFinished(t.Context(), week, 3))(t), "in batches")
	require.Equal(t, int64(1), must(b.Sweeps().DeleteFinished(t.Context(), week, 3))(t))
	require.Zero(t, must(b.Sweeps().DeleteFinished(t.Context(), week, 3))(t))
	for _, id := range []uuid.UUID{dead, pending, recent} {
		b.get(id)
	}
	var mails int
	require.NoError(t, b.pool.QueryRow(t.Context(), `SELECT count(*) FROM notification_mails`).Scan(&mails))
	require.Zero(t, mails)
}

func TestListsAreRead(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtLeastOnce)
	var want []uuid.UUID
	for i := range 5 {
		id := b.ticket(fmt.Sprint(i))
		must(b.Attempts().Permanent(t.Context(), id, b.claim(id).Token, Refusal{Err: "550"}))(t)
		want = append(want, id)
	}
	var got []uuid.UUID
	var after After
	for {
		page := must(b.Rows().DeadWhere(t.Context(), DeadFilter{}, after, 2))(t)
		if len(page) == 0 {
			break
		}
		got = append(got, ids(page)...)
		last := page[len(page)-1]
		after = After{last.ChangedAt, last.ID}
	}
	require.Equal(t, want, got)
}

// OB-09: beyond the key's life a repetition would be a second email.
func TestAskAgainNeedsALiveKey(t *testing.T) {
	t.Parallel()
	b := newBench(t, Idempotent)
	id := b.ticket("42")
	b.exec(`UPDATE notifications SET status = 'UNKNOWN', unsettled = 1, token = 9, first_claimed_at = now() - interval '24 hours'`)
	require.False(t, must(b.Outcomes().AskAgain(t.Context(), id, 9, 23*time.Hour))(t).Applied)
	require.True(t, must(b.Outcomes().AskAgain(t.Context(), id, 9, 25*time.Hour))(t).Applied)
}

func TestAlertOfAnUnknownMailIsResolved(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtMostOnce)
	id, other := b.ticket("42"), b.ticket("43")
	for _, id := range []uuid.UUID{id, other} {
		r := must(b.Attempts().Ambiguous(t.Context(), id, b.claim(id).Token, "no reply"))(t).Row
		require.True(t, must(b.Incidents().RaiseIncident(t.Context(), "mail-unknown", r.DedupeKey, "1", "?"))(t))
	}
	require.Zero(t, must(b.Outcomes().ResolveUnknown(t.Context(), "mail-unknown"))(t))
	must(b.Outcomes().Found(t.Context(), id, "p"))(t)
	require.EqualValues(t, 1, must(b.Outcomes().ResolveUnknown(t.Context(), "mail-unknown"))(t))
	require.Zero(t, must(b.Outcomes().ResolveUnknown(t.Context(), "mail-unknown"))(t), "once")
}

func TestCount(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtMostOnce)
	none, err := b.Rows().Count(t.Context(), contract.TicketConfirmation)
	require.NoError(t, err)
	require.Equal(t, Counts{}, none)

	b.ticket("waits")
	later := ticket("later")
	at := time.Now().Add(time.Hour)
	later.SendAfter = &at
	b.insert(later)
	b.claim(b.ticket("sends"))
	over := b.ticket("over")
	b.claim(over)
	b.leaseRunsOut(over)
	dead := b.ticket("dead")
	must(b.Attempts().Permanent(t.Context(), dead, b.claim(dead).Token, Refusal{Err: "550"}))(t)
	unknown := b.ticket("unknown")
	must(b.Attempts().Ambiguous(t.Context(), unknown, b.claim(unknown).Token, "no reply"))(t)
	b.exec(`UPDATE notifications SET changed_at = now() - interval '1 hour' WHERE id = $1`, unknown)
	b.exec(`UPDATE notifications SET created_at = now() - interval '1 minute' WHERE booking_id = 'waits'`)

	c, err := b.Rows().Count(t.Context(), contract.TicketConfirmation)
	require.NoError(t, err)
	require.InDelta(t, time.Hour, c.OldestUnknown, float64(time.Minute))
	require.InDelta(t, time.Minute, c.OldestDue, float64(time.Minute))
	require.GreaterOrEqual(t, c.OldestDue, time.Minute)
	c.OldestUnknown, c.OldestDue = 0, 0
	require.Equal(t, Counts{Waiting: 2, Due: 1, Sending: 2, LeasesExpired: 1, Unknown: 1, Dead: 1, DeadUnpublished: 1}, c)
	others, err := b.Rows().Count(t.Context(), contract.Marketing)
	require.NoError(t, err)
	require.Equal(t, Counts{}, others)
}

func TestAReusedEventIDClashesAlthoughALaterInputMakesTheRow(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtMostOnce)
	first, reused, later := ticket("b1"), ticket("b2"), ticket("b2")
	reused.EventID = first.EventID
	b.insert(first)

	got := b.insert(reused, later, reused)
	require.True(t, got[0].Clash)
	require.True(t, got[1].New)
	require.Equal(t, Inserted{ID: got[1].ID, Status: Pending}, got[2])
}

func TestALateMarkRewritesOnlyRowsThatStillWait(t *testing.T) {
	t.Parallel()
	b := newBench(t, AtMostOnce)
	waits, claimed, locked, postponed := b.ticket("b1"), b.ticket("b2"), b.ticket("b3"), b.ticket("b4")
	b.claim(claimed)
	b.exec(`UPDATE notifications SET send_after = now() WHERE id = $1`, postponed)
	must(b.begin().Exec(t.Context(), `SELECT FROM notifications WHERE id = $1 FOR UPDATE`, locked))(t)

	require.NoError(t, b.Intake().MarkWaiting(t.Context(), []uuid.UUID{waits, claimed, locked, postponed}))
	require.NotNil(t, b.get(waits).PublishedAt)
	require.Equal(t, 1, b.number(`SELECT count(published_at) FROM notifications`))
}
