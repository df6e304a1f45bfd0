package smtp_test

import (
	"crypto/tls"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	gosmtp "github.com/emersion/go-smtp"
	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

var twoPorts = []smtp.Port{{Addr: "127.0.0.1:0", TLS: true}, {Addr: "127.0.0.1:0"}}

func TestAllPortsShareRulesLedgerAndRefusal(t *testing.T) {
	srv, conf := tlsServer(t, smtp.Options{More: twoPorts, Rules: []smtp.Rule{smtp.On(smtp.StageConnect, smtp.Reply).Code(421).Times(1).Rule()}})
	sendTLS := func() error {
		c, err := gosmtp.DialTLS(srv.MoreAddrs()[0], conf)
		require.NoError(t, err)
		defer func() { _ = c.Close() }()
		return c.SendMail("a@example.com", []string{"b@example.com"}, strings.NewReader(mail("k")))
	}
	require.Equal(t, 421, code(sendTLS()), "the greeting comes through TLS")
	require.NoError(t, srv.Refuse())
	for _, addr := range append(srv.MoreAddrs(), srv.Addr()) {
		_, err := net.Dial("tcp", addr)
		require.Error(t, err, addr)
	}
	require.NoError(t, srv.Listen())
	require.NoError(t, sendTLS())
	_, err := send(t, srv.MoreAddrs()[1], "k", "b@example.com")
	require.NoError(t, err)
	require.Equal(t, 2, srv.Verdict("k").Copies)
	require.Empty(t, srv.FailedHandshakes())
}

func TestClientThatEndsTLSWhileItIsHeldIsGone(t *testing.T) {
	hold := smtp.On(smtp.StageStored, smtp.HoldUntilReleased).Rule()
	srv, conf := tlsServer(t, smtp.Options{More: twoPorts, Rules: []smtp.Rule{hold}})
	c, err := tls.Dial("tcp", srv.MoreAddrs()[0], conf)
	require.NoError(t, err)
	_, err = io.WriteString(c, "EHLO x\r\nMAIL FROM:<a@example.com>\r\nRCPT TO:<b@example.com>\r\nDATA\r\n"+mail("k")+"\r\n.\r\n")
	require.NoError(t, err)
	_, err = srv.AwaitHold(ctx(t), nil)
	require.NoError(t, err)
	require.NoError(t, c.Close())
	_, err = srv.AwaitHold(ctx(t), func(h smtp.Hold) bool { return h.PeerGone })
	require.NoError(t, err)
	srv.ReleaseAll()
	require.True(t, finished(t, srv, 1)[0].PeerGone)
}

func TestFailedHandshakesAreNamed(t *testing.T) {
	for cause, client := range map[string]func(srv *smtp.Server, conf *tls.Config) (io.Closer, error){
		"bad certificate": func(srv *smtp.Server, _ *tls.Config) (io.Closer, error) {
			require.Error(t, secureHello(srv.Addr(), &tls.Config{ServerName: "localhost"}))
			return io.NopCloser(nil), nil
		},
		"when it had seen the certificate": func(srv *smtp.Server, conf *tls.Config) (io.Closer, error) {
			c, err := tls.Dial("tcp", srv.MoreAddrs()[0], conf)
			require.NoError(t, err)
			return c, c.CloseWrite()
		},
		"this port begins without it": func(srv *smtp.Server, conf *tls.Config) (io.Closer, error) {
			_, err := tls.Dial("tcp", srv.Addr(), conf)
			require.Error(t, err)
			return io.NopCloser(nil), nil
		},
		"may wait for a greeting": func(srv *smtp.Server, _ *tls.Config) (io.Closer, error) {
			return net.Dial("tcp", srv.MoreAddrs()[0])
		},
	} {
		t.Run(cause, func(t *testing.T) {
			srv, conf := tlsServer(t, smtp.Options{More: twoPorts})
			c, err := client(srv, conf)
			require.NoError(t, err)
			defer func() { _ = c.Close() }()
			require.Eventually(t, func() bool {
				failed := srv.FailedHandshakes()
				return len(failed) == 1 && strings.Contains(failed[0].Cause, cause) && failed[0].STARTTLS == (cause == "bad certificate")
			}, time.Minute, time.Millisecond)
		})
	}
}

func TestSTARTTLSCanBeWithheld(t *testing.T) {
	srv, conf := tlsServer(t, smtp.Options{NoSTARTTLS: true})
	require.ErrorContains(t, secureHello(srv.Addr(), conf), "doesn't support STARTTLS")
}
