package monolith

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnEmailExpiresOnlyTogetherWithItsAlert(t *testing.T) {
	t.Parallel()
	s := startShop(t, map[string]string{"TEMPLATES": resetTemplate(t), "SWEEP": "1h"})
	s.request("code", `,"send_after":"2099-01-01T00:00:00Z"`, http.StatusCreated)
	s.exec(`ALTER TABLE alerts ADD CONSTRAINT refused CHECK (false)`)
	s.exec(`UPDATE notifications SET expires_at = now() - interval '1 s'`)
	require.Error(t, s.sweeper.Round(t.Context()))
	require.Equal(t, "PENDING", one[string](s, `SELECT status FROM notifications`))

	s.exec(`ALTER TABLE alerts DROP CONSTRAINT refused`)
	require.NoError(t, s.sweeper.Round(t.Context()))
	require.Equal(t, "EXPIRED", one[string](s, `SELECT status FROM notifications`))
	require.Equal(t, []string{"mail-expired request:code"}, one[[]string](s, `SELECT array_agg(kind || ' ' || dedupe_key) FROM alerts`))
	require.Contains(t, s.log.String(), `"kind":"mail-expired"`)
}
