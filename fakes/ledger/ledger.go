// Package ledger records what a fake mail server really did: one row for each
// attempt to hand over one email to one recipient. It is the truth that a
// client cannot know: after a lost reply only the server does.
//
// Guarantees:
//
//   - A row appears when the attempt begins, is changed while it runs, and never
//     changes after it is finished.
//   - Finished rows are numbered without gaps in the order in which they
//     finished (Seq); readers follow that number and miss nothing.
//   - Duplicates are counted per key and recipient, under one lock with the
//     decision to store, so that two attempts at once cannot both be the first.
//
// All rows stay in memory until [Ledger.Reset], about 1 KB for each email. A
// full ledger never forgets: the server must refuse further emails. Only one
// with a [Retention] drops its oldest rows instead, whether they were read or not.
//
// It imports nothing of this module.
package ledger

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"sync"
)

// Attempt is one row.
type Attempt struct {
	// ID counts attempts in the order in which they began, Seq in the order in
	// which they ended; Seq is 0 while the attempt runs.
	ID        int64  `json:"id"`
	Seq       int64  `json:"seq"`
	Transport string `json:"transport"` // smtp, or the provider of an HTTP API: resend, ses …
	Session   int64  `json:"session"`
	Client    string `json:"client"` // EHLO name or User-Agent
	Peer      string `json:"peer"`   // its IP address
	Key       string `json:"key"`    // dedupe key as the server read it
	MessageID string `json:"message_id"`
	Sender    string `json:"sender"`
	Recipient string `json:"recipient"` // "" when the attempt ended before one was named
	From      int64  `json:"from"`      // monotonic ns: the attempt began
	To        int64  `json:"to"`        // monotonic ns: it ended; 0 while it runs
	// Stage is the last stage reached: mail, rcpt, data, body, dot, stored,
	// replied.
	Stage string `json:"stage"`
	// DotAt is when the final dot (the whole request body) had been read; 0 if
	// it never was. StoredAt is when the copy was kept.
	DotAt    int64 `json:"dot_at"`
	StoredAt int64 `json:"stored_at"`
	// Stored: the email was stored, so the recipient has it. Copy counts the
	// stored emails of its key for its recipient: above 1 it is a duplicate.
	Stored bool `json:"stored"`
	Copy   int  `json:"copy,omitempty"`
	// Deduplicated: the key was known, and no duplicate was stored.
	Deduplicated bool `json:"deduplicated"`
	// Reply is the first line of the final answer that was decided on; Code
	// its number.
	Reply string `json:"reply,omitempty"`
	Code  int    `json:"code,omitempty"`
	// RetryAfter is how long the answer asked the client to wait (HTTP
	// Retry-After), in nanoseconds; 0 where it named nothing.
	RetryAfter int64 `json:"retry_after,omitempty"`
	// ReplyWritten: the kernel took the whole final answer. That is all a server
	// can know: the client may have died before it read the answer. PeerGone:
	// the client had closed its end before that.
	ReplyWritten bool `json:"reply_written"`
	PeerGone     bool `json:"peer_gone,omitempty"`
	// ClosedWithoutStoring: the attempt ended, and neither it nor an earlier one
	// of the same key stored the email.
	ClosedWithoutStoring bool `json:"closed_without_storing"`
	// Fault names the injected faults ("stored:drop", joined by commas), Rules
	// their rules.
	Fault string   `json:"fault,omitempty"`
	Rules []string `json:"rules,omitempty"`
	// Breach: the script made the server break the protocol: it promised and
	// discarded, or refused and kept.
	Breach bool `json:"breach,omitempty"`
	// Findings name what the client did that a careful client does not do, such as a retry with another key.
	Findings []string `json:"findings,omitempty"`
	BodyHash string   `json:"body_hash,omitempty"` // sha256 of the email as read, hex
	Size     int64    `json:"size,omitempty"`      // bytes of it
	Subject  string   `json:"subject,omitempty"`   // of an SMS its text
	// Invocation is the id that an AWS SDK gives to one call. Two requests that share it were repeated by the SDK itself.
	Invocation string `json:"invocation,omitempty"`
	// Route is the method and the path of a request to an API: "POST /email/batch".
	Route string `json:"route,omitempty"`
	// Batch: the reply to the request has a result for each email, so one can fail although the status is 200.
	Batch bool `json:"batch,omitempty"`
}

// HTTP reports whether the attempt went to a provider's API, so that its Code is an HTTP status.
func (a Attempt) HTTP() bool { return a.Transport != "" && a.Transport != "smtp" }

// maxValue bounds what one text may add to a row: a line's length by RFC 5322
// 2.1.1.
const maxValue = 998

// Clip shortens a text that is too long for a row. A hash of the whole text at
// its end keeps two different texts different.
func Clip(s string) string {
	if len(s) <= maxValue {
		return s
	}
	sum := sha256.Sum256([]byte(s))
	return s[:maxValue-20] + "…" + hex.EncodeToString(sum[:8])
}

func (a Attempt) Open() bool { return a.Seq == 0 }

// Ledger is safe for concurrent use.
type Ledger struct {
	// Max is the number of rows at which the ledger is full. Set it before use.
	Max int
	// Clock is the server's source of the times in the rows, if it has one of its own. Set it before use.
	Clock func() int64
	// Retention replaces Max, unless it is zero. Set it before use.
	Retention Retention

	mu       sync.Mutex
	nextID   int64
	running  map[int64]*Row
	finished []*Attempt            // by Seq
	byKey    map[string][]*Attempt // the finished ones, by each of their names
	copies   map[handover]int
	deduped  map[handover]bool // stored under a dedupe key
	changed  notifier
	totals   Totals
	sessions sessions
	messages messages

	droppedUntil int64 // To of the last row that was dropped
}

// handover is one email, by its key, to one recipient.
type handover struct{ key, recipient string }

// Totals count over the whole life of the ledger.
type Totals struct {
	Rows         int64 `json:"rows"` // finished
	Open         int64 `json:"open"`
	Stored       int64 `json:"stored"`
	Duplicated   int64 `json:"duplicated"`
	Deduplicated int64 `json:"deduplicated"`
	Accepted     int64 `json:"accepted"` // final answers 2yz written whole
	Refused      int64 `json:"refused"`  // 4yz, 5yz
	Silent       int64 `json:"silent"`   // none
	Injected     int64 `json:"injected"` // rows with an injected fault
	Breaches     int64 `json:"breaches"`
	Findings     int64 `json:"findings"` // rows with any
	Sessions     int64 `json:"sessions"`
	Dropped      int64 `json:"dropped,omitempty"` // rows, by the Retention
}

func New() *Ledger {
	l := &Ledger{Max: 1_000_000}
	l.clear()
	return l
}

func (l *Ledger) clear() {
	l.running, l.finished, l.byKey = map[int64]*Row{}, nil, map[string][]*Attempt{}
	l.copies, l.deduped = map[handover]int{}, map[handover]bool{}
	l.totals, l.sessions, l.nextID = Totals{}, sessions{}, 0
	l.messages.list, l.messages.bytes, l.droppedUntil = nil, 0, 0
}

// Full is "" while there is room, else what to tell a client.
func (l *Ledger) Full() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.drops() || len(l.finished)+len(l.running) < l.Max {
		return ""
	}
	return fmt.Sprintf("The ledger is full with %d rows, POST /reset on the control API empties it", l.Max)
}

// Row is the handle of a running attempt.
type Row struct {
	l         *Ledger
	a         Attempt
	done      bool
	forgotten bool // by a reset
}

// Begin opens a row.
func (l *Ledger) Begin(a Attempt) *Row {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.nextID++
	a.ID, a.Seq = l.nextID, 0
	r := &Row{l: l, a: a}
	l.running[a.ID] = r
	return r
}

func (r *Row) ID() int64 { return r.a.ID } // never written after Begin

// Get returns a copy of the row.
func (r *Row) Get() Attempt {
	r.l.mu.Lock()
	defer r.l.mu.Unlock()
	return r.a
}

// Update changes a running row; it does nothing to a finished one and returns
// false.
func (r *Row) Update(f func(*Attempt)) bool {
	r.l.mu.Lock()
	defer r.l.mu.Unlock()
	if r.done {
		return false
	}
	f(&r.a)
	return true
}

// Store records that the email was stored for the row's recipient, unless dedup
// names a key under which the recipient has it already. It does nothing to a
// finished row: an email whose session was declared closed without storing
// stays that way.
func (r *Row) Store(dedup string, now int64) (stored, duplicate bool) {
	l := r.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.done {
		return false, false
	}
	if dedup != "" {
		h := handover{dedup, r.a.Recipient}
		if l.deduped[h] {
			r.duplicate()
			return false, true
		}
		l.deduped[h] = true
	}
	r.a.Stored, r.a.StoredAt, r.a.Copy = true, now, 1
	if r.a.Key != "" || r.a.Subject != "" || r.a.MessageID != "" { // without any of them, a duplicate cannot be recognised
		h := handover{r.a.Identity(), r.a.Recipient}
		l.copies[h]++
		r.a.Copy = l.copies[h]
	}
	l.totals.Stored++
	if r.a.Copy > 1 {
		l.totals.Duplicated++
	}
	return true, false
}

// Duplicate records of a running row that its email is known already and is not
// stored again.
func (r *Row) Duplicate() {
	r.l.mu.Lock()
	defer r.l.mu.Unlock()
	if !r.done {
		r.duplicate()
	}
}

func (r *Row) duplicate() {
	if !r.a.Deduplicated {
		r.a.Deduplicated = true
		r.l.totals.Deduplicated++
	}
}

// Finish ends the attempt: f may change it one last time. A second call does
// nothing.
func (r *Row) Finish(now int64, f func(*Attempt)) {
	l := r.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.done {
		return
	}
	if f != nil {
		f(&r.a)
	}
	r.done = true
	r.a.To, r.a.Seq = now, l.lastSeq()+1
	r.a.ClosedWithoutStoring = !r.a.Stored && !r.a.Deduplicated
	delete(l.running, r.a.ID)
	l.finished = append(l.finished, &r.a)
	for _, name := range r.a.names() {
		l.byKey[name] = append(l.byKey[name], &r.a)
	}
	l.totals.count(r.a)
	if above(len(l.finished), l.Retention.Rows) {
		l.dropOldestRow()
	}
	l.changed.notify()
}

func (l *Ledger) lastSeq() int64 { return l.totals.Dropped + int64(len(l.finished)) }

func (t *Totals) count(a Attempt) {
	t.Rows++
	switch {
	case a.ReplyWritten && a.Code >= 200 && a.Code < 300:
		t.Accepted++
	case a.ReplyWritten:
		t.Refused++
	default:
		t.Silent++
	}
	if a.Fault != "" {
		t.Injected++
	}
	if a.Breach {
		t.Breaches++
	}
	if len(a.Findings) > 0 {
		t.Findings++
	}
}

func (l *Ledger) Totals() Totals {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.totals
	t.Open, t.Sessions = int64(len(l.running)), l.sessions.n
	return t
}

// Identity is the key by which duplicates are counted: the dedupe key, else the recipient with the
// subject, else the Message-ID, else the row's own number. The Message-ID comes late because most
// senders make a new one for each attempt.
func (a Attempt) Identity() string {
	switch {
	case a.Key != "":
		return a.Key
	case a.Subject != "":
		return a.Recipient + ": " + a.Subject
	case a.MessageID != "":
		return a.MessageID
	}
	return "#" + strconv.FormatInt(a.ID, 10)
}

// names are what the row's email can be asked for by: its identity, and without a key also its Message-ID.
func (a Attempt) names() []string {
	id := a.Identity()
	if a.Key != "" || a.MessageID == "" || a.MessageID == id {
		return []string{id}
	}
	return []string{id, a.MessageID}
}

// Snapshot returns all rows by ID, running ones included.
func (l *Ledger) Snapshot() []Attempt {
	l.mu.Lock()
	rows, finished := l.open(nil), l.finished
	l.mu.Unlock()
	return byID(rows, finished)
}

// Running returns the rows of attempts that still run, by ID.
func (l *Ledger) Running() []Attempt {
	l.mu.Lock()
	defer l.mu.Unlock()
	return byID(l.open(nil), nil)
}

// Of returns all rows of one key (see [Attempt.Identity]), by ID, running ones included. An email without a key is
// also found by its Message-ID.
func (l *Ledger) Of(key string) []Attempt {
	l.mu.Lock()
	defer l.mu.Unlock()
	return byID(l.open(func(a Attempt) bool { return slices.Contains(a.names(), key) }), l.byKey[key])
}

// open returns the running rows that fit; nil takes all.
func (l *Ledger) open(fits func(Attempt) bool) []Attempt {
	rows := []Attempt{}
	for _, r := range l.running {
		if fits == nil || fits(r.a) {
			rows = append(rows, r.a)
		}
	}
	return rows
}

func byID(rows []Attempt, finished []*Attempt) []Attempt {
	rows = slices.Grow(rows, len(finished))
	for _, a := range finished {
		rows = append(rows, *a)
	}
	slices.SortFunc(rows, func(a, b Attempt) int { return int(a.ID - b.ID) })
	return rows
}

// After yields the finished rows after the one numbered seq, in the order in
// which they finished, also those that finish meanwhile. It holds no lock
// between them.
func (l *Ledger) After(seq int64) iter.Seq[Attempt] {
	return func(yield func(Attempt) bool) {
		for next := max(seq, 0); ; {
			l.mu.Lock()
			rows := l.finished[min(max(next-l.totals.Dropped, 0), int64(len(l.finished))):]
			l.mu.Unlock()
			if len(rows) == 0 {
				return
			}
			for _, a := range rows {
				if !yield(*a) {
					return
				}
			}
			next = rows[len(rows)-1].Seq
		}
	}
}

// Changed returns a channel that is closed when another row finishes, and the
// number of the last one that did.
func (l *Ledger) Changed() (<-chan struct{}, int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.changed.watch(), l.lastSeq()
}

// Subscribe sends each row as it finishes, from now on, until ctx ends; then
// the channel is closed. A slow reader slows nobody and misses nothing.
func (l *Ledger) Subscribe(ctx context.Context) <-chan Attempt {
	_, seq := l.Changed()
	out := make(chan Attempt)
	go func() {
		defer close(out)
		l.follow(ctx, seq, out)
	}()
	return out
}

func (l *Ledger) follow(ctx context.Context, seq int64, out chan<- Attempt) {
	for {
		changed, last := l.Changed()
		if last < seq {
			seq = 0 // reset meanwhile
		}
		for a := range l.After(seq) {
			select {
			case out <- a:
				seq = a.Seq
			case <-ctx.Done():
				return
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// Reset forgets all rows and messages. Attempts that still run are forgotten too: they never
// show.
func (l *Ledger) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.running {
		r.done, r.forgotten = true, true
	}
	l.clear()
	l.changed.notify()
	l.messages.changed.notify()
}
