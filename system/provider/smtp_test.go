package provider_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"mailproof/fakes/base"
	"mailproof/fakes/script"
	fake "mailproof/fakes/smtp"
	"mailproof/internal/testwait"
	"mailproof/system/provider"
	"mailproof/system/provider/providertest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// smtpProvider shows the fake server to the suite.
type smtpProvider struct{ behaving }

func startFake(t testing.TB, opt fake.Options) *fake.Server {
	t.Helper()
	srv, err := fake.Start(opt)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, srv.Close()) })
	return srv
}

func (p smtpProvider) Sender(t *testing.T, limit time.Duration) provider.EmailSender {
	return sender(t, provider.SMTPConfig{Addr: p.Addr(), SendTimeout: limit, DotTimeout: limit})
}

func sender(t testing.TB, cfg provider.SMTPConfig) *provider.SMTPSender {
	t.Helper()
	if cfg.Names == nil {
		cfg.Names = []string{"notifyd-1.ticket"}
	}
	s, err := provider.NewSMTPSender(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close()) })
	return s
}

// behaving is what the fakes of both protocols show to the suite.
type behaving struct {
	*base.Fake
	rules map[providertest.Behaviour]script.Builder
}

func (f behaving) Behave(t *testing.T, b providertest.Behaviour) {
	f.ClearRules()
	if b == providertest.Accept {
		return
	}
	r, ok := f.rules[b]
	require.True(t, ok, "behaviour %q", b)
	_, err := f.AddRule(r.Rule())
	require.NoError(t, err)
}

func (f behaving) Copies(key string) int { return f.Verdict(key).Copies }

func (f behaving) Hash(key string) string {
	var hash string
	for _, a := range f.Ledger() {
		if a.Key == key && a.Stored {
			hash = a.BodyHash
		}
	}
	return hash
}

func TestSMTPSenderPassesTheSuite(t *testing.T) {
	t.Parallel()
	rules := map[providertest.Behaviour]script.Builder{
		providertest.RejectTemporarily: fake.On(fake.StageRcpt, fake.Reply).Code(451),
		providertest.RejectPermanently: fake.On(fake.StageRcpt, fake.Reply).Code(550),
		providertest.RefuseClient:      fake.On(fake.StageConnect, fake.Reply).Code(554),
		providertest.DropBefore:        fake.On(fake.StageData, fake.Drop),
		providertest.HangBefore:        fake.On(fake.StageData, fake.Hang),
		providertest.StoreThenDrop:     fake.On(fake.StageStored, fake.Drop),
		providertest.StoreThenReset:    fake.On(fake.StageStored, fake.Reset),
		providertest.StoreThenHang:     fake.On(fake.StageStored, fake.Hang),
		providertest.StoreThenNoise:    fake.On(fake.StageStored, fake.Garbage),
		providertest.StoreThenHalf:     fake.On(fake.StageStored, fake.Cut),
		providertest.AcceptThenClose:   fake.On(fake.StageReplied, fake.Drop),
	}
	providertest.Run(t, providertest.Suite{New: func(t *testing.T) providertest.Provider {
		return smtpProvider{behaving{startFake(t, fake.Options{}).Fake, rules}}
	}})
}

// outcome of a Send in one word.
func outcome(err error) string {
	if err == nil {
		return "accepted"
	}
	if _, ok := errors.AsType[*provider.TransientError](err); ok {
		return "transient"
	}
	if _, ok := errors.AsType[*provider.PermanentError](err); ok {
		return "permanent"
	}
	if _, ok := errors.AsType[*provider.AmbiguousError](err); ok {
		return "ambiguous"
	}
	if _, ok := errors.AsType[*provider.SenderRejectedError](err); ok {
		return "sender rejected"
	}
	return fmt.Sprintf("%T", err)
}

// Every stage of a session × everything that can go wrong there. The connection
// has TLS and AUTH, so that each stage exists.
func TestStageMatrix(t *testing.T) {
	t.Parallel()
	// When the connection fails, or the server writes what is no reply. For silence, see timeout_test.go.
	broken := []script.Kind{fake.Drop, fake.Reset, fake.Cut, fake.Garbage, fake.Mismatch}
	type row struct {
		stage       fake.Stage
		onBroken    string
		replies     map[int]string
		mayBeStored bool
	}
	rows := []row{
		{fake.StageConnect, "transient", map[int]string{421: "transient", 450: "transient", 554: "sender rejected"}, false},
		{fake.StageEHLO, "transient", map[int]string{421: "transient", 451: "transient", 504: "sender rejected", 550: "sender rejected", 502: "sender rejected"}, false},
		{fake.StageSTARTTLS, "transient", map[int]string{421: "transient", 454: "transient", 501: "sender rejected", 554: "sender rejected"}, false},
		{fake.StageAuth, "transient", map[int]string{421: "transient", 454: "transient", 432: "transient", 535: "sender rejected", 534: "sender rejected", 538: "sender rejected"}, false},
		{fake.StageMail, "transient", map[int]string{421: "transient", 451: "transient", 452: "transient", 501: "sender rejected", 550: "sender rejected", 552: "permanent", 553: "sender rejected", 555: "permanent", 530: "sender rejected", 535: "sender rejected", 521: "sender rejected"}, false},
		{fake.StageRcpt, "transient", map[int]string{421: "transient", 450: "transient", 451: "transient", 452: "transient", 550: "permanent", 551: "permanent", 552: "permanent", 553: "permanent", 521: "permanent"}, false},
		{fake.StageData, "transient", map[int]string{421: "transient", 451: "transient", 503: "permanent", 554: "permanent"}, false},
		{fake.StageDot, "ambiguous", map[int]string{421: "transient", 450: "transient", 451: "transient", 452: "transient", 550: "permanent", 552: "permanent", 554: "permanent", 250: "accepted", 251: "accepted"}, true},
		{fake.StageStored, "ambiguous", map[int]string{421: "transient", 451: "transient", 554: "permanent", 250: "accepted"}, true},
	}
	for _, r := range rows {
		for _, kind := range broken {
			t.Run(fmt.Sprintf("%s/%s", r.stage, kind), func(t *testing.T) {
				t.Parallel()
				tryOne(t, fake.On(r.stage, kind).Rule(), r.onBroken, r.mayBeStored)
			})
		}
		for code, want := range r.replies {
			t.Run(fmt.Sprintf("%s/%d", r.stage, code), func(t *testing.T) {
				t.Parallel()
				tryOne(t, fake.On(r.stage, fake.Reply).Code(code).Rule(), want, r.mayBeStored)
			})
		}
	}
	for name, c := range map[string]struct {
		rule fake.Rule
		want string
	}{
		"starttls/handshake breaks": {fake.On(fake.StageSTARTTLS, fake.BreakTLS).Rule(), "transient"},
		"starttls/not offered":      {fake.Rule{Action: fake.Action{Stage: fake.StageEHLO, Kind: fake.StripCaps, Strip: []string{"STARTTLS"}}}, "sender rejected"},
		"auth/not offered":          {fake.Rule{Action: fake.Action{Stage: fake.StageEHLO, Kind: fake.StripCaps, Strip: []string{"AUTH"}}}, "sender rejected"},
		"rcpt/too many (5.5.3)":     {fake.Rule{Action: fake.Action{Stage: fake.StageRcpt, Kind: fake.Reply, Code: 552, Enhanced: "5.5.3"}}, "transient"},
		"dot/drip":                  {fake.On(fake.StageDot, fake.Drip).For(time.Millisecond).Rule(), "accepted"},
		"replied/drop":              {fake.On(fake.StageReplied, fake.Drop).Rule(), "accepted"},
		"replied/reset":             {fake.On(fake.StageReplied, fake.Reset).Rule(), "accepted"},
		"quit/drop":                 {fake.On(fake.StageQuit, fake.Drop).Rule(), "accepted"},
		"quit/hang":                 {fake.On(fake.StageQuit, fake.Hang).Rule(), "accepted"},
		"quit/garbage":              {fake.On(fake.StageQuit, fake.Garbage).Rule(), "accepted"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tryOne(t, c.rule, c.want, c.want == "accepted")
		})
	}
}

func tryOne(t *testing.T, rule fake.Rule, want string, mayBeStored bool) {
	t.Helper()
	tlsConfig, roots, err := fake.SelfSigned()
	require.NoError(t, err)
	srv := startFake(t, fake.Options{TLS: tlsConfig, Users: map[string]string{"u": "p"}, Rules: []fake.Rule{rule}})
	cfg := provider.SMTPConfig{
		Addr: srv.Addr(), StartTLS: true, Username: "u", Password: "p",
		CommandTimeout: time.Hour, SendTimeout: time.Hour,
	}
	cfg.TLSConfig = trust(roots)
	s := sender(t, cfg)
	asked := 0
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err = s.Send(ctx, providertest.Mail("k"), func() error { asked++; return nil })
	require.NoError(t, ctx.Err(), "it waited for a reply that never comes")
	require.Equal(t, want, outcome(err), "%v", err)
	if !mayBeStored {
		require.Zero(t, asked, "the commit was never near")
		require.Zero(t, srv.Verdict("k").Copies)
	}
	if err == nil {
		return
	}
	f := failureOf(t, err)
	if rule.Action.Kind == fake.Reply {
		require.Equal(t, rule.Action.Code, f.Code)
	}
	stage := rule.Action.Stage
	outage := want == "transient" && (slices.Contains([]script.Stage{fake.StageConnect, fake.StageEHLO, fake.StageSTARTTLS, fake.StageAuth}, stage) ||
		stage == fake.StageMail)
	throttle := rule.Action.Code == 432 || rule.Action.Code == 421 && !outage
	require.Equal(t, throttle, f.About == provider.AboutRate)
	require.Equal(t, outage && !throttle, f.Unavailable, "the server has heard of no recipient: %+v", f)
	require.Equal(t, outage || throttle, f.Free)
}

func failureOf(t *testing.T, err error) provider.Failure {
	t.Helper()
	f, ok := provider.FailureOf(err)
	require.True(t, ok, "no outcome: %T", err)
	return f
}

// A body that is cut off is never accepted. The large one does not fit into the
// buffers on the way, so that the client sees it while it writes.
func TestCutInTheBody(t *testing.T) {
	t.Parallel()
	for _, kind := range []script.Kind{fake.Drop, fake.Reset} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			srv := startFake(t, fake.Options{Rules: []fake.Rule{fake.On(fake.StageBody, kind).Bytes(100).Rule()}})
			s := sender(t, provider.SMTPConfig{Addr: srv.Addr()})
			m := providertest.Mail("k")
			m.Bytes = append(m.Bytes, bytes.Repeat([]byte("0123456789abcdef\r\n"), 1<<20)...) // 18 MB
			_, err := s.Send(t.Context(), m, func() error { return nil })
			require.Equal(t, "transient", outcome(err), "%v", err)
			require.Equal(t, provider.StageBody, failureOf(t, err).Stage)

			_, err = s.Send(t.Context(), providertest.Mail("small"), nil)
			require.Contains(t, []string{"transient", "ambiguous"}, outcome(err), "a small one may be out as a whole")
			require.Zero(t, srv.Verdict("k").Copies+srv.Verdict("small").Copies)
		})
	}
}

func TestFailuresCarryStageAndCodes(t *testing.T) {
	t.Parallel()
	srv := startFake(t, fake.Options{Rules: []fake.Rule{{Action: fake.Action{
		Stage: fake.StageRcpt, Kind: fake.Reply, Code: 550, Enhanced: "5.1.1", Text: "<bob@example.com>: no such user",
	}}}})
	s := sender(t, provider.SMTPConfig{Addr: srv.Addr()})
	_, err := s.Send(t.Context(), providertest.Mail("k"), nil)
	f := failureOf(t, err)
	require.Equal(t, provider.StageRcpt, f.Stage)
	require.Equal(t, 550, f.Code)
	require.Equal(t, "5.1.1", f.Enhanced)
	require.ErrorContains(t, err, "permanent at rcpt: 550 5.1.1: <b***@example.com>: no such user")
	require.NotContains(t, err.Error(), "bob@", "errors are logged (TRAP-M6-12)")
}

func sessions(srv *fake.Server) int {
	seen := map[int64]bool{}
	for _, a := range srv.Ledger() {
		seen[a.Session] = true
	}
	return len(seen)
}

func TestKeptConnections(t *testing.T) {
	t.Parallel()
	send := func(t *testing.T, s *provider.SMTPSender, n int) {
		t.Helper()
		for i := range n {
			_, err := s.Send(t.Context(), providertest.Mail(fmt.Sprint("k", i)), nil)
			require.NoError(t, err)
		}
	}
	t.Run("one connection serves email after mail", func(t *testing.T) {
		t.Parallel()
		srv := startFake(t, fake.Options{})
		send(t, sender(t, provider.SMTPConfig{Addr: srv.Addr()}), 20)
		require.Equal(t, 1, sessions(srv))
	})
	t.Run("idle ones take leave", func(t *testing.T) {
		t.Parallel()
		srv := startFake(t, fake.Options{})
		s := sender(t, provider.SMTPConfig{Addr: srv.Addr(), IdleLimit: 30 * time.Millisecond})
		send(t, s, 1)
		testwait.Until(t, func() bool { return srv.Totals().Sessions == 1 }, "the idle session ends")
		send(t, s, 1)
		require.Equal(t, 2, sessions(srv))
	})
	t.Run("CloseIdle leaves the sender usable", func(t *testing.T) {
		t.Parallel()
		srv := startFake(t, fake.Options{})
		s := sender(t, provider.SMTPConfig{Addr: srv.Addr()})
		send(t, s, 1)
		s.CloseIdle()
		send(t, s, 1)
		require.Equal(t, 2, sessions(srv))
	})
	for _, text := range []string{"Rate limit exceeded", "Too many messages in this connection"} {
		t.Run(text, func(t *testing.T) {
			t.Parallel()
			srv := startFake(t, fake.Options{})
			s := sender(t, provider.SMTPConfig{Addr: srv.Addr()})
			send(t, s, 1)
			rule := fake.On(fake.StageMail, fake.Reply).Code(421).Times(1).Rule()
			rule.Action.Text = text
			_, err := srv.AddRule(rule)
			require.NoError(t, err)
			_, err = s.Send(t.Context(), providertest.Mail("next"), nil)
			require.NoError(t, err, "a new connection is tried at once")
		})
	}
	t.Run("a refusal is followed by RSET", func(t *testing.T) {
		t.Parallel()
		srv := startFake(t, fake.Options{Rules: []fake.Rule{fake.On(fake.StageRcpt, fake.Reply).Code(451).Times(1).Rule()}})
		s := sender(t, provider.SMTPConfig{Addr: srv.Addr()})
		_, err := s.Send(t.Context(), providertest.Mail("k"), nil)
		require.Equal(t, "transient", outcome(err))
		send(t, s, 2)
		require.Equal(t, 1, sessions(srv))
	})
	// Whatever tells that the kept connection is gone: the attempt goes on over a
	// new one, and asks before the commit once.
	for name, rule := range map[string]fake.Builder{
		"RSET fails":   fake.On(fake.StageRset, fake.Drop),
		"RSET refused": fake.On(fake.StageRset, fake.Reply).Code(550),
		"MAIL drop":    fake.On(fake.StageMail, fake.Drop),
		"MAIL reset":   fake.On(fake.StageMail, fake.Reset),
		"MAIL 421":     fake.On(fake.StageMail, fake.Reply).Code(421),
		"MAIL 503":     fake.On(fake.StageMail, fake.Reply).Code(503),
		"RCPT drop":    fake.On(fake.StageRcpt, fake.Drop),
		"DATA drop":    fake.On(fake.StageData, fake.Drop),
		"DATA garbage": fake.On(fake.StageData, fake.Garbage),
	} {
		t.Run("dead at "+name, func(t *testing.T) {
			t.Parallel()
			srv := startFake(t, fake.Options{})
			s := sender(t, provider.SMTPConfig{Addr: srv.Addr()})
			if strings.HasPrefix(name, "RSET") { // a refused email first
				_, err := srv.AddRule(fake.On(fake.StageRcpt, fake.Reply).Code(550).Times(1).Rule())
				require.NoError(t, err)
				_, err = s.Send(t.Context(), providertest.Mail("refused"), nil)
				require.Equal(t, "permanent", outcome(err))
			} else {
				send(t, s, 1)
			}
			_, err := srv.AddRule(rule.Times(1).Rule())
			require.NoError(t, err)
			asked := 0
			_, err = s.Send(t.Context(), providertest.Mail("next"), func() error { asked++; return nil })
			require.NoError(t, err)
			require.Equal(t, 1, asked)
			require.Equal(t, 1, srv.Verdict("next").Copies)
			require.Equal(t, 2, sessions(srv))
		})
	}
	t.Run("only once", func(t *testing.T) {
		t.Parallel()
		srv := startFake(t, fake.Options{})
		s := sender(t, provider.SMTPConfig{Addr: srv.Addr()})
		send(t, s, 1)
		_, err := srv.AddRule(fake.On(fake.StageMail, fake.Drop).Rule())
		require.NoError(t, err)
		_, err = s.Send(t.Context(), providertest.Mail("next"), nil)
		require.Equal(t, "transient", outcome(err))
		require.Equal(t, 2, sessions(srv))
	})
}

// M6-17: the pool is the lane's bulkhead.
func TestPoolNeverGrows(t *testing.T) {
	t.Parallel()
	srv := startFake(t, fake.Options{Rules: []fake.Rule{fake.On(fake.StageDot, fake.HoldUntilReleased).Rule()}})
	s := sender(t, provider.SMTPConfig{Addr: srv.Addr(), Names: []string{"one", "two"}})
	var wg sync.WaitGroup
	for i := range 2 {
		wg.Go(func() {
			_, err := s.Send(t.Context(), providertest.Mail(fmt.Sprint("held", i)), nil)
			assert.NoError(t, err)
		})
	}
	testwait.Until(t, func() bool { return len(srv.Holds()) == 2 }, "two emails are held")

	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := s.Send(ctx, providertest.Mail("third"), nil)
	require.Equal(t, "transient", outcome(err))
	require.True(t, failureOf(t, err).Free, "it was not tried")
	require.Equal(t, 2, sessions(srv))
	srv.ClearRules()
	srv.ReleaseAll()
	wg.Wait()
}

// script is a server of a few lines, for what the fake would never say.
func scripted(t *testing.T, serve func(c net.Conn, r *bufio.Reader)) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				defer c.Close()
				serve(c, bufio.NewReader(c))
			})
		}
	})
	t.Cleanup(func() { _ = ln.Close(); wg.Wait() })
	return ln.Addr().String()
}

// upTo plays the dialogue until and with the 354.
func upTo354(c net.Conn, r *bufio.Reader) bool {
	say := func(s string) { _, _ = fmt.Fprint(c, s) }
	say("220 hi\r\n")
	for {
		line, err := r.ReadString('\n')
		if err != nil {
			return false
		}
		if strings.HasPrefix(line, "DATA") {
			say("354 go\r\n")
			return true
		}
		say("250 ok\r\n")
	}
}

func readBody(r *bufio.Reader) bool {
	for {
		line, err := r.ReadString('\n')
		if err != nil {
			return false
		}
		if line == ".\r\n" {
			return true
		}
	}
}

// The whole body is at the server when the caller is asked, and the end of the
// data (CRLF "." CRLF) is not.
func TestCommitIsAskedForAfterTheBodyAndBeforeTheDot(t *testing.T) {
	t.Parallel()
	m := providertest.Mail("k")
	m.Bytes = append(m.Bytes, bytes.Repeat([]byte("line\r\n"), 5000)...)
	arrived := make(chan struct{})
	addr := scripted(t, func(c net.Conn, r *bufio.Reader) {
		if !upTo354(c, r) {
			return
		}
		if _, err := io.CopyN(io.Discard, r, int64(len(m.Bytes)-len("\r\n"))); err != nil {
			return
		}
		_ = c.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
		if b, err := r.Peek(1); err == nil {
			panic(fmt.Sprintf("%q came before the caller agreed", b))
		}
		_ = c.SetReadDeadline(time.Time{})
		close(arrived)
		if readBody(r) {
			_, _ = fmt.Fprint(c, "250 2.0.0 Ok: queued as ABC123\r\n")
			_, _ = r.ReadString('\n') // QUIT
		}
	})
	s := sender(t, provider.SMTPConfig{Addr: addr})
	id, err := s.Send(t.Context(), m, func() error { <-arrived; return nil })
	require.NoError(t, err)
	require.Equal(t, "ABC123", id)
}

func TestOnlyAWholeReplyToTheDotCounts(t *testing.T) {
	t.Parallel()
	for said, want := range map[string]string{
		"250\r\n":                  "accepted",
		"250 \r\n":                 "accepted",
		"250 ok\n":                 "accepted",
		"250-one\r\n250 two\r\n":   "accepted",
		"299 unknown, but a 2\r\n": "accepted",
		"250 " + strings.Repeat("x", 3000) + "\r\n": "accepted",
		"450 later\r\n":                    "transient",
		"499 unknown, but a 4\r\n":         "transient",
		"550 4.2.1 digits disagree\r\n":    "permanent",
		"":                                 "ambiguous",
		"\r\n":                             "ambiguous",
		"2":                                "ambiguous",
		"25":                               "ambiguous",
		"250":                              "ambiguous",
		"250 ok":                           "ambiguous",
		"250-ok\r\n":                       "ambiguous",
		"250-ok\r\n250 al":                 "ambiguous",
		"250-ok\r\n550 no\r\n":             "ambiguous",
		"550 5.7.1 go aw":                  "ambiguous",
		"354 what else\r\n":                "ambiguous",
		"150 wait\r\n":                     "ambiguous",
		"650 no\r\n":                       "ambiguous",
		"+OK\r\n":                          "ambiguous",
		"250ok\r\n":                        "ambiguous",
		strings.Repeat("250-x\r\n", 500):   "ambiguous",
		"250 " + strings.Repeat("x", 9000): "ambiguous",
		"\x00\x01\x02\xff\r\n":             "ambiguous",
	} {
		t.Run(fmt.Sprintf("%.20q", said), func(t *testing.T) {
			t.Parallel()
			addr := scripted(t, func(c net.Conn, r *bufio.Reader) {
				if upTo354(c, r) && readBody(r) {
					_, _ = fmt.Fprint(c, said)
				}
			})
			s := sender(t, provider.SMTPConfig{Addr: addr})
			_, err := s.Send(t.Context(), providertest.Mail("k"), nil)
			require.Equal(t, want, outcome(err), "%v", err)
		})
	}
}

// An answer that comes before its question must not be taken for the answer to
// the next one.
func TestServerOutOfTurn(t *testing.T) {
	t.Parallel()
	addr := scripted(t, func(c net.Conn, r *bufio.Reader) {
		_, _ = fmt.Fprint(c, "220 hi\r\n")
		for _, answer := range []string{"250 ok\r\n", "250 ok\r\n", "250 ok\r\n", "354 go\r\n250 already\r\n"} {
			if _, err := r.ReadString('\n'); err != nil {
				return
			}
			_, _ = fmt.Fprint(c, answer)
		}
		readBody(r)
	})
	s := sender(t, provider.SMTPConfig{Addr: addr})
	asked := 0
	_, err := s.Send(t.Context(), providertest.Mail("k"), func() error { asked++; return nil })
	require.Equal(t, "transient", outcome(err), "%v", err)
	require.ErrorContains(t, err, "out of turn")
	require.Zero(t, asked)
}

// dialogue answers each command with what reply returns for its verb, and 250
// where that is nothing.
func dialogue(c net.Conn, r *bufio.Reader, reply func(verb string) string) {
	_, _ = fmt.Fprint(c, "220 hi\r\n")
	for {
		line, err := r.ReadString('\n')
		if err != nil {
			return
		}
		verb, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		answer := reply(verb)
		switch {
		case answer != "":
		case verb == "DATA":
			_, _ = fmt.Fprint(c, "354 go\r\n")
			if !readBody(r) {
				return
			}
			answer = reply(".")
		}
		if answer == "" {
			answer = "250 ok\r\n"
		}
		_, _ = fmt.Fprint(c, answer)
	}
}

// Servers that are not up to RFC 5321 4.1.4 reject a second EHLO, or forget the
// login.
func TestRejectedRecipientNeedsNoSecondEHLO(t *testing.T) {
	t.Parallel()
	var verbs []string
	addr := scripted(t, func(c net.Conn, r *bufio.Reader) {
		dialogue(c, r, func(verb string) string {
			verbs = append(verbs, verb)
			if verb == "RCPT" && len(verbs) < 4 {
				return "550 nobody\r\n"
			}
			return ""
		})
	})
	s := sender(t, provider.SMTPConfig{Addr: addr})
	_, err := s.Send(t.Context(), providertest.Mail("rejected"), nil)
	require.Equal(t, "permanent", outcome(err), "%v", err)
	_, err = s.Send(t.Context(), providertest.Mail("next"), nil)
	require.NoError(t, err)
	require.Equal(t, "EHLO MAIL RCPT RSET MAIL RCPT DATA .", strings.Join(verbs, " "))
}

// A reply that no command asked for must not decide about the next email.
func TestStrayReplyOnAKeptConnection(t *testing.T) {
	t.Parallel()
	for first, stray := range map[string]string{
		"250 ok\r\n":        "250 ok\r\n",
		"552 too large\r\n": "500 what?\r\n", // some servers take the rest of an email that they reject for commands
	} {
		t.Run(first[:3], func(t *testing.T) {
			t.Parallel()
			answered, said := make(chan struct{}), make(chan struct{})
			var once sync.Once
			addr := scripted(t, func(c net.Conn, r *bufio.Reader) {
				dialogue(c, r, func(verb string) (reply string) {
					time.Sleep(5 * time.Millisecond) // else the client sees two replies at once
					if verb == "." {
						once.Do(func() {
							reply = first
							go func() {
								<-answered
								_, _ = fmt.Fprint(c, stray)
								close(said)
							}()
						})
					}
					return reply
				})
			})
			s := sender(t, provider.SMTPConfig{Addr: addr})
			_, _ = s.Send(t.Context(), providertest.Mail("first"), nil)
			close(answered)
			<-said
			_, err := s.Send(t.Context(), providertest.Mail("next"), nil)
			require.NoError(t, err)
		})
	}
}

// An email whose dot cannot be written is not one whose outcome is unknown.
func TestDotThatWasNotWritten(t *testing.T) {
	t.Parallel()
	gone := make(chan struct{})
	addr := scripted(t, func(c net.Conn, r *bufio.Reader) {
		if upTo354(c, r) {
			_, _ = r.ReadString('\n')
			_ = c.(*net.TCPConn).SetLinger(0)
			_ = c.Close()
			close(gone)
		}
	})
	s := sender(t, provider.SMTPConfig{Addr: addr})
	_, err := s.Send(t.Context(), providertest.Mail("k"), func() error { <-gone; time.Sleep(20 * time.Millisecond); return nil })
	require.Equal(t, "transient", outcome(err), "%v", err)
}

// Keywords of EHLO have no case (RFC 5321 4.1.1.1), and the questions of AUTH LOGIN
// have no fixed words.
func TestLoginAsServersAskForIt(t *testing.T) {
	t.Parallel()
	var said []string
	addr := scripted(t, func(c net.Conn, r *bufio.Reader) {
		dialogue(c, r, func(verb string) string {
			said = append(said, verb)
			switch len(said) {
			case 1:
				return "250-hi\r\n250 auth Login\r\n"
			case 2:
				return "334 VXNlcm5hbWU6\r\n"
			case 3:
				return "334 cGFzc3dvcmQ6\r\n"
			case 4:
				return "235 welcome\r\n"
			}
			return ""
		})
	})
	s := sender(t, provider.SMTPConfig{Addr: addr, Username: "u", Password: "p"})
	_, err := s.Send(t.Context(), providertest.Mail("k"), nil)
	require.NoError(t, err)
	require.Equal(t, []string{"EHLO", "AUTH", "dQ==", "cA=="}, said[:4])
}

func TestHELOForOldServers(t *testing.T) {
	t.Parallel()
	addr := scripted(t, func(c net.Conn, r *bufio.Reader) {
		dialogue(c, r, func(verb string) string {
			if verb == "EHLO" {
				return "502 what?\r\n"
			}
			return ""
		})
	})
	s := sender(t, provider.SMTPConfig{Addr: addr})
	_, err := s.Send(t.Context(), providertest.Mail("k"), nil)
	require.NoError(t, err)
	m := providertest.Mail("k2")
	m.To = "vũ@example.com"
	_, err = s.Send(t.Context(), m, nil)
	require.Equal(t, "permanent", outcome(err), "no SMTPUTF8 there")
}

// OB-02: a write that nobody reads ends with the send, and not minutes later,
// when the system gives up.
func TestEndOfTheSendEndsABlockedWrite(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	addr := scripted(t, func(c net.Conn, r *bufio.Reader) {
		_ = c.(*net.TCPConn).SetReadBuffer(4 << 10)
		if upTo354(c, r) {
			time.AfterFunc(100*time.Millisecond, cancel)
			<-ctx.Done()
		}
	})
	s := sender(t, provider.SMTPConfig{Addr: addr, SendTimeout: time.Minute})
	m := providertest.Mail("k")
	m.Bytes = append(m.Bytes, bytes.Repeat([]byte("0123456789abcdef\r\n"), 1<<19)...) // 9 MB, more than the buffers hold
	_, err := s.Send(ctx, m, nil)
	require.Equal(t, "transient", outcome(err), "%v", err)
	require.Equal(t, provider.StageBody, failureOf(t, err).Stage)
}

func TestTLS(t *testing.T) {
	t.Parallel()
	tlsConfig, roots, err := fake.SelfSigned()
	require.NoError(t, err)
	srv := startFake(t, fake.Options{TLS: tlsConfig, Users: map[string]string{"u": "p"}})
	cfg := provider.SMTPConfig{Addr: srv.Addr(), StartTLS: true, Username: "u", Password: "p"}

	_, err = sender(t, cfg).Send(t.Context(), providertest.Mail("untrusted"), nil)
	require.Equal(t, "sender rejected", outcome(err), "a certificate that does not hold: %v", err)

	cfg.TLSConfig = trust(roots)
	_, err = sender(t, cfg).Send(t.Context(), providertest.Mail("trusted"), nil)
	require.NoError(t, err)

	cfg.Password = "wrong-secret"
	_, err = sender(t, cfg).Send(t.Context(), providertest.Mail("denied"), nil)
	require.Equal(t, "sender rejected", outcome(err))
	require.Equal(t, provider.StageAuth, failureOf(t, err).Stage)
	require.NotContains(t, err.Error(), "wrong-secret")
}

func TestConfigIsChecked(t *testing.T) {
	t.Parallel()
	for want, cfg := range map[string]provider.SMTPConfig{
		"SMTP address":         {Addr: "no-port", Names: []string{"n"}},
		"EHLO name":            {Addr: "h:25", Names: []string{"a b\r\nMAIL"}},
		"EHLO names":           {Addr: "h:25"},
		"both or none":         {Addr: "h:25", Names: []string{"n"}, Username: "u"},
		"travel in the clear":  {Addr: "h:25", Names: []string{"n"}, Username: "u", Password: "p"},
		"must not be negative": {Addr: "h:25", Names: []string{"n"}, SendTimeout: -1},
	} {
		_, err := provider.NewSMTPSender(cfg)
		require.ErrorContains(t, err, want)
	}
}

func TestUnusableMailsAreRefusedBeforeTheServerIsAsked(t *testing.T) {
	t.Parallel()
	s := sender(t, provider.SMTPConfig{Addr: "127.0.0.1:1"})
	for _, body := range []string{"", "a\nb", "a\rb\r\n", "\r\n.\n", "a\x00b\r\n", "\n"} {
		m := providertest.Mail("k")
		m.Bytes = []byte(body)
		_, err := s.Send(t.Context(), m, nil)
		require.Equal(t, "permanent", outcome(err), "%q", body)
	}
}

func TestAnyBodyArrivesUnchanged(t *testing.T) {
	t.Parallel()
	srv := startFake(t, fake.Options{})
	s := sender(t, provider.SMTPConfig{Addr: srv.Addr()})
	n := 0
	rapid.Check(t, func(rt *rapid.T) {
		n++
		key := fmt.Sprint("k", n)
		lines := rapid.SliceOfN(rapid.StringMatching(`\.{0,3}[ -~]{0,5}\.?`), 1, 20).Draw(rt, "lines")
		m := providertest.Mail(key)
		m.Bytes = append(m.Bytes, strings.Join(lines, "\r\n")+"\r\n"...)
		_, err := s.Send(context.Background(), m, nil)
		require.NoError(rt, err)
		rows := srv.Ledger()
		got, ok := srv.Mail(rows[len(rows)-1].ID)
		require.True(rt, ok)
		require.Equal(rt, string(m.Bytes), string(got))
	})
}

func trust(roots *x509.CertPool) *tls.Config {
	return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
}
