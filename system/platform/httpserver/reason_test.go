package httpserver

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyACallerWithFullAccessLearnsAReason(t *testing.T) {
	const here, elsewhere = "127.0.0.1:1", "192.0.2.1:1"
	for name, c := range map[string]struct {
		configured, sent, from string
		auth                   Auth
		learns                 bool
	}{
		"the token":                      {configured: "right", sent: "right", from: elsewhere, learns: true},
		"another token":                  {configured: "right", sent: "wrong", from: here},
		"no token":                       {configured: "right", from: here},
		"none is set, this machine":      {auth: AuthLoopback, from: here, learns: true},
		"none is set, and one is needed": {from: here},
		"none is set, another one":       {auth: AuthLoopback, from: elsewhere},
	} {
		request := httptest.NewRequest(http.MethodGet, "http://localhost/readyz", nil)
		request.RemoteAddr = c.from
		request.Header.Set("Authorization", "Bearer "+c.sent)
		server := &Server{cfg: Config{Token: c.configured, Auth: c.auth}}
		require.Equal(t, c.learns, strings.Contains(server.Reason(request, errors.New("user=shop")), "shop"), name)
	}
}
