package provider

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/textproto"
	"os"
	"regexp"
	"strings"
	"time"

	"mailproof/system/platform/plaintext"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"
)

// quitTimeout is short because each email of the session has had its reply.
const quitTimeout = time.Second

// session is one SMTP connection.
type session struct {
	cfg    *SMTPConfig
	name   string   // in EHLO
	token  string   // for XOAUTH2
	sock   net.Conn // TCP, below TLS
	conn   *conn
	client *smtp.Client
	expiry *time.Timer // ends the session when it was idle for too long

	pipeline *pipeline // of its slot

	reset  bool // the last email was rejected: RSET comes before the next
	broken bool // the connection is gone, or its state is not known
	dead   bool // it broke before DATA was accepted, and not by a timeout

	used     bool // for an email
	accepted bool // the server accepted the last email

	refusingSince time.Time // its first refusal after the last accepted email; zero: there is none
	refusedEmail  bool      // its last refusal was about the email, and not about the rate or the server

	idleSince time.Time
	quiet     <-chan bool // when the watch of the idle session has ended: whether the server kept silent and connected
	stale     bool        // it has been idle for long enough that a firewall may have forgotten it
	forgotten bool        // it was stale, and did not answer in time

	ended func() // see [SMTPSender.Connect]; may be nil
}

// greet reads the greeting and sends EHLO. If that fails, it closes the connection.
func (c *session) greet(ctx context.Context) error {
	stop := context.AfterFunc(ctx, c.closeHard)
	over := c.sock
	if c.cfg.TLS {
		over = tls.Client(c.sock, c.cfg.tls()) // shakes hands when the greeting is read
	}
	err := c.hello(newConn(over, ""))
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		c.closeHard()
		return refusal(failure(ctx, StageEHLO, err))
	}
	return nil
}

// login runs a greeted session up to where MAIL may follow. A rejection until then is about the
// client, not about an email.
func (c *session) login(ctx context.Context) error {
	if c.cfg.StartTLS {
		if err := c.startTLS(ctx); err != nil {
			return refusal(failure(ctx, StageSTARTTLS, err))
		}
	}
	if c.cfg.Username != "" {
		if err := c.auth(); err != nil {
			return refusal(failure(ctx, StageAuth, err))
		}
	}
	return nil
}

func (c *session) hello(over *conn) error {
	c.conn, c.client = over, smtp.NewClient(over)
	c.client.CommandTimeout = c.cfg.CommandTimeout
	c.client.SubmissionTimeout = c.cfg.DotTimeout
	return c.client.Hello(c.name)
}

// errNotOffered: the server lacks what the configuration asks for.
var errNotOffered = errors.New("the server does not offer what is configured")

// startTLS begins TLS below conn. If go-smtp did it, conn would see encrypted
// replies.
func (c *session) startTLS(ctx context.Context) error {
	if ok, _ := c.client.Extension("STARTTLS"); !ok {
		return fmt.Errorf("%w: STARTTLS", errNotOffered)
	}
	if err := c.command("STARTTLS", 220); err != nil {
		return err
	}
	over := tls.Client(c.sock, c.cfg.tls())
	if err := over.HandshakeContext(ctx); err != nil {
		return err
	}
	return c.hello(newConn(over, "220 \r\n")) // go-smtp waits for a greeting, but none follows STARTTLS
}

// command sends a command after which go-smtp would do more than is wanted.
func (c *session) command(name string, want int) error {
	if err := c.sock.SetDeadline(time.Now().Add(c.client.CommandTimeout)); err != nil {
		return err
	}
	text := textproto.NewConn(c.conn)
	if err := text.PrintfLine("%s", name); err != nil {
		return err
	}
	code, message, err := text.ReadResponse(0)
	if err == nil && code != want {
		err = &smtp.SMTPError{Code: code, Message: message}
	}
	return err
}

func (c *session) auth() error {
	switch {
	case c.token != "":
		return c.authWithToken()
	case c.client.SupportsAuth(sasl.Plain):
		return c.client.Auth(sasl.NewPlainClient("", c.cfg.Username, c.cfg.Password))
	case c.client.SupportsAuth(sasl.Login):
		return c.client.Auth(&loginClient{c.cfg.Username, c.cfg.Password})
	default:
		return fmt.Errorf("%w: AUTH PLAIN or LOGIN", errNotOffered)
	}
}

func (c *session) authWithToken() error {
	if !c.client.SupportsAuth("XOAUTH2") {
		return fmt.Errorf("%w: AUTH XOAUTH2", errNotOffered)
	}
	login := "user=" + c.cfg.Username + "\x01auth=Bearer " + c.token + "\x01\x01"
	err := c.client.Auth(xoauth2(login))
	if reply, ok := errors.AsType[*smtp.SMTPError](err); ok {
		// A server may quote the command, or a part of it.
		sent := base64.StdEncoding.EncodeToString([]byte(login))
		reply.Message = longWord.ReplaceAllStringFunc(strings.ReplaceAll(reply.Message, c.token, "***"), func(word string) string {
			if strings.Contains(sent, word) || strings.Contains(c.token, word) {
				return "***"
			}
			return word
		})
	}
	return err
}

var longWord = regexp.MustCompile(`[\w+/.~-]{16,}`)

// loginClient answers the two questions of AUTH LOGIN, whatever their words. That
// of go-sasl sends the user name before it is asked, which some servers reject,
// and accepts no other question than "Password:".
type loginClient []string

func (l *loginClient) Start() (mechanism string, initial []byte, err error) {
	return sasl.Login, nil, nil
}

func (l *loginClient) Next([]byte) ([]byte, error) {
	if len(*l) == 0 {
		return nil, sasl.ErrUnexpectedServerChallenge
	}
	answer := (*l)[0]
	*l = (*l)[1:]
	return []byte(answer), nil
}

// send is one mail transaction. Before the dot is written, the server cannot have
// accepted the email.
func (c *session) send(ctx, toDot context.Context, m Message, beforeCommit func() error) (string, error) {
	before := dotStuff(m.Bytes)
	var withDot []byte
	if c.pipelines() && len(before) <= smallBody {
		before, withDot = nil, before
	}
	data, err := c.upToDot(toDot, m, before, beforeCommit)
	if err != nil {
		return "", err
	}
	defer c.endWith(ctx)()
	id, err := c.dot(ctx, m, withDot, data)
	if err == nil {
		c.refusingSince = time.Time{}
	}
	return id, err
}

// endWith closes the connection when ctx ends, until release is called.
func (c *session) endWith(ctx context.Context) (release func()) {
	stop := context.AfterFunc(ctx, c.closeHard)
	return func() { c.broken = !stop() || c.broken }
}

func (c *session) upToDot(ctx context.Context, m Message, body []byte, beforeCommit func() error) (*smtp.DataCommand, error) {
	release := c.endWith(ctx)
	data, err := c.begin(ctx, m)
	if err != nil {
		release()
		return nil, err
	}
	err = c.body(ctx, body, beforeCommit)
	release()
	if err == nil && c.broken {
		err = fmt.Errorf("send ended: %w", ctx.Err())
	}
	if err != nil {
		c.broken = true // go-smtp would send the dot before its next command
		return nil, &TransientError{Failure{Stage: StageBody, Err: err}}
	}
	return data, nil
}

// begin names sender and recipient and waits for the 354 of DATA.
func (c *session) begin(ctx context.Context, m Message) (data *smtp.DataCommand, err error) {
	timeout := c.cfg.CommandTimeout
	c.client.CommandTimeout = timeout
	mayBeForgotten := c.stale && timeout > staleTimeout
	if mayBeForgotten {
		c.client.CommandTimeout = staleTimeout
	}
	if c.reset {
		// go-smtp's Reset says EHLO again. Some servers reject that or forget the login.
		if err := c.command("RSET", 250); err != nil {
			c.broken, c.dead = true, !isTimeout(err)
			c.forgotten = mayBeForgotten && errors.Is(err, os.ErrDeadlineExceeded)
			return nil, refusal(Failure{Stage: StageMail, Err: fmt.Errorf("RSET: %w", err)})
		}
		c.reset = false
	}
	utf8 := !plaintext.IsASCII([]byte(m.From + m.To))
	if ok, _ := c.client.Extension("SMTPUTF8"); utf8 && !ok {
		return nil, &PermanentError{Failure{Stage: StageMail, Err: fmt.Errorf("%w: it needs SMTPUTF8, which the server does not offer", ErrAddress)}}
	}
	if hasBegun := len(c.conn.early) > 0; c.pipelines() && c.accepted && !hasBegun {
		c.conn.ahead = []byte(recipientAndData(m.To))
	}
	c.accepted = false
	stage := StageMail
	err = c.client.Mail(m.From, &smtp.MailOptions{Size: int64(len(m.Bytes)), UTF8: utf8})
	c.forgotten = mayBeForgotten && errors.Is(err, os.ErrDeadlineExceeded)
	c.client.CommandTimeout = timeout
	if err == nil {
		stage = StageRcpt
		err = c.client.Rcpt(m.To, nil)
	}
	if err == nil {
		stage = StageData
		data, err = c.client.Data()
	}
	if err == nil {
		return data, nil
	}
	f := failure(ctx, stage, err)
	r := rowOf(f, m.From, m.To)
	err = c.refuse(f, r)
	// A limit of the account holds for a new connection too.
	c.dead = r.reconnect || c.broken && !isTimeout(f.Err) && (r.about == AboutEmail || f.Code == 503)
	c.dead = c.dead || c.token != "" && (f.Code == 530 || f.Code == 535) // the token has expired
	c.broken = c.broken || !c.skipReplies(stage, m)
	return nil, err
}

// skipReplies reads the replies to the commands that were sent together with a rejected one. It
// reports whether the session can go on: after a 354 it cannot, because only a dot would end that.
func (c *session) skipReplies(rejected Stage, m Message) bool {
	if len(c.conn.early) == 0 {
		return true
	}
	refused := func(err error) bool {
		reply, ok := errors.AsType[*smtp.SMTPError](err)
		return ok && reply.Code >= 400 && reply.Code != 421
	}
	if rejected == StageMail && !refused(c.client.Rcpt(m.To, nil)) {
		return false
	}
	_, err := c.client.Data()
	return refused(err)
}

// body writes what does not leave together with the dot, then asks whether the email may still be sent. It does not write
// through go-smtp, which would keep up to 4 KB back.
func (c *session) body(ctx context.Context, stuffed []byte, beforeCommit func() error) error {
	if stuffed != nil {
		if _, err := c.conn.Write(stuffed); err != nil {
			return failure(ctx, StageBody, err).Err
		}
	}
	if beforeCommit != nil {
		if err := beforeCommit(); err != nil {
			return err
		}
	}
	return stillTime(ctx)
}

// dotStuff doubles each dot at the start of a line (RFC 5321 4.5.2). It omits the
// last line end, which go-smtp writes together with the dot.
func dotStuff(mail []byte) []byte {
	out := bytes.TrimSuffix(mail, []byte("\r\n"))
	if bytes.Contains(out, []byte("\r\n.")) { // ReplaceAll always copies
		out = bytes.ReplaceAll(out, []byte("\r\n."), []byte("\r\n.."))
	}
	if bytes.HasPrefix(out, []byte{'.'}) {
		out = append([]byte{'.'}, out...)
	}
	return out
}

// dot completes the email. From here on only a whole reply says what became of it
// (RFC 5321 4.2.5, RFC 1047).
func (c *session) dot(ctx context.Context, m Message, rest []byte, data *smtp.DataCommand) (string, error) {
	// go-smtp limits the wait for the reply, and not the write before it.
	_ = c.sock.SetDeadline(time.Now().Add(c.cfg.DotTimeout))
	var reply *smtp.DataResponse
	var err error
	if c.pipelines() {
		err = c.writeEnd(rest)
	}
	if err == nil {
		reply, err = data.CloseWithResponse()
	}
	if c.accepted = err == nil; c.accepted {
		return providerID(reply.StatusText), nil
	}
	f := failure(ctx, StageDot, err)
	if c.conn.unsent { // the server cannot have the dot
		return "", c.refuse(f, rowOf(f, m.From, m.To))
	}
	switch f.Code / 100 {
	case 2: // not 250, but the first digit decides (RFC 5321 4.3.2)
		return providerID(f.Err.Error()), nil
	case 4, 5:
		return "", c.refuse(f, rowOf(f, m.From, m.To))
	default:
		c.broken = true
		return "", &AmbiguousError{f}
	}
}

// refuse returns the outcome of an email that the server did not accept, and
// notes whether the session can go on. It needs RSET also after the reply to the
// dot: some servers reject an email early and take its rest for commands, and
// their replies must not count for the next email.
func (c *session) refuse(f Failure, r row) error {
	c.reset = true
	c.refusedEmail = r.about == AboutEmail && f.Stage != StageMail
	if c.refusingSince.IsZero() {
		c.refusingSince = time.Now()
	}
	// The reply is no rejection, the server is closing (421, RFC 5321 3.8), or it is in another state (503).
	if f.Code < 400 || f.Code == 421 || f.Code == 503 {
		c.broken = true
	}
	// The server wants fewer connections, or a new login may help: a token can expire in a session.
	if r.reconnect || r.limit == LimitConnections || r.about == AboutAccount {
		c.broken = true
	}
	return r.refusal(f)
}

// closeHard discards the bytes that the server has not received yet, so that a final dot cannot arrive later.
func (c *session) closeHard() {
	if sock, ok := c.sock.(*net.TCPConn); ok {
		_ = sock.SetLinger(0)
	}
	c.close()
}

func (c *session) close() { _ = c.sock.Close() }

// discard ends a session that must carry no further email.
func (c *session) discard() {
	if c.broken {
		c.closeHard()
		return
	}
	c.quit()
}

// quit ends an idle session. Its errors do not matter: each email has had its
// reply.
func (c *session) quit() {
	c.client.CommandTimeout = quitTimeout
	_ = c.client.Quit()
	c.close()
}
