package outage

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/platform/pgsession"
	"mailproof/system/testkit/explaintest"
)

// A campaign has sent one email a second since the last ticket, each after a failed attempt. A look must read only
// what is new. "make plans" runs this with a million rows.
func TestNoStatementScansTheTable(t *testing.T) {
	t.Parallel()
	rows := explaintest.Rows(t, 10_000)
	db := newDatabase(t)
	s := newShop(t, db)
	s.exec(`
INSERT INTO notifications (id, dedupe_key, booking_id, event_id, type, channel, recipient, payload, status, generation, attempt_limit, sent_at, changed_at)
SELECT lpad(to_hex(i), 32, '0')::uuid, i, '', i, 'MARKETING', 'EMAIL', i || '@example.test', '{}', 'SENT', 1, 3, at, at
FROM generate_series(1, $1) AS i, LATERAL (SELECT now() - interval '1 second' * ($1 - i) AS at) AS r`, rows)
	s.exec(`
INSERT INTO failed_attempts SELECT id, 1, 1, 1, '', 'refused', '', true, sent_at FROM notifications;
INSERT INTO alerts (kind, dedupe_key, incident, details) SELECT 'mail-dead', dedupe_key, '1', '' FROM notifications;
ANALYZE`)
	s.fail(policyDown, "ann", "bob", "cy")
	s.exec(`UPDATE failed_attempts SET ended_at = now() - interval '50 min' WHERE reply <> ''`)

	pool, err := pgsession.Pool(t.Context(), db.Config().ConnString(), "watch", 1, 0)
	require.NoError(t, err)
	defer pool.Close()
	tx, err := pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, tx.Rollback(t.Context())) }()
	outage, err := s.watch.history.look(t.Context(), db)
	require.NoError(t, err)
	require.NotNil(t, outage)

	e := explaintest.New(t, tx, "sending/outage", rows)
	s.watch.DB = e
	_, err = s.watch.Current(t.Context(), e)
	require.NoError(t, err)
	_, err = s.watch.isAlerted(t.Context(), outage.Since, time.Time{})
	require.NoError(t, err)
	e.Explain("outage_resolve", sqlResolve, time.Now())
	require.Len(t, e.Statements(), 7)
	e.Check(func(string) int64 { return 50 })
}
