package support

import (
	"fmt"
	"slices"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/ops/trace"
	"mailproof/system/platform/pgsession"
	"mailproof/system/testkit/explaintest"
)

const campaigns = 10

// fill makes a quarter of the rows emails of campaigns, and a quarter SMS. One address has every twentieth row.
func fill(tb testing.TB, db *pgxpool.Pool, rows int) {
	tb.Helper()
	_, err := db.Exec(tb.Context(), `
INSERT INTO notifications (id, dedupe_key, booking_id, campaign_id, event_id, type, channel, recipient, payload, status, generation,
  attempt_limit, sent_at, created_at, changed_at)
SELECT lpad(to_hex(i), 32, '0')::uuid,
  coalesce('campaign:' || campaign || ':' || left(encode(sha256(convert_to(recipient, 'UTF8')), 'hex'), 32), 'ticket:' || i),
  CASE WHEN campaign IS NULL THEN i::text ELSE '' END, campaign, 'event-' || i,
  CASE i % 4 WHEN 0 THEN 'MARKETING' WHEN 1 THEN 'SMS' ELSE 'TICKET_CONFIRMATION' END, CASE i % 4 WHEN 1 THEN 'SMS' ELSE 'EMAIL' END,
  recipient, '{}', status, 1, 3, CASE status WHEN 'SENT' THEN at END, at, at
FROM generate_series(1, $1) AS i, LATERAL (SELECT
  CASE WHEN i % 4 = 0 THEN 'spring-' || i / 4 % $2 END AS campaign,
  CASE WHEN i % 4 = 1 THEN '+49151' || 10000000 + i WHEN i % 20 = 2 THEN 'monitor@example.test' ELSE 'guest' || i || '@example.test' END AS recipient,
  CASE WHEN i % 1000 < 5 THEN 'DEAD' WHEN i % 1000 < 7 THEN 'UNKNOWN'
    WHEN i % 1000 = 10 OR i % 40 = 8 THEN 'EXPIRED' ELSE 'SENT' END AS status,
  now() - interval '1 second' * ($1 - i) AS at) AS r`, rows, campaigns)
	require.NoError(tb, err)
	_, err = db.Exec(tb.Context(), `
INSERT INTO dlq_audit (action, notification_id, dedupe_key, row_version, actor, reason)
SELECT CASE WHEN status = 'DEAD' THEN 'discard' ELSE 'replay' END, id, dedupe_key, version, 'olga', '' FROM notifications WHERE type = 'SMS';
INSERT INTO provider_reports (notification_id, event, provider_id, reason, told_at, marketing)
SELECT id, 'bounced', '', '', changed_at, type = 'MARKETING' FROM notifications
WHERE status = 'SENT' AND (type = 'MARKETING' OR dedupe_key LIKE 'ticket:%11');
INSERT INTO notification_requests (dedupe_key, reference, status, ended_at)
SELECT 'request:' || i, CASE WHEN i % 2 = 0 THEN 'festival' ELSE 'order-' || i END, 'SENT', now() FROM generate_series(1, 10000) AS i;
INSERT INTO bounced_copies SELECT notification_id, 'b' FROM provider_reports;
INSERT INTO provider_deliveries (notification_id, provider_ids) SELECT id, '{b}' FROM notifications WHERE status = 'SENT' AND type <> 'MARKETING';
INSERT INTO alerts (kind, dedupe_key, incident, details) SELECT 'mail-dead', dedupe_key, '1', '' FROM notifications WHERE type = 'SMS';
INSERT INTO parked_events (topic, partition, "offset", record_key, body, body_digest, reason, decision, decided_at)
SELECT 't', 0, i, convert_to('b' || i, 'UTF8'),
  convert_to(format('{"recipient":"guest%s@example.test","phone":"+49151%s"}', i, 10000000 + i), 'UTF8'),
  '', '', CASE WHEN i % 100 > 0 THEN 'replayed' END, CASE WHEN i % 100 > 0 THEN now() END FROM generate_series(1, 5000) AS i;
ANALYZE`)
	require.NoError(tb, err)
}

// "make plans" runs this with a million rows.
func TestNoStatementScansTheTable(t *testing.T) {
	t.Parallel()
	rows := explaintest.Rows(t, 50_000)
	db, databaseURL := migrated(t)
	fill(t, db, rows)
	pool, err := pgsession.Pool(t.Context(), databaseURL, "page", 1, 0)
	require.NoError(t, err)
	defer pool.Close()
	tx, err := pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, tx.Rollback(t.Context())) }()
	e := explaintest.New(t, tx, "ops/support", rows)

	for _, from := range []position{parsePosition(""), {At: time.Now().Add(-time.Duration(rows/2) * time.Second)}} {
		paging := []any{from.At, from.ID, pageSize + 1}
		for _, typed := range []string{"Guest7@example.test", "guest8@example.test", "monitor@example.test", "0151 10000005", "7", "ticket:7"} {
			args := append(paging, trace.ParseQuery(typed).Args()...)
			found, err := collect[position](t.Context(), e, trace.SearchSQL, args...)
			require.NoError(t, err)
			require.NotEmpty(t, found, typed)
		}
		e.Explain("dead", sqlDead, paging...)
		e.Explain("unknown", sqlUnknown, paging...)
		e.Explain("bounced", sqlBounced, paging...)
		e.Explain("expired", sqlExpired, paging...)
	}
	e.Explain("misspelt", trace.MisspeltSQL, []string{"%guest7exampletest%"})
	e.Explain("reference", trace.ReferenceSQL, "festival", "", pageSize+1)
	e.Explain("reference", trace.ReferenceSQL, "festival", "request:5000", pageSize+1)
	e.Explain("arrived", sqlArrived, uuid.UUID{15: 11})
	e.Explain("handled", sqlHandled, "ticket:11", "olga", "they called")
	e.Explain("parked", sqlParked, 0, pageSize+1)
	for _, typed := range []string{"b100", "Guest100@example.test", "0151 10000100"} {
		found, err := collect[trace.ParkedEvent](t.Context(), e, trace.ParkedSQL, append(trace.ParseQuery(typed).ParkedArgs(), typed, pageSize+1)...)
		require.NoError(t, err)
		require.Len(t, found, 1, typed)
	}
	e.Explain("account_alerts", sqlAccountAlerts, []string{"sender-rejected", "sms-cap"}, pageSize)
	e.Explain("lock", sqlLock, "ticket:7")
	e.Explain("state", sqlState, "ticket:7")
	e.Check(func(statement string) int64 {
		if statement == "bounced" { // it also reads the delivery and the bounced copies of each row
			return 5 * (pageSize + 1)
		}
		return 3 * (pageSize + 1)
	})
}

// BenchmarkIndexCost gives the time that the index notifications_recipient adds to the statements of a
// message, as a ratio to a database without it. The two take turns. PLANS_ROWS sets the size of the tables.
func BenchmarkIndexCost(b *testing.B) {
	var stores [2]*delivery.Store
	for i := range stores {
		db, databaseURL := migrated(b)
		fill(b, db, explaintest.Rows(b, 100_000))
		if i == 0 {
			_, err := db.Exec(b.Context(), `DROP INDEX notifications_recipient`)
			require.NoError(b, err)
		}
		pool, err := pgsession.Pool(b.Context(), databaseURL, "benchmark", 1, 0)
		require.NoError(b, err)
		b.Cleanup(pool.Close)
		stores[i] = delivery.New(pool, deliveryConfig)
	}
	ratios := map[string][]float64{}
	for round := 0; b.Loop(); round++ {
		for name, run := range map[string]func(*delivery.Store){
			"insert":          func(s *delivery.Store) { insert(b, s, 1, "") },
			"insert-100":      func(s *delivery.Store) { insert(b, s, 100, "") },
			"insert-campaign": func(s *delivery.Store) { insert(b, s, 100, "autumn") },
			"whole-ticket":    func(s *delivery.Store) { send(b, s, insert(b, s, 1, "")) },
		} {
			var took [2]time.Duration
			for _, i := range []int{round % 2, 1 - round%2} {
				began := time.Now()
				run(stores[i])
				took[i] = time.Since(began)
			}
			ratios[name] = append(ratios[name], float64(took[1])/float64(took[0]))
		}
	}
	for name, all := range ratios {
		slices.Sort(all)
		b.ReportMetric(all[len(all)/2], name+"-ratio")
	}
}

func insert(b *testing.B, s *delivery.Store, n int, campaign string) uuid.UUID {
	rows := make([]delivery.NewRow, n)
	for i := range rows {
		id := uuid.New().String()
		rows[i] = delivery.NewRow{
			DedupeKey: "ticket:" + id, BookingID: id, EventID: id, Type: contract.TicketConfirmation, Channel: contract.Email,
			Recipient: fmt.Sprintf("%.8s@example.test", id), Generation: 1,
		}
		if r := &rows[i]; campaign != "" {
			r.DedupeKey, r.BookingID, r.CampaignID, r.Type = contract.CampaignKey(campaign, id), "", campaign, contract.Marketing
		}
	}
	made, err := s.Intake().Insert(b.Context(), rows)
	require.NoError(b, err)
	return made[0].ID
}

func send(b *testing.B, s *delivery.Store, id uuid.UUID) {
	require.NoError(b, s.Intake().MarkPublished(b.Context(), []uuid.UUID{id}))
	_, err := s.Attempts().Claim(b.Context(), id, uuid.New())
	require.NoError(b, err)
	out, err := s.Attempts().Accepted(b.Context(), id, 1, "id")
	require.NoError(b, err)
	require.True(b, out.Applied)
}
