package httpcore

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net"
	"net/http"
	"strings"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
)

// Receive opens the first row of a request that sends, from what the provider knows of it, and reads a
// body of at most limit bytes. The request is over if ok is false.
func (c *Call) Receive(first ledger.Attempt, limit int64) (body []byte, ok bool) {
	if full := c.s.Ledger.Full(); full != "" {
		c.Answer(c.Provider.Refusal(script.Action{Code: http.StatusServiceUnavailable, Text: full}, 0))
		return nil, false
	}
	first.Peer, _, _ = net.SplitHostPort(c.conn.RemoteAddr().String())
	first.Session, first.Client, first.From, first.Stage = c.conn.id, c.Client, c.s.Fake.Now(), string(StageHeaders)
	first.Route = ledger.Clip(c.R.Method + " " + c.R.URL.EscapedPath())
	c.Rows = append(c.Rows, c.s.Ledger.Begin(first))
	if c.Stop(c.At(StageHeaders)) {
		return nil, false
	}
	body, err := c.readBody(limit)
	if err != nil {
		c.unread(err)
		return nil, false
	}
	now, hash := c.s.Fake.Now(), Hash(body)
	c.Update(func(a *ledger.Attempt) {
		a.Stage, a.DotAt, a.BodyHash, a.Size = string(StageRequest), now, hash, int64(len(body))
	})
	return body, true
}

// unread ends a request whose body did not arrive whole.
func (c *Call) unread(err error) {
	var tooLarge *http.MaxBytesError
	switch {
	case errors.Is(err, errClosedByFault):
	case errors.As(err, &tooLarge):
		c.W.Header().Set("Connection", "close")
		c.Answer(c.Provider.Refusal(script.Action{Code: http.StatusRequestEntityTooLarge}, 0))
	default: // the client left, or was too slow
		c.Update(func(a *ledger.Attempt) { a.PeerGone = true })
		c.Kill(false)
	}
}

// AddEmail returns a new row for each recipient of one email of the request. Of email it takes the key, the
// sender and the subject.
func (c *Call) AddEmail(email ledger.Attempt, contents []byte, recipients []string) []*ledger.Row {
	var rows []*ledger.Row
	hash := Hash(contents)
	for _, to := range recipients {
		name := func(a *ledger.Attempt) {
			a.Key, a.Sender, a.Recipient, a.Subject = email.Key, ledger.Clip(email.Sender), ledger.Clip(to), ledger.Clip(email.Subject)
			a.BodyHash, a.Size = hash, int64(len(contents))
		}
		row := c.Rows[0]
		if c.named {
			more := row.Get()
			name(&more)
			row = c.s.Ledger.Begin(more)
			c.Rows = append(c.Rows, row)
		} else {
			c.named = row.Update(name)
		}
		rows, c.Recipients = append(rows, row), append(c.Recipients, to)
	}
	return rows
}

// CountAttempt counts one more attempt of an email without a key, among those of its kind. It returns what the
// email is counted by, and the count.
func (s *Server) CountAttempt(kind string, recipients []string, subject string) (string, int) {
	subject = ledger.Clip(strings.Join(recipients, ",") + ": " + subject)
	return subject, s.Engine.CountAttempt(kind + subject)
}

// AskEntry asks the rules of stage entry about the email that has these rows, and returns the Reply that refuses
// it, if there is one. An address whose fault cannot be injected is refused too. whole says that this refuses the whole request.
func (c *Call) AskEntry(rows []*ledger.Row, header func(string) []string, whole bool) (script.Action, bool) {
	if len(rows) == 0 {
		return script.Action{}, false
	}
	ev, first := c.Event(StageEntry), rows[0].Get()
	ev.Key, ev.Sender, ev.Recipients, ev.Header = first.Key, first.Sender, nil, header
	for _, r := range rows {
		ev.Recipients = append(ev.Recipients, r.Get().Recipient)
	}
	if c.s.Engine.QuietFor(ev.Recipients...) {
		return script.Action{}, false
	}
	for _, to := range ev.Recipients {
		if err := c.s.Engine.CheckAddress(to); err != nil {
			return script.Action{Kind: script.Reply, Stage: StageEntry, Code: http.StatusBadRequest, Text: err.Error()}, true
		}
	}
	// An email that comes again alone, or in another batch, is the same email.
	ev.Subject, ev.Nth = c.s.CountAttempt("entry:", ev.Recipients, first.Subject)
	faults := c.s.Engine.Decide(ev)
	if len(faults) == 0 {
		return script.Action{}, false
	}
	if whole {
		rows = c.Rows
	}
	note(rows, faults[0])
	return faults[0].Action, true
}

// RefuseEntry gives the rows of one email a reply of their own, if the request is answered with a success.
func (c *Call) RefuseEntry(rows []*ledger.Row, with Answer) {
	c.refused = append(c.refused, refusedRows{rows, with})
}

// RowIDs returns the ID of each row.
func RowIDs(rows []*ledger.Row) []int64 {
	ids := make([]int64, len(rows))
	for i, r := range rows {
		ids[i] = r.ID()
	}
	return ids
}

// Hash is the SHA-256 of b, in hex.
func Hash(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}
