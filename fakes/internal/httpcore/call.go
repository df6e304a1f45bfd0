package httpcore

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
)

// Call is one request on its way through the stages.
type Call struct {
	W      http.ResponseWriter
	R      *http.Request // nil at stage connect
	Client string
	// Provider gives the replies their form. Set it before any rule is asked.
	Provider Provider
	// Transport is the name of the provider.
	Transport string

	Rows []*ledger.Row // one for each recipient; the first exists from the start
	// What the rules match. Key is the key as the ledger has it; attempts are counted by Subject.
	Sender, Key, Subject string
	Recipients           []string
	Nth                  int
	// Breach says that the server has broken a promise to this request.
	Breach bool
	// Test says that the request asks for nothing to be sent.
	Test bool

	s       *Server
	conn    *conn
	number  int             // of its connection
	named   bool            // the first row has a recipient
	refused []refusedRows   // inside a reply that is a success all the same
	mods    []script.Action // changes of the reply
	over    bool            // answered, or the connection is closed
}

// Provider is what one API adds to a request.
type Provider interface {
	// Refusal is the error that a rule asks for by its Code or its Error, with its Text if it has one.
	// Retry is how long the client should wait; the provider may keep that to itself.
	Refusal(a script.Action, retry time.Duration) Answer
	// MailHeader finds a header of the emails in the request.
	MailHeader(name string) []string
	// Act carries out an action that only this provider knows, and reports whether it is one.
	Act(stage script.Stage, a script.Action) bool
	// Ending is called before the client can know that the request is over. It may add headers to the reply.
	Ending()
}

// Answer is what is written in reply.
type Answer struct {
	Status int
	// Means is the status for the ledger, where the provider's own would mislead: SES throttles with 400.
	Means  int
	Body   []byte
	Type   string      // of the body; "" for JSON
	Header http.Header // beside the usual ones
	// Retry is how long the answer asks the client to wait; 0 if it does not. It is written as Retry-After,
	// unless Header says it in the provider's own way.
	Retry time.Duration
}

type refusedRows struct {
	rows []*ledger.Row
	with Answer
}

// Outcome says how a request goes on after the rules of a stage.
type Outcome struct {
	Status int // of the regular answer; 0 for its own

	answer *Answer // instead of the regular one
	gone   bool    // the connection is closed
	left   bool    // the client went while it was held, and the rule says discard
}

// At asks the rules of a stage and does what can be done at once. What changes
// the reply is kept for it.
func (c *Call) At(stage script.Stage) Outcome {
	if c.s.Engine.QuietFor(c.Recipients...) {
		return Outcome{}
	}
	return c.inject(stage, c.s.Engine.Decide(c.Event(stage)))
}

// Event describes the request to the rules.
func (c *Call) Event(stage script.Stage) script.Event {
	ev := script.Event{
		Stage: stage, Transport: c.Transport, Connection: c.conn.id, Message: c.number, Client: c.Client,
		Sender: c.Sender, Recipients: c.Recipients, Key: c.Key, Subject: c.Subject, Nth: c.Nth,
	}
	if ev.Subject == "" {
		ev.Subject, ev.Nth = "connection "+strconv.FormatInt(c.conn.id, 10), 1
	}
	if c.R != nil {
		ev.Header = c.header
	}
	return ev
}

// header finds a header of the request, or of the emails in it.
func (c *Call) header(name string) []string {
	switch strings.ToLower(name) {
	case ":path":
		return []string{c.R.URL.Path}
	case ":method":
		return []string{c.R.Method}
	}
	return slices.Concat(c.R.Header.Values(name), c.Provider.MailHeader(name))
}

func (c *Call) inject(stage script.Stage, faults []script.Fault) Outcome {
	var out Outcome
	for _, st := range faults {
		c.Note(st)
		a := st.Action
		switch a.Kind {
		case script.HoldUntilReleased:
			if out.left = c.hold(stage, st); c.over {
				return Outcome{gone: true}
			}
		case script.Delay:
			if !c.wait(a.For.D()) {
				c.Kill(false)
				return Outcome{gone: true}
			}
		case script.Drop, script.Reset:
			c.Kill(a.Kind == script.Reset)
			return Outcome{gone: true}
		case script.Hang:
			c.hang(a.For.Or(c.s.opt.HangTimeout))
			return Outcome{gone: true}
		case script.Reply:
			c.reply(a, &out)
		case script.Rate:
			if stage == StageConnect {
				c.Kill(false) // there is no request to answer yet
				return Outcome{gone: true}
			}
			// After For the window is empty.
			x := c.Provider.Refusal(script.Action{Code: http.StatusTooManyRequests}, a.For.D())
			out.answer = &x
		default:
			if !c.Provider.Act(stage, a) {
				c.mods = append(c.mods, a)
			}
		}
	}
	return out
}

// reply turns an action into an answer: an error of the table, the page of a
// proxy, or the regular body under another status.
func (c *Call) reply(a script.Action, out *Outcome) {
	x := Answer{Status: a.Code, Retry: a.For.D()}
	switch {
	case a.Error != "":
		x = c.Provider.Refusal(a, a.For.D())
	case a.Code < 300 && a.Text == "":
		out.Status = a.Code
		return
	case a.Code == http.StatusBadGateway || a.Code == http.StatusGatewayTimeout:
		text := http.StatusText(a.Code)
		x.Type = "text/html"
		x.Body = []byte("<html><head><title>" + strconv.Itoa(a.Code) + " " + text + "</title></head><body><h1>" + text + "</h1></body></html>\n")
	case a.Code < 300:
		x.Body = []byte(a.Text)
	default:
		x = c.Provider.Refusal(a, a.For.D())
	}
	out.answer = &x
}

func (c *Call) ending() {
	if c.Provider != nil {
		c.Provider.Ending()
	}
}

// Note writes a fault into the rows of the request, or into its connection.
func (c *Call) Note(st script.Fault) {
	if len(c.Rows) == 0 {
		c.conn.note(st)
		return
	}
	note(c.Rows, st)
}

// NoteRow is [Call.Note] for a fault that concerns only one recipient.
func NoteRow(row *ledger.Row, st script.Fault) { note([]*ledger.Row{row}, st) }

func note(rows []*ledger.Row, st script.Fault) {
	for _, r := range rows {
		r.Update(func(a *ledger.Attempt) {
			a.Fault = joined(a.Fault, st.Action.Name())
			a.Rules = append(a.Rules[:len(a.Rules):len(a.Rules)], st.Rule)
		})
	}
}

// Update changes all rows of the request.
func (c *Call) Update(f func(*ledger.Attempt)) {
	for _, r := range c.Rows {
		r.Update(f)
	}
}

// hold waits for release. It reports whether the client is gone and the email
// is to be discarded.
func (c *Call) hold(stage script.Stage, st script.Fault) (discard bool) {
	h := script.Hold{
		Rule: st.Rule, Stage: stage, Session: c.conn.id, Client: c.Client, Peer: c.conn.RemoteAddr().String(),
		Key: c.Key, Since: c.s.Fake.Now(),
	}
	if len(c.Recipients) > 0 {
		h.Recipient = c.Recipients[0]
	}
	if len(c.Rows) > 0 {
		h.Attempt = c.Rows[0].ID()
	}
	h, err := c.s.holds.Wait(h, st.Action.For.Or(c.s.opt.HoldTimeout), c.watch)
	if errors.Is(err, script.ErrClosed) {
		c.Kill(false)
		return false
	}
	if !h.PeerGone && !c.peerGone() {
		return false
	}
	c.Update(func(a *ledger.Attempt) { a.PeerGone = true })
	return st.Action.OnRelease == script.DiscardOnRelease
}

// watch returns true once the client is gone. net/http knows it when it has
// read the whole body.
func (c *Call) watch(ctx context.Context) bool {
	if c.R == nil {
		<-ctx.Done()
		return false
	}
	select {
	case <-c.R.Context().Done():
		return true
	case <-ctx.Done():
		return false
	}
}

func (c *Call) peerGone() bool { return c.R != nil && c.R.Context().Err() != nil }

// wait waits d, or until the server closes (false).
func (c *Call) wait(d time.Duration) bool {
	_, err := c.s.pauses.Wait(script.Hold{}, d, nil)
	return !errors.Is(err, script.ErrClosed)
}

// hang reads and ignores until the client leaves or the bound is over, then
// closes.
func (c *Call) hang(bound time.Duration) {
	timer := time.NewTimer(bound)
	defer timer.Stop()
	var left <-chan struct{}
	if c.R != nil {
		_, _ = io.Copy(io.Discard, c.R.Body) // the body's deadline bounds it
		left = c.R.Context().Done()
	}
	select {
	case <-left:
		c.Update(func(a *ledger.Attempt) { a.PeerGone = true })
	case <-timer.C:
	case <-c.s.done:
	}
	c.Kill(false)
}

// Kill closes the request's connection. It finishes the rows first, so a client that sees the close
// finds them finished.
func (c *Call) Kill(reset bool) {
	c.over = true
	c.ending()
	gone := c.peerGone()
	c.finish(func(a *ledger.Attempt) {
		a.PeerGone = a.PeerGone || gone
		a.Breach = a.Breach || c.Breach
	})
	if h, ok := c.W.(http.Hijacker); ok {
		if _, _, err := h.Hijack(); err != nil {
			_ = c.conn.Close()
			return
		}
	}
	c.conn.kill(reset)
}

func (c *Call) finish(f func(*ledger.Attempt)) {
	now := c.s.Fake.Now()
	for _, r := range c.Rows {
		r.Finish(now, f)
	}
}

// Stop ends a request for what a stage said; false when it goes on.
func (c *Call) Stop(out Outcome) bool {
	switch {
	case out.gone:
	case out.answer != nil:
		c.Answer(*out.answer)
	case out.left:
		c.Kill(false)
	default:
		return false
	}
	return true
}

// errClosedByFault ends a body in which a rule closed the connection.
var errClosedByFault = errors.New("closed inside the body")

// readBody reads the whole body of at most limit bytes; the rules of stage body apply inside it.
func (c *Call) readBody(limit int64) ([]byte, error) {
	if c.R.ContentLength > limit {
		return nil, &http.MaxBytesError{Limit: limit}
	}
	in := http.MaxBytesReader(c.W, c.R.Body, limit)
	begin, err := c.injectInBody(in)
	if err != nil {
		return nil, err
	}
	const maxReserved = 64 << 10 // a client may announce more than it sends
	body := bytes.NewBuffer(begin)
	if c.R.ContentLength < 0 || c.R.ContentLength > maxReserved {
		return io.ReadAll(io.MultiReader(body, in))
	}
	body.Grow(int(c.R.ContentLength) + bytes.MinRead)
	_, err = body.ReadFrom(in)
	return body.Bytes(), err
}

// injectInBody reads as much of the body as its rules ask for, and applies them.
func (c *Call) injectInBody(in io.Reader) ([]byte, error) {
	if c.s.Engine.Quiet() {
		return nil, nil
	}
	faults := c.s.Engine.Decide(c.Event(StageBody))
	var after int64
	for _, st := range faults {
		after = max(after, st.Action.Bytes)
	}
	begin, err := io.ReadAll(io.LimitReader(in, after))
	if err == nil && c.inject(StageBody, faults).gone {
		err = errClosedByFault
	}
	return begin, err
}

// Hint ends the message of a 404. It is "" unless a person has opened the address of the API.
func (c *Call) Hint() string {
	if c.R.Method != http.MethodGet || c.R.URL.Path != "/" {
		return ""
	}
	return " (This is a fake of mailproof. Its page, with the emails, is at /_control/)"
}
