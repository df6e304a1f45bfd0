package resendapi

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"net/http"
	"strconv"

	"mailproof/fakes/internal/httpcore"
	"mailproof/fakes/ledger"
)

// send is POST /emails and POST /emails/batch.
func (c *call) send() {
	c.Key = c.key
	if c.key != "" {
		c.Subject = "key:" + c.key
		c.Nth = c.s.engine.CountAttempt(c.Subject)
	}
	body, ok := c.Receive(Attempt{Transport: "resend", Key: c.rowKey(0), Batch: c.permissive()}, c.s.opt.MaxBody)
	if !ok {
		return
	}
	problem := c.received(body)
	c.inspect()
	if c.Stop(c.At(StageRequest)) {
		return
	}
	if e := cmp.Or(c.admit(true), c.checkKey()); e != nil {
		c.answer(refusal(e))
		return
	}
	c.process(body, cmp.Or(problem, c.checkMails()))
}

// process takes the key, stores the emails and answers. problem is what is wrong with them, if anything is.
func (c *call) process(body []byte, problem *APIError) {
	if c.key != "" && (problem == nil || c.s.opt.Idempotency.ValidationReservesKey) && !c.claim(body) {
		return
	}
	// From here on the key is in flight. Whatever ends the request without
	// settling the key releases it, before the client can know.
	if problem != nil {
		c.settle(refusal(problem))
		c.answer(refusal(problem))
		return
	}
	if !c.askEntries() {
		return
	}
	if e := c.s.quota.take(c.W.Header(), c.mails, c.s.wall()); e != nil {
		c.answer(refusal(e))
		return
	}
	c.Update(func(a *Attempt) { a.Stage = string(StageReserved) })
	out := c.At(StageReserved)
	if !c.Stop(out) {
		c.keep(out.Status)
	}
}

// rowKey is the key under which the n-th email of the request is in the ledger:
// the emails of a batch share one, so each gets its place added.
func (c *call) rowKey(n int) string {
	if c.key != "" && c.batch {
		return c.key + "[" + strconv.Itoa(n) + "]"
	}
	return c.key
}

// received fills in the rows after the whole request was read. It returns an error for a malformed request.
func (c *call) received(body []byte) (problem *APIError) {
	c.mails, problem = parse(body, c.batch)
	for i, m := range c.mails {
		if onBody := c.s.opt.OnBody; onBody != nil {
			onBody(httpcore.Hash(m.raw), m.message().Email("", c.s.wall()))
		}
		m.rows = c.AddEmail(Attempt{Key: c.mailKey(i, m), Sender: bare(m.From), Subject: m.title()}, m.raw, m.recipients())
	}
	if len(c.mails) > 0 {
		c.Sender = bare(c.mails[0].From)
		c.Key = cmp.Or(c.key, c.mailKey(0, c.mails[0]))
	}
	if len(c.mails) > 0 && len(c.Recipients) == 0 {
		c.mails[0].rows = c.Rows
	}
	if c.Subject == "" && len(c.Recipients) > 0 {
		c.Subject, c.Nth = c.s.core.CountAttempt("to:", c.Recipients, c.mails[0].title())
	}
	return problem
}

func (c *call) mailKey(n int, m *mail) string {
	if c.key != "" {
		return c.rowKey(n)
	}
	if v := m.header(c.s.opt.KeyHeader); len(v) > 0 {
		return ledger.Clip(v[0])
	}
	return ""
}

// checkKey checks the length of the idempotency key. An empty header is invalid.
func (c *call) checkKey() *APIError {
	values, sent := c.R.Header["Idempotency-Key"]
	if !sent || (len(values) > 0 && len(values[0]) >= 1 && len([]rune(values[0])) <= maxKey) {
		return nil
	}
	return must(400, "invalid_idempotency_key")
}

// checkMails names the first thing that is wrong with an email. A permissive
// batch only leaves the wrong ones out.
func (c *call) checkMails() *APIError {
	mode := c.R.Header.Get("X-Batch-Validation")
	if c.batch && mode != "" && mode != "strict" && mode != "permissive" {
		return must(422, "validation_error").saying("The `x-batch-validation` header must be `strict` or `permissive`.")
	}
	for i, m := range c.mails {
		e := c.s.check(m, c.batch)
		switch {
		case e == nil:
		case c.batch && mode == "permissive":
			c.leaveOut(m, e)
		case c.batch:
			return e.saying("emails[%d]: %s", i, e.Message)
		default:
			return e
		}
	}
	return nil
}

// permissive reports whether the request is a batch in which an email can fail alone.
func (c *call) permissive() bool {
	return c.batch && c.R.Header.Get("X-Batch-Validation") == "permissive"
}

// leaveOut refuses one email of a permissive batch, which is answered with 200 all the same.
func (c *call) leaveOut(m *mail, e *APIError) {
	m.refused = e
	c.RefuseEntry(m.rows, httpcore.Answer{Status: e.Status, Body: e.body()})
}

// askEntries asks the rules about each email; false when the whole request was refused because of one.
func (c *call) askEntries() bool {
	permissive := c.permissive()
	for _, m := range c.mails {
		if m.refused != nil {
			continue
		}
		switch a, refused := c.AskEntry(m.rows, m.header, !permissive); {
		case refused && permissive:
			c.leaveOut(m, scripted(a))
		case refused:
			c.Answer(c.Refusal(a, a.For.D()))
			return false
		}
	}
	return true
}

// scope is the key with what it is unique within.
func (c *call) scope() string {
	if c.s.opt.Idempotency.Scope == ScopeCredential {
		return c.R.URL.Path + " " + httpcore.Hash([]byte(bearer(c.R))) + " " + c.key
	}
	return c.R.URL.Path + " " + c.key
}

// expireKey ends the key's lifetime before its time: the server breaks its
// promise.
func (c *call) expireKey() {
	if c.key != "" && c.s.keys.expire(c.scope(), c.s.engine.Now()) {
		c.Breach = true
	}
}

// claim takes the key; false when the request was answered because of it.
func (c *call) claim(body []byte) bool {
	c.sent = sha256.Sum256(body)
	got, old := c.s.keys.begin(c.scope(), c.s.opt.Idempotency.Compare.payload(body, c.sent), c.s.engine.Now())
	switch got {
	case concurrent:
		c.answer(refusal(must(409, "concurrent_idempotent_requests")))
	case conflicted:
		c.find(FindingChangedPayload)
		c.answer(refusal(must(409, "invalid_idempotent_request")))
	case replayed:
		if old.reply.to != c.sent {
			c.find(FindingChangedBytes)
		}
		c.again(old.reply)
	case claimed:
		c.inFlight = c.scope()
		c.Breach = c.Breach || old.expired // a rule expired the key early
		if old.settled() && !old.expired {
			c.find(FindingLate)
		}
	}
	return got == claimed
}

// again answers a request as its key was answered before.
func (c *call) again(x answer) {
	var sent sentEmail
	_ = json.Unmarshal(x.body, &sent) // the reply to a batch has no id of its own
	for _, m := range c.mails {
		if m.refused != nil || x.status >= 300 {
			continue
		}
		for _, r := range m.rows {
			r.Duplicate()
		}
		if sent.ID != "" {
			c.rename(m, sent.ID)
		}
	}
	c.stored(x)
}

// stored asks the rules of stage stored and answers.
func (c *call) stored(x answer) {
	out := c.At(StageStored)
	if c.Stop(out) {
		return
	}
	x.status = cmp.Or(out.Status, x.status)
	c.answer(x)
}

func messageID(id string) string { return "<" + id + "@resend.fake>" }

// settle keeps what the key is answered with.
func (c *call) settle(x answer) {
	if c.inFlight == "" {
		return
	}
	x.to = c.sent
	c.s.keys.settle(c.inFlight, x, c.s.engine.Now())
	c.inFlight = ""
	if c.expireLater {
		c.expireKey()
	}
}

// free gives the key back if the request still holds it: nothing was done.
func (c *call) free() {
	if c.inFlight != "" {
		c.s.keys.release(c.inFlight)
		c.inFlight = ""
	}
}

type sentEmail struct {
	ID string `json:"id"`
}

type sentBatch struct {
	Data   []sentEmail  `json:"data"`
	Errors []batchError `json:"errors,omitempty"`
}

type batchError struct {
	Index   int    `json:"index"`
	Message string `json:"message"`
}

// keep stores the emails, settles the key and answers. lie is the status of a
// rule that answers without storing anything; 0 for none.
func (c *call) keep(lie int) {
	sent := sentBatch{Data: []sentEmail{}}
	for i, m := range c.mails {
		if m.refused != nil {
			sent.Errors = append(sent.Errors, batchError{i, m.refused.Message})
			continue
		}
		id := c.s.random.UUID()
		c.rename(m, id)
		if lie == 0 {
			if err := c.store(i, m, id); err != nil {
				c.answer(refusal(must(500, "application_error").saying("%s", err)))
				return
			}
		}
		sent.Data = append(sent.Data, sentEmail{id})
	}
	x := answer{status: http.StatusOK}
	if c.batch {
		x.body = marshal(sent)
	} else {
		x.body = marshal(sent.Data[0])
	}
	c.settle(x)
	if lie != 0 {
		x.status = lie
		c.answer(x)
		return
	}
	c.stored(x)
}

// rename gives the email's rows the Message-ID that goes with its id.
func (c *call) rename(m *mail, id string) {
	for _, r := range m.rows {
		r.Update(func(a *Attempt) { a.MessageID = messageID(id) })
	}
}

// store keeps the n-th email and plans what becomes of it.
func (c *call) store(n int, m *mail, id string) error {
	now := c.s.engine.Now()
	recipients := c.decideOutcomes(m)
	e := email{id: id, at: now, due: cmp.Or(m.scheduled, now), outcome: overallOutcome(recipients)}
	size, err := c.s.emails.put(e, m)
	if err != nil {
		return err
	}
	for _, r := range m.rows {
		r.Store("", c.s.Now())
		r.Update(func(a *Attempt) { a.Stage = string(StageStored) })
		c.s.emails.name(r.ID(), id)
	}
	emails, rows := c.s.emails, httpcore.RowIDs(m.rows)
	c.s.ledger.AddMessage(m.rows, int64(size), func() { emails.remove(id, rows) })
	c.s.hooks.plan(e, m, recipients, c.mailKey(n, m))
	return nil
}
