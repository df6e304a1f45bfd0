package targets

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

// A service that is too busy to read a request says nothing about the mistake in it. Any other
// answer must name the mistake.
func TestOnlyAMistakeThatWasReadIsEvaluated(t *testing.T) {
	t.Parallel()
	n := 0
	for drawOf(fmt.Sprint("b", n), "mistake")%oneIn != 0 {
		n++
	}
	for message, want := range map[string]evidence.OpOutcome{
		"too many requests at once; nothing was done; repeat the request": evidence.OpUnknown,
		"the database does not answer":                                    evidence.OpFail,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = fmt.Fprintf(w, `{"error":{"code":"unavailable","message":%q}}`, message) // the client may be gone
		}))
		defer server.Close()
		p := &Bookings{client: newClient([]func() string{listeningAt(strings.TrimPrefix(server.URL, "http://"))})}
		defer p.client.http.CloseIdleConnections()
		made, outcome, why := p.Mistake(t.Context(), fmt.Sprint("b", n))
		require.True(t, made)
		require.Equal(t, want, outcome, "%v", why)
	}
}
