package admin

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"mailproof/system/intake/campaign"
	"mailproof/system/platform/httpserver"
)

type badFirstLine struct{ Campaigns }

func (badFirstLine) Send(_ context.Context, r campaign.Request) (campaign.Receipt, error) {
	_, _ = r.Lines.Read(make([]byte, 1))
	return campaign.Receipt{}, &campaign.LineError{Line: 1, Reason: "no address"}
}

func TestEveryClientGetsTheErrorOfALongList(t *testing.T) {
	const token, size = "0123456789abcdef", 16 << 20
	log := slog.New(slog.DiscardHandler)
	s, err := Listen(t.Context(), Config{
		HTTP: httpserver.Config{Addr: "127.0.0.1:0", Token: token, Log: log}, Log: log,
		Registry: prometheus.NewRegistry(), Operator: &operator{}, Campaigns: badFirstLine{},
	})
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() { done <- s.Run(t.Context()) }()
	t.Cleanup(func() { require.NoError(t, <-done) })

	for name, c := range map[string]struct {
		query, token, header, want string
		sends                      int // bytes, before it reads
	}{
		"bad line":           {token: token, sends: size, want: "line 1: no address"},
		"bad parameter":      {query: "dry_run=maybe", token: token, sends: size, want: "must be true or false"},
		"no token":           {sends: size, want: "the token is missing"},
		"stops at the error": {token: token, sends: 10, want: "line 1: no address"},
		"asks first":         {query: "dry_run=maybe", token: token, header: "Expect: 100-continue\r\n", want: "must be true or false"},
	} {
		t.Run(name, func(t *testing.T) {
			conn, err := net.Dial("tcp", s.Addr())
			require.NoError(t, err)
			defer func() { _ = conn.Close() }()
			_, err = fmt.Fprintf(conn, "POST /campaigns/c/mails?%s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\n"+
				"Content-Type: text/csv\r\nContent-Length: %d\r\n%s\r\n%s", c.query, c.token, size, c.header, make([]byte, c.sends))
			require.NoError(t, err)
			resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
			require.NoError(t, err)
			require.Positive(t, resp.ContentLength, "the client need not wait for the end of a chunked response")
			body, err := io.ReadAll(resp.Body)
			require.NoError(t, err)
			require.Contains(t, string(body), c.want)
		})
	}
}
