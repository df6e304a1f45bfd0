package smtp

import (
	"strings"
	"sync"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
)

// recorder keeps the ledger's account of one connection: the rows of the email in progress, the rows that wait for
// their answer, and what belongs to no email. When an email ends, it tells the engine, which counts those in progress.
type recorder struct {
	ledger *ledger.Ledger
	engine *script.Engine
	now    func() int64
	peer   *peer

	refusal string // the first error reply before any email

	mu      sync.Mutex     // against the goroutine of BDAT, and the closing of the server
	tx      *tx            // nil outside a transaction
	pending []*rowEnd      // rows that the next answer ends
	faults  []script.Fault // at stages that belong to no email
}

// begin opens a transaction, and its first row.
func (r *recorder) begin(sender string) *tx {
	r.peer.mails++
	t := &tx{peer: r.peer, sender: sender, from: r.now()}
	t.newRow(r.ledger, "")
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tx = t
	return t
}

// current is the open transaction, or nil.
func (r *recorder) current() *tx {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tx
}

// reopen opens rows for an email whose DATA was refused and is tried again within the same transaction. It returns
// false if the email still has its rows.
func (r *recorder) reopen(t *tx) bool {
	if len(t.list()) > 0 {
		return false
	}
	t.from = r.now()
	for _, to := range t.rcpts {
		t.newRow(r.ledger, to)
	}
	return true
}

// refuse takes rows out of their email, and lets the next answer end them.
func (r *recorder) refuse(t *tx, rows ...*row) {
	r.endWithAnswer(t, rows, false)
	for _, refused := range rows {
		t.drop(refused)
	}
}

// refuseEmail lets the next answer end all rows of the open transaction, if there is one.
func (r *recorder) refuseEmail() {
	if t := r.current(); t != nil {
		r.engine.EndEmail(r.peer.session)
		r.endWithAnswer(t, t.takeRows(), false)
	}
}

// refuseNestedMail gives the first nested MAIL of the open transaction a row, as the evidence of a missing RSET.
func (r *recorder) refuseNestedMail() {
	open := r.current()
	if open.nested || r.ledger.Full() != "" {
		return
	}
	open.nested = true
	t := &tx{peer: r.peer, from: r.now()}
	r.refuse(t, t.newRow(r.ledger, ""))
}

// conclude lets the answer to the dot end the rows of an email.
func (r *recorder) conclude(t *tx) {
	r.engine.EndEmail(r.peer.session)
	r.endWithAnswer(t, t.list(), true)
}

func (r *recorder) endWithAnswer(t *tx, rows []*row, final bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, ending := range rows {
		r.pending = append(r.pending, &rowEnd{tx: t, row: ending, final: final})
	}
}

// takePending takes the rows that the next answer ends.
func (r *recorder) takePending() []*rowEnd {
	r.mu.Lock()
	defer r.mu.Unlock()
	ends := r.pending
	r.pending = nil
	return ends
}

// reset closes the transaction, and finishes the rows that no answer has ended.
func (r *recorder) reset() {
	r.mu.Lock()
	t := r.tx
	r.tx = nil
	r.mu.Unlock()
	r.engine.EndEmail(r.peer.session)
	if t != nil {
		t.finish(r.now(), nil)
	}
}

// finishAll finishes the rows that still run when the connection ends.
func (r *recorder) finishAll(peerGone bool) {
	r.engine.EndEmail(r.peer.session)
	markGone := func(a *Attempt) { a.PeerGone = a.PeerGone || peerGone }
	for _, e := range r.takePending() { // decided, and never answered
		e.row.Finish(r.now(), markGone)
	}
	if t := r.current(); t != nil {
		t.finish(r.now(), markGone)
	}
}

// note writes a fault into the rows it concerns: the email's, or only the one
// recipient's; before there is an email, into the session.
func (r *recorder) note(ev script.Event, fault script.Fault) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.tx != nil && ev.Stage != StageQuit && ev.Stage != StageRset:
		r.tx.note(ev, fault)
	case len(r.faults) < ledger.MaxFaults:
		r.faults = append(r.faults, fault)
	}
}

// hasFaults reports whether the session has a fault outside its emails.
func (r *recorder) hasFaults() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.faults) > 0
}

// noteAnswer takes the first line of each answer.
func (r *recorder) noteAnswer(line string) {
	if isError := line >= "4"; isError && r.peer.mails == 0 && r.refusal == "" {
		r.refusal = line
	}
}

// session is what the recorder knows of a connection that ends now.
func (r *recorder) session() ledger.Session {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := ledger.Session{ID: r.peer.session, Client: r.peer.name, From: r.peer.since, To: r.now(), Mails: r.peer.mails, Refusal: r.refusal}
	for _, fault := range r.faults {
		s.Fault = strings.TrimPrefix(s.Fault+","+fault.Action.Name(), ",")
		s.Rules = append(s.Rules, fault.Rule)
	}
	return s
}
