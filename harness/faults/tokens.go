package faults

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"sync"
	"sync/atomic"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
)

// Tokens is an OAuth token endpoint (RFC 6749), and the program that keeps a token in a file. The mail server
// accepts only the token that is valid now.
type Tokens struct {
	loopback
	// Secret is that of the client, and its first refresh token.
	Secret string
	file   string

	mu      sync.Mutex
	valid   string
	failing atomic.Int32 // faults that are in place
	failed  atomic.Int64
}

// StartTokens serves tokens at [Tokens.URL], and writes them to file.
func StartTokens(file string) (*Tokens, error) {
	t := &Tokens{Secret: rand.Text(), file: file}
	if err := t.revoke(); err != nil {
		return nil, err
	}
	return t, t.serve(t.answer)
}

// Close ends the endpoint.
func (t *Tokens) Close() error { return t.server.Close() }

// Valid is for [smtp.Options.Token].
func (t *Tokens) Valid(_, token string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return token == t.valid
}

func (t *Tokens) revoke() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.valid = rand.Text()
	if err := os.WriteFile(t.file+".new", []byte(t.valid+"\n"), 0o600); err != nil {
		return err
	}
	return os.Rename(t.file+".new", t.file)
}

func (t *Tokens) answer(w http.ResponseWriter, r *http.Request) {
	t.mu.Lock()
	status, body := http.StatusOK, fmt.Sprintf(`{"access_token":%q,"token_type":"Bearer","expires_in":3600}`, t.valid)
	t.mu.Unlock()
	switch {
	case r.PostFormValue("client_secret") != t.Secret && r.PostFormValue("refresh_token") != t.Secret:
		status, body = http.StatusBadRequest, `{"error":"invalid_client"}`
	case t.failing.Load() > 0:
		n := t.failed.Add(1) % 4
		status, body = []int{http.StatusOK, http.StatusServiceUnavailable, http.StatusOK, http.StatusBadRequest}[n], []string{`{}`, `{}`, `{"access_token":"two words"}`, `{"error":"invalid_grant"}`}[n]
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write([]byte(body)) // a client that has left asks again
}

// tokenRevoked closes the sessions too, because one that has logged in needs no token.
func tokenRevoked(s Site, p Params) Outage {
	o := refusing(ruled(script.On(smtp.StageMail, script.Reply).Code(421)))(s, p)
	inject := o.Inject
	o.Inject = func(ctx context.Context) (Witness, error) {
		s.Tokens.failing.Add(1)
		defer s.Tokens.failing.Add(-1)
		if err := s.Tokens.revoke(); err != nil {
			return Witness{}, err
		}
		return inject(ctx)
	}
	return o
}
