package provider_test

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/provider"
	"mailproof/system/provider/providertest"
)

// account is a token endpoint and a mail server that takes only the newest token.
type account struct {
	mu       sync.Mutex
	valid    string
	expires  int // seconds
	status   int // of the endpoint; 0: it issues tokens
	requests []url.Values
	ehlo     string
}

func (a *account) with(change func()) { a.mu.Lock(); defer a.mu.Unlock(); change() }

func (a *account) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	_ = r.ParseForm()
	a.requests = append(a.requests, r.PostForm)
	w.Header().Set("Content-Type", "application/json")
	if a.status != 0 {
		w.WriteHeader(a.status)
		_, _ = fmt.Fprintf(w, `{"error":"invalid_client","error_description":%q}`, r.PostForm.Encode())
		return
	}
	a.valid = fmt.Sprint("secret-access-", len(a.requests))
	_, _ = fmt.Fprintf(w, `{"access_token":%q,"refresh_token":"secret-refresh-%d","expires_in":%d}`, a.valid, len(a.requests), a.expires)
}

func (a *account) serve(c net.Conn, r *bufio.Reader) {
	say := func(s string) { _, _ = fmt.Fprint(c, s+"\r\n") }
	login := ""
	for say("220 hi"); ; {
		line, err := r.ReadString('\n')
		if err != nil {
			return
		}
		verb, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		if verb == "AUTH" {
			decoded, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(rest, "XOAUTH2 "))
			login = string(decoded)
		}
		var ok bool
		a.with(func() { ok = login == "user=u@shop.test\x01auth=Bearer "+a.valid+"\x01\x01" })
		switch {
		case verb == "EHLO":
			a.with(func() { a.ehlo = rest })
			say("250-hi\r\n250 AUTH LOGIN XOAUTH2")
		case verb == "AUTH" && ok:
			say("235 2.7.0 Accepted")
		case verb == "AUTH":
			say("334 eyJzdGF0dXMiOiI0MDEifQ==")
			_, _ = r.ReadString('\n')
			say("535 5.7.8 Not accepted: " + rest + " " + strings.ReplaceAll(login, "\x01", " "))
		case verb == "MAIL" && !ok:
			say("530 5.7.0 Authentication required")
		case verb == "DATA":
			say("354 go")
			readBody(r)
			say("250 queued")
		default:
			say("250 ok")
		}
	}
}

func (a *account) sender(t *testing.T, s provider.SMTPSettings) (send func() error, closeIdle func()) {
	t.Helper()
	if s.SMTPOAuthTokenFile == "" {
		endpoint := httptest.NewServer(a)
		t.Cleanup(endpoint.Close)
		s.SMTPOAuthTokenURL, s.SMTPOAuthClientID, s.SMTPOAuthClientSecret = endpoint.URL, "id", "secret-client"
	}
	require.Empty(t, s.CheckSMTP("u@shop.test", ""))
	smtp := sender(t, s.ApplyTo(provider.SMTPConfig{Addr: scripted(t, a.serve), Names: []string{"n"}, Username: "u@shop.test"}))
	return func() error { _, err := smtp.Send(t.Context(), providertest.Mail("k"), nil); return err }, smtp.CloseIdle
}

func TestTokenIsKeptUntilTheServerRejectsIt(t *testing.T) {
	t.Parallel()
	a := &account{expires: 3600}
	send, closeIdle := a.sender(t, provider.SMTPSettings{SMTPOAuthScope: "mail", SMTPHelo: "mail.shop.test"})
	require.NoError(t, send())
	closeIdle()
	require.NoError(t, send())
	a.with(func() {
		require.Equal(t, []url.Values{{"grant_type": {"client_credentials"}, "client_id": {"id"}, "client_secret": {"secret-client"}, "scope": {"mail"}}}, a.requests)
		require.Equal(t, "mail.shop.test", a.ehlo)
		a.valid = "revoked in the middle of a session"
	})
	require.NoError(t, send())
	a.with(func() { require.Len(t, a.requests, 2) })
}

func TestExpiredTokenIsRenewedWithTheNewestRefreshToken(t *testing.T) {
	t.Parallel()
	a := &account{expires: -1}
	send, closeIdle := a.sender(t, provider.SMTPSettings{SMTPOAuthRefreshToken: "secret-refresh-0"})
	for n := range 3 {
		require.NoError(t, send())
		closeIdle()
		a.with(func() { require.Equal(t, fmt.Sprint("secret-refresh-", n), a.requests[n].Get("refresh_token")) })
	}
}

func TestTokenEndpointThatRefuses(t *testing.T) {
	t.Parallel()
	for status, want := range map[int]string{401: "sender rejected", 400: "sender rejected", 429: "transient", 503: "transient"} {
		a := &account{status: status}
		send, _ := a.sender(t, provider.SMTPSettings{SMTPOAuthRefreshToken: "secret-refresh"})
		err := send()
		require.Equal(t, want, outcome(err), "%v", err)
		require.Equal(t, want == "transient", failureOf(t, err).Free)
		require.ErrorContains(t, err, "invalid_client")
		require.NotContains(t, err.Error(), "secret-")
		a.with(func() { a.status = 0 })
		require.NoError(t, send())
	}
}

func TestTokenFile(t *testing.T) {
	t.Parallel()
	a, path := &account{valid: "secret-new"}, filepath.Join(t.TempDir(), "token")
	send, _ := a.sender(t, provider.SMTPSettings{SMTPOAuthTokenFile: path})
	require.ErrorContains(t, send(), "token file")
	for _, bad := range []string{"", "secret-old", "secret-a\nsecret-b", `{"access_token":"secret-new"}`, strings.Repeat("x", 1<<20)} {
		require.NoError(t, os.WriteFile(path, []byte(bad), 0o600))
		err := send()
		require.Equal(t, "sender rejected", outcome(err), "%v", err)
		require.NotRegexp(t, "secret-|dXNlcj", err.Error())
	}
	require.NoError(t, os.WriteFile(path, []byte("secret-new\r\n"), 0o600))
	require.NoError(t, send())
}

func TestSettingsAreChecked(t *testing.T) {
	t.Parallel()
	for want, s := range map[string]provider.SMTPSettings{
		"SMTP_PASSWORD":  {},
		"SMTP_HELO":      {SMTPHelo: "a b", SMTPOAuthTokenFile: "f"},
		"not both":       {SMTPOAuthTokenFile: "f", SMTPOAuthClientID: "id"},
		"must be https":  {SMTPOAuthTokenURL: "http://login.test/token"},
		"client id":      {SMTPOAuthTokenURL: "https://login.test/token"},
		"secret or a re": {SMTPOAuthTokenURL: "https://login.test/token", SMTPOAuthClientID: "id"},
	} {
		mistakes := s.CheckSMTP("u", "")
		require.Len(t, mistakes, 1, want)
		require.ErrorContains(t, mistakes[0], want)
	}
}
