package monolith

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPanicRaisesAnAlertAndStopsNoEmail(t *testing.T) {
	t.Parallel()
	s := newShop(t, map[string]string{"RECONCILER_INTERVAL": "50ms"})
	// Each of these panics when it is used.
	s.sweeper = nil
	s.reconciler = nil
	s.requests = nil
	s.run()
	resp, err := http.Get(s.url + "/notifications/n1")
	require.NoError(t, err)
	_ = resp.Body.Close()
	require.Equal(t, http.StatusInternalServerError, resp.StatusCode)
	for _, task := range []string{"sweeper", "reconciler", "HTTP %"} {
		s.eventually("there is an alert for "+task, func() bool {
			return one[int](s, `SELECT count(*) FROM alerts WHERE kind = 'task-panicked' AND dedupe_key LIKE $1`, task) == 1
		})
	}
	s.order("o1", "ann")
	s.awaitEmail("o1", "sent")
}
