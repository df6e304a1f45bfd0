// Package smtp is an SMTP server that misbehaves on purpose: it stores an email
// and loses the 250, refuses what it kept, keeps what it refused, hangs, drips,
// cuts, and waits at any point of a session until it is released. Its
// ledger says what really happened, which no client can know.
//
//	srv, err := smtp.Start(smtp.Options{Seed: 1, Rules: []smtp.Rule{
//		smtp.On(smtp.StageStored, smtp.Drop).First(2).Rule(), // the first two attempts of each email lose their 250
//	}})
//	defer srv.Close()
//	… send to srv.Addr() …
//	srv.Verdict("ticket:42").Copies
//
// The protocol itself is spoken by go-smtp. In front of it stands a connection
// that reads one command at a time, so that it can answer in go-smtp's place
// (greeting, EHLO, DATA, QUIT …), sees each answer whole before it is sent, and
// takes STARTTLS itself, so that all of this works inside TLS too.
//
// Guarantees:
//
//   - A row of the ledger exists from MAIL on, one per recipient. Whoever has
//     read a final answer finds it in the ledger as written.
//   - An email is stored at most once per attempt, before its answer, and never after
//     its session was declared closed without storing.
//   - A client that goes away is recorded at once, unless its session is held:
//     then on release.
//   - No client keeps others waiting. Connections, lines, emails and times are
//     bounded; the ledger grows by about 1 KB for each email.
//
// It imports nothing of this module but the other packages of fakes/.
package smtp

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"sync"
	"time"

	gosmtp "github.com/emersion/go-smtp"

	"mailproof/fakes/base"
	"mailproof/fakes/internal/bounces"
	"mailproof/fakes/internal/control"
	"mailproof/fakes/internal/httpcore"
	"mailproof/fakes/internal/shared"
	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
	"mailproof/fakes/socket"
)

// Aliases, so that a test needs only this package.
type (
	Rule     = script.Rule
	Match    = script.Match
	Action   = script.Action
	Range    = script.Range
	Stage    = script.Stage
	Hold     = script.Hold
	Decision = script.Decision
	Attempt  = ledger.Attempt
	Verdict  = ledger.Verdict
)

// The actions of package script, under this package's name.
const (
	Accept            = script.Accept
	Reply             = script.Reply
	Drop              = script.Drop
	Reset             = script.Reset
	Hang              = script.Hang
	HoldUntilReleased = script.HoldUntilReleased
	Delay             = script.Delay
	Swallow           = script.Swallow
	Drip              = script.Drip
	Cut               = script.Cut
	Garbage           = script.Garbage
	Greylist          = script.Greylist
	Rate              = script.Rate
	Quota             = script.Quota
	Parallel          = script.Parallel
)

// Mode says what the server does with an email that it has already.
type Mode string

// The modes. Whatever is recognised counts per recipient, as mailbox servers
// do it.
const (
	// Plain keeps every copy.
	Plain Mode = "plain"
	// DedupByKey keeps one copy per key header; emails without one are kept.
	DedupByKey Mode = "dedup-key"
	// DedupByMessageID keeps one copy per Message-ID.
	DedupByMessageID Mode = "dedup-message-id"
)

// Options of a server. The zero value is a plain server on a free port of the
// loopback interface.
type Options struct {
	// Addr to listen on; default "127.0.0.1:0".
	Addr string
	// More addresses to listen on. All share the rules and the ledger.
	More []Port
	// HTTPAddr of the control API and the page; "" means none.
	HTTPAddr string
	// Domain in the greeting; default "fake.mailproof.test".
	Domain string
	// Seed of every draw.
	Seed uint64
	Mode Mode
	// KeyHeader carries the dedupe key; default "X-Dedupe-Key".
	KeyHeader string
	// KeyFromMessageID makes the Message-ID the key of an email without that header. By default
	// such emails are told apart by recipient and subject.
	KeyFromMessageID bool
	Rules            []Rule
	// Limits of the account, as those of a provider. Their rules are asked before Rules.
	Limits Limits
	// NoMagic makes an address such as ann+fault-rcpt-451@x an ordinary one; see [script.ParseMagic].
	NoMagic bool
	// Clock gives the ledger's times in monotonic nanoseconds; default [socket.Monotonic].
	Clock func() int64

	// TLS makes the server offer STARTTLS; nil offers none. See
	// [SelfSigned].
	TLS *tls.Config
	// NoSTARTTLS leaves TLS to the ports of More that begin with it.
	NoSTARTTLS bool
	// ImplicitTLS makes Addr begin with TLS, as [Port.TLS] does.
	ImplicitTLS bool
	// RequireTLS and RequireAuth refuse MAIL with 530 until the client has used STARTTLS, or has logged in.
	RequireTLS, RequireAuth bool
	// Users that AUTH accepts (PLAIN and LOGIN), name → password. nil accepts
	// anybody.
	Users map[string]string
	// Token makes the server offer XOAUTH2 too, and says whether it accepts a user's token.
	Token func(user, token string) bool

	// MaxMessageBytes above which an email is refused with 552 5.3.4; default
	// 32 MiB.
	MaxMessageBytes int64
	// MaxRecipients of one email (452 4.5.3 above it); default 100, the least
	// that RFC 5321 4.5.3.1.8 allows.
	MaxRecipients int
	// MaxConnections at once (see OverLimit); 0 refuses none. Whatever it
	// is, silent clients keep nobody out: see [socket.Conn].
	MaxConnections int
	// OverLimit is what a connection above MaxConnections gets: "421" (the default) as its greeting,
	// a "reset", or "silence" until it is the oldest that waits and another has ended, as at Postfix.
	OverLimit string
	// IdleTimeout bounds the wait for the next bytes; default 5 minutes
	// (RFC 5321 4.5.3.2.7).
	IdleTimeout time.Duration
	// MailTimeout bounds the transfer of one whole body; default 15 minutes.
	MailTimeout time.Duration
	// WriteTimeout bounds each write; default 30 seconds.
	WriteTimeout time.Duration
	// HoldTimeout and HangTimeout bound a hold and a hang whose rule names no bound; default 10 minutes.
	HoldTimeout, HangTimeout time.Duration
	// KeepBody is how many bytes of each email are kept for people to look at,
	// at most; default 32 MiB. KeepBodies bounds all of them together; default
	// 128 MiB. Hash and size are of the whole email whatever is kept.
	KeepBody   int
	KeepBodies int64
	// BodyDir, if set, gets each stored email whole, as ID.eml by the ID of its row. No file is
	// replaced or removed; [Server.Close] returns the first error.
	BodyDir string
	// OnBody, if set, gets each email that was read to its end, stored or not, with the BodyHash of its
	// rows. Calls may overlap, and must not change the email.
	OnBody func(hash string, email []byte)
	// OnLine, if set, gets the dialogue of each connection, with the Session of its rows. Calls may overlap. The
	// connection waits for each call.
	OnLine func(session int64, line ledger.Line)
	// OnContent, if set, gets each piece of an email as it is read, also of one that never ends. It is called like
	// OnLine, and must neither change nor keep the piece.
	OnContent func(session int64, piece []byte)
	// OnAttempt, if set, gets each row of an email when its final dot was read, and again when it reaches
	// [StageStored]. Both come before the rules of that stage. It is called like OnLine.
	OnAttempt func(Attempt)
	// OnTLSFailure, if set, gets the cause of each failed handshake, when its connection has ended. Calls may overlap.
	OnTLSFailure func(cause string)
	// QueueID, if set, returns the id that follows "queued as" in the 250 of the email that a session has just
	// stored. By default, that is the ID of the email's first row. It is called like OnLine.
	QueueID func(session int64) string

	// BounceURL gets the emails of [Bounce] and [Complain] by POST. A request that fails is repeated like a
	// webhook of Resend, on the movable clock. Only loopback is reached, unless RemoteWebhooks is set.
	BounceURL      string
	RemoteWebhooks bool

	// Shared is for "mailproof inbox". Leave it zero.
	Shared shared.Handle
}

func (o *Options) defaults() error {
	o.Addr = cmp.Or(o.Addr, "127.0.0.1:0")
	o.Domain = cmp.Or(o.Domain, "fake.mailproof.test")
	o.Mode = cmp.Or(o.Mode, Plain)
	o.KeyHeader = cmp.Or(o.KeyHeader, "X-Dedupe-Key")
	o.MaxMessageBytes = cmp.Or(o.MaxMessageBytes, 32<<20)
	o.MaxRecipients = cmp.Or(o.MaxRecipients, 100)
	o.IdleTimeout = cmp.Or(o.IdleTimeout, 5*time.Minute)
	o.MailTimeout = cmp.Or(o.MailTimeout, 15*time.Minute)
	o.HoldTimeout = cmp.Or(o.HoldTimeout, 10*time.Minute)
	o.HangTimeout = cmp.Or(o.HangTimeout, 10*time.Minute)
	o.KeepBody = cmp.Or(o.KeepBody, 32<<20)
	o.KeepBodies = cmp.Or(o.KeepBodies, 128<<20)
	o.OverLimit = cmp.Or(o.OverLimit, overLimit421)
	if err := checkOverLimit(o.OverLimit); err != nil {
		return err
	}
	if o.BounceURL != "" && !httpcore.IsWebhookURL(o.BounceURL) {
		return errors.New("the bounce URL must be one such as http://127.0.0.1:8082/webhooks/email")
	}
	switch o.Mode {
	case Plain, DedupByKey, DedupByMessageID:
		return nil
	}
	return fmt.Errorf("mode %q is not one of %s, %s, %s", o.Mode, Plain, DedupByKey, DedupByMessageID)
}

type Server struct {
	*base.Fake

	opt    Options
	engine *script.Engine
	holds  *script.Holds
	pauses *script.Holds // delays: holds that nobody releases
	ledger *ledger.Ledger
	mails  *mailStore
	files  *bodyDir
	ports  []acceptor // that of Addr, then those of More
	smtp   *gosmtp.Server
	served chan error
	http   *control.Side // nil without a control API

	bounces          *bounces.Poster
	limit            *connectionLimit
	failedHandshakes failedHandshakes

	mu       sync.Mutex
	closing  bool
	nextConn int64
	conns    map[*conn]struct{}
}

// Start listens and serves until Close.
func Start(opt Options) (*Server, error) {
	if err := opt.defaults(); err != nil {
		return nil, fmt.Errorf("fake smtp: %w", err)
	}
	files, err := newBodyDir(opt.BodyDir)
	if err != nil {
		return nil, fmt.Errorf("fake smtp: %w", err)
	}
	s := &Server{
		opt:    opt,
		engine: script.NewEngine(opt.Seed, opt.vocabulary()),
		holds:  script.NewHolds(),
		pauses: script.NewHolds(),
		ledger: ledger.New(),
		mails:  newMailStore(opt.KeepBodies),
		files:  files,
		served: make(chan error, 1+len(opt.More)),
		limit:  &connectionLimit{max: opt.MaxConnections, queues: opt.OverLimit == overLimitSilence},
		conns:  map[*conn]struct{}{},
	}
	if all := shared.Of(opt.Shared); all != nil {
		s.engine, s.holds, s.ledger = all.Engine.Share("smtp", opt.vocabulary()), all.Holds, all.Ledger
	}
	s.engine.Magic, s.ledger.Clock = !opt.NoMagic, opt.Clock
	s.bounces = bounces.New(opt.BounceURL, opt.RemoteWebhooks, s.engine.Now)
	s.engine.OnAdvance = s.bounces.ClockMoved
	if err := s.addRules(); err != nil {
		return nil, fmt.Errorf("fake smtp: %w", err)
	}
	if err := s.listen(); err != nil {
		return nil, fmt.Errorf("fake smtp: %w", err)
	}
	if all := shared.Of(opt.Shared); all != nil {
		all.Join(s.controlAPI())
	}
	if opt.HTTPAddr != "" {
		h, err := control.Serve(opt.HTTPAddr, s.Control())
		if err != nil {
			return nil, errors.Join(fmt.Errorf("fake smtp: control API: %w", err), s.Close())
		}
		s.http = h
	}
	return s, nil
}

func (s *Server) addRules() error {
	limits, err := s.opt.Limits.Rules()
	if err != nil {
		return err
	}
	if _, err := s.engine.AddAll(limits); err != nil {
		return err
	}
	_, err = s.engine.AddAll(s.opt.Rules) // on their own, so that an error counts them from 1
	return err
}

func (s *Server) listen() error {
	if err := s.openPorts(); err != nil {
		return err
	}
	s.Fake = base.New(s.engine, s.holds, s.ledger, s.ports[0].Listener)
	srv := gosmtp.NewServer(gosmtp.BackendFunc(s.newSession))
	srv.Domain = s.opt.Domain
	srv.ErrorLog = log.New(io.Discard, "", 0)
	srv.AllowInsecureAuth = true
	srv.MaxMessageBytes = s.opt.MaxMessageBytes
	srv.MaxRecipients = s.opt.MaxRecipients
	// The connection in front bounds lines and times itself: go-smtp would
	// share one deadline over the whole body and refuse long lines inside it.
	srv.MaxLineLength = 0
	srv.EnableSMTPUTF8 = true
	srv.EnableDSN = true
	srv.EnableBINARYMIME = true
	s.smtp = srv
	for _, port := range s.ports {
		go func() { s.served <- srv.Serve(port) }()
	}
	return nil
}

// Mail returns the kept beginning of the email of a ledger row, by the row's
// ID; false when it was never stored or has been dropped to stay in bounds. One
// that has left the memory is read whole from Options.BodyDir.
func (s *Server) Mail(id int64) ([]byte, bool) {
	if b, ok := s.mails.get(id); ok {
		return b, true
	}
	return s.files.get(id)
}

// closeTimeout bounds the wait for sessions at Close; they have nothing left
// to wait for by then.
const closeTimeout = 10 * time.Second

// Close ends all sessions and returns when none is left. Held sessions end as
// if the server had crashed at that point.
func (s *Server) Close() error {
	s.mu.Lock()
	if s.closing {
		s.mu.Unlock()
		return nil
	}
	s.closing = true
	open := make([]*conn, 0, len(s.conns))
	for c := range s.conns {
		open = append(open, c)
	}
	s.mu.Unlock()

	httpErr := s.http.Close()
	for _, c := range open {
		c.link.drop()
	}
	s.holds.Close()
	s.pauses.Close()
	s.bounces.Close()
	// Shutdown waits only for the sessions that Serve has counted, so Serve must have returned.
	err := errors.Join(httpErr, s.eachPort((*socket.Listener).Close))
	for range s.ports {
		if served := <-s.served; !errors.Is(served, net.ErrClosed) {
			err = errors.Join(err, served)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	return errors.Join(err, s.smtp.Shutdown(ctx), s.files.firstError())
}

func (s *Server) enter(c *conn) bool {
	sharedID := shared.Of(s.opt.Shared).NextConnection()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing {
		return false
	}
	s.nextConn++
	c.peer.session = cmp.Or(sharedID, s.nextConn)
	s.conns[c] = struct{}{}
	s.limit.join(&c.place)
	return true
}

// leave removes the connection and reports whether it was still registered.
func (s *Server) leave(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, was := s.conns[c]
	delete(s.conns, c)
	s.limit.leave(&c.place)
	return was
}

// Unread is [socket.Unread] for a session. It grows when a client writes while its session is held.
func (s *Server) Unread(session int64) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if c.peer.session == session {
			return socket.Unread(c.link.tcp)
		}
	}
	return 0
}
