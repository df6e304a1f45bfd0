package httpserver

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// site is a running server with one route of each kind.
type site struct {
	*Server
	t       *testing.T
	client  *http.Client
	dial    dialer
	started chan struct{} // receives when /wait begins
	release chan struct{} // ends each /wait
}

type dialer func(ctx context.Context, network, addr string) (net.Conn, error)

func start(t *testing.T, cfg Config, timeout time.Duration) *site {
	t.Helper()
	s := listen(t, cfg)
	s.timeout = timeout
	return serve(t, s, new(net.Dialer).DialContext)
}

func listen(t *testing.T, cfg Config) *Server {
	t.Helper()
	cfg.Addr, cfg.Log, cfg.TokenName = "127.0.0.1:0", slog.New(slog.DiscardHandler), "X_TOKEN"
	cfg.Auth = cmp.Or(cfg.Auth, AuthLoopback)
	cfg.Refuse = func(w http.ResponseWriter, status int, reason string) { JSON(w, status, reason) }
	s, err := Listen(t.Context(), cfg)
	require.NoError(t, err)
	return s
}

func serve(t *testing.T, s *Server, dial dialer) *site {
	client := &http.Client{Timeout: 5 * time.Minute, Transport: &http.Transport{DialContext: dial}}
	a := &site{Server: s, t: t, client: client, dial: dial, started: make(chan struct{}, maxRequests), release: make(chan struct{})}
	mux := http.NewServeMux()
	mux.HandleFunc("/health", func(http.ResponseWriter, *http.Request) {})
	mux.Handle("/echo", s.Private(http.HandlerFunc(echo)))
	mux.Handle("/stream", s.Stream(http.HandlerFunc(echo)))
	mux.Handle("/wait", s.Private(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a.started <- struct{}{}
		select {
		case <-a.release:
		case <-r.Context().Done():
			JSON(w, http.StatusInternalServerError, "the context ended")
		}
	})))
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx, mux, 10*time.Second) }()
	t.Cleanup(func() {
		a.client.CloseIdleConnections()
		cancel()
		require.NoError(t, <-done)
	})
	return a
}

func echo(w http.ResponseWriter, r *http.Request) {
	n, err := io.Copy(io.Discard, r.Body)
	if err != nil {
		JSON(w, http.StatusBadRequest, err.Error())
		return
	}
	_, _ = fmt.Fprint(w, n)
}

func (a *site) ask(method, path, body string, headers ...string) (int, string) {
	a.t.Helper()
	req, err := http.NewRequestWithContext(a.t.Context(), method, "http://"+a.Addr()+path, strings.NewReader(body))
	require.NoError(a.t, err)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
		if headers[i] == "Host" {
			req.Host = headers[i+1]
		}
	}
	resp, err := a.client.Do(req)
	require.NoError(a.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(a.t, err)
	return resp.StatusCode, string(text)
}

func (a *site) raw(text string) net.Conn {
	a.t.Helper()
	c, err := a.dial(a.t.Context(), "tcp", a.Addr())
	require.NoError(a.t, err)
	a.t.Cleanup(func() { _ = c.Close() })
	_, _ = io.WriteString(c, text) // it may be closed already
	return c
}

func TestSlowClientsStopNobody(t *testing.T) {
	a := start(t, Config{}, time.Minute)
	a.listener.mu.Lock()
	a.listener.most = 400
	a.listener.mu.Unlock()
	for i := range 1100 {
		a.raw([]string{
			"",
			"POST /echo HTTP/1.1\r\nHost: 127.0.0.1\r\nX-Slow: ",
			"POST /echo HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 100\r\n\r\nhalf",
			"POST /stream HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 100\r\n\r\nhalf",
			"GET /health HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n",
		}[i%5])
		if i%50 == 0 {
			status, text := a.ask("POST", "/echo", "whole")
			require.Equal(t, 200, status)
			require.Equal(t, "5", text)
			status, _ = a.ask("GET", "/health", "")
			require.Equal(t, 200, status)
		}
	}
	a.listener.mu.Lock()
	defer a.listener.mu.Unlock()
	require.LessOrEqual(t, len(a.listener.open), a.listener.most+1)
}

// A load balancer keeps its connections open, and many shops are behind it.
func TestConnectionsOfALoadBalancerStayOpen(t *testing.T) {
	a := start(t, Config{}, time.Minute)
	post := func(c net.Conn) {
		_, err := io.WriteString(c, "POST /echo HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 5\r\n\r\nwhole")
		require.NoError(t, err)
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		require.NoError(t, err, "the request got no answer")
		require.NoError(t, resp.Body.Close())
		require.Equal(t, http.StatusOK, resp.StatusCode)
	}
	open := make([]net.Conn, 1000)
	for i := range open {
		open[i] = a.raw("")
		post(open[i])
	}
	for _, c := range open {
		post(c)
	}
}

func TestSlowCampaignsLeaveRoom(t *testing.T) {
	a := start(t, Config{}, time.Minute)
	for range maxRequests + 20 {
		a.raw("POST /stream HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 100\r\n\r\nhalf")
	}
	status, text := a.ask("POST", "/echo", "whole")
	require.Equal(t, 200, status, text)
}

func TestHalfARequestEndsInTime(t *testing.T) {
	a := start(t, Config{}, 50*time.Millisecond)
	for _, half := range []string{"", "POST /echo HTTP/1.1\r\n", "POST /echo HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 100\r\n\r\nhalf"} {
		_, err := io.ReadAll(a.raw(half))
		require.NoError(t, err, "the server closes the connection")
	}
}

func TestBusyHandlersLeaveHealth(t *testing.T) {
	a := start(t, Config{}, time.Minute)
	for range maxRequests {
		a.raw("GET /wait HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
	}
	for range maxRequests {
		<-a.started
	}
	status, text := a.ask("POST", "/echo", "x")
	require.Equal(t, http.StatusServiceUnavailable, status)
	require.Contains(t, text, "repeat the request")
	status, _ = a.ask("GET", "/health", "")
	require.Equal(t, 200, status)
	close(a.release)
}

func TestRequestsWaitForABusyHandler(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := startInMemory(t, Config{AtOnce: 1})
		a.raw("GET /wait HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
		<-a.started
		status, _ := a.ask("POST", "/echo", "x")
		require.Equal(t, http.StatusServiceUnavailable, status)
		time.AfterFunc(waitTimeout/10, func() { close(a.release) })
		status, _ = a.ask("POST", "/echo", "x")
		require.Equal(t, 200, status)
	})
}

func TestFreePlaceIsTakenAlsoWhenTheWaitIsOver(t *testing.T) {
	t.Parallel()
	s := &Server{requests: make(chan struct{}, 100)}
	over, cancel := context.WithCancel(t.Context())
	cancel()
	for range cap(s.requests) {
		require.True(t, takePlace(over, s.requests))
	}
	require.False(t, takePlace(over, s.requests))
}

// The time limit of a request is for its arrival.
func TestHandlerTakesItsTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := startInMemory(t, Config{})
		time.AfterFunc(2*a.timeout, func() { close(a.release) })
		status, text := a.ask("POST", "/wait", "x")
		require.Equal(t, 200, status, text)
	})
}

// A campaign is read while it arrives, for as long as it takes.
func TestStreamTakesItsTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := startInMemory(t, Config{})
		body, w := io.Pipe()
		var writer sync.WaitGroup
		defer writer.Wait()
		writer.Go(func() {
			for range 10 {
				_, _ = w.Write(make([]byte, 100_000))
				time.Sleep(a.timeout / 5)
			}
			_ = w.Close()
		})
		resp, err := a.client.Post("http://"+a.Addr()+"/stream", "", body)
		require.NoError(t, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.Equal(t, "1000000", string(text))
	})
}

func TestSizesAreLimited(t *testing.T) {
	a := start(t, Config{}, time.Minute)
	status, text := a.ask("POST", "/echo", strings.Repeat("x", MaxBody+1))
	require.Equal(t, http.StatusBadRequest, status)
	require.Contains(t, text, "too large")
	status, _ = a.ask("GET", "/health", "", "X-Long", strings.Repeat("x", 1<<20))
	require.Equal(t, http.StatusRequestHeaderFieldsTooLarge, status)
	for text, want := range map[string]int{
		"POST /echo HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 10000000000\r\n\r\n" + strings.Repeat("x", 2*MaxBody): 400,
		"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n": 400,
	} {
		resp, err := http.ReadResponse(bufio.NewReader(a.raw(text)), nil)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, want, resp.StatusCode, text[:20])
	}
}

const secret = "0123456789abcdefABCDEF"

func TestReadJSONNamesWhatDoesNotFit(t *testing.T) {
	t.Parallel()
	for body, named := range map[string]string{
		`{"order": {"name": 7}}`:          "order.name must not be a JSON number",
		`{"order": {"seats": ["A1", 7]}}`: "order.seats must not be a JSON number",
		`[]`:                              "the body must not be a JSON array",
		"{\"order\": \"\xff\"}":           "not UTF-8",
	} {
		var into struct {
			Order struct {
				Name  string   `json:"name"`
				Seats []string `json:"seats"`
			} `json:"order"`
		}
		require.EqualError(t, ReadJSON(strings.NewReader(body), &into), named)
	}
}

func TestWhoMayCall(t *testing.T) {
	for name, c := range map[string]struct {
		token, method string
		headers       []string
		want          int
	}{
		"a program here":                   {want: 200},
		"curl -d":                          {headers: []string{"Content-Type", "application/x-www-form-urlencoded"}, want: 200},
		"by the name localhost":            {headers: []string{"Host", "localhost:80"}, want: 200},
		"a page of this service":           {headers: []string{"Origin", "http://127.0.0.1", "Host", "127.0.0.1", "Sec-Fetch-Site", "same-origin"}, want: 200},
		"a form of another site":           {headers: []string{"Origin", "https://evil.example", "Sec-Fetch-Site", "cross-site", "Content-Type", "text/plain"}, want: 403},
		"a form in an old browser":         {headers: []string{"Origin", "https://evil.example"}, want: 403},
		"a form in a sandbox":              {headers: []string{"Origin", "null"}, want: 403},
		"a page after DNS rebinding":       {headers: []string{"Host", "evil.example", "Origin", "http://evil.example", "Sec-Fetch-Site", "same-origin"}, want: 403},
		"a page reads after DNS rebinding": {method: "GET", headers: []string{"Host", "evil.example"}, want: 403},
		"a proxy on this machine":          {headers: []string{"X-Forwarded-For", "192.0.2.1"}, want: 403},
		"without the token":                {token: secret, want: 401},
		"with the token":                   {token: secret, headers: []string{"Authorization", "Bearer " + secret}, want: 200},
		"with the token, from elsewhere":   {token: secret, headers: []string{"Authorization", "bearer " + secret, "Host", "mail.example"}, want: 200},
		"with the token, from a page":      {token: secret, headers: []string{"Authorization", "Bearer " + secret, "Origin", "https://evil.example"}, want: 403},
		"the token in capitals":            {token: secret, headers: []string{"Authorization", "Bearer " + strings.ToUpper(secret)}, want: 401},
		"the token and more":               {token: secret, headers: []string{"Authorization", "Bearer " + secret + "\t" + "x"}, want: 401},
		"half the token":                   {token: secret, headers: []string{"Authorization", "Bearer " + secret[:16]}, want: 401},
		"another scheme":                   {token: secret, headers: []string{"Authorization", "Basic " + secret}, want: 401},
	} {
		t.Run(name, func(t *testing.T) {
			a := start(t, Config{Token: c.token}, time.Minute)
			method := c.method
			if method == "" {
				method = "POST"
			}
			for _, path := range []string{"/echo", "/stream"} {
				status, text := a.ask(method, path, "", c.headers...)
				require.Equal(t, c.want, status, text)
				if c.want >= 400 {
					require.NotContains(t, text, secret)
				}
			}
			status, _ := a.ask("GET", "/health", "", c.headers...)
			require.Equal(t, 200, status, "health is for everybody")
		})
	}
}

func TestTokensThatAreRefused(t *testing.T) {
	for _, bad := range []string{"short", secret + "\n", "with a space " + secret, "ümlaut" + secret} {
		require.Error(t, CheckToken(bad), bad)
	}
	require.NoError(t, CheckToken(""))
	require.NoError(t, CheckToken(secret))
}
