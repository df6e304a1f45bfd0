package dialect

import (
	"cmp"
	"net/http"
	"strconv"

	"mailproof/fakes/internal/httpcore"
	"mailproof/fakes/ledger"
)

// send is what a dialect has read of a request that sends.
type send struct {
	messages []*Message
	// batch says that the reply has a result for each message, so that one can fail alone.
	batch bool
	// test says that the request asks for nothing to be sent.
	test bool
	// newID makes the provider's id of a message.
	newID func() string
	// reply is called when each message has its id or its failure.
	reply func() answer
	// stored is called for each message that was stored; it may be nil.
	stored func(*Message)
}

// send takes a request through the stages.
func (r *request) send(e endpoint) {
	first := ledger.Attempt{Transport: r.dialect.Name, Invocation: ledger.Clip(r.R.Header.Get("Amz-Sdk-Invocation-Id"))}
	body, ok := r.Receive(first, e.limit)
	if !ok {
		return
	}
	s, problem := r.read(e, body)
	if problem == nil {
		r.record(s)
	}
	if r.Stop(r.At(httpcore.StageRequest)) || r.fail(cmp.Or(r.unauthorized(), problem)) || !r.checkEach(s) {
		return
	}
	r.Update(func(a *ledger.Attempt) { a.Stage = string(httpcore.StageReserved) })
	out := r.At(httpcore.StageReserved)
	if r.Stop(out) {
		return
	}
	sends := out.Status == 0 && !s.test // a rule with a status answers without storing
	if r.fail(r.accept(s, sends)) {
		return
	}
	if sends {
		if out = r.At(httpcore.StageStored); r.Stop(out) {
			return
		}
	}
	x := s.reply()
	x.Status = cmp.Or(out.Status, x.Status)
	r.Answer(x)
}

// read unpacks the body, lets the dialect read it, and writes each message as an email.
func (r *request) read(e endpoint, body []byte) (*send, *failure) {
	body, problem := r.unpack(body, e.limit)
	if problem != nil {
		return nil, problem
	}
	s, problem := e.read(r, body)
	if problem != nil {
		return nil, problem
	}
	return s, r.complete(s.messages)
}

// maxRecipients bounds the rows that one request adds to the ledger.
const maxRecipients = 25_000

// complete writes the emails, unless they are too many or too large. What is known to be so is not begun.
func (r *request) complete(messages []*Message) *failure {
	recipients := 0
	for _, m := range messages {
		recipients += m.count()
		r.room.take(m.size())
	}
	if recipients > maxRecipients {
		return r.tooLarge().saying("The request has more than %d recipients", maxRecipients)
	}
	for i := 0; i < len(messages) && r.room >= 0; i++ {
		m, known := messages[i], messages[i].size()
		m.complete()
		r.room.take(len(m.contents) - known)
	}
	if r.room < 0 {
		return r.tooLarge().saying("The emails of this request are larger than %d MiB together", maxExpanded>>20)
	}
	return nil
}

// record gives each recipient a row, and tells the rules what they can match.
func (r *request) record(s *send) {
	r.messages, r.Test = s.messages, s.test
	r.Update(func(a *ledger.Attempt) { a.Batch = s.batch })
	for _, m := range s.messages {
		email := ledger.Attempt{Key: ledger.Clip(m.Headers.Get(r.set.opt.KeyHeader)), Sender: bare(m.From), Subject: m.Title()}
		if onBody := r.set.opt.OnBody; onBody != nil {
			onBody(httpcore.Hash(m.contents), m.contents)
		}
		m.rows = r.AddEmail(email, m.contents, m.recipients)
	}
	if len(r.Recipients) > 0 {
		first := r.Rows[0].Get()
		r.Key, r.Sender = first.Key, first.Sender
		r.Subject, r.Nth = r.set.core.CountAttempt("to:", r.Recipients, cmp.Or(first.Key, first.Subject))
	}
}

// checkEach refuses the messages that are wrong, or that a rule refuses. It returns false if that ended the request.
func (r *request) checkEach(s *send) bool {
	for _, m := range s.messages {
		if m.failure == nil {
			if a, refused := r.AskEntry(m.rows, m.Headers.Values, !s.batch); refused {
				m.failure, m.wait = new(r.dialect.scripted(a, r.set.dialects)), a.For.D()
			}
		}
		if m.failure == nil {
			continue
		}
		*m.failure = m.failure.about(m.recipients)
		if !s.batch {
			r.Answer(r.refusal(*m.failure, nil, m.wait))
			return false
		}
		line := "for the request, and for this email " + m.failure.name + ": " + m.failure.text
		r.RefuseEntry(m.rows, answer{Status: http.StatusOK, Means: r.dialect.meaning(*m.failure), Body: []byte(line)})
	}
	return true
}

// accept gives each message that has not failed its id and, if the request sends, stores it.
func (r *request) accept(s *send, sends bool) *failure {
	core := r.set.core
	for i, m := range s.messages {
		if m.failure != nil {
			continue
		}
		m.id = s.newID()
		// Some providers have one id for all emails of a request.
		messageID := "<" + strconv.Itoa(i) + "." + bare(m.id) + ">"
		if len(s.messages) == 1 || s.batch {
			messageID = "<" + bare(m.id) + ">"
		}
		for _, row := range m.rows {
			row.Update(func(a *ledger.Attempt) { a.MessageID = ledger.Clip(messageID) })
		}
		if !sends {
			continue
		}
		raw := m.stamped(messageID, core.Wall())
		if err := r.set.keep(m, raw); err != nil {
			return r.dialect.usual[http.StatusInternalServerError].saying("storing the email: %v", err)
		}
		if s.stored != nil {
			s.stored(m)
		}
		for _, row := range m.rows {
			row.Store("", core.Fake.Now())
			row.Update(func(a *ledger.Attempt) { a.Stage = string(httpcore.StageStored) })
		}
		core.Ledger.AddMessage(m.rows, int64(len(raw)), r.set.remover(httpcore.RowIDs(m.rows), m.id))
	}
	return nil
}
