package smtp

import (
	"strings"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
)

func (c *conn) tx() *tx {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session == nil {
		return nil
	}
	return c.session.tx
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

// takePending takes the rows that the next answer ends.
func (c *conn) takePending() []*rowEnd {
	c.mu.Lock()
	defer c.mu.Unlock()
	ends := c.pending
	c.pending = nil
	return ends
}

// note writes a fault into the rows it concerns: the email's, or only the one
// recipient's; before there is an email, into the session.
func (c *conn) note(ev script.Event, s script.Fault) {
	tx := c.tx()
	c.mu.Lock()
	defer c.mu.Unlock()
	if tx == nil || ev.Stage == StageQuit || ev.Stage == StageRset {
		if len(c.faults) < ledger.MaxFaults {
			c.faults = append(c.faults, s)
		}
		return
	}
	tx.note(ev, s)
}

// endSession ends the rows that still run.
func (c *conn) endSession(gone bool) {
	c.srv.engine.EndEmail(c.id)
	ends := c.takePending()
	for _, e := range ends { // decided, and never answered
		e.row.Finish(c.srv.Now(), func(a *Attempt) { a.PeerGone = a.PeerGone || gone })
	}
	if tx := c.tx(); tx != nil {
		tx.finish(c.srv.Now(), func(a *Attempt) { a.PeerGone = a.PeerGone || gone })
	}
}

// record is the session as the ledger keeps it.
func (c *conn) record() ledger.Session {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := ledger.Session{
		ID: c.id, Client: c.client, From: c.since, To: c.srv.Now(),
		Last: c.verb, Mails: c.mails, TLS: c.secured, PeerClosed: c.peerClosed, Refusal: c.refused, TLSFailure: c.tlsFailure,
	}
	for _, st := range c.faults {
		s.Fault = strings.TrimPrefix(s.Fault+","+st.Action.Name(), ",")
		s.Rules = append(s.Rules, st.Rule)
	}
	return s
}
