package reconciler

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// It needs a process of its own, because net/http reads the environment once.
func TestTheListIsReadThroughHTTPSProxy(t *testing.T) {
	if os.Getenv("BEHIND_PROXY") != "" {
		net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
			return nil, errors.New("only the proxy leads out")
		}}
		_, err := listOf(t, "https://api.example.test").Lookup(t.Context(), claimedAt(time.Now(), "ticket:1", "ann@x.test"))
		require.ErrorContains(t, err, "Proxy Authentication Required")
		return
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusProxyAuthRequired)
	}))
	defer proxy.Close()
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = []string{"BEHIND_PROXY=1", "HTTPS_PROXY=" + proxy.URL}
	out, err := child.CombinedOutput()
	require.NoError(t, err, "%s", out)
}
