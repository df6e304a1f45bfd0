package smtp

import (
	"io"
	"net"
	netsmtp "net/smtp"
	"sync"
	"testing"
	"time"

	gosmtp "github.com/emersion/go-smtp"
	"github.com/stretchr/testify/require"
)

// FuzzSession throws any bytes at the wrapper, with rules that change answers
// and hold nothing: the session ends, and every row ends with it.
func FuzzSession(f *testing.F) {
	rules := []Rule{
		On(StageMail, Drip).For(time.Microsecond).Chance(0.3).Rule(),
		On(StageRcpt, Reply).Code(451).Chance(0.3).Rule(),
		On(StageData, Reply).Code(451).Chance(0.3).Rule(),
		On(StageStored, Swallow).Chance(0.3).Rule(),
		On(StageStored, Reply).Code(554).Chance(0.2).Rule(),
	}
	conf, _, err := SelfSigned()
	require.NoError(f, err)
	f.Add([]byte("EHLO x\r\nMAIL FROM:<a@x>\r\nRCPT TO:<b@x>\r\nDATA\r\nhi\r\n.\r\nQUIT\r\n"))
	f.Add([]byte("EHLO x\r\nMAIL FROM:<a@x>\r\nRCPT TO:<b@x>\r\nBDAT 5\r\nhello\r\nBDAT 0 LAST\r\nRSET\r\n"))
	f.Add([]byte("EHLO x\r\nSTARTTLS\r\n\x16\x03\x01"))
	f.Add([]byte("EHLO x\r\nAUTH PLAIN\r\n=\r\nAUTH LOGIN\r\nYQ==\r\nYQ==\r\nBDAT 4294967295\r\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		srv, err := Start(Options{Seed: 3, Rules: rules, TLS: conf, MaxMessageBytes: 1 << 16, IdleTimeout: 5 * time.Second})
		require.NoError(t, err)
		nc, err := net.Dial("tcp", srv.Addr())
		require.NoError(t, err)
		require.NoError(t, nc.SetDeadline(time.Now().Add(10*time.Second)))
		var writer sync.WaitGroup
		writer.Go(func() {
			_, _ = nc.Write(data)
			_ = nc.(*net.TCPConn).CloseWrite()
		})
		_, _ = io.Copy(io.Discard, nc)
		_ = nc.Close()
		writer.Wait() // the fuzzer changes data afterwards
		require.NoError(t, srv.Close())
		for _, a := range srv.Ledger() {
			require.False(t, a.Open(), "%+v", a)
			require.Equal(t, !a.Stored && !a.Deduplicated, a.ClosedWithoutStoring)
		}
	})
}

func FuzzHeaders(f *testing.F) {
	f.Add([]byte("Subject: a\r\n b\r\nX-Dedupe-Key: k\r\n\r\nbody"), "subject")
	f.Fuzz(func(t *testing.T, head []byte, name string) {
		for _, v := range headers(head, name)[0] {
			require.NotContains(t, v, "\n")
		}
	})
}

func TestFullLedgerRefusesEmails(t *testing.T) {
	srv := New(t)
	srv.ledger.Max = 3
	send := func() error {
		return netsmtp.SendMail(srv.Addr(), nil, "a@x.test", []string{"b@x.test"}, []byte("\r\nx\r\n"))
	}
	for range 3 {
		require.NoError(t, send())
	}
	require.ErrorContains(t, send(), "The ledger is full")
	srv.ledger.Reset()
	require.NoError(t, send())
}

var _ gosmtp.Session = (*session)(nil)
