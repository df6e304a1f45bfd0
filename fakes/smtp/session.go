package smtp

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"

	"github.com/emersion/go-sasl"
	gosmtp "github.com/emersion/go-smtp"

	"mailproof/fakes/ledger"
)

// session is what go-smtp calls for one connection. It decides about the sender and the recipients, and stores the email.
type session struct {
	srv      *Server
	peer     *peer
	sequence *sequence
	dialogue *dialogue
	recorder *recorder
	faults   *injector
	body     *bodyReader

	user string // who has logged in
}

func (s *Server) newSession(gc *gosmtp.Conn) (gosmtp.Session, error) {
	c, ok := gc.Conn().(*conn)
	if !ok {
		return nil, errors.New("connection did not come through the listener")
	}
	return &session{
		srv: s, peer: &c.peer, sequence: &c.sequence, dialogue: &c.dialogue,
		recorder: &c.recorder, faults: &c.faults, body: &c.body,
	}, nil
}

// Mail begins a transaction: from here on the ledger has a row.
func (s *session) Mail(from string, _ *gosmtp.MailOptions) error {
	if from == "" {
		from = s.sequence.sender
	}
	if badDomain(from, s.srv.opt.lenient()) {
		return badAddress.smtpError()
	}
	if full := s.srv.ledger.Full(); full != "" {
		return reply{452, "4.3.1", full}.smtpError()
	}
	t := s.recorder.begin(from)
	if s.faults.quietFor() {
		return nil
	}
	ev := s.peer.event(StageMail)
	ev.Sender, ev.BeginsEmail = from, true
	ev.Nth = s.peer.mails // so that each email of a connection has its own draw
	err := s.refuse(t, t.list(), s.faults.at(ev))
	if err != nil {
		s.Reset()
	}
	return err
}

// refuse turns an outcome into go-smtp's error; the answer ends the rows.
func (s *session) refuse(t *tx, rows []*row, out outcome) error {
	switch {
	case out.gone:
		return errGone
	case out.answer == nil:
		return nil
	}
	s.recorder.refuse(t, rows...)
	return out.answer.smtpError()
}

// Rcpt adds a recipient, or refuses it.
func (s *session) Rcpt(to string, _ *gosmtp.RcptOptions) error {
	if badDomain(to, false) {
		return badAddress.smtpError()
	}
	t := s.recorder.current()
	if full := s.srv.ledger.Full(); full != "" && t.nRcpt > 0 { // the first one has its row since MAIL
		return reply{452, "4.3.1", full}.smtpError()
	}
	t.nRcpt++
	if len(t.rcpts) > 0 {
		s.recorder.reopen(t) // a refused DATA has ended their rows
	}
	r := t.newRow(s.srv.ledger, to)
	if err := s.srv.engine.CheckAddress(to); err != nil {
		return s.refuse(t, []*row{r}, outcome{answer: &reply{553, "5.1.3", err.Error()}})
	}
	nth := s.srv.engine.CountAttempt("rcpt:" + to)
	if t.nth == 0 {
		t.subject, t.nth = to, nth
	}
	if s.faults.quietFor(to) {
		t.rcpts = append(t.rcpts, to)
		return nil
	}
	ev := s.peer.event(StageRcpt)
	ev.Sender, ev.Recipients, ev.RecipientNo, ev.Subject, ev.Nth = t.sender, []string{to}, t.nRcpt, to, nth
	ev.ClientIP = s.peer.ip()
	if err := s.refuse(t, []*row{r}, s.faults.at(ev)); err != nil {
		return err
	}
	t.rcpts = append(t.rcpts, to)
	return nil
}

// Data reads an email up to its end and decides what becomes of it.
func (s *session) Data(r io.Reader) error {
	t := s.recorder.current()
	if t == nil {
		return &gosmtp.SMTPError{Code: 503, EnhancedCode: gosmtp.EnhancedCode{5, 5, 1}, Message: "MAIL first"}
	}
	t.spool = s.srv.files.spool()
	defer t.spool.close()
	defer func() { s.srv.mails.arrived(t.head) }()
	if _, chunked := r.(*io.PipeReader); !chunked { // BDAT runs in another goroutine
		r = &dataBody{s.body, s.srv.opt.MaxMessageBytes}
	}
	hash, size, err := s.readEmail(t, r)
	if err != nil {
		return s.bodyFailed(t, err)
	}
	if onBody := s.srv.opt.OnBody; onBody != nil && int64(len(t.head)) == size {
		onBody(hash, t.head)
	}
	now := s.srv.Now()
	t.dotAt, t.size = now, size
	s.dialogue.tell(ledger.LineClient, "(an email of "+strconv.FormatInt(size, 10)+" bytes)")
	t.update(func(a *Attempt) {
		a.Stage, a.DotAt = string(StageDot), now
		a.Key, a.MessageID, a.Subject = t.key, t.messageID, t.title
		a.BodyHash, a.Size = hash, size
	})
	t.tellAttempts(s.srv.opt.OnAttempt)
	return s.settle(t)
}

var errGone = &gosmtp.SMTPError{Code: 421, EnhancedCode: gosmtp.EnhancedCode{4, 3, 2}, Message: "closing"}

// settle runs the stages after the dot: before the store, after it.
func (s *session) settle(t *tx) error {
	t.subject = t.identity()
	t.nth = s.srv.engine.CountAttempt("mail:" + t.subject)
	out := s.faults.atTx(t, StageDot)
	if out.gone {
		return errGone
	}
	if out.answer != nil {
		return s.final(t, *out.answer)
	}
	answer := s.store(t)
	t.tellAttempts(s.srv.opt.OnAttempt)
	s.srv.engine.Stored(s.peer.session)
	out = s.faults.atTx(t, StageStored)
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
	dedup := ""
	switch s.srv.opt.Mode {
	case DedupByKey:
		dedup = t.key
	case DedupByMessageID:
		dedup = t.messageID
	}
	now := t.dotAt
	if s.faults.waited {
		now = s.srv.Now()
	}
	kept := &keptMail{data: t.head, size: t.size}
	if len(kept.data) > s.srv.opt.KeepBody {
		kept.data = bytes.Clone(kept.data[:s.srv.opt.KeepBody])
	}
	var stored []*ledger.Row
	for _, r := range t.list() {
		if ok, _ := r.Store(dedup, now); !ok {
			continue
		}
		s.srv.mails.put(r.ID(), kept)
		t.spool.keep(r.ID())
		stored = append(stored, r.Row)
		s.srv.lifecycle(t, r)
	}
	t.update(func(a *Attempt) { a.Stage = string(StageStored) })
	if len(stored) == 0 {
		return reply{250, "2.0.0", "Ok: duplicate of an earlier mail"}
	}
	mails := s.srv.mails
	s.srv.ledger.AddMessageAs(s.user, stored, t.size, func() { mails.remove(kept) })
	queueID := strconv.FormatInt(stored[0].ID(), 10)
	if s.srv.opt.QueueID != nil {
		queueID = s.srv.opt.QueueID(s.peer.session)
	}
	return reply{250, "2.0.0", "Ok: queued as " + queueID}
}

// final hands the answer to the dot to go-smtp; sending it ends the rows.
func (s *session) final(t *tx, r reply) error {
	s.recorder.conclude(t)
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

// readEmail reads the email: hash and size of all of it, the kept beginning.
func (s *session) readEmail(t *tx, r io.Reader) (sum string, size int64, err error) {
	h := sha256.New()
	b := bodies.Get().(*[]byte)
	defer bodies.Put(b)
	for {
		n, err := r.Read(*b)
		h.Write((*b)[:n])
		t.spool.write((*b)[:n])
		if onContent := s.srv.opt.OnContent; onContent != nil && n > 0 {
			onContent(s.peer.session, (*b)[:n])
		}
		// After a piece for which there was no room, no further one is kept.
		if room := max(s.srv.opt.KeepBody, headLimit) - len(t.head); room > 0 && int64(len(t.head)) == size {
			t.head = s.srv.mails.grow(t.head, (*b)[:min(room, n)])
		}
		size += int64(n)
		if err == io.EOF {
			t.readHeaders(&s.srv.opt)
			return hex.EncodeToString(h.Sum(nil)), size, nil
		}
		if err != nil {
			return "", size, err
		}
	}
}

// Reset ends the transaction: RSET, EHLO, a refused MAIL, or the regular end.
func (s *session) Reset() {
	s.sequence.chunks = noChunk
	s.recorder.reset()
}

// Logout does nothing: the connection ends the rows itself.
func (s *session) Logout() error { return nil }

func (s *session) AuthMechanisms() []string {
	if s.srv.opt.Token != nil {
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
		if valid := s.srv.opt.Token; valid != nil {
			return &tokenServer{valid: valid}, nil
		}
	}
	return nil, gosmtp.ErrAuthUnknownMechanism
}

func (s *session) authenticate(user, pass string) error {
	users := s.srv.opt.Users
	if want, ok := users[user]; users == nil || (ok && s.srv.opt.passwordMatches(want, pass)) {
		s.user = user
		return nil
	}
	return usual[535].smtpError()
}

// bodies are read buffers: one per body in transfer.
var bodies = sync.Pool{New: func() any { b := make([]byte, 16<<10); return &b }}
