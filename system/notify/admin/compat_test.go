package admin

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/httpserver"
	"mailproof/system/notify/dlq"
)

func TestReadinessHasTheKeyOfTheFirstRelease(t *testing.T) {
	get := serve(t, Config{Checks: []Check{{Name: "marketing publisher", Ask: func(context.Context) error { return errors.New("away") }}}})
	_, body := get("/readyz")
	require.JSONEq(t, `{"marketing publisher":"away","bulk publisher":"away"}`, body)
}

func TestAReportHasTheFieldOfTheFirstRelease(t *testing.T) {
	body, err := json.Marshal(failed{Done: &dlq.Report{Matched: 3, DeadLetters: dlq.Tally{Removed: 2}}})
	require.NoError(t, err)
	const tally = `{"removed":2,"republished":0,"kept":0,"unreadable":0}`
	require.JSONEq(t, `{"error":"","done":{"matched":3,"refused":0,"skipped":0,"dry_run":false,"dead_letters":`+tally+`,"letters":`+tally+`}}`, string(body))
}

func TestWebhooksNeedNoToken(t *testing.T) {
	withToken := httpserver.Config{Token: "0123456789abcdef"}
	hooks := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusAccepted) })
	status, _ := asker(t, Config{HTTP: withToken, Webhooks: hooks})(http.MethodPost, "/webhooks/resend", "application/json", "{}")
	require.Equal(t, http.StatusAccepted, status)
	status, _ = asker(t, Config{})(http.MethodPost, "/webhooks/resend", "application/json", "{}")
	require.Equal(t, http.StatusNotFound, status)
}

func TestAFilterThatIsNotUnderstoodIsRefused(t *testing.T) {
	get := serve(t, Config{})
	for query, cause := range map[string]string{
		"typ=ticket": "typ", "reason=100%": "escape", "type=ticket&type=marketing": "several", "key=a;b": "semicolon",
	} {
		status, body := get("/admin/dlq?" + query)
		require.Equal(t, http.StatusBadRequest, status, query)
		require.Contains(t, body, cause)
	}
	status, body := get("/admin/dlq?type=ticket&reason=451&older_than=1h&key=k&booking=b&limit=5")
	require.Equal(t, http.StatusOK, status, body)
}
