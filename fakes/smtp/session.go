package smtp

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/emersion/go-sasl"
	gosmtp "github.com/emersion/go-smtp"

	"mailproof/fakes/decode"
	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
)

// session is what go-smtp calls for one connection.
type session struct {
	c    *conn
	tx   *tx    // guarded by c.mu
	user string // who has logged in
}

func (s *Server) newSession(gc *gosmtp.Conn) (gosmtp.Session, error) {
	c, ok := gc.Conn().(*conn)
	if !ok {
		return nil, errors.New("connection did not come through the listener")
	}
	sess := &session{c: c}
	c.mu.Lock()
	c.session = sess
	c.mu.Unlock()
	return sess, nil
}

// tx is one mail transaction, from MAIL on.
type tx struct {
	c       *conn
	sender  string
	from    int64
	rcpts   []string // accepted ones
	rows    []*row   // accepted ones; rows[0] may still be without a recipient
	nRcpt   int      // RCPT commands so far
	nested  bool     // another MAIL was refused
	nth     int
	subject string // what attempts are counted by

	dotAt     int64
	spool     *spool
	head      []byte // the kept beginning of the email
	size      int64  // of the whole email
	key       string
	messageID string
	title     string // subject header

	mu sync.Mutex // guards rows' list against the closing of the server
}

type row struct {
	*ledger.Row
	recipient string
}

// rowEnd is a row that the next answer ends.
type rowEnd struct {
	tx    *tx
	row   *row
	final bool // the answer to the dot
}

func (e *rowEnd) before(line string, whole, gone bool) {
	e.row.Update(func(a *Attempt) {
		a.Reply, a.Code = line, codeOf(line)
		a.ReplyWritten = whole
		a.PeerGone = a.PeerGone || gone
		a.Breach = e.final && broken(*a)
	})
}

// broken reports whether the final answer and what was done contradict each
// other (RFC 5321 4.2.5).
func broken(a Attempt) bool {
	kept := a.Stored || a.Deduplicated
	return (a.Code < 300) != kept
}

// after finishes the row. ReplyWritten was set before the write, so that a client that reads the
// reply finds it in the ledger; after corrects it if the write failed.
func (e *rowEnd) after(now int64, written bool) {
	e.row.Finish(now, func(a *Attempt) {
		a.ReplyWritten = written
		if written && e.final {
			a.Stage = string(StageReplied)
		}
	})
}

func codeOf(line string) int {
	if len(line) < 3 {
		return 0
	}
	n, err := strconv.Atoi(line[:3])
	if err != nil {
		return 0
	}
	return n
}

func (t *tx) list() []*row {
	t.mu.Lock()
	defer t.mu.Unlock()
	return append([]*row(nil), t.rows...)
}

func (t *tx) firstRow() int64 {
	rows := t.list()
	if len(rows) == 0 {
		return 0
	}
	return rows[0].ID()
}

func (t *tx) update(f func(*Attempt)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.rows {
		r.Update(f)
	}
}

func (t *tx) finish(now int64, f func(*Attempt)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.rows {
		r.Finish(now, f)
	}
}

// note writes a fault into the rows that it concerns.
func (t *tx) note(ev script.Event, st script.Fault) {
	aboutOne := ev.Stage == StageRcpt || ev.Stage == StageLifecycle
	for _, r := range t.list() {
		if aboutOne && r.recipient != ev.Recipients[0] {
			continue
		}
		r.Update(func(a *Attempt) {
			if a.Fault != "" {
				a.Fault += ","
			}
			a.Fault += st.Action.Name()
			a.Rules = append(a.Rules[:len(a.Rules):len(a.Rules)], st.Rule)
		})
	}
}

// newRow opens a row for a recipient, or gives the email's first row its name.
func (t *tx) newRow(recipient string) *row {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.rows) == 1 && t.rows[0].recipient == "" {
		r := t.rows[0]
		r.recipient = recipient
		r.Update(func(a *Attempt) { a.Recipient, a.Stage = recipient, string(StageRcpt) })
		return r
	}
	stage := StageRcpt
	if recipient == "" {
		stage = StageMail
	}
	r := &row{recipient: recipient, Row: t.c.srv.ledger.Begin(Attempt{
		Transport: "smtp", Session: t.c.id, Client: t.c.client, Peer: t.c.clientIP(), Sender: t.sender,
		Recipient: recipient, From: t.from, Stage: string(stage),
	})}
	t.rows = append(t.rows, r)
	return r
}

// drop takes a refused recipient's row out of the email.
func (t *tx) drop(r *row) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.rows = slices.DeleteFunc(t.rows, func(x *row) bool { return x == r })
}

// endRows lets the next answer end all rows of the email.
func (c *conn) endRows(t *tx) {
	c.srv.engine.EndEmail(c.id)
	rows := t.list()
	c.mu.Lock()
	for _, x := range rows {
		c.pending = append(c.pending, &rowEnd{tx: t, row: x})
	}
	c.mu.Unlock()
	t.mu.Lock()
	t.rows = nil
	t.mu.Unlock()
}

// again opens rows for an email whose DATA was refused and is tried again within
// the same transaction; false when it is not the first time that it is tried.
func (t *tx) again() (first bool) {
	if len(t.list()) > 0 {
		return true
	}
	t.from = t.c.srv.Now()
	for _, to := range t.rcpts {
		t.newRow(to)
	}
	return false
}

// Mail begins a transaction: from here on the ledger has a row.
func (s *session) Mail(from string, _ *gosmtp.MailOptions) error {
	if from == "" {
		from = s.c.sender
	}
	if badDomain(from, s.c.lenient()) {
		return badAddress.smtpError()
	}
	c := s.c
	if full := c.srv.ledger.Full(); full != "" {
		return reply{452, "4.3.1", full}.smtpError()
	}
	c.mails++
	t := &tx{c: c, sender: from, from: s.c.srv.Now()}
	t.newRow("")
	c.mu.Lock()
	s.tx = t
	c.mu.Unlock()
	if c.quietFor() {
		return nil
	}
	ev := c.event(StageMail)
	ev.Sender, ev.BeginsEmail = from, true
	ev.Nth = c.mails // so that each email of a connection has its own draw
	err := s.refuse(t, t.list(), c.at(ev))
	if err != nil {
		s.Reset()
	}
	return err
}

// refuse turns an outcome into go-smtp's error; the answer ends the rows.
func (s *session) refuse(t *tx, rows []*row, out outcome) error {
	switch {
	case out.gone:
		return &gosmtp.SMTPError{Code: 421, EnhancedCode: gosmtp.EnhancedCode{4, 3, 2}, Message: "closing"}
	case out.answer == nil:
		return nil
	}
	s.c.mu.Lock()
	for _, r := range rows {
		s.c.pending = append(s.c.pending, &rowEnd{tx: t, row: r})
	}
	s.c.mu.Unlock()
	for _, r := range rows {
		t.drop(r)
	}
	return out.answer.smtpError()
}

// Rcpt adds a recipient, or refuses it.
func (s *session) Rcpt(to string, _ *gosmtp.RcptOptions) error {
	if badDomain(to, false) {
		return badAddress.smtpError()
	}
	c := s.c
	t := c.tx()
	if full := c.srv.ledger.Full(); full != "" && t.nRcpt > 0 { // the first one has its row since MAIL
		return reply{452, "4.3.1", full}.smtpError()
	}
	t.nRcpt++
	if len(t.rcpts) > 0 {
		t.again() // a refused DATA has ended their rows
	}
	r := t.newRow(to)
	if err := c.srv.engine.CheckAddress(to); err != nil {
		return s.refuse(t, []*row{r}, outcome{answer: &reply{553, "5.1.3", err.Error()}})
	}
	nth := c.srv.engine.CountAttempt("rcpt:" + to)
	if t.nth == 0 {
		t.subject, t.nth = to, nth
	}
	if c.quietFor(to) {
		t.rcpts = append(t.rcpts, to)
		return nil
	}
	ev := c.event(StageRcpt)
	ev.Sender, ev.Recipients, ev.RecipientNo, ev.Subject, ev.Nth = t.sender, []string{to}, t.nRcpt, to, nth
	ev.ClientIP = c.clientIP()
	if err := s.refuse(t, []*row{r}, c.at(ev)); err != nil {
		return err
	}
	t.rcpts = append(t.rcpts, to)
	return nil
}

// Data reads an email up to its end and decides what becomes of it.
func (s *session) Data(r io.Reader) error {
	t := s.c.tx()
	if t == nil {
		return &gosmtp.SMTPError{Code: 503, EnhancedCode: gosmtp.EnhancedCode{5, 5, 1}, Message: "MAIL first"}
	}
	t.spool = s.c.srv.files.spool()
	defer t.spool.close()
	defer func() { s.c.srv.mails.arrived(t.head) }()
	if _, chunked := r.(*io.PipeReader); !chunked { // BDAT runs in another goroutine
		r = &dataBody{s.c, s.c.srv.opt.MaxMessageBytes}
	}
	hash, size, err := s.body(t, r)
	if err != nil {
		return s.bodyFailed(t, err)
	}
	if onBody := s.c.srv.opt.OnBody; onBody != nil && int64(len(t.head)) == size {
		onBody(hash, t.head)
	}
	now := s.c.srv.Now()
	t.dotAt, t.size = now, size
	s.c.tell(ledger.LineClient, "(an email of "+strconv.FormatInt(size, 10)+" bytes)")
	t.update(func(a *Attempt) {
		a.Stage, a.DotAt = string(StageDot), now
		a.Key, a.MessageID, a.Subject = t.key, t.messageID, t.title
		a.BodyHash, a.Size = hash, size
	})
	t.tellAttempts()
	return s.settle(t)
}

var errGone = &gosmtp.SMTPError{Code: 421, EnhancedCode: gosmtp.EnhancedCode{4, 3, 2}, Message: "closing"}

// settle runs the stages after the dot: before the store, after it.
func (s *session) settle(t *tx) error {
	c := s.c
	t.subject, t.nth = t.identity(), c.srv.engine.CountAttempt("mail:"+t.identity())
	out := c.atTx(t, StageDot)
	if out.gone {
		return errGone
	}
	if out.answer != nil {
		return s.final(t, *out.answer)
	}
	answer := s.store(t)
	t.tellAttempts()
	c.srv.engine.Stored(c.id)
	out = c.atTx(t, StageStored)
	if out.gone {
		return errGone
	}
	if out.answer != nil {
		answer = *out.answer
	}
	return s.final(t, answer)
}

// store keeps the email for each recipient.
func (s *session) store(t *tx) reply {
	c := s.c
	dedup := ""
	switch c.srv.opt.Mode {
	case DedupByKey:
		dedup = t.key
	case DedupByMessageID:
		dedup = t.messageID
	}
	now := t.dotAt
	if c.waited {
		now = s.c.srv.Now()
	}
	kept := &keptMail{data: t.head, size: t.size}
	if len(kept.data) > c.srv.opt.KeepBody {
		kept.data = bytes.Clone(kept.data[:c.srv.opt.KeepBody])
	}
	var stored []*ledger.Row
	for _, r := range t.list() {
		if ok, _ := r.Store(dedup, now); !ok {
			continue
		}
		c.srv.mails.put(r.ID(), kept)
		t.spool.keep(r.ID())
		stored = append(stored, r.Row)
		c.lifecycle(t, r)
	}
	t.update(func(a *Attempt) { a.Stage = string(StageStored) })
	if len(stored) == 0 {
		return reply{250, "2.0.0", "Ok: duplicate of an earlier mail"}
	}
	mails := c.srv.mails
	c.srv.ledger.AddMessageAs(s.user, stored, t.size, func() { mails.remove(kept) })
	queueID := strconv.FormatInt(stored[0].ID(), 10)
	if c.srv.opt.QueueID != nil {
		queueID = c.srv.opt.QueueID(c.id)
	}
	return reply{250, "2.0.0", "Ok: queued as " + queueID}
}

// final hands the answer to the dot to go-smtp; sending it ends the rows.
func (s *session) final(t *tx, r reply) error {
	s.c.srv.engine.EndEmail(s.c.id)
	rows := t.list()
	s.c.mu.Lock()
	for _, x := range rows {
		s.c.pending = append(s.c.pending, &rowEnd{tx: t, row: x, final: true})
	}
	s.c.mu.Unlock()
	return r.smtpError()
}

// bodyFailed answers a body that could not be read whole.
func (s *session) bodyFailed(t *tx, err error) error {
	var se *gosmtp.SMTPError
	if errors.As(err, &se) {
		return s.final(t, reply{se.Code, fmt.Sprintf("%d.%d.%d", se.EnhancedCode[0], se.EnhancedCode[1], se.EnhancedCode[2]), se.Message})
	}
	if errors.Is(err, gosmtp.ErrDataReset) {
		return err // RSET or a lost connection inside BDAT: nobody waits for an answer
	}
	return s.final(t, reply{451, "4.4.2", "Connection lost before the end of the email"})
}

// headLimit is how much of an email is searched for headers.
const headLimit = 64 << 10

// body reads the email: hash and size of all of it, the kept beginning.
func (s *session) body(t *tx, r io.Reader) (sum string, size int64, err error) {
	h := sha256.New()
	b := bodies.Get().(*[]byte)
	defer bodies.Put(b)
	for {
		n, err := r.Read(*b)
		h.Write((*b)[:n])
		t.spool.write((*b)[:n])
		if onContent := s.c.srv.opt.OnContent; onContent != nil && n > 0 {
			onContent(s.c.id, (*b)[:n])
		}
		// After a piece for which there was no room, no further one is kept.
		if room := max(s.c.srv.opt.KeepBody, headLimit) - len(t.head); room > 0 && int64(len(t.head)) == size {
			t.head = s.c.srv.mails.grow(t.head, (*b)[:min(room, n)])
		}
		size += int64(n)
		if err == io.EOF {
			t.readHeaders(s.c.srv.opt.KeyHeader)
			return hex.EncodeToString(h.Sum(nil)), size, nil
		}
		if err != nil {
			return "", size, err
		}
	}
}

// Reset ends the transaction: RSET, EHLO, a refused MAIL, or the regular end.
func (s *session) Reset() {
	s.c.mu.Lock()
	t := s.tx
	s.tx = nil
	s.c.mu.Unlock()
	s.c.began, s.c.chunks = time.Time{}, noChunk
	s.c.srv.engine.EndEmail(s.c.id)
	if t != nil {
		t.finish(s.c.srv.Now(), nil)
	}
}

// Logout does nothing: the connection ends the rows itself.
func (s *session) Logout() error { return nil }

func (s *session) AuthMechanisms() []string {
	if s.c.srv.opt.Token != nil {
		return []string{sasl.Plain, sasl.Login, xoauth2}
	}
	return []string{sasl.Plain, sasl.Login}
}

// Auth checks against Options.Users.
func (s *session) Auth(mech string) (sasl.Server, error) {
	switch mech {
	case sasl.Plain:
		return sasl.NewPlainServer(func(_, user, pass string) error { return s.authenticate(user, pass) }), nil
	case sasl.Login:
		return &loginServer{check: s.authenticate}, nil
	case xoauth2:
		if valid := s.c.srv.opt.Token; valid != nil {
			return &tokenServer{valid: valid}, nil
		}
	}
	return nil, gosmtp.ErrAuthUnknownMechanism
}

func (s *session) authenticate(user, pass string) error {
	users := s.c.srv.opt.Users
	if want, ok := users[user]; users == nil || (ok && s.c.passwordMatches(want, pass)) {
		s.user = user
		return nil
	}
	return usual[535].smtpError()
}

// loginServer is the server's side of AUTH LOGIN.
type loginServer struct {
	check func(user, pass string) error
	user  *string
	asked bool
}

func (l *loginServer) Next(response []byte) ([]byte, bool, error) {
	if response == nil && !l.asked {
		l.asked = true
		return []byte("Username:"), false, nil
	}
	if l.user == nil {
		user := string(response)
		l.user = &user
		return []byte("Password:"), false, nil
	}
	return nil, true, l.check(*l.user, string(response))
}

// identity is what attempts of an email are counted by. A sender may make a new Message-ID for each.
func (t *tx) identity() string {
	if t.key != "" {
		return t.key
	}
	return strings.Join(t.rcpts, ",") + ": " + t.title
}

func (t *tx) readHeaders(keyHeader string) {
	found := headers(t.head, keyHeader, "Message-ID", "Subject")
	t.key, t.messageID, t.title = ledger.Clip(found[0].first()), ledger.Clip(found[1].first()), ledger.Clip(found[2].first())
	if t.key == "" && t.c.srv.opt.KeyFromMessageID {
		t.key = t.messageID
	}
}

func (t *tx) header(name string) []string { return headers(t.head, name)[0] }

// values of one header field, in their order.
type values []string

func (v values) first() string {
	if len(v) == 0 {
		return ""
	}
	return v[0]
}

// headers returns the values of all header fields of each name, unfolded and
// decoded (RFC 2047 where it applies), in one pass.
func headers(head []byte, names ...string) []values {
	out := make([]values, len(names))
	for len(head) > 0 {
		field, rest := cutField(head)
		if field == nil {
			break
		}
		head = rest
		name, value, ok := bytes.Cut(field, colon)
		if !ok || blank(field[0]) {
			continue // no field, or the continuation of none
		}
		name = bytes.TrimSpace(name)
		for i, want := range names {
			if len(name) == len(want) && strings.EqualFold(string(name), want) {
				out[i] = append(out[i], decode.Header(unfold(value)))
			}
		}
	}
	return out
}

// cutField cuts the first field with the lines that continue it; nil is the end
// of the header section.
func cutField(head []byte) (field, rest []byte) {
	end := 0
	for {
		line, _, ended := bytes.Cut(head[end:], newline)
		if end == 0 && len(bytes.TrimRight(line, "\r")) == 0 {
			return nil, nil
		}
		end += len(line)
		if ended {
			end++
		}
		if end == len(head) || !blank(head[end]) {
			return head[:end], head[end:]
		}
	}
}

func blank(c byte) bool { return c == ' ' || c == '\t' }

// unfold takes out the line ends and keeps the white space after them (RFC 5322
// 2.2.3), and then trims: a value may begin with a fold, as go-mail and Python
// write a long first word, and the white space around a value is no part of it.
func unfold(value []byte) string {
	var b strings.Builder
	for line := range bytes.SplitSeq(value, newline) {
		b.Write(bytes.TrimRight(line, "\r"))
	}
	return strings.TrimSpace(b.String())
}

var newline, colon = []byte{'\n'}, []byte{':'}

// bodies are read buffers: one per body in transfer.
var bodies = sync.Pool{New: func() any { b := make([]byte, 16<<10); return &b }}
