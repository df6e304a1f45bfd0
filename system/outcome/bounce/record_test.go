package bounce

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/delivery/copies"
	"mailproof/system/delivery/retention"
	"mailproof/system/delivery/suppressions"
	"mailproof/system/dispatch/worker"
	"mailproof/system/testkit/explaintest"
)

func TestRepeatsChangeNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	m := f.sent("anna")
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() { assert.Equal(t, http.StatusOK, f.post("email", m.hardBounce(), http.Header{})) })
	}
	all.Wait()
	require.Equal(t, hard, f.effects(m))
	require.Equal(t, 1, f.seen.count("report bounced"))

	_, err := f.Store.Suppressions().Lift(t.Context(), m.to, "")
	require.NoError(t, err)
	f.postEmail(m.hardBounce())
	require.Equal(t, soft, f.effects(m), "the suppression stays lifted")
}

func TestReportBeforeTheOutcome(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	unknown, waiting, dead := f.sending("unknown"), f.sending("waiting"), f.sending("dead")
	_, err := f.Store.Attempts().Ambiguous(t.Context(), unknown.row.ID, unknown.row.Token, "no reply")
	require.NoError(t, err)
	_, err = f.Store.Attempts().Transient(t.Context(), waiting.row.ID, waiting.row.Token, delivery.Refusal{Err: "451"})
	require.NoError(t, err)
	_, err = f.Store.Attempts().Permanent(t.Context(), dead.row.ID, dead.row.Token, delivery.Refusal{Err: "554"})
	require.NoError(t, err)
	for _, m := range []message{unknown, waiting} {
		f.postEmail(m.hardBounce())
		require.Equal(t, "SENT", f.status(m), "it is not sent again")
		require.Equal(t, hard, f.effects(m))
	}
	f.postEmail(dead.hardBounce())
	require.Equal(t, "DEAD", f.status(dead))
	require.Equal(t, 1, f.seen.count("conflict"))
}

func TestReportAfterRetention(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	redacted := func(m message) string { return strings.ReplaceAll(m.feedback("abuse"), m.to, "redacted@example.test") }
	ticket, reused, forwarded := f.sent("ticket"), f.sent("reused"), f.sent("forwarded")
	offer := f.accept(f.sendingAs(contract.CampaignKey("spring", "offer@example.test"), "offer@example.test"))
	f.exec(`DELETE FROM notifications`)
	next := f.accept(f.sendingAs(reused.row.DedupeKey, "next@example.test"))

	for _, email := range []string{ticket.feedback("abuse"), redacted(reused), redacted(offer), forwarded.dsn(unknownUser("other@example.test"))} {
		f.postEmail(email)
	}
	for to, want := range map[string]bool{ticket.to: true, offer.to: true, next.to: false, "other@example.test": false, "redacted@example.test": false} {
		found, err := f.Store.Suppressions().SuppressionOf(t.Context(), to)
		require.NoError(t, err)
		require.Equal(t, want, found != nil, to)
	}
	require.Equal(t, nothing, f.effects(next))
}

func TestErasedEmailGetsNoReply(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	m := f.sent("anna")
	f.exec(`UPDATE notifications SET recipient = ''`)
	f.postEmail(m.hardBounce())
	require.Equal(t, "hard bounce", f.query(`SELECT reason FROM provider_reports`))
	require.Equal(t, "0", f.query(`SELECT count(*)::text FROM suppressions`))
}

func TestRenderingIsStable(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	m := f.sending("anna")
	other := &Service{Settings: f.Settings, DB: f.DB}
	require.NoError(t, other.Load(t.Context()))
	restored := m.row
	restored.ID, restored.CreatedAt = uuid.New(), m.row.CreatedAt.Add(time.Hour)
	again, err := other.Renderer(f.renderer.Render)(restored)
	require.NoError(t, err)
	require.Equal(t, m.raw, string(again), "in another process, and after a restore")

	earlier := m.row
	earlier.CreatedAt = f.secret.Load().since.Add(-time.Microsecond)
	got, err := f.Renderer(f.renderer.Render)(earlier)
	require.NoError(t, err)
	want, err := worker.Renderer(f.renderer.Render)(earlier)
	require.NoError(t, err)
	require.Equal(t, string(want), string(got), "a row from before the migration")

	// Emails in mailboxes quote this format.
	s := &secret{key: []byte(testToken)}
	require.Equal(t, "cm0sZrDdlqNGJuaR3b3_8JO-.dGlja2V0OmIx", s.sign("ticket:b1", s.tag("Anna@example.test")))
	require.Len(t, Settings{}.headers("ref"), 1, "no provider's header without its webhook")
}

// explainedTx lets an explainer see the statements of a store.
type explainedTx struct {
	pgx.Tx
	explainer *explaintest.Explainer
}

func (tx explainedTx) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	return tx.explainer.Exec(ctx, sql, args...)
}

func TestNoStatementScansTheTable(t *testing.T) {
	t.Parallel()
	f, rows := newFixture(t), explaintest.Rows(t, 5000)
	m := f.sent("anna")
	f.exec(`INSERT INTO notifications (id, dedupe_key, booking_id, type, channel, recipient, payload, status, generation, attempt_limit, cancel_requested)
		SELECT gen_random_uuid(), 'ticket:' || i, '', 'TICKET_CONFIRMATION', 'EMAIL', '', '{}', 'CANCELLED', 1, 1, true FROM generate_series(1, $1::int) i`, rows)
	f.exec(`UPDATE notifications SET campaign_id = 'spring' WHERE recipient = '' AND dedupe_key LIKE '%0'`)
	f.exec(`INSERT INTO bounced_copies SELECT id, 'b' FROM notifications;
		INSERT INTO provider_deliveries (notification_id, provider_ids) SELECT id, '{b}' FROM notifications;
		INSERT INTO address_reports SELECT uuid_send(id), now() - interval '1 second' * row_number() OVER () FROM notifications;
		INSERT INTO outbox (event_id, topic, key, event_type, payload) SELECT gen_random_uuid(), 't', '', 'EmailSent', '{}' FROM notifications`)
	f.exec(`INSERT INTO provider_reports SELECT id, 'bounced', '', 'soft bounce' FROM notifications; ANALYZE`)
	tx, err := f.DB.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(t.Context()) }()
	e := explaintest.New(t, tx, "outcome/bounce", rows)
	e.Explain("bounce_key", sqlSecret)
	e.Explain("write_bounce", sqlWriteReport, m.row.ID, "bounced", "1", "hard bounce")
	e.Explain("has_hard_bounce", sqlHasHardBounce, m.row.ID)
	for _, to := range []string{m.to, "stranger@example.test"} {
		_, err = suppressions.WroteTo(t.Context(), e, to)
		require.NoError(t, err)
	}
	e.Explain("attempted", sqlAttempted, []string{m.row.DedupeKey})
	const purgeBatch = 50
	e.Explain("purge_address_reports", retention.SQLAddressReports, time.Minute, purgeBatch)

	store := f.Store.On(explainedTx{tx, e})
	require.NoError(t, copies.WriteBounce(t.Context(), e, copies.Copy{Email: m.row.ID, ProviderID: "b"}))
	require.NoError(t, store.Outcomes().Reported(t.Context(), m.row.DedupeKey))
	_, err = copies.WriteDeliveries(t.Context(), e, copies.Copy{Email: m.row.ID, ProviderID: "a"})
	require.NoError(t, err)
	require.NoError(t, store.Outcomes().Reported(t.Context(), m.row.DedupeKey))
	_, err = copies.Of(t.Context(), e, m.row.ID)
	require.NoError(t, err)
	bounds := map[string]int64{
		"wrote_to": 5, "purge_address_reports": 2 * purgeBatch, "with_bounce": 2, "delivery_of": 4, "bounced": 3, "retract_bounce": 6,
	}
	e.Check(func(statement string) int64 { return max(1, bounds[statement]) })
}

func TestBounceHasItsOwnTimeAndTheIDOfTheAttempt(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	m := f.sent("anna")
	f.exec(`UPDATE notifications SET changed_at = now() - interval '1 day', provider_msg_id = '4Xk2'`)
	f.postEmail(m.hardBounce())
	var id string
	var recent bool
	require.NoError(t, f.DB.QueryRow(t.Context(), `SELECT r.provider_id, (o.payload->>'occurred_at')::timestamptz > now() - interval '1 hour'
		FROM provider_reports r, outbox o WHERE o.event_type = 'EmailBounced'`).Scan(&id, &recent))
	assert.Equal(t, "4Xk2", id)
	assert.True(t, recent)
}
