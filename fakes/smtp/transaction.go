package smtp

import (
	"slices"
	"strconv"
	"strings"
	"sync"

	"mailproof/fakes/ledger"
	"mailproof/fakes/script"
)

// tx is one mail transaction, from MAIL on.
type tx struct {
	peer    *peer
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
func (t *tx) newRow(l *ledger.Ledger, recipient string) *row {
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
	r := &row{recipient: recipient, Row: l.Begin(Attempt{
		Transport: "smtp", Session: t.peer.session, Client: t.peer.name, Peer: t.peer.ip(), Sender: t.sender,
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

// takeRows takes all rows out of the email.
func (t *tx) takeRows() []*row {
	t.mu.Lock()
	defer t.mu.Unlock()
	rows := t.rows
	t.rows = nil
	return rows
}

// event is what the rules learn at a stage of the email.
func (t *tx) event(stage Stage) script.Event {
	ev := t.peer.event(stage)
	ev.Sender = t.sender
	ev.Recipients = t.rcpts
	ev.Subject = t.subject
	ev.Nth = t.nth
	switch stage {
	case StageDot, StageStored, StageReplied, StageLifecycle:
		// Before the dot another goroutine may still write these (BDAT).
		ev.Key = t.key
		ev.MessageID = t.messageID
		ev.Header = t.header
	}
	return ev
}

// tellAttempts passes the rows to [Options.OnAttempt], without holding a lock.
func (t *tx) tellAttempts(onAttempt func(Attempt)) {
	if onAttempt == nil {
		return
	}
	var rows []Attempt
	t.update(func(a *Attempt) { rows = append(rows, *a) })
	for _, a := range rows {
		onAttempt(a)
	}
}

// identity is what attempts of an email are counted by. A sender may make a new Message-ID for each.
func (t *tx) identity() string {
	if t.key != "" {
		return t.key
	}
	return strings.Join(t.rcpts, ",") + ": " + t.title
}

func (t *tx) readHeaders(opt *Options) {
	found := headers(t.head, opt.KeyHeader, "Message-ID", "Subject")
	t.key, t.messageID, t.title = ledger.Clip(found[0].first()), ledger.Clip(found[1].first()), ledger.Clip(found[2].first())
	if t.key == "" && opt.KeyFromMessageID {
		t.key = t.messageID
	}
}

func (t *tx) header(name string) []string { return headers(t.head, name)[0] }
