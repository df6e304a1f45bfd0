package provider

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/system/contract/address"
	"mailproof/system/platform/tcp"
)

const (
	connectTimeout        = 5 * time.Second
	defaultCommandTimeout = 10 * time.Second
	defaultSendTimeout    = 30 * time.Second
	defaultDotTimeout     = 10 * time.Minute
)

// SMTPConfig describes one mail server.
type SMTPConfig struct {
	Addr string // host:port
	// Names are the EHLO names, one for each connection of the pool, so that the
	// server's log says which worker held a session. Letters, digits, dots,
	// hyphens, underscores.
	Names []string

	// StartTLS is required if it is set. There is no "if offered", because an
	// attacker on the way could remove the offer.
	StartTLS  bool
	TLS       bool        // from the first byte, as on port 465, instead of StartTLS
	TLSConfig *tls.Config // nil: the host of Addr is verified
	// Username and Password for AUTH PLAIN or LOGIN; empty means no AUTH. Without
	// TLS they are only sent to a loopback address.
	Username, Password string
	// OAuth, if it is not zero, logs Username in with XOAUTH2 instead of a password.
	OAuth OAuthConfig

	// Pipelining sends MAIL, RCPT and DATA together (RFC 2920), if the server offers that and has
	// accepted the last email of the connection. It also lets a [Pipeliner] send them with the dot before.
	Pipelining bool

	// ProbeRecipient is the recipient of [SMTPSender.Probe]. Empty means the sender's own address.
	ProbeRecipient string

	// IdleLimit, default 30 s, is how long a connection waits for the next email, unless the server ends it sooner.
	IdleLimit time.Duration
	// CommandTimeout, default 10 s, limits each command and its reply, up to the
	// 354 of DATA.
	CommandTimeout time.Duration
	// SendTimeout, default 30 s, limits one Send from waiting for a connection to the
	// final dot (OB-02). It must be shorter than the lease of the row.
	SendTimeout time.Duration
	// DotTimeout, default 10 minutes, limits the wait for the reply to the final dot.
	// RFC 5321 4.5.3.2.6 asks for so much: a shorter limit turns accepted emails into
	// emails whose outcome is unknown.
	DotTimeout time.Duration
}

var ehloName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,253}[A-Za-z0-9])?$`)

func (c SMTPConfig) withDefaults() SMTPConfig {
	c.IdleLimit = cmp.Or(c.IdleLimit, 30*time.Second)
	c.CommandTimeout = cmp.Or(c.CommandTimeout, defaultCommandTimeout)
	c.SendTimeout = cmp.Or(c.SendTimeout, defaultSendTimeout)
	c.DotTimeout = cmp.Or(c.DotTimeout, defaultDotTimeout)
	return c
}

func (c SMTPConfig) validate() error {
	host, _, err := net.SplitHostPort(c.Addr)
	if err != nil {
		return fmt.Errorf("SMTP address %q: %w", c.Addr, err)
	}
	for _, name := range c.Names {
		if !ehloName.MatchString(name) {
			return fmt.Errorf("SMTP EHLO name %q: need letters, digits, dots, hyphens, underscores", name)
		}
	}
	if _, err := ParseAddress(c.ProbeRecipient); c.ProbeRecipient != "" && err != nil {
		return fmt.Errorf("SMTP recipient of the probe: %w", err)
	}
	oauth := c.OAuth != OAuthConfig{}
	if err := c.OAuth.validate(); oauth && err != nil {
		return err
	}
	switch {
	case oauth && (c.Username == "" || c.Password != ""):
		return errors.New("SMTP with OAuth: need a user and no password")
	case len(c.Names) == 0:
		return errors.New("SMTP EHLO names: need one for each connection")
	case !oauth && (c.Username == "") != (c.Password == ""):
		return errors.New("SMTP user and password: both or none")
	case c.Username != "" && !c.StartTLS && !c.TLS && !isLoopback(host):
		return fmt.Errorf("SMTP to %s: a password or token would travel in the clear; set TLS", host)
	case c.IdleLimit < 0 || c.CommandTimeout < 0 || c.DotTimeout < 0 || c.SendTimeout < 0:
		return errors.New("SMTP timeouts must not be negative")
	}
	return nil
}

func (c SMTPConfig) tls() *tls.Config {
	cfg := c.TLSConfig.Clone()
	if cfg == nil {
		cfg = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	if cfg.ServerName == "" {
		cfg.ServerName, _, _ = net.SplitHostPort(c.Addr)
	}
	return cfg
}

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || (ip != nil && ip.IsLoopback())
}

// SMTPSender sends over SMTP (RFC 5321), one recipient per email. It keeps its
// connections for the next emails.
type SMTPSender struct {
	cfg    SMTPConfig
	slots  []*slot
	free   chan struct{} // one token per slot in unused
	closed atomic.Bool
	tokens *tokens // nil without OAuth

	// dialContext is a field so that tests of timeouts can use net.Pipe.
	dialContext func(ctx context.Context, network, addr string) (net.Conn, error)

	mu sync.Mutex
	// unused is a stack, so that low traffic reuses the same few connections before they expire.
	unused []*slot
	// trustRefusalsUntil is up to when a reused session's refusal at MAIL is not repeated on a new one.
	trustRefusalsUntil time.Time
}

// slot is one place in the pool.
type slot struct {
	name  string
	idle  atomic.Pointer[session] // nil if there is none
	ended func()                  // see [SMTPSender.Connect]; may be nil

	pipeline pipeline
}

var _ EmailSender = (*SMTPSender)(nil)

// NewSMTPSender makes a sender. It connects when the first email is sent.
func NewSMTPSender(cfg SMTPConfig) (*SMTPSender, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	s := &SMTPSender{cfg: cfg, free: make(chan struct{}, len(cfg.Names))}
	s.dialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		return tcp.Dial(ctx, network, addr, connectTimeout)
	}
	if cfg.OAuth != (OAuthConfig{}) {
		s.tokens = newTokens(cfg.OAuth)
	}
	for _, name := range slices.Backward(cfg.Names) {
		place := &slot{name: name}
		s.slots = append(s.slots, place)
		s.putBack(place)
	}
	return s, nil
}

func (s *SMTPSender) takeSlot(ctx context.Context) (*slot, error) {
	if s.closed.Load() {
		return nil, notTried(errClosed)
	}
	if _, err := take(ctx, s.free); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	chosen := len(s.unused) - 1
	for i, place := range slices.Backward(s.unused) {
		if place.idle.Load() != nil { // a session is better than a dial
			chosen = i
			break
		}
	}
	place := s.unused[chosen]
	s.unused = slices.Delete(s.unused, chosen, chosen+1)
	return place, nil
}

func (s *SMTPSender) putBack(place *slot) {
	s.mu.Lock()
	s.unused = append(s.unused, place)
	s.mu.Unlock()
	s.free <- struct{}{}
}

// Send implements [EmailSender]. If a reused connection gets a temporary error at MAIL, or turns out to be dead
// before the server accepted DATA, Send uses a new one, once. Only the second answer counts.
func (s *SMTPSender) Send(ctx context.Context, m Message, beforeCommit func() error) (string, error) {
	return s.send(ctx, nil, m, beforeCommit)
}

// send takes a free place, unless it is given one.
func (s *SMTPSender) send(ctx context.Context, place *slot, m Message, beforeCommit func() error) (id string, err error) {
	m.To = address.Trim(m.To) // an earlier release stored it as it was pasted
	if err := checkMessage(m); err != nil {
		return "", err
	}
	if s.closed.Load() {
		return "", notTried(errClosed)
	}
	toDot, cancel := context.WithTimeout(ctx, s.cfg.SendTimeout)
	defer cancel()
	connect := s.reconnect
	if place == nil {
		place, err = s.takeSlot(toDot)
		if err != nil {
			return "", err
		}
		defer s.putBack(place)
		connect = s.connect
	}
	if c := reuse(place); c != nil {
		isFresh := !c.used && !c.stale
		id, err = sendOver(ctx, toDot, c, m, beforeCommit)
		if isFresh || !s.failedForItsAge(c, err) {
			s.keep(place, c)
			return id, err
		}
		c.discard()
		defer func() { s.noteRepeat(err) }()
	}
	c, err := connect(toDot, place)
	if err != nil {
		return "", err
	}
	id, err = sendOver(ctx, toDot, c, m, beforeCommit)
	s.keep(place, c)
	return id, err
}

// sendOver sends over one session. toDot ends it before the final dot, ctx after it.
func sendOver(ctx, toDot context.Context, c *session, m Message, beforeCommit func() error) (string, error) {
	// An earlier release stored Unicode in To. Where that can be sent, it keeps the envelope of its earlier attempts.
	if to := address.Punycode(m.To); to != m.To {
		if utf8, _ := c.client.Extension("SMTPUTF8"); !utf8 || !bytes.Contains(m.Bytes, []byte("<"+m.To+">\r\n")) {
			m.To = to
		}
	}
	c.used = true
	return c.send(ctx, toDot, m, beforeCommit)
}

// connect opens a session that is ready for MAIL.
// If the server rejects a token, it is renewed and tried once more.
func (s *SMTPSender) connect(ctx context.Context, place *slot) (*session, error) {
	if s.tokens == nil {
		return s.dial(ctx, place, "")
	}
	token, err := s.tokens.get(ctx, "")
	if err != nil {
		return nil, err
	}
	c, err := s.dial(ctx, place, token)
	if f, _ := FailureOf(err); f.Stage != StageAuth || f.Code/100 != 5 {
		return c, err
	}
	fresh, renewal := s.tokens.get(ctx, token)
	if renewal != nil || fresh == token {
		return nil, cmp.Or(renewal, err)
	}
	return s.dial(ctx, place, fresh)
}

func (s *SMTPSender) dial(ctx context.Context, place *slot, token string) (*session, error) {
	sock, err := s.dialContext(ctx, "tcp", s.cfg.Addr)
	if err != nil {
		return nil, refusal(Failure{Stage: StageConnect, Err: err})
	}
	c := &session{cfg: &s.cfg, name: place.name, token: token, sock: sock, pipeline: &place.pipeline, ended: place.ended}
	if err := c.greet(ctx); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, c.closeHard)()
	if err := c.login(ctx); err != nil {
		c.closeHard()
		return nil, err
	}
	c.expiry = time.AfterFunc(s.cfg.IdleLimit, func() {
		if !place.idle.CompareAndSwap(c, nil) { // it is in use or closed
			return
		}
		if c.resume() {
			c.quit()
		}
		c.endedIdle()
	})
	return c, nil
}

// Close implements [EmailSender].
func (s *SMTPSender) Close() error {
	s.closed.Store(true)
	s.CloseIdle()
	return nil
}

// CloseIdle ends the connections that carry no email now, and waits for that. The
// sender stays usable.
func (s *SMTPSender) CloseIdle() {
	var quits sync.WaitGroup
	for _, place := range s.slots {
		quits.Go(place.quit)
	}
	quits.Wait()
}

// quit ends the idle session of a place, if it has one.
func (p *slot) quit() {
	if c := p.idle.Swap(nil); c != nil && c.resume() {
		c.quit()
	}
}

// checkMessage rejects an email that no server could accept.
func checkMessage(m Message) error {
	if _, err := ParseAddrSpec(m.From); err != nil {
		return &PermanentError{Failure{Stage: StageMail, Err: fmt.Errorf("sender: %w", err)}}
	}
	if _, err := ParseAddress(m.To); err != nil {
		return &PermanentError{Failure{Stage: StageRcpt, Err: fmt.Errorf("recipient: %w", err)}}
	}
	err := CheckLines(m.Bytes)
	if err == nil && m.Bytes[0] == '{' { // only a JSON request begins with {
		err = errors.New("the stored email is a request of an HTTP API: it was rendered for another transport")
	}
	if err != nil {
		return &PermanentError{Failure{Stage: StageBody, Err: err}}
	}
	return nil
}
