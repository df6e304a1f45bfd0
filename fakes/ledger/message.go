package ledger

import (
	"cmp"
	"slices"
	"time"
)

// Message is one stored email or SMS, whatever the number of its recipients. A duplicate is a second
// Message. It exists before the client gets a reply, and must not be changed.
type Message struct {
	// ID counts from 1 in the order of storing. It is never reused, not even after [Ledger.Reset].
	ID int64
	// At is when it was stored, on the wall clock. It never decreases.
	At time.Time
	// These are as in its rows.
	Transport, Client, Peer, Sender, Subject, Key string
	// Username is the name with which the client logged in, if it did. No row has it, as it may be a secret.
	Username string
	// Recipients are those for which it was stored, and Rows the IDs of their rows.
	Recipients []string
	Rows       []int64
	// Size is the number of bytes that the server keeps of it.
	Size int64

	first   *Row
	release func()
	deleted bool
}

// Fault names the faults that were injected into its first row so far, as [Attempt.Fault] does.
func (m *Message) Fault() string {
	m.first.l.mu.Lock()
	defer m.first.l.mu.Unlock()
	return m.first.a.Fault
}

// Retention is how much a ledger keeps before it drops the oldest. A limit of 0 means none.
type Retention struct {
	Rows, Messages int
	// Bytes bounds the sizes of all messages together. Each counts with 1 KiB more, and with its
	// recipients. The newest is always kept.
	Bytes int64
}

// cost is what m counts towards [Retention.Bytes].
func (m *Message) cost() int64 {
	n := m.Size + 1<<10
	for _, to := range m.Recipients {
		n += int64(len(to)) + 64
	}
	return n
}

type messages struct {
	list    []*Message // its elements are never overwritten, so that it can be read without the lock
	lastID  int64
	bytes   int64
	deleted bool // the list may have a deleted message
	changed notifier
}

// AddMessage lists an email that [Row.Store] has stored for these rows. The server must already have
// its contents. release is called if [Ledger.Retention] drops the message, so that the server frees them.
func (l *Ledger) AddMessage(rows []*Row, size int64, release func()) {
	l.AddMessageAs("", rows, size, release)
}

// AddMessageAs is [Ledger.AddMessage] for a client that has logged in.
func (l *Ledger) AddMessageAs(username string, rows []*Row, size int64, release func()) {
	if len(rows) == 0 {
		return
	}
	m := &Message{Size: size, At: time.Now().Round(0), Recipients: make([]string, len(rows)), Rows: make([]int64, len(rows))}
	m.Username = Clip(username)
	if l.drops() {
		m.release = release
	}
	for _, dropped := range l.addMessage(m, rows) {
		if dropped.release != nil {
			dropped.release()
		}
	}
}

func (l *Ledger) addMessage(m *Message, rows []*Row) (dropped []*Message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if rows[0].forgotten {
		return nil
	}
	a := &rows[0].a
	m.Transport, m.Client, m.Peer, m.Sender, m.Subject = a.Transport, a.Client, a.Peer, a.Sender, a.Subject
	m.Key, m.first = a.Key, rows[0]
	for i, r := range rows {
		m.Recipients[i], m.Rows[i] = r.a.Recipient, r.a.ID
	}
	ms := &l.messages
	if n := len(ms.list); n > 0 && m.At.Before(ms.list[n-1].At) {
		m.At = ms.list[n-1].At
	}
	ms.lastID++
	m.ID, ms.list = ms.lastID, append(ms.list, m)
	ms.bytes += m.cost()
	ms.changed.notify()
	return ms.trim(l.Retention)
}

// MarkDeleted makes [Ledger.Retention] drop the message before any other. It stays until its room is needed.
func (l *Ledger) MarkDeleted(m *Message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	m.deleted, l.messages.deleted = true, true
}

func (ms *messages) trim(keep Retention) (dropped []*Message) {
	isFull := func() bool { return above(len(ms.list), keep.Messages) || above(ms.bytes, keep.Bytes) }
	if ms.deleted && isFull() {
		ms.deleted, ms.list = false, slices.DeleteFunc(slices.Clone(ms.list), func(m *Message) bool {
			if m.deleted {
				ms.bytes, dropped = ms.bytes-m.cost(), append(dropped, m)
			}
			return m.deleted
		})
	}
	for len(ms.list) > 1 && isFull() {
		ms.bytes -= ms.list[0].cost()
		ms.list, dropped = ms.list[1:], append(dropped, ms.list[0])
	}
	return dropped
}

func above[N int | int64](n, limit N) bool { return limit > 0 && n > limit }

// Messages returns those with an ID above after, the oldest first. The slice must not be changed.
func (l *Ledger) Messages(after int64) []*Message {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.messages.list
	i, found := slices.BinarySearchFunc(list, after, func(m *Message, id int64) int { return cmp.Compare(m.ID, id) })
	if found {
		i++
	}
	return slices.Clip(list[i:])
}

// MessagesChanged returns a channel that is closed when a message is added or the ledger is reset, and
// the IDs of its oldest and newest message. Without any, first is last+1.
func (l *Ledger) MessagesChanged() (changed <-chan struct{}, first, last int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ms := &l.messages
	if first = ms.lastID + 1; len(ms.list) > 0 {
		first = ms.list[0].ID
	}
	return ms.changed.watch(), first, ms.lastID
}

func (l *Ledger) drops() bool { return l.Retention != Retention{} }

// Dropped returns how many rows [Ledger.Retention] has dropped, and when the last of them ended.
func (l *Ledger) Dropped() (rows, until int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.totals.Dropped, l.droppedUntil
}

// dropOldestRow forgets a row, and all that was counted for it but the totals.
func (l *Ledger) dropOldestRow() {
	a := l.finished[0]
	l.finished, l.droppedUntil = l.finished[1:], a.To
	l.totals.Dropped++
	for _, name := range a.names() {
		if l.byKey[name] = l.byKey[name][1:]; len(l.byKey[name]) == 0 {
			delete(l.byKey, name)
		}
	}
	if !a.Stored {
		return
	}
	h := handover{a.Identity(), a.Recipient}
	if l.copies[h]--; l.copies[h] <= 0 {
		delete(l.copies, h)
	}
	delete(l.deduped, handover{cmp.Or(a.Key, a.MessageID), a.Recipient})
}

// notifier wakes those who wait for a change. It costs nothing while nobody does.
type notifier struct{ changed chan struct{} }

func (n *notifier) watch() <-chan struct{} {
	if n.changed == nil {
		n.changed = make(chan struct{})
	}
	return n.changed
}

func (n *notifier) notify() {
	if n.changed != nil {
		close(n.changed)
		n.changed = nil
	}
}
