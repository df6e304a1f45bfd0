package provider_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	fake "mailproof/fakes/smtp"
	"mailproof/system/provider"
	"mailproof/system/provider/providertest"
)

// recorder keeps each write of a client apart.
type recorder struct {
	net.Conn
	writes chan string
}

func (r recorder) Write(p []byte) (int, error) {
	defer func() { r.writes <- string(p) }()
	return r.Conn.Write(p)
}

// twoEmails is a connection whose first email has had its 354, to a server that the test plays.
type twoEmails struct {
	t          *testing.T
	connection provider.EmailSender
	server     net.Conn
	writes     chan string
	mayDot     chan struct{}
	first      chan error
	hasEnded   atomic.Bool
}

func beginFirstEmail(t *testing.T, ehlo string, m provider.Message) *twoEmails {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { require.NoError(t, listener.Close()) }()
	client, err := net.Dial("tcp", listener.Addr().String())
	require.NoError(t, err)
	p := &twoEmails{t: t, writes: make(chan string, 100), mayDot: make(chan struct{}), first: make(chan error, 1)}
	p.server, err = listener.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _ = p.server.Close() })
	s := sender(t, provider.SMTPConfig{Addr: listener.Addr().String(), Pipelining: true})
	provider.SetDialer(s, func(context.Context, string, string) (net.Conn, error) { return recorder{client, p.writes}, nil })
	checked := make(chan struct{})
	go func() {
		var err error
		if p.connection, err = s.Connect(t.Context(), "", func() { p.hasEnded.Store(true) }); err == nil {
			_, err = p.connection.Send(t.Context(), m, func() error {
				close(checked)
				<-p.mayDot
				return nil
			})
		}
		p.first <- err
	}()
	p.say("220 hi")
	for _, reply := range []string{ehlo, "250 sender", "250 recipient", "354 go"} {
		<-p.writes
		p.say(reply)
	}
	<-checked
	return p
}

const (
	offersPipelining = "250-hello\r\n250 PIPELINING"
	envelope         = "MAIL FROM:<tickets@example.org>\r\nRCPT TO:<bob@example.com>\r\nDATA\r\n"
	envelopeAccepted = "250 sender\r\n250 recipient\r\n354 go"
)

func (p *twoEmails) say(lines string) {
	_, err := io.WriteString(p.server, lines+"\r\n")
	require.NoError(p.t, err)
}

func (p *twoEmails) announce() provider.EmailSender {
	return p.connection.(provider.Pipeliner).Announce(providertest.Mail("second"))
}

// requireEndAfterEnvelope reads until the client has hung up.
func (p *twoEmails) requireEndAfterEnvelope() {
	_, _ = io.Copy(io.Discard, bufio.NewReader(p.server)) // a reset is an end too
	require.Empty(p.t, p.writes, "nothing follows the envelope")
	require.True(p.t, p.hasEnded.Load())
}

func whole(key string) string { return string(providertest.Mail(key).Bytes) + ".\r\n" }

func TestAnAnnouncedEmailTakesOneRoundTrip(t *testing.T) {
	t.Parallel()
	for name, isEarly := range map[string]bool{"announced before the dot": true, "announced while the reply is due": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := beginFirstEmail(t, offersPipelining, providertest.Mail("first"))
			require.Empty(t, p.writes, "a small body waits for the check")
			var second provider.EmailSender
			if isEarly {
				second = p.announce()
				require.Empty(t, p.writes, "an envelope must not become a part of the first body")
				close(p.mayDot)
				require.Equal(t, whole("first")+envelope, <-p.writes)
			} else {
				close(p.mayDot)
				require.Equal(t, whole("first"), <-p.writes)
				second = p.announce()
				require.Equal(t, envelope, <-p.writes)
			}
			p.say("250 queued as 1\r\n" + envelopeAccepted)
			require.NoError(t, <-p.first)

			written := make(chan string, 1)
			go func() {
				written <- <-p.writes
				p.say("250 queued as 2")
			}()
			id, err := second.Send(t.Context(), providertest.Mail("second"), nil)
			require.NoError(t, err)
			require.Equal(t, "2", id)
			require.Equal(t, whole("second"), <-written)
			require.NoError(t, second.Close())
			require.False(t, p.hasEnded.Load())
		})
	}
}

func TestAWithdrawnEmailLeavesTheFirstItsReply(t *testing.T) {
	t.Parallel()
	for name, isReplyDue := range map[string]bool{"while the reply is due": true, "after the reply": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := beginFirstEmail(t, offersPipelining, providertest.Mail("first"))
			second := p.announce()
			close(p.mayDot)
			<-p.writes
			if isReplyDue {
				require.NoError(t, second.Close())
			}
			p.say("250 queued as 1\r\n" + envelopeAccepted)
			require.NoError(t, <-p.first)
			require.NoError(t, second.Close())
			p.requireEndAfterEnvelope()
		})
	}
}

func TestNoBodyFollowsAnotherReplyThan250(t *testing.T) {
	t.Parallel()
	for _, reply := range []string{"451 4.3.0 later", "554 5.6.0 no", "251 unusual"} {
		p := beginFirstEmail(t, offersPipelining, providertest.Mail("first"))
		p.announce()
		close(p.mayDot)
		<-p.writes
		p.say(reply + "\r\n" + envelopeAccepted)
		require.Equal(t, reply[0] == '2', <-p.first == nil)
		p.requireEndAfterEnvelope()
	}
}

func TestAnAnnouncedEmailIsCheckedAfterItsOwn354(t *testing.T) {
	t.Parallel()
	p := beginFirstEmail(t, offersPipelining, providertest.Mail("first"))
	second := p.announce()
	close(p.mayDot)
	<-p.writes
	p.say("250 queued as 1\r\n" + envelopeAccepted)
	require.NoError(t, <-p.first)
	errLate := errors.New("too late")
	_, err := second.Send(t.Context(), providertest.Mail("second"), func() error { return errLate })
	require.ErrorIs(t, err, errLate)
	p.requireEndAfterEnvelope()
}

func TestTheBodyPrecedesTheCheck(t *testing.T) {
	t.Parallel()
	large := providertest.Mail("first")
	large.Bytes = append(large.Bytes, strings.Repeat("a line of a large email\r\n", 700)...)
	for name, c := range map[string]struct {
		ehlo    string
		m       provider.Message
		withDot string
	}{
		"without PIPELINING": {"250 hello", providertest.Mail("first"), ""},
		"over 16 kB":         {offersPipelining, large, envelope},
	} {
		p := beginFirstEmail(t, c.ehlo, c.m)
		require.Equal(t, string(c.m.Bytes), <-p.writes+"\r\n", name)
		p.announce()
		close(p.mayDot)
		require.Equal(t, "\r\n.\r\n"+c.withDot, <-p.writes, name)
	}
}

// The fake offers SIZE and 8BITMIME, which change the envelope.
func TestARejectedAnnouncedEmailKeepsItsConnection(t *testing.T) {
	t.Parallel()
	server := startFake(t, fake.Options{})
	_, err := server.AddRule(fake.On(fake.StageRcpt, fake.Reply).Code(550).To("dead@example.com").Rule())
	require.NoError(t, err)
	connection, err := sender(t, provider.SMTPConfig{Addr: server.Addr(), Pipelining: true}).Connect(t.Context(), "", func() {})
	require.NoError(t, err)
	emails := []provider.Message{providertest.Mail("first"), providertest.Mail("dead"), providertest.Mail("third"), providertest.Mail("fourth")}
	emails[1].To = "dead@example.com"
	next := connection
	for i, m := range emails {
		current := next
		if i+1 < len(emails) {
			next = connection.(provider.Pipeliner).Announce(emails[i+1])
		}
		_, err := current.Send(t.Context(), m, nil)
		require.Equal(t, i != 1, err == nil, "%v", err)
	}
	attempts := server.Ledger()
	require.Len(t, attempts, 4)
	require.Equal(t, attempts[0].Session, attempts[3].Session)
}
