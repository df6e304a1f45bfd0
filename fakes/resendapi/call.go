package resendapi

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

// call is one request on its way through the stages.
type call struct {
	s      *Server
	w      http.ResponseWriter
	r      *http.Request // nil at stage connect
	conn   *conn
	number int // of its connection
	client string

	key        string // Idempotency-Key; "" for none
	sent       digest // of the body, if there is a key
	batch      bool
	mails      []*mail
	rows       []*ledger.Row // one for each recipient; the first exists from the start
	sender     string
	recipients []string
	named      string // the key as the ledger has it
	subject    string // what attempts are counted by
	nth        int

	inFlight    string   // the key that this request holds; "" for none
	expireLater bool     // the key expires as soon as it has its reply
	mods        []Action // changes of the reply
	breach      bool
	over        bool // answered, or the connection is closed
}

// answer is what is written in reply.
type answer struct {
	status int
	body   []byte
	html   bool
	retry  time.Duration // Retry-After; 0 for none
	to     digest        // the body that it answered, if a key keeps it
}

func refusal(e *APIError) answer { return answer{status: e.Status, body: e.body()} }

// outcome says how a request goes on after the rules of a stage.
type outcome struct {
	answer *answer // instead of the regular one
	status int     // of the regular one; 0 for its own
	gone   bool    // the connection is closed
	left   bool    // the client went while it was held, and the rule says discard
}

// at asks the rules of a stage and does what can be done at once. What changes
// the reply is kept for it.
func (c *call) at(stage Stage) outcome {
	if c.s.engine.QuietFor(c.recipients...) {
		return outcome{}
	}
	return c.inject(stage, c.s.engine.Decide(c.event(stage)))
}

func (c *call) event(stage Stage) script.Event {
	ev := script.Event{
		Stage: stage, Connection: c.conn.id, Message: c.number, Client: c.client,
		Sender: c.sender, Recipients: c.recipients, Key: c.named, Subject: c.subject, Nth: c.nth,
	}
	if ev.Subject == "" {
		ev.Subject, ev.Nth = "connection "+strconv.FormatInt(c.conn.id, 10), 1
	}
	if c.r != nil {
		ev.Header = c.header
	}
	return ev
}

// header finds a header of the request, or of the emails in it.
func (c *call) header(name string) []string {
	switch strings.ToLower(name) {
	case ":path":
		return []string{c.r.URL.Path}
	case ":method":
		return []string{c.r.Method}
	}
	out := c.r.Header.Values(name)
	for _, m := range c.mails {
		out = append(out[:len(out):len(out)], m.header(name)...)
	}
	return out
}

func (c *call) inject(stage Stage, faults []script.Fault) outcome {
	var out outcome
	for _, st := range faults {
		c.note(st)
		a := st.Action
		switch a.Kind {
		case script.HoldUntilReleased:
			if out.left = c.hold(stage, st); c.over {
				return outcome{gone: true}
			}
		case script.Delay:
			if !c.wait(a.For.D()) {
				c.kill(false)
				return outcome{gone: true}
			}
		case script.Drop, script.Reset:
			c.kill(a.Kind == script.Reset)
			return outcome{gone: true}
		case script.Hang:
			c.hang(a.For.Or(c.s.opt.HangTimeout))
			return outcome{gone: true}
		case script.Reply:
			c.reply(a, &out)
		case script.Rate:
			x := refusal(must(429, "rate_limit_exceeded"))
			x.retry = a.For.D() // by then the window is empty
			out.answer = &x
			if stage == StageConnect {
				c.kill(false) // there is no request to answer yet
				return outcome{gone: true}
			}
		case ExpireKey:
			c.expireLater = stage == StageReserved // in flight it cannot expire
			c.expireKey()
		default:
			c.mods = append(c.mods, a)
		}
	}
	return out
}

// reply turns an action into an answer: an error of the table, the page of a
// proxy, or the regular body under another status.
func (c *call) reply(a Action, out *outcome) {
	x := answer{status: a.Code, retry: a.For.D()}
	switch {
	case a.Error != "":
		e, _ := errorNamed(a.Code, a.Error)
		if a.Text != "" {
			e = e.saying("%s", a.Text)
		}
		x.status, x.body = e.Status, e.body()
	case a.Code < 300 && a.Text == "":
		out.status = a.Code
		return
	case a.Code == http.StatusBadGateway || a.Code == http.StatusGatewayTimeout:
		text := http.StatusText(a.Code)
		x.html = true
		x.body = []byte("<html><head><title>" + strconv.Itoa(a.Code) + " " + text + "</title></head><body><h1>" + text + "</h1></body></html>\n")
	case a.Text != "" && a.Code < 300:
		x.body = []byte(a.Text)
	default:
		e := usual(a.Code)
		if a.Text != "" {
			e = e.saying("%s", a.Text)
		}
		x.body = e.body()
	}
	if x.status == http.StatusTooManyRequests {
		x.retry = max(time.Second, x.retry)
	}
	out.answer = &x
}

// note writes a fault into the rows of the request, or into its connection.
func (c *call) note(st script.Fault) {
	if len(c.rows) == 0 {
		c.conn.note(st)
		return
	}
	for _, r := range c.rows {
		r.Update(func(a *Attempt) {
			a.Fault = joined(a.Fault, st.Action.Name())
			a.Rules = append(a.Rules[:len(a.Rules):len(a.Rules)], st.Rule)
		})
	}
}

func (c *call) update(f func(*Attempt)) {
	for _, r := range c.rows {
		r.Update(f)
	}
}

// hold waits for release. It reports whether the client is gone and the email
// is to be discarded.
func (c *call) hold(stage Stage, st script.Fault) (discard bool) {
	h := Hold{
		Rule: st.Rule, Stage: stage, Session: c.conn.id, Client: c.client, Peer: c.conn.RemoteAddr().String(),
		Key: c.named, Since: c.s.Now(),
	}
	if len(c.recipients) > 0 {
		h.Recipient = c.recipients[0]
	}
	if len(c.rows) > 0 {
		h.Attempt = c.rows[0].ID()
	}
	h, err := c.s.holds.Wait(h, st.Action.For.Or(c.s.opt.HoldTimeout), c.watch)
	if errors.Is(err, script.ErrClosed) {
		c.kill(false)
		return false
	}
	if !h.PeerGone && !c.peerGone() {
		return false
	}
	c.update(func(a *Attempt) { a.PeerGone = true })
	return st.Action.OnRelease == script.DiscardOnRelease
}

// watch returns true once the client is gone. net/http knows it when it has
// read the whole body.
func (c *call) watch(ctx context.Context) bool {
	if c.r == nil {
		<-ctx.Done()
		return false
	}
	select {
	case <-c.r.Context().Done():
		return true
	case <-ctx.Done():
		return false
	}
}

func (c *call) peerGone() bool { return c.r != nil && c.r.Context().Err() != nil }

// wait waits d, or until the server closes (false).
func (c *call) wait(d time.Duration) bool {
	_, err := c.s.pauses.Wait(Hold{}, d, nil)
	return !errors.Is(err, script.ErrClosed)
}

// hang reads and ignores until the client leaves or the bound is over, then
// closes.
func (c *call) hang(bound time.Duration) {
	timer := time.NewTimer(bound)
	defer timer.Stop()
	var left <-chan struct{}
	if c.r != nil {
		_, _ = io.Copy(io.Discard, c.r.Body) // the body's deadline bounds it
		left = c.r.Context().Done()
	}
	select {
	case <-left:
		c.update(func(a *Attempt) { a.PeerGone = true })
	case <-timer.C:
	case <-c.s.done:
	}
	c.kill(false)
}

// kill closes the request's connection. It finishes the rows first, so a client that sees the close
// finds them finished.
func (c *call) kill(reset bool) {
	c.over = true
	c.free()
	gone := c.peerGone()
	c.finish(func(a *Attempt) {
		a.PeerGone = a.PeerGone || gone
		a.Breach = a.Breach || c.breach
	})
	if h, ok := c.w.(http.Hijacker); ok {
		if _, _, err := h.Hijack(); err != nil {
			_ = c.conn.Close()
			return
		}
	}
	c.conn.kill(reset)
}

func (c *call) finish(f func(*Attempt)) {
	now := c.s.Now()
	for _, r := range c.rows {
		r.Finish(now, f)
	}
}

// stop ends a request for what a stage said; false when it goes on.
func (c *call) stop(out outcome) bool {
	switch {
	case out.gone:
	case out.answer != nil:
		c.answer(*out.answer)
	case out.left:
		c.kill(false)
	default:
		return false
	}
	return true
}

// answer writes the request's reply, as the rules changed it, and ends its rows.
func (c *call) answer(x answer) {
	c.over = true
	c.free()
	c.changeBody(&x)
	x.retry = (x.retry + time.Second - 1).Truncate(time.Second) // the header has whole seconds
	_, torn := c.mod(script.Cut, script.Garbage)
	c.report(c.rows, x, !torn)
	for _, m := range c.mails {
		if m.refused != nil && x.status < 300 { // a permissive batch answers 200 all the same
			c.report(m.rows, refusal(m.refused), !torn)
		}
	}
	written := c.write(x) && !torn
	// ReplyWritten was set before the write, so that a client that reads the reply finds it in the
	// ledger. Correct it if the write failed.
	c.update(func(a *Attempt) {
		a.ReplyWritten = written
		if written {
			a.Stage = string(StageReplied)
		}
	})
	if len(c.rows) > 0 && c.at(StageReplied).gone {
		return
	}
	c.finish(nil)
}

// report writes a reply into rows.
func (c *call) report(rows []*ledger.Row, x answer, whole bool) {
	line, gone := strconv.Itoa(x.status)+" "+string(x.body[:min(len(x.body), 200)]), c.peerGone()
	for _, r := range rows {
		r.Update(func(a *Attempt) {
			a.Reply, a.Code, a.RetryAfter = line, x.status, int64(x.retry)
			a.ReplyWritten = whole
			a.PeerGone = a.PeerGone || gone
			a.Breach = c.breach || broken(*a)
		})
	}
}

// broken reports whether the answer breaks what it promises: a success of which
// nothing was kept, or a plain refusal of something that was. 500, 502 and 504
// promise nothing (RFC 9110 15.6).
func broken(a Attempt) bool {
	kept := a.Stored || a.Deduplicated
	switch {
	case a.Code < 300:
		return !kept
	case a.Code == 500, a.Code == 502, a.Code == 504:
		return false
	}
	return kept
}

func (c *call) changeBody(x *answer) {
	for _, a := range c.mods {
		switch a.Kind {
		case Empty:
			x.body = nil
		case NoID:
			x.body = []byte("{}")
		case Truncate:
			x.body = x.body[:len(x.body)/2]
		}
	}
}

func (c *call) mod(kinds ...script.Kind) (Action, bool) {
	i := slices.IndexFunc(c.mods, func(a Action) bool { return slices.Contains(kinds, a.Kind) })
	if i < 0 {
		return Action{}, false
	}
	return c.mods[i], true
}

// write hands the reply to the socket and reports whether the kernel took all
// of it.
func (c *call) write(x answer) bool {
	h := c.w.Header()
	h.Set("Content-Type", "application/json; charset=utf-8")
	if x.html {
		h.Set("Content-Type", "text/html")
	}
	h.Set("Content-Length", strconv.Itoa(len(x.body)))
	if x.retry > 0 {
		h.Set("Retry-After", strconv.Itoa(int(x.retry/time.Second)))
	}
	c.s.describeRate(h)
	if a, ok := c.mod(script.Drip, script.Cut, script.Garbage, SlowHeaders); ok {
		return c.writeRaw(a, x)
	}
	c.w.WriteHeader(x.status)
	if _, err := c.w.Write(x.body); err != nil {
		return false
	}
	return http.NewResponseController(c.w).Flush() == nil
}

// writeRaw writes an answer by hand, in the way that a rule asks for, and
// closes the connection.
func (c *call) writeRaw(a Action, x answer) bool {
	h, ok := c.w.(http.Hijacker)
	if !ok {
		return false
	}
	if _, _, err := h.Hijack(); err != nil {
		return false
	}
	defer func() { _ = c.conn.Close() }()
	_ = c.conn.SetReadDeadline(time.Time{})
	raw := c.raw(x)
	switch a.Kind {
	case script.Garbage:
		_, _ = io.WriteString(c.conn, "\x16\x03\x01 no HTTP \x00\xff\r\n\r\n")
		return false
	case script.Cut:
		n := int64(len(raw) - (len(x.body)+1)/2)
		if a.Bytes > 0 {
			n = min(a.Bytes, int64(len(raw)))
		}
		_, _ = c.conn.Write(raw[:n])
		return false
	case SlowHeaders:
		if !c.drip(raw[:len(raw)-len(x.body)], a.For.Or(100*time.Millisecond)) {
			return false
		}
		_, err := c.conn.Write(x.body)
		return err == nil
	}
	return c.drip(raw, a.For.Or(100*time.Millisecond))
}

func (c *call) drip(b []byte, step time.Duration) bool {
	for i := range b {
		if i > 0 && !c.wait(step) {
			return false
		}
		if _, err := c.conn.Write(b[i : i+1]); err != nil {
			return false
		}
	}
	return true
}

// raw is the reply as it goes over the wire.
func (c *call) raw(x answer) []byte {
	var b bytes.Buffer
	b.WriteString("HTTP/1.1 " + strconv.Itoa(x.status) + " " + http.StatusText(x.status) + "\r\n")
	h := c.w.Header().Clone()
	h.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	h.Set("Connection", "close")
	_ = h.Write(&b) // a buffer takes everything
	b.WriteString("\r\n")
	b.Write(x.body)
	return b.Bytes()
}

// errClosedByFault ends a body in which a rule closed the connection.
var errClosedByFault = errors.New("closed inside the body")

// readBody reads the whole body within its bounds; the rules of stage body
// apply inside it.
func (c *call) readBody() ([]byte, error) {
	if c.r.ContentLength > c.s.opt.MaxBody {
		return nil, &http.MaxBytesError{Limit: c.s.opt.MaxBody}
	}
	in := http.MaxBytesReader(c.w, c.r.Body, c.s.opt.MaxBody)
	begin, err := c.injectInBody(in)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.MultiReader(bytes.NewReader(begin), in))
}

// injectInBody reads as much of the body as its rules ask for, and applies them.
func (c *call) injectInBody(in io.Reader) ([]byte, error) {
	if c.s.engine.Quiet() {
		return nil, nil
	}
	faults := c.s.engine.Decide(c.event(StageBody))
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
