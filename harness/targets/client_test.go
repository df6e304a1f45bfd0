package targets

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
)

func listeningAt(addr string) func() string { return func() string { return addr } }

// What a client may say of its own operation, for every way an answer can come
// or not come: "fail" only where nothing can have happened.
func TestOutcomesAreTruthful(t *testing.T) {
	t.Parallel()
	const unavailable = `{"error":{"code":"unavailable","message":"m"}}`
	reply := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body) // the client may be gone
		}
	}
	hijack := func(raw string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			c, _, err := http.NewResponseController(w).Hijack()
			if err == nil {
				_, _ = io.WriteString(c, raw)
				_ = c.Close()
			}
		}
	}
	for _, c := range []struct {
		name    string
		handler http.HandlerFunc
		want    evidence.OpOutcome
	}{
		{"done", reply(200, `{}`), evidence.OpOK},
		{"done, body lost", hijack("HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{"), evidence.OpOK},
		{"refused", reply(409, `{"error":{"code":"conflict","message":"m"}}`), evidence.OpFail},
		{"not carried out", reply(503, unavailable), evidence.OpFail},
		{"the service does not know", reply(503, `{"error":{"code":"unknown","message":"m"}}`), evidence.OpUnknown},
		{"somebody else's 502", reply(502, "bad gateway"), evidence.OpUnknown},
		{"an error without a code", reply(500, `{}`), evidence.OpUnknown},
		{"error body cut off", hijack("HTTP/1.1 503 Service Unavailable\r\nContent-Length: 500\r\n\r\n" + unavailable), evidence.OpUnknown},
		{"no answer", hijack(""), evidence.OpUnknown},
		{"half an answer", hijack("HTTP/1.1 20"), evidence.OpUnknown},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(c.handler)
			defer server.Close()
			cl := newClient([]func() string{listeningAt(strings.TrimPrefix(server.URL, "http://"))})
			defer cl.http.CloseIdleConnections()
			got := cl.post(t.Context(), "/bookings/b/confirm", map[string]any{})
			require.Equal(t, c.want, got.outcome, "%v", got.err)
			require.Equal(t, c.want == evidence.OpOK, got.err == nil)
		})
	}
}

func TestAResponseThatComesTooLateIsUnknown(t *testing.T) {
	t.Parallel()
	ctx, giveUp := context.WithCancelCause(t.Context())
	defer giveUp(nil)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		giveUp(context.DeadlineExceeded)
		<-r.Context().Done()
	}))
	defer server.Close()
	cl := newClient([]func() string{listeningAt(server.Listener.Addr().String())})
	defer cl.http.CloseIdleConnections()
	got := cl.post(ctx, "/bookings/b/confirm", map[string]any{})
	require.Equal(t, evidence.OpUnknown, got.outcome)
	require.ErrorIs(t, got.err, context.DeadlineExceeded)
}

func TestNobodyListensIsAFailure(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { require.NoError(t, l.Close()) }()
	// A client's port refuses connections. That of a closed listener may not: a parallel test can take it, and a
	// forked child keeps it open until its exec.
	conn, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close()) }()
	addr := conn.LocalAddr().String()
	for _, programs := range [][]func() string{{listeningAt(addr)}, {listeningAt("")}} {
		got := newClient(programs).post(t.Context(), "/bookings", nil)
		require.Equal(t, evidence.OpFail, got.outcome)
		require.Error(t, got.err)
	}
}

// A confirmation whose booking could not even be made never happened, however
// the making ended.
func TestConfirmWithoutABookingIsAFailure(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadGateway)
	}))
	defer server.Close()
	p := &Bookings{client: newClient([]func() string{listeningAt(strings.TrimPrefix(server.URL, "http://"))})}
	outcome, err := p.Confirm(t.Context(), "b", "a@example.test")
	require.Equal(t, evidence.OpFail, outcome)
	require.ErrorContains(t, err, "502")
}

func TestParseCounters(t *testing.T) {
	t.Parallel()
	got, err := parseCounters(strings.NewReader(`# HELP notifyd_sends_total tries by outcome
# TYPE notifyd_sends_total counter
notifyd_sends_total{lane="ticket",outcome="accepted"} 20
notifyd_send_seconds_bucket{lane="ticket",le="0.5"} 20
notifyd_acks_total{result="ok"} 1.5e+03
go_memstats_alloc_bytes_total 7
process_cpu_seconds_total 3
outbox_unpublished 4
`))
	require.NoError(t, err)
	require.Equal(t, map[string]float64{
		`notifyd_sends_total{lane="ticket",outcome="accepted"}`: 20, `notifyd_acks_total{result="ok"}`: 1500,
	}, got)
	_, err = parseCounters(strings.NewReader("x_total many\n"))
	require.Error(t, err)
}

func TestCountersSurviveARestart(t *testing.T) {
	t.Parallel()
	n := "5"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "x_total "+n+"\n")
	}))
	defer server.Close()
	c := newCounters()
	defer c.http.CloseIdleConnections()
	addr := strings.TrimPrefix(server.URL, "http://")
	require.NoError(t, c.scrape(t.Context(), 1, addr))
	require.NoError(t, c.scrape(t.Context(), 0, ""), "the dead have nothing to say")
	n = "3"
	require.NoError(t, c.scrape(t.Context(), 2, addr))
	require.NoError(t, c.scrape(t.Context(), 2, addr))
	require.Equal(t, map[string]float64{"x_total": 8}, c.sum())
}

func newClient(to []func() string) *client { return &client{http: newHTTPClient(), to: to} }
