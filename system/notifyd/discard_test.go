package notifyd

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/delivery/retention"
)

func TestDiscardedUnknownEmailIsNeverSentAndLosesItsContent(t *testing.T) {
	t.Parallel()
	s, ctx := newInvoices(t), t.Context()
	url, row, kept := s.serve(), s.ask("k", 1, false), s.ask("kept", 1, false)
	discard := []string{"unknown", "discard", row.DedupeKey, "--actor", "anna", "--why", "too old"}
	require.ErrorContains(t, s.command(io.Discard, discard...), "PENDING, not UNKNOWN")
	s.exec(`UPDATE notifications SET status = 'UNKNOWN', attempts = 1, unsettled = 1`)
	for _, r := range []delivery.Row{row, kept} {
		_, err := s.store.Incidents().RaiseIncident(ctx, string(alerts.MailUnknown), r.DedupeKey, "", "")
		require.NoError(t, err)
	}
	require.ErrorContains(t, s.command(io.Discard, discard[:3]...), "why")
	s.output(discard...)
	s.output(discard...)
	require.Equal(t, 1, s.count(`dlq_audit WHERE action = 'discard'`))
	require.Equal(t, 1, s.count(`alerts WHERE resolved_at IS NULL`))
	require.Regexp(t, `"UNKNOWN".*"discarded":true`, s.get(url+"k"))
	listed, err := s.store.Outcomes().UnknownRows(ctx, delivery.After{}, 10)
	require.NoError(t, err)
	require.Len(t, listed, 1)
	require.Equal(t, kept.ID, listed[0].ID)
	counts, err := s.store.Rows().Count(ctx, row.Type)
	require.NoError(t, err)
	require.EqualValues(t, 1, counts.Unknown)

	// The reconciler of an earlier release still lists it, and has the same statement.
	outcome, err := s.store.Outcomes().ProvenAbsent(ctx, row.ID, 0)
	require.NoError(t, err)
	require.False(t, outcome.Applied)

	_, err = s.store.Requests().CancelRequested(ctx, "k") // raises its version
	require.NoError(t, err)
	require.NoError(t, retention.Purger{DB: s.pool, Timeout: time.Minute}.Round(ctx))
	require.Regexp(t, `"UNKNOWN".*"deleted":true`, s.get(url+"k"))
	require.Equal(t, 1, s.count(`notifications WHERE recipient <> '' OR payload <> '{}'`))
	require.Contains(t, s.output("dlq", "inspect", row.DedupeKey), `"discarded": true`)
}
