// Package maillog writes the sessions of the fake SMTP server as Postfix 3.7 writes its maillog_file.
//
// An email that the fake has stored is one that Postfix has queued, whatever the reply was. The log is as
// awkward as the real one:
//
//   - A transaction that is still open may have a Message-ID, and an aborted one may get it after its disconnect.
//   - The lines of qmgr may come later than the sender's first retry.
//   - Process ids and queue ids are used again.
//
// It drops no line, and knows neither BDAT nor several recipients of one email, which the services do not use.
// "make postfix" compares its lines, and the moment of each, with the real log. It must share no code with the reader
// that it tests.
package maillog

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/fakes/smtp"
)

const (
	// qmgr takes up every lateEvery-th email only after qmgrDelay.
	lateEvery = 4
	qmgrDelay = 15 * time.Second
	// Every reuseEvery-th transaction gets the queue id of the email that was removed last.
	reuseEvery = 50

	qmgr          = "qmgr[101]"
	deliveryAgent = "discard[102]"
	firstPID      = 1000
)

// Log collects lines until they are taken. It is safe for concurrent use, and never makes a session wait for a reader.
type Log struct {
	mu       sync.Mutex
	text     []byte
	sessions map[int64]*session
	idlePIDs []int
	incoming []*transaction // that wait for qmgr, the oldest first
	freeID   string         // the queue id that was removed last, unless it is in use again

	transactions, queued int // so far
}

// transaction is an email from its first accepted recipient on.
type transaction struct {
	queueID      string
	inData       bool            // the client has got its 354
	size         int             // of the content so far
	content      []byte          // so far; nil once the Message-ID is logged
	hasMessageID bool            // in the log
	email        *ledger.Attempt // nil before the final dot
	queuedAt     time.Time
}

// Attach returns the log of the server that is started with these options.
func Attach(opt *smtp.Options) *Log {
	l := &Log{sessions: map[int64]*session{}}
	opt.OnLine = l.onLine
	opt.OnContent = l.onContent
	opt.OnAttempt = l.onAttempt
	opt.QueueID = l.queueID
	return l
}

// Take returns the lines that were written since the last call, and those of qmgr that are due at now.
func (l *Log) Take(now time.Time) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.incoming) > 0 && now.Sub(l.incoming[0].queuedAt) >= qmgrDelay {
		l.deliver(l.incoming[0])
		l.incoming = l.incoming[1:]
	}
	text := l.text
	l.text = nil
	return text
}

func (l *Log) onLine(id int64, line ledger.Line) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch s := l.sessions[id]; {
	case line.Kind == ledger.LineOpened:
		l.sessions[id] = connect(l, l.takePID())
	case s == nil: // the server has closed it
	case line.Kind == ledger.LineClient:
		s.command(line.Text)
	case line.Kind == ledger.LineServer:
		s.reply(line.Text)
	case line.Kind == ledger.LineClosed:
		s.disconnect()
		delete(l.sessions, id)
		l.idlePIDs = append(l.idlePIDs, s.pid)
	}
}

func (l *Log) onContent(id int64, piece []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.sessions[id]; s != nil && s.open != nil {
		s.read(piece)
	}
}

func (l *Log) onAttempt(a ledger.Attempt) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.sessions[a.Session]
	if s == nil || s.open == nil {
		return
	}
	s.open.email = &a
	s.logMessageID(s.open.content) // at the final dot, smtpd passes the rest on
	if a.Stored {
		l.enqueue(s.endOfMessage(true))
	}
}

// queueID returns the id of a session's open transaction, for its 250.
func (l *Log) queueID(id int64) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.sessions[id]
	if s == nil || s.open == nil { // the server has closed the session, so nobody gets the reply
		return "NOQUEUE"
	}
	return s.open.queueID
}

// takePID returns that of an smtpd without a session. Its cleanup has the next one.
func (l *Log) takePID() int {
	if len(l.idlePIDs) == 0 {
		return firstPID + 2*len(l.sessions)
	}
	pid := l.idlePIDs[0]
	l.idlePIDs = l.idlePIDs[1:]
	return pid
}

// takeQueueID returns a short queue id: the microsecond, and a number in place of the inode.
func (l *Log) takeQueueID() string {
	l.transactions++
	if id := l.freeID; id != "" && l.transactions%reuseEvery == 0 {
		l.freeID = ""
		return id
	}
	return fmt.Sprintf("%05X%06X", time.Now().Nanosecond()/1000, l.transactions)
}

func (l *Log) enqueue(t *transaction) {
	l.queued++
	t.queuedAt = time.Now()
	if l.queued%lateEvery == 0 {
		l.incoming = append(l.incoming, t)
		return
	}
	l.deliver(t)
}

func (l *Log) deliver(t *transaction) {
	to := t.email.Recipient
	delay := int(time.Since(t.queuedAt).Seconds())
	l.printf(qmgr, "%s: from=<%s>, size=%d, nrcpt=1 (queue active)", t.queueID, t.email.Sender, t.email.Size)
	l.printf(deliveryAgent, "%s: to=<%s>, relay=none, delay=%d, delays=%d/0/0/0, dsn=2.0.0, status=sent (%s)",
		t.queueID, to, delay, delay, to[strings.LastIndexByte(to, '@')+1:])
	l.printf(qmgr, "%s: removed", t.queueID)
	l.freeID = t.queueID
}

func (l *Log) printf(process, format string, args ...any) {
	l.text = time.Now().AppendFormat(l.text, "Jan 02 15:04:05")
	l.text = fmt.Appendf(l.text, " fake postfix/%s: ", process)
	l.text = fmt.Appendf(l.text, format, args...)
	l.text = append(l.text, '\n')
}
