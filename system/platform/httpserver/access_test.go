package httpserver

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

// Such a request is what a proxy on the same machine sends for a stranger, if it adds no header.
func TestWithoutATokenNotEvenThisMachineMayCall(t *testing.T) {
	t.Parallel()
	s := &Server{cfg: Config{Refuse: func(w http.ResponseWriter, status int, reason string) { http.Error(w, reason, status) }, TokenName: "X_TOKEN"}}
	for name, route := range map[string]http.Handler{
		"API":  s.Private(http.NotFoundHandler()),
		"page": s.Browser("", func(w http.ResponseWriter, r *http.Request, _ bool) { http.NotFound(w, r) }),
	} {
		request := httptest.NewRequest(http.MethodGet, "http://127.0.0.1:8080/", nil)
		request.RemoteAddr = "127.0.0.1:1"
		request.Header.Set("Authorization", "Bearer ")
		response := httptest.NewRecorder()
		route.ServeHTTP(response, request)
		require.Equal(t, http.StatusForbidden, response.Code, name)
		require.Contains(t, response.Body.String(), "X_TOKEN", name)
	}
}

func TestATokenInHTTPAuthIsNotKept(t *testing.T) {
	var auth Auth
	require.Error(t, auth.UnmarshalText([]byte("Bearer 0123456789abcdef")))
	require.Empty(t, auth)
}
