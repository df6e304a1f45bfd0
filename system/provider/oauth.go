package provider

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"

	"mailproof/system/platform/plaintext"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

// OAuthConfig says where the access token for AUTH XOAUTH2 comes from: a token endpoint or a file.
type OAuthConfig struct {
	// TokenURL is the endpoint (RFC 6749 3.2). Plain http is only allowed to a loopback address.
	TokenURL, ClientID, ClientSecret string
	// RefreshToken chooses that grant; without it the client credentials grant is used, with Scope.
	RefreshToken, Scope string
	// TokenFile holds an access token that another program renews. It is read for each new connection.
	TokenFile string
}

const (
	tokenTimeout = 10 * time.Second
	maxToken     = 16 << 10
)

func (c OAuthConfig) validate() error {
	if c.TokenFile != "" {
		if c != (OAuthConfig{TokenFile: c.TokenFile}) {
			return errors.New("OAuth: set a token file or a token URL with its client, not both")
		}
		return nil
	}
	u, err := url.Parse(c.TokenURL)
	switch {
	case err != nil, u.Hostname() == "", u.User != nil, u.Scheme != "https" && (u.Scheme != "http" || !isLoopback(u.Hostname())):
		return errors.New("OAuth: the token URL must be https://host/path, without a user")
	case c.ClientID == "":
		return errors.New("OAuth: the client id is missing")
	case c.ClientSecret == "" && c.RefreshToken == "":
		return errors.New("OAuth: need a client secret or a refresh token")
	}
	return nil
}

// tokens keeps the access token of one sender. No error of it holds a secret.
type tokens struct {
	cfg     OAuthConfig   // with the newest refresh token
	turn    chan struct{} // held while a field is used, so that one request serves all connections
	token   string
	renewAt time.Time // zero: when the server rejects it
}

func newTokens(cfg OAuthConfig) *tokens {
	t := &tokens{cfg: cfg, turn: make(chan struct{}, 1)}
	t.turn <- struct{}{}
	return t
}

// get returns a token other than rejected, if it can, or an error of Send.
func (t *tokens) get(ctx context.Context, rejected string) (string, error) {
	if _, err := take(ctx, t.turn); err != nil {
		return "", err
	}
	defer func() { t.turn <- struct{}{} }()
	if t.cfg.TokenFile != "" {
		return readToken(t.cfg.TokenFile)
	}
	if t.token != "" && t.token != rejected && (t.renewAt.IsZero() || time.Now().Before(t.renewAt)) {
		return t.token, nil
	}
	t.token = ""
	got, err := t.request(ctx)
	if err != nil {
		return "", tokenFailure(err)
	}
	if t.token, err = checkToken(got.AccessToken); err != nil {
		return "", err
	}
	if t.cfg.RefreshToken != "" {
		t.cfg.RefreshToken = got.RefreshToken // the old one, unless the endpoint replaced it
	}
	if t.renewAt = got.Expiry; !got.Expiry.IsZero() {
		t.renewAt = got.Expiry.Add(-min(time.Minute, time.Until(got.Expiry)/2))
	}
	return t.token, nil
}

func (t *tokens) request(ctx context.Context) (*oauth2.Token, error) {
	ctx = context.WithValue(ctx, oauth2.HTTPClient, &http.Client{
		Timeout:   tokenTimeout,
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true},
		// A redirect would take the secret to another host.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	})
	c := t.cfg
	if c.RefreshToken == "" {
		return (&clientcredentials.Config{
			ClientID: c.ClientID, ClientSecret: c.ClientSecret, TokenURL: c.TokenURL, Scopes: strings.Fields(c.Scope), AuthStyle: oauth2.AuthStyleInParams,
		}).Token(ctx)
	}
	return (&oauth2.Config{
		ClientID: c.ClientID, ClientSecret: c.ClientSecret, Endpoint: oauth2.Endpoint{TokenURL: c.TokenURL, AuthStyle: oauth2.AuthStyleInParams},
	}).TokenSource(ctx, &oauth2.Token{RefreshToken: c.RefreshToken}).Token()
}

// knownCause matches the error codes of RFC 6749 5.2 and those of Microsoft. The rest of an
// answer may quote the request, and so a secret.
var knownCause = regexp.MustCompile(`invalid_(request|client|grant|scope)|unauthorized_client|unsupported_grant_type|AADSTS\d+`)

// tokenFailure tells an endpoint that rejects the client from one that is unavailable.
func tokenFailure(err error) error {
	f := Failure{Stage: StageAuth, Err: errors.New("OAuth token endpoint: its response holds no token")}
	if answer, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		status := answer.Response.StatusCode
		f.Err = fmt.Errorf("OAuth token endpoint returned %d %s", status, knownCause.FindAllString(string(answer.Body), 2))
		if status < 500 && status != http.StatusTooManyRequests && status != http.StatusRequestTimeout {
			return senderRejected(f)
		}
	} else if network, ok := errors.AsType[*url.Error](err); ok {
		f.Err = fmt.Errorf("OAuth token endpoint: %w", network.Err)
	}
	return refusal(f)
}

func readToken(path string) (string, error) {
	var text []byte
	file, err := os.Open(path)
	if err == nil {
		text, err = io.ReadAll(io.LimitReader(file, maxToken+1))
		_ = file.Close()
	}
	if err != nil {
		return "", senderRejected(Failure{Stage: StageAuth, Err: fmt.Errorf("OAuth token file: %w", err)})
	}
	return checkToken(string(text))
}

func checkToken(text string) (string, error) {
	token := strings.TrimSpace(text)
	if len(text) > maxToken || !plaintext.IsHeaderValue(token) || strings.ContainsAny(token, ` "`) {
		return "", senderRejected(Failure{Stage: StageAuth, Err: errors.New("OAuth token: need one word of printable ASCII, at most 16 KiB")})
	}
	return token, nil
}

// xoauth2 is the initial response of the SASL mechanism of Google and Microsoft.
type xoauth2 string

func (x xoauth2) Start() (mechanism string, initial []byte, err error) {
	return "XOAUTH2", []byte(x), nil
}

// Next answers the server's account of an error with an empty line. The refusal follows.
func (xoauth2) Next([]byte) ([]byte, error) { return []byte{}, nil }
