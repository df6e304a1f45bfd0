package delivery

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"mailproof/system/contract"
	"mailproof/system/delivery/rowmodel"
	"mailproof/system/platform/pgsession"
)

// The differential test makes the search be about the SQL: every state of a
// row, reachable or not, under every statement, on a real Postgres; outcome
// and resulting row must be the model's.

const (
	diffToken      = 2 // of every row; events come with 1 (an old holder) and 2
	diffGeneration = 2
	diffLimit      = 3
	diffVersion    = 7
)

// diffEvent is one call of the store and its counterpart in the model.
type diffEvent struct {
	name  string
	run   func(ctx context.Context, s *Store, r Row) (applied bool, err error)
	model func(m rowmodel.Model, r rowmodel.Row) (rowmodel.Row, bool)
	// batch, instead of run, is called once for the whole table.
	batch func(ctx context.Context, s *Store, limit int) ([]Row, error)
	// group is run with many callers at once.
	group func(ctx context.Context, g *BatchingStore, r Row) (applied bool, err error)
}

var diffStride = flag.Int("stride", 3, "3 compares each state with the model under one policy, 1 under all three")

func TestStatementsAgreeWithASampleOfTheModel(t *testing.T) { compareWithTheModel(t, 41) }

func TestLongStatementsAgreeWithTheModel(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	compareWithTheModel(t, *diffStride)
}

// compareWithTheModel takes one state in stride, and other ones under each policy.
func compareWithTheModel(t *testing.T, stride int) {
	t.Parallel()
	// Each session plans each statement anew for each event, so: few sessions, and one plan each.
	sessions, err := pgxpool.ParseConfig(servers.NewDatabase(t))
	require.NoError(t, err)
	sessions.MaxConns = 2
	sessions.ConnConfig.RuntimeParams["plan_cache_mode"] = "force_generic_plan"
	pgsession.PreferIndexes(sessions.ConnConfig.RuntimeParams)
	pool, err := pgxpool.NewWithConfig(t.Context(), sessions)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	begin, compared := time.Now(), 0
	withOutbox(t, pool)
	for i, policy := range []Policy{AtMostOnce, AtLeastOnce, Idempotent} {
		cfg := testConfig(policy)
		if policy == AtLeastOnce {
			cfg.Events = "mail.events" // what writes an event moves the row in the same way
		}
		cfg.MaxAttempts = diffLimit
		s := New(pool, cfg)
		m := rowmodel.Model{Policy: string(policy), Attempts: diffLimit}
		var states []rowmodel.Row
		for n, state := range diffStates() {
			if (n+i)%stride == 0 {
				states = append(states, state)
			}
		}
		before := fillTable(t, pool, s, states)
		for _, e := range diffEvents() {
			t.Run(string(policy)+"/"+e.name, func(t *testing.T) {
				restoreTable(t, pool, s)
				compared += compare(t, s, m, e, states, before)
			})
		}
		t.Run(string(policy)+"/await_evidence", func(t *testing.T) {
			restoreTable(t, pool, s)
			compareAwaitEvidence(t, s, m, states, before)
		})
	}
	t.Logf("%d pairs of state and statement compared in %s", compared, time.Since(begin).Round(time.Millisecond))
}

// compare needs the table to hold before, which are the rows of states.
func compare(t *testing.T, s *Store, m rowmodel.Model, e diffEvent, states []rowmodel.Row, before []Row) int {
	t.Helper()
	applied, err := e.runAll(t.Context(), s, before)
	require.NoError(t, err)

	after := diffRows(t, s)
	for i, state := range states {
		want, changes := e.model(m, state)
		got, row, was := abstract(after[before[i].ID], state), after[before[i].ID], before[i]
		want.Deaths, want.SMS, want.Stopped, want.Suppressed = 0, state.SMS, state.Stopped, state.Suppressed
		require.Equal(t, want, got, "%s under %s on %+v", e.name, m.Policy, state)
		require.Equal(t, changes, applied[i], "%s under %s on %+v: applied", e.name, m.Policy, state)
		if !changes {
			require.Equal(t, was, row, "%s under %s on %+v: refused, and yet the row changed", e.name, m.Policy, state)
			continue
		}
		if e.name == "stamp_dlq" {
			require.Equal(t, was.Version, row.Version, "marking is no transition")
		} else {
			require.Greater(t, row.Version, was.Version, "%s under %s on %+v: version", e.name, m.Policy, state)
		}
		require.Equal(t, intent(was), intent(row), "%s under %s on %+v: what the email is", e.name, m.Policy, state)
	}
	return len(states)
}

// compareAwaitEvidence is apart from the other events, because await_evidence is no transition. It leaves a retry
// alone that is far ahead.
func compareAwaitEvidence(t *testing.T, s *Store, m rowmodel.Model, states []rowmodel.Row, before []Row) {
	_, err := s.db.Exec(t.Context(), `UPDATE notifications SET changed_at = now()`)
	require.NoError(t, err)
	held := ids(must(s.Outcomes().AwaitEvidence(t.Context(), ids(before)))(t))
	after := diffRows(t, s)
	for i, state := range states {
		want, waits := m.AwaitEvidence(state)
		isNear := state.Due || state.Over
		require.Equal(t, waits && isNear, slices.Contains(held, before[i].ID), "%+v", state)
		require.Equal(t, want, abstract(after[before[i].ID], state), "%+v", state)
		require.Equal(t, before[i].Version, after[before[i].ID].Version, "%+v", state)
	}
}

// runAll gives each row the event once, and says for which it applied.
func (e diffEvent) runAll(ctx context.Context, s *Store, rows []Row) ([]bool, error) {
	applied := make([]bool, len(rows))
	if e.batch != nil {
		changed, err := e.batch(ctx, s, len(rows))
		for i, r := range rows {
			applied[i] = slices.ContainsFunc(changed, func(c Row) bool { return c.ID == r.ID })
		}
		return applied, err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(8)
	if e.group != nil {
		together := NewBatchingStore(s.Attempts(), time.Minute, 1)
		g.SetLimit(100)
		e.run = func(ctx context.Context, _ *Store, r Row) (bool, error) { return e.group(ctx, together, r) }
	}
	for i := range rows {
		g.Go(func() (err error) {
			applied[i], err = e.run(ctx, s, rows[i])
			return err
		})
	}
	return applied, g.Wait()
}

// intent is what no transition may change.
func intent(r Row) Row {
	return Row{
		ID: r.ID, DedupeKey: r.DedupeKey, BookingID: r.BookingID, CampaignID: r.CampaignID, EventID: r.EventID,
		Type: r.Type, Channel: r.Channel, Recipient: r.Recipient, Payload: r.Payload, Generation: r.Generation,
		SendAfter: r.SendAfter, ExpiresAt: r.ExpiresAt, PublishedAt: r.PublishedAt, CreatedAt: r.CreatedAt,
	}
}

// diffStates is a product of everything that a guard reads.
func diffStates() []rowmodel.Row {
	bools := []bool{false, true}
	var out []rowmodel.Row
	for status := rowmodel.Pending; status <= rowmodel.Expired; status++ {
		for attempts := uint8(1); attempts <= diffLimit; attempts++ {
			for unsettled := uint8(0); unsettled <= 2; unsettled++ {
				for _, cancel := range bools {
					for _, late := range bools {
						for _, clock := range bools {
							for _, old := range bools {
								out = appendStates(out, rowmodel.Row{
									Status: status, Attempts: attempts, Limit: diffLimit, Token: diffToken,
									Unresolved: unsettled, Cancel: cancel, Late: late,
									Due: clock && status.Waiting(), Over: clock && status == rowmodel.Sending,
									DLQPublished: clock && status == rowmodel.Dead, Old: old,
								}, clock)
							}
						}
					}
				}
			}
		}
	}
	return out
}

// appendStates leaves out what no row can be (a held row has an unsettled
// attempt) and doubles, and adds the rarer dimensions where they are not
// hidden by another one.
func appendStates(out []rowmodel.Row, r rowmodel.Row, clock bool) []rowmodel.Row {
	if r.Status == rowmodel.Sending && r.Unresolved == 0 {
		return out
	}
	if clock && !r.Due && !r.Over && !r.DLQPublished {
		return out
	}
	out = append(out, r)
	if r.Late || r.Old || r.Attempts == 2 {
		return out
	}
	sms, stopped, later := r, r, r
	sms.SMS, stopped.Stopped, later.Later = true, true, true
	out = append(out, sms, stopped, later)
	if r.Attempts == 1 && !r.Status.Finished() { // the claim has another reason to refuse the others
		held, stored := r, r
		r.Suppressed, held.Held, stored.Stored = true, true, true
		out = append(out, r, held, stored)
	}
	return out
}

const emptyTables = `TRUNCATE notifications, notification_requests, stopped_campaigns, alerts, notification_mails, cancelled_bookings, cancellation_holds, provider_deliveries, bounced_copies, failed_attempts`

// restoreTable brings back what fillTable made last.
func restoreTable(t *testing.T, pool *pgxpool.Pool, s *Store) {
	t.Helper()
	_, err := pool.Exec(t.Context(), emptyTables+`; INSERT INTO notifications TABLE filled;
INSERT INTO cancelled_bookings SELECT booking_id, generation FROM filled WHERE booking_id LIKE '%stored:true%';
INSERT INTO cancellation_holds SELECT 'booking:' || booking_id, '', generation, false FROM filled WHERE booking_id LIKE '%held:true%'`)
	require.NoError(t, err)
	require.NoError(t, s.Campaigns().StopCampaign(t.Context(), "stopped"))
	must(s.Suppressions().Suppress(t.Context(), ReasonUnsubscribed, "a@example.com"))(t) // only marketing cares
}

func fillTable(t *testing.T, pool *pgxpool.Pool, s *Store, states []rowmodel.Row) []Row {
	t.Helper()
	ctx := t.Context()
	_, err := pool.Exec(ctx, emptyTables+`; DROP TABLE IF EXISTS filled`)
	require.NoError(t, err)

	now := time.Now()
	past, future := now.Add(-time.Second), now.Add(time.Hour)
	ids := make([]uuid.UUID, len(states))
	values := make([][]any, len(states))
	for i, r := range states {
		ids[i] = uuid.New()
		values[i] = []any{
			ids[i], fmt.Sprintf("key-%d", i), fmt.Sprintf("booking-%d-held:%t-stored:%t", i, r.Held, r.Stored), when(r.Stopped, "stopped"), fmt.Sprintf("event-%d", i),
			typeOf(r), channelOf(r), "a@example.com", []byte(`{}`),
			rowmodel.Names[r.Status], diffGeneration, r.Attempts, r.Limit, r.Token, r.Unresolved, r.Cancel,
			r.Late, when(r.Late, "late"),
			at(r.Status == rowmodel.Sending, r.Over, past, future), at(r.Status.Waiting(), r.Due, past, future),
			when(r.Old, past), when(r.DLQPublished, past), when(r.Status == rowmodel.Sent, past), when(r.Later, future),
			past, now, diffVersion, past,
		}
	}
	_, err = pool.CopyFrom(ctx, pgx.Identifier{"notifications"}, []string{
		"id", "dedupe_key", "booking_id", "campaign_id", "event_id",
		"type", "channel", "recipient", "payload",
		"status", "generation", "attempts", "attempt_limit", "token", "unsettled", "cancel_requested",
		"late_accepted", "late_provider_id",
		"locked_until", "next_attempt_at",
		"expires_at", "dlq_published_at", "sent_at", "send_after",
		"created_at", "changed_at", "version", "first_claimed_at",
	}, pgx.CopyFromRows(values))
	require.NoError(t, err)
	_, err = pool.Exec(ctx, `CREATE TABLE filled AS TABLE notifications`)
	require.NoError(t, err)

	byID := diffRows(t, s)
	rows := make([]Row, len(ids))
	for i, id := range ids {
		rows[i] = byID[id]
	}
	return rows
}

func when[T any](set bool, v T) *T {
	if !set {
		return nil
	}
	return &v
}

func at(set, over bool, past, future time.Time) *time.Time {
	if over {
		return when(set, past)
	}
	return when(set, future)
}

func typeOf(r rowmodel.Row) contract.MailType {
	if r.Suppressed {
		return contract.Marketing
	}
	return contract.TicketConfirmation
}

func channelOf(r rowmodel.Row) contract.Channel {
	if r.SMS {
		return contract.SMS
	}
	return contract.Email
}

func diffRows(t *testing.T, s *Store) map[uuid.UUID]Row {
	t.Helper()
	rows, err := s.rows(t.Context(), `SELECT `+columns+` FROM notifications n`)
	require.NoError(t, err)
	out := make(map[uuid.UUID]Row, len(rows))
	for _, r := range rows {
		out[r.ID] = r
	}
	return out
}

// abstract reads a row as the model sees it. The clock is the row's own
// changed_at: the facts as they were for the statement.
func abstract(r Row, was rowmodel.Row) rowmodel.Row {
	passed := func(at *time.Time) bool { return at != nil && !at.After(r.ChangedAt) }
	out := rowmodel.Row{
		Attempts: uint8(r.Attempts), Limit: uint8(r.AttemptLimit), Token: uint8(r.Token), Unresolved: uint8(r.Unresolved),
		Cancel: r.CancelAsked, Late: r.LateAccepted, DLQPublished: r.DLQPublishedAt != nil, Old: passed(r.ExpiresAt),
		Over: passed(r.LockedUntil), SMS: was.SMS, Stopped: was.Stopped, Suppressed: was.Suppressed,
		Later: r.SendAfter != nil && !passed(r.SendAfter), Held: was.Held, Stored: was.Stored,
	}
	for m, s := range rowmodel.Names {
		if s == string(r.Status) {
			out.Status = m
		}
	}
	if r.Status.Waiting() {
		out.Due = r.NextAttemptAt == nil || passed(r.NextAttemptAt)
	}
	return out
}

func raw(sql string, args func(s *Store, r Row) []any) func(context.Context, *Store, Row) (bool, error) {
	return func(ctx context.Context, s *Store, r Row) (bool, error) {
		rows, err := s.rows(ctx, sql, args(s, r)...)
		return len(rows) == 1, err
	}
}

func applied(out Outcome, err error) (bool, error) { return out.Applied || out.Flagged, err }

func diffEvents() []diffEvent {
	events := []diffEvent{
		{name: "insert", run: func(ctx context.Context, s *Store, r Row) (bool, error) {
			in := ticket("x")
			in.DedupeKey, in.EventID = r.DedupeKey, *r.EventID+" again"
			out, err := s.Intake().Insert(ctx, []NewRow{in})
			return err == nil && out[0].New, err
		}, model: rowmodel.Model.Insert},
		{name: "claim", run: func(ctx context.Context, s *Store, r Row) (bool, error) {
			_, err := s.one(ctx, sqlClaim, r.ID, s.cfg.Lease, s.policies.resendable, uuid.New(), "", diffLimit)
			if errors.Is(err, ErrNoRow) {
				return false, nil
			}
			return err == nil, err
		}, model: rowmodel.Model.Claim},
		{name: "lease_over", run: raw(sqlLeaseOver, func(s *Store, r Row) []any { return []any{r.ID, s.cfg.Lease, s.policies.resendable} }), model: rowmodel.Model.LeaseOver},
		{name: "cancel_campaign", run: raw(sqlCancelCampaign, func(s *Store, r Row) []any { return []any{r.ID, s.cfg.Lease} }), model: rowmodel.Model.CancelCampaign},
		{name: "expire", run: raw(sqlExpire, func(_ *Store, r Row) []any { return []any{r.ID} }), model: rowmodel.Model.Expire},
		{name: "give_up", run: func(ctx context.Context, s *Store, r Row) (bool, error) {
			return applied(s.Attempts().GiveUp(ctx, r.ID, "no sender"))
		}, model: rowmodel.Model.GiveUp},
		{name: "replay", run: func(ctx context.Context, s *Store, r Row) (bool, error) {
			return applied(s.Resends().Replay(ctx, r.ID, 2))
		}, model: func(m rowmodel.Model, r rowmodel.Row) (rowmodel.Row, bool) { return m.Replay(r, 2) }},
		{name: "found", run: func(ctx context.Context, s *Store, r Row) (bool, error) {
			return applied(s.Outcomes().Found(ctx, r.ID, "found"))
		}, model: rowmodel.Model.Found},
		{name: "stamp_dlq", run: func(ctx context.Context, s *Store, r Row) (bool, error) {
			err := s.Sweeps().MarkDLQPublished(ctx, []Row{r})
			return r.Status == Dead && r.DLQPublishedAt == nil, err
		}, model: func(m rowmodel.Model, r rowmodel.Row) (rowmodel.Row, bool) { return m.MarkDLQPublished(r, r.Deaths) }},
		{name: "stamp_dlq of an earlier death", run: func(ctx context.Context, s *Store, r Row) (bool, error) {
			r.Version -= 2
			return false, s.Sweeps().MarkDLQPublished(ctx, []Row{r})
		}, model: func(m rowmodel.Model, r rowmodel.Row) (rowmodel.Row, bool) { return m.MarkDLQPublished(r, r.Deaths+1) }},
		{name: "claim and what it brings to an end", run: claimCall, model: claimModel},
	}
	events = append(events, batchEvents()...)
	events = append(events, earlyAbsenceEvents()...)
	for _, token := range []uint8{diffToken - 1, diffToken} {
		events = append(events, settleEvents(token)...)
	}
	return append(events, cancelEvents()...)
}

// earlyAbsenceEvents are proofs of absence for each variation of what only their statements ask for.
func earlyAbsenceEvents() (events []diffEvent) {
	models := map[Status]func(rowmodel.Model, rowmodel.Timed) (rowmodel.Timed, bool){
		Failed: rowmodel.Model.AbsentFailed, Sending: rowmodel.Model.AbsentSending,
	}
	for status, model := range models {
		for name, facts := range map[string]rowmodel.Timed{
			"":                              {DotToken: diffToken, Quiet: true},
			" after a change":               {DotToken: diffToken, Quiet: true, Changed: true},
			" within the dot window":        {DotToken: diffToken},
			" after an old release's claim": {DotToken: diffToken - 1, Quiet: true},
		} {
			run := func(ctx context.Context, s *Store, r Row) (bool, error) {
				return proveEarly(ctx, s, r, status, facts)
			}
			events = append(events, diffEvent{name: "absent " + string(status) + name, run: run, model: func(m rowmodel.Model, r rowmodel.Row) (rowmodel.Row, bool) {
				timed := facts
				timed.Row = r
				to, ok := model(m, timed)
				return to.Row, ok
			}})
		}
	}
	return events
}

// proveEarly gives the row these facts for the time of one proof of absence.
func proveEarly(ctx context.Context, s *Store, r Row, status Status, facts rowmodel.Timed) (bool, error) {
	const setFacts = `UPDATE notifications SET dot_token = $2, changed_at = $3 WHERE id = $1`
	changed := r.ChangedAt.Add(time.Hour)
	if facts.Quiet {
		changed = r.ChangedAt.Add(-DotWindow)
	}
	if _, err := s.db.Exec(ctx, setFacts, r.ID, facts.DotToken, changed); err != nil {
		return false, err
	}
	version := r.Version
	if facts.Changed {
		version--
	}
	out, err := s.Outcomes().AbsentBeforeRetry(ctx, r.ID, status, version)
	if err == nil && !out.Applied {
		_, err = s.db.Exec(ctx, setFacts, r.ID, nil, r.ChangedAt)
	}
	return out.Applied, err
}

func batchEvents() []diffEvent {
	return []diffEvent{
		{name: "claimable, then claim_group", batch: func(ctx context.Context, s *Store, limit int) ([]Row, error) {
			claims, err := s.claimDue(ctx, contract.TicketConfirmation, limit, uuid.New())
			rows := make([]Row, len(claims))
			for i, c := range claims {
				rows[i] = *c.Row
			}
			return rows, err
		}, model: rowmodel.Model.Claim},
		{name: "claim_group", batch: func(ctx context.Context, s *Store, _ int) ([]Row, error) {
			return grouped(ctx, s, sqlClaimGroup, scanWithMail, s.cfg.Lease, s.policies.resendable, []uuid.UUID{}, "", diffLimit)
		}, model: rowmodel.Model.Claim},
		{name: "cancel_campaign_group", batch: func(ctx context.Context, s *Store, _ int) ([]Row, error) {
			return grouped(ctx, s, s.statement(sqlCancelCampaignGroup), scanRow)
		}, model: func(m rowmodel.Model, r rowmodel.Row) (rowmodel.Row, bool) {
			if !r.Status.Waiting() { // a lease that is over is left to the single statement
				return r, false
			}
			return m.CancelCampaign(r)
		}},
		{name: "expire_group", batch: func(ctx context.Context, s *Store, _ int) ([]Row, error) {
			return grouped(ctx, s, s.statement(sqlExpireGroup), scanRow)
		}, model: rowmodel.Model.Expire},
		{name: "claims of a group, and what they bring to an end", group: func(ctx context.Context, g *BatchingStore, r Row) (bool, error) {
			return claimRow(ctx, g.Attempts, g.Claim, r)
		}, model: claimModel},
		{name: "lease_over_batch", batch: func(ctx context.Context, s *Store, limit int) ([]Row, error) {
			return s.Sweeps().LeaseOver(ctx, limit)
		}, model: rowmodel.Model.LeaseOver},
		{name: "expire_batch", batch: func(ctx context.Context, s *Store, limit int) ([]Row, error) {
			return s.Sweeps().Expire(ctx, limit)
		}, model: rowmodel.Model.Expire},
	}
}

// grouped gives a statement the ids of all rows, as a group would of some.
func grouped(ctx context.Context, s *Store, sql string, scan pgx.RowToFunc[Row], args ...any) ([]Row, error) {
	all, err := s.rows(ctx, `SELECT `+columns+` FROM notifications n`)
	if err != nil {
		return nil, err
	}
	return collect(ctx, s.db, scan, sql, append([]any{ids(all)}, args...)...)
}

func settleEvents(token uint8) []diffEvent {
	named := func(name string) string { return fmt.Sprintf("%s with token %d of %d", name, token, diffToken) }
	transient := func(free bool) diffEvent {
		return diffEvent{name: named(fmt.Sprintf("transient (free %t)", free)), run: func(ctx context.Context, s *Store, r Row) (bool, error) {
			return applied(s.Attempts().Transient(ctx, r.ID, int64(token), Refusal{Err: "451", Free: free}))
		}, model: func(m rowmodel.Model, r rowmodel.Row) (rowmodel.Row, bool) { return m.Transient(r, token, free) }}
	}
	return []diffEvent{
		transient(false),
		transient(true),
		{name: named("extend"), run: func(ctx context.Context, s *Store, r Row) (bool, error) {
			left, err := s.Attempts().Extend(ctx, r.ID, int64(token))
			if errors.Is(err, ErrNotHeld) {
				return false, nil
			}
			return left == s.cfg.Lease, err
		}, model: func(m rowmodel.Model, r rowmodel.Row) (rowmodel.Row, bool) { return m.Extend(r, token) }},
		{name: named("accepted"), run: func(ctx context.Context, s *Store, r Row) (bool, error) {
			return applied(s.Attempts().Accepted(ctx, r.ID, int64(token), "250"))
		}, model: func(m rowmodel.Model, r rowmodel.Row) (rowmodel.Row, bool) {
			if to, ok := m.Accepted(r, token); ok {
				return to, true
			}
			return m.AcceptedLate(r, token)
		}},
		{name: named("accepted_group"), batch: func(ctx context.Context, s *Store, _ int) ([]Row, error) {
			all, err := s.rows(ctx, `SELECT `+columns+` FROM notifications n`)
			if err != nil {
				return nil, err
			}
			asked := make([]Acceptance, len(all))
			for i, r := range all {
				asked[i] = Acceptance{ID: r.ID, Token: int64(token), ProviderID: "250"}
			}
			answers, err := s.Attempts().AcceptEach(ctx, asked)
			var moved []Row
			for _, a := range answers {
				if a != nil {
					moved = append(moved, a.Row)
				}
			}
			return moved, err
		}, model: func(m rowmodel.Model, r rowmodel.Row) (rowmodel.Row, bool) { return m.Accepted(r, token) }},
		{name: named("accepted in a group"), group: func(ctx context.Context, g *BatchingStore, r Row) (bool, error) {
			return applied(g.Accepted(ctx, r.ID, int64(token), "250"))
		}, model: func(m rowmodel.Model, r rowmodel.Row) (rowmodel.Row, bool) {
			if to, ok := m.Accepted(r, token); ok {
				return to, true
			}
			return m.AcceptedLate(r, token)
		}},
		{name: named("permanent"), run: func(ctx context.Context, s *Store, r Row) (bool, error) {
			return applied(s.Attempts().Permanent(ctx, r.ID, int64(token), Refusal{Err: "550"}))
		}, model: func(m rowmodel.Model, r rowmodel.Row) (rowmodel.Row, bool) { return m.Permanent(r, token) }},
		{name: named("ambiguous"), run: func(ctx context.Context, s *Store, r Row) (bool, error) {
			return applied(s.Attempts().Ambiguous(ctx, r.ID, int64(token), "no reply"))
		}, model: func(m rowmodel.Model, r rowmodel.Row) (rowmodel.Row, bool) { return m.Ambiguous(r, token) }},
		{name: named("proven_absent"), run: func(ctx context.Context, s *Store, r Row) (bool, error) {
			return applied(s.Outcomes().ProvenAbsent(ctx, r.ID, int64(token)))
		}, model: func(m rowmodel.Model, r rowmodel.Row) (rowmodel.Row, bool) { return m.ProvenAbsent(r, token) }},
		{name: named("ask_again"), run: func(ctx context.Context, s *Store, r Row) (bool, error) {
			return applied(s.Outcomes().AskAgain(ctx, r.ID, int64(token), time.Hour))
		}, model: func(m rowmodel.Model, r rowmodel.Row) (rowmodel.Row, bool) { return m.AskAgain(r, token) }},
	}
}

func cancelEvents() []diffEvent {
	cancel := func(name, otherKey string, generation int, model func(rowmodel.Model, rowmodel.Row) (rowmodel.Row, bool)) diffEvent {
		return diffEvent{name: name, run: func(ctx context.Context, s *Store, r Row) (bool, error) {
			out, err := s.Intake().Cancel(ctx, CancelRequest{
				BookingID: r.BookingID, DedupeKey: r.DedupeKey + otherKey, Generation: generation,
			})
			if otherKey != "" {
				return len(out.Others) == 1, err
			}
			return out.Changed, err
		}, model: model}
	}
	return []diffEvent{
		cancel("cancel", "", diffGeneration, rowmodel.Model.Cancel),
		cancel("cancel of a newer generation", "", diffGeneration+1, rowmodel.Model.Cancel),
		cancel("cancel of an older generation", "", diffGeneration-1, rowmodel.Model.CancelOld),
		cancel("cancel_booking", " of another email", diffGeneration, rowmodel.Model.CancelRow),
		cancel("cancel_booking of an older generation", " of another email", diffGeneration-1, rowmodel.Model.CancelOld),
		{name: "cancel_requests", batch: func(ctx context.Context, s *Store, rows int) ([]Row, error) {
			keys := make([]string, rows)
			for i := range keys {
				keys[i] = fmt.Sprintf("key-%d", i)
			}
			return s.rows(ctx, sqlCancelRequests, keys, nil, diffLimit)
		}, model: rowmodel.Model.CancelRow},
	}
}

// claimCall is the whole of Store.Claim. Applied means here: the row changed.
func claimCall(ctx context.Context, s *Store, r Row) (bool, error) {
	return claimRow(ctx, s.Attempts(), s.Attempts().Claim, r)
}

func claimRow(ctx context.Context, s Attempts, claim func(ctx context.Context, id, claimID uuid.UUID) (Claim, error), r Row) (bool, error) {
	c, err := claim(ctx, r.ID, uuid.New())
	if err != nil {
		return false, err
	}
	switch {
	case c.Row != nil && (c.Status != Sending || c.Row.Token != r.Token+1 || c.LeaseLeft != s.lease):
		return false, fmt.Errorf("won claim is %+v", c)
	case c.Row == nil && (c.Status.Settled() || c.Status.Waiting() && r.SendAfter != nil) != (c.Wait == 0):
		return false, fmt.Errorf("refused claim is %+v", c)
	case c.Row != nil:
		return true, nil
	}
	now, err := s.Get(ctx, r.ID)
	return now.Version != r.Version, err
}

func claimModel(m rowmodel.Model, r rowmodel.Row) (rowmodel.Row, bool) {
	changed := false
	for {
		if to, ok := m.Claim(r); ok {
			return to, true
		}
		to, ok := m.CancelCampaign(r)
		if !ok {
			to, ok = m.Expire(r)
		}
		if !ok && r.SMS {
			to, ok = m.GiveUp(r)
		}
		if !ok {
			to, ok = m.LeaseOver(r)
		}
		if !ok {
			return r, changed
		}
		r, changed = to, true
	}
}
