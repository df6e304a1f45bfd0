package provider

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/system/platform/plaintext"
)

// maxAnswer limits the header and the body of an answer. Twilio's repeat the text, and have 11 kB at most.
const maxAnswer = 64 << 10

// errorLine makes one bounded line of the message in an API's error.
func errorLine(message string) string { return plaintext.Shorten(plaintext.Line(message), 200) }

func parseAPIURL(provider, s string) (*url.URL, error) {
	u, err := url.Parse(s)
	switch {
	case err != nil:
		return nil, fmt.Errorf("the %s URL cannot be read", provider) // url's error quotes it
	case u.Scheme != "https" && u.Scheme != "http", u.Hostname() == "":
		return nil, fmt.Errorf("the %s URL must be https://host", provider)
	case u.User != nil, u.RawQuery != "", u.Fragment != "":
		return nil, fmt.Errorf("the %s URL must hold no user, query or fragment", provider)
	case u.Scheme == "http" && !isLoopback(u.Hostname()):
		return nil, fmt.Errorf("the %s URL to %s: the API key would travel in the clear; use https", provider, u.Hostname())
	}
	return u, nil
}

// api posts to a provider's HTTP API. It never repeats a request.
type api struct {
	url       string
	timeout   time.Duration
	classify  func(status int, h http.Header, body []byte, whole bool) (id string, err error)
	agents    chan string // the user agents that are not in use
	transport *http.Transport
	closed    atomic.Bool
}

// connect allows one request at a time for each user agent.
func (a *api) connect(provider string, agents []string) error {
	a.timeout = cmp.Or(a.timeout, defaultSendTimeout)
	switch {
	case len(agents) == 0:
		return fmt.Errorf("the User-Agent for %s is missing: need one for each connection", provider)
	case a.timeout < 0:
		return fmt.Errorf("the timeout of %s must not be negative", provider)
	}
	a.agents = make(chan string, len(agents))
	for _, name := range agents {
		if !plaintext.IsHeaderValue(name) {
			return fmt.Errorf("the User-Agent for %s: need printable ASCII", provider)
		}
		a.agents <- name
	}
	a.transport = &http.Transport{
		Proxy:       http.ProxyFromEnvironment,
		DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext, TLSHandshakeTimeout: connectTimeout,
		MaxConnsPerHost: len(agents), MaxResponseHeaderBytes: maxAnswer, Protocols: new(http.Protocols),
		// Some servers answer twice, and net/http takes the second answer for that
		// to the next request. It also repeats a request that has an Idempotency-Key
		// when an idle connection breaks.
		DisableKeepAlives: true,
	}
	a.transport.Protocols.SetHTTP1(true) // HTTP/2 has rules of its own for repeating a request
	return nil
}

func (a *api) send(ctx context.Context, header http.Header, body *requestBody) (string, error) {
	if a.closed.Load() {
		return "", notTried(errClosed)
	}
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	agent, err := take(ctx, a.agents)
	if err != nil {
		return "", err
	}
	defer func() { a.agents <- agent }()
	header.Set("User-Agent", agent)
	header.Set("Accept", "application/json")
	return a.post(ctx, header, body)
}

func (a *api) post(ctx context.Context, header http.Header, body *requestBody) (string, error) {
	stage := StageConnect
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { stage = StageBody }})
	body.ctx = ctx
	req, err := http.NewRequestWithContext(traced, http.MethodPost, a.url, body)
	if err != nil {
		return "", &PermanentError{Failure{Stage: StageRender, Err: err}}
	}
	req.ContentLength, req.Header = int64(len(body.rest)), header
	resp, answer, err := a.roundTrip(req)
	whole, refused := body.end()
	switch {
	case err == nil:
		return a.classify(resp.StatusCode, resp.Header, answer, whole)
	case whole:
		return "", &AmbiguousError{Failure{Stage: StageResponse, Err: err}}
	case refused != nil:
		err = refused
	case rejectedByPolicy(err):
		return "", senderRejected(Failure{Stage: stage, Err: err})
	}
	noConnection := stage == StageConnect
	return "", &TransientError{Failure{Stage: stage, Err: err, Free: noConnection, Unavailable: noConnection}}
}

// roundTrip reads a whole answer. It follows no redirect.
func (a *api) roundTrip(req *http.Request) (*http.Response, []byte, error) {
	resp, err := a.transport.RoundTrip(req)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	if err == nil && len(answer) > maxAnswer {
		err = errors.New("the response is too long")
	}
	if err != nil {
		return nil, nil, fmt.Errorf("no whole response after status %d: %w", resp.StatusCode, err)
	}
	return resp, answer, nil
}

// requestBody asks beforeCommit before it gives away the end of a request, without which no server acts on it.
type requestBody struct {
	ctx          context.Context
	beforeCommit func() error
	held         int // bytes of that end

	mu      sync.Mutex // the transport may still read when RoundTrip has returned
	rest    []byte
	refused error // why the rest is not sent
}

func (b *requestBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.rest) == 0 {
		return 0, io.EOF
	}
	if len(b.rest) == b.held && b.refused == nil {
		b.refused = b.mayCommit()
	}
	if b.refused != nil {
		return 0, b.refused
	}
	next := b.rest
	if len(next) > b.held {
		next = next[:len(next)-b.held]
	}
	n := copy(p, next)
	b.rest = b.rest[n:]
	return n, nil
}

func (b *requestBody) mayCommit() error {
	if b.beforeCommit != nil {
		if err := b.beforeCommit(); err != nil {
			return err
		}
	}
	return stillTime(b.ctx)
}

func (b *requestBody) Close() error { return nil }

var errAnswered = errors.New("the request has ended")

// end makes sure that nothing more is sent. whole is false if nothing of the held end was.
func (b *requestBody) end() (whole bool, refused error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	refused = b.refused
	b.refused = cmp.Or(b.refused, errAnswered)
	return len(b.rest) < b.held, refused
}
