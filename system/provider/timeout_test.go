package provider_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	fake "mailproof/fakes/smtp"
	"mailproof/system/provider"
	"mailproof/system/provider/providertest"
)

// These tests run in synctest over net.Pipe. The clock moves only when both sides wait, so a
// timeout ends exactly the step at which the server is silent.
const (
	commandTimeout = 10 * time.Second
	sendTimeout    = time.Minute
	dotTimeout     = 10 * time.Minute
)

// pipeServer offers STARTTLS, AUTH and PIPELINING, and accepts every email.
type pipeServer struct {
	tls         *tls.Config
	silentAt    string // from this step on, the connection gets no reply
	connections int
}

// senderOverPipe must be called in a synctest bubble.
func senderOverPipe(t *testing.T, cfg provider.SMTPConfig) (*provider.SMTPSender, *pipeServer) {
	t.Helper()
	serverTLS, roots, err := fake.SelfSigned()
	require.NoError(t, err)
	serverTLS.SessionTicketsDisabled = true // a pipe has no buffer in which a ticket could wait
	server := &pipeServer{tls: serverTLS}
	cfg.Addr, cfg.StartTLS, cfg.TLSConfig = "localhost:25", true, trust(roots)
	cfg.Username, cfg.Password = "u", "p"
	s := sender(t, cfg)
	provider.SetDialer(s, func(context.Context, string, string) (net.Conn, error) {
		client, conn := net.Pipe()
		server.connections++
		go func() {
			server.serve(conn)
			_, _ = io.Copy(io.Discard, conn)
		}()
		return client, nil
	})
	return s, server
}

// serve returns at the silent step, or when the client has gone.
func (p *pipeServer) serve(conn net.Conn) {
	replies := map[string]string{
		"greeting": "220 hi", "EHLO": "250-hi\r\n250-STARTTLS\r\n250-AUTH PLAIN\r\n250 PIPELINING",
		"STARTTLS": "220 go on", "AUTH": "235 welcome", "MAIL": "250 ok", "RCPT": "250 ok",
		"DATA": "354 go on", "dot": "250 queued", "RSET": "250 ok", "QUIT": "221 bye",
	}
	text := textproto.NewConn(conn)
	for step := "greeting"; step != p.silentAt; {
		if text.PrintfLine("%s", replies[step]) != nil {
			return
		}
		switch step {
		case "STARTTLS":
			if p.silentAt == "handshake" {
				return
			}
			text = textproto.NewConn(tls.Server(conn, p.tls))
		case "DATA":
			if _, err := text.ReadDotBytes(); err != nil {
				return
			}
			step = "dot"
			continue
		}
		line, err := text.ReadLine()
		if err != nil {
			return
		}
		step, _, _ = strings.Cut(line, " ")
	}
}

func TestASilentServerTimesOutAtEachStep(t *testing.T) {
	t.Parallel()
	for step, want := range map[string]struct {
		stage  provider.Stage
		outage bool // the server has heard of no recipient
	}{
		"greeting":  {provider.StageEHLO, true},
		"EHLO":      {provider.StageEHLO, true},
		"STARTTLS":  {provider.StageSTARTTLS, true},
		"handshake": {provider.StageSTARTTLS, true},
		"AUTH":      {provider.StageAuth, true},
		"MAIL":      {provider.StageMail, true},
		"RCPT":      {provider.StageRcpt, false},
		"DATA":      {provider.StageData, false},
		"dot":       {provider.StageDot, false},
	} {
		// The shorter of CommandTimeout and SendTimeout ends each step before the dot.
		for _, command := range []time.Duration{commandTimeout, time.Hour} {
			t.Run(fmt.Sprint(step, "/", command), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s, server := senderOverPipe(t, provider.SMTPConfig{CommandTimeout: command, SendTimeout: sendTimeout, DotTimeout: dotTimeout})
					server.silentAt = step
					wantOutcome, wantTime, wantCommits := "transient", min(command, sendTimeout), 0
					if step == "dot" {
						wantOutcome, wantTime, wantCommits = "ambiguous", dotTimeout, 1
					}
					start, commits := time.Now(), 0
					_, err := s.Send(t.Context(), providertest.Mail("k"), func() error { commits++; return nil })
					require.Equal(t, wantOutcome, outcome(err), "%v", err)
					require.Equal(t, wantTime, time.Since(start))
					require.Equal(t, wantCommits, commits)
					f := failureOf(t, err)
					require.Equal(t, want.stage, f.Stage)
					require.Equal(t, want.outage, f.Unavailable)
					require.Equal(t, want.outage, f.Free)
					require.NotEqual(t, provider.AboutRate, f.About)
				})
			})
		}
	}
}

// A kept connection that hangs is not taken for a dead one, after which Send would connect again.
// The next email gets a new connection. Pipelining changes neither.
func TestAKeptConnectionTimesOut(t *testing.T) {
	t.Parallel()
	for step, want := range map[string]string{"MAIL": "transient", "RCPT": "transient", "DATA": "transient", "dot": "ambiguous"} {
		for _, pipelining := range []bool{false, true} {
			t.Run(fmt.Sprint(step, "/pipelining=", pipelining), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s, server := senderOverPipe(t, provider.SMTPConfig{Pipelining: pipelining})
					send := func(silentAt string) string {
						synctest.Wait()
						server.silentAt = silentAt
						_, err := s.Send(t.Context(), providertest.Mail("k"), nil)
						return outcome(err)
					}
					require.Equal(t, "accepted", send(""))
					require.Equal(t, want, send(step))
					require.Equal(t, 1, server.connections)
					require.Equal(t, "accepted", send(""))
					require.Equal(t, "accepted", send(""))
					require.Equal(t, 2, server.connections)
				})
			})
		}
	}
}
