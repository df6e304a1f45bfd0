package provider_test

import (
	"context"
	"net"
	"net/textproto"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/provider"
	"mailproof/system/provider/providertest"
)

const noReply = "none"

// sessionServer accepts every email, except that MAIL gets the reply that is set for its session.
type sessionServer struct {
	mu       sync.Mutex
	sessions []*serverSession
	atNew    string // the reply to MAIL in sessions that are opened from now on
}

type serverSession struct {
	net.Conn
	atMail string
	mails  int
	ended  bool
}

// senderOfSessions must be called in a synctest bubble. It has one connection, and the timeouts of the services.
func senderOfSessions(t *testing.T) (*provider.SMTPSender, *sessionServer) {
	server := &sessionServer{}
	s := sender(t, provider.SMTPConfig{Addr: "localhost:25", CommandTimeout: 30 * time.Second})
	provider.SetDialer(s, func(context.Context, string, string) (net.Conn, error) {
		client, conn := net.Pipe()
		server.with(func() {
			session := &serverSession{Conn: conn, atMail: server.atNew}
			server.sessions = append(server.sessions, session)
			go server.serve(session)
		})
		return client, nil
	})
	return s, server
}

func (s *sessionServer) with(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *sessionServer) serve(session *serverSession) {
	defer s.with(func() { session.ended = true })
	text := textproto.NewConn(session)
	_ = text.PrintfLine("220 hi")
	for {
		line, err := text.ReadLine()
		if err != nil {
			return
		}
		reply := "250 ok"
		switch verb, _, _ := strings.Cut(line, " "); verb {
		case "MAIL":
			s.with(func() {
				session.mails++
				if session.atMail != "" {
					reply = session.atMail
				}
			})
		case "DATA":
			_ = text.PrintfLine("354 go")
			_, _ = text.ReadDotBytes()
		case "QUIT":
			reply = "221 bye"
		}
		if reply != noReply {
			_ = text.PrintfLine("%s", reply)
		}
	}
}

// sendOne returns the outcome of an email, and how long it took.
func sendOne(ctx context.Context, s *provider.SMTPSender) (string, time.Duration) {
	began := time.Now()
	_, err := s.Send(ctx, providertest.Mail("k"), nil)
	synctest.Wait()
	return outcome(err), time.Since(began)
}

func requireSentAfter(t *testing.T, s *provider.SMTPSender, want time.Duration) {
	t.Helper()
	got, took := sendOne(t.Context(), s)
	require.Equal(t, "accepted", got)
	require.Equal(t, want, took)
}

func TestAConnectionOnWhichTheServerHasSpokenIsNotUsedAgain(t *testing.T) {
	t.Parallel()
	for _, words := range []string{"451 4.4.2 Timeout waiting for data from client.\r\n", "554 5.4.6 Idle\r\n", "250 ok\r\n", "4"} {
		synctest.Test(t, func(t *testing.T) {
			s, server := senderOfSessions(t)
			requireSentAfter(t, s, 0)
			began := time.Now()
			_, err := server.sessions[0].Write([]byte(words))
			require.NoError(t, err)
			require.Zero(t, time.Since(began), "the sender reads while it is idle")
			synctest.Wait()
			require.True(t, server.sessions[0].ended, "it is closed without waiting for the next email")
			requireSentAfter(t, s, 0)
			require.Equal(t, 1, server.sessions[0].mails)
		})
	}
}

func TestATemporaryErrorAtMAILIsRepeatedOnANewConnection(t *testing.T) {
	t.Parallel()
	for reply, want := range map[string]string{
		"451 4.7.1 Service unavailable - try again later": "accepted",
		"450 4.7.1 Error: too much mail from 192.0.2.1":   "accepted",
		"452 4.3.1 Insufficient system storage":           "accepted",
		"454 Daily message quota exceeded":                "accepted",
		"552 5.3.4 Message size exceeds fixed limit":      "permanent",
	} {
		synctest.Test(t, func(t *testing.T) {
			s, server := senderOfSessions(t)
			for range 3 { // a repeat that passes does not keep the next refusal from being repeated
				requireSentAfter(t, s, 0)
				spoiled := server.sessions[len(server.sessions)-1]
				spoiled.atMail = reply
				got, took := sendOne(t.Context(), s)
				require.Equal(t, want, got, reply)
				require.Zero(t, took)
				require.Equal(t, want == "accepted", spoiled.ended, reply)
				spoiled.atMail = ""
			}
		})
	}
}

func TestRefusalsCountAtOnceAfterANewConnectionHasConfirmedOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, server := senderOfSessions(t)
		requireSentAfter(t, s, 0)
		server.sessions[0].atMail = "451 4.3.0 of the old connection"
		server.atNew = "450 4.7.1 of the new connection"
		for range 40 {
			_, err := s.Send(t.Context(), providertest.Mail("k"), nil)
			require.ErrorContains(t, err, "of the new connection")
			time.Sleep(100 * time.Millisecond)
		}
		require.Len(t, server.sessions, 2)

		server.atNew = ""
		time.Sleep(time.Second)
		requireSentAfter(t, s, 0)
	})
}

func TestAConnectionThatAFirewallHasForgottenIsReplaced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, server := senderOfSessions(t)
		requireSentAfter(t, s, 0)
		server.sessions[0].atMail = noReply
		time.Sleep(12 * time.Second)
		requireSentAfter(t, s, 2*time.Second)
		require.Len(t, server.sessions, 2)
	})
}

func TestASilentServerIsAwaitedUntilTheSendTimeout(t *testing.T) {
	t.Parallel()
	for _, idle := range []time.Duration{0, 12 * time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			s, server := senderOfSessions(t)
			requireSentAfter(t, s, 0)
			server.sessions[0].atMail = noReply
			server.atNew = noReply
			time.Sleep(idle)
			got, took := sendOne(t.Context(), s)
			require.Equal(t, "transient", got)
			require.Equal(t, 30*time.Second, took, "after %s without an email", idle)
		})
	}
}
