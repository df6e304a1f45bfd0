package provider

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

// It needs a process of its own, because net/http reads the environment once.
func TestAnAPIIsCalledThroughHTTPSProxy(t *testing.T) {
	if os.Getenv("BEHIND_PROXY") != "" {
		net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
			return nil, errors.New("only the proxy leads out")
		}}
		client := &api{url: "https://api.example.test/emails"}
		require.NoError(t, client.connect("Resend", []string{"test"}))
		_, err := client.send(t.Context(), http.Header{}, &requestBody{rest: []byte("{}"), held: 1})
		require.ErrorContains(t, err, "Proxy Authentication Required")
		var refused *TransientError
		require.ErrorAs(t, err, &refused)
		require.True(t, refused.Free && refused.Unavailable, "a proxy's refusal is an outage, and costs no attempt")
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
