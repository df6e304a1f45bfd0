// Package mailbox is a view of a ledger as an inbox: one message for each stored transaction, with
// read marks, tags and Mailpit's search.
//
// Guarantees:
//
//   - Nothing happens at intake. A message is parsed when a request first needs it.
//   - Deleting a message leaves the ledger's rows alone, and an ID is never used again.
//   - What is cached of a message goes when the ledger drops it. Searchable text has a limit of its own.
//
// It imports nothing of this module but the packages of fakes/ below it.
package mailbox

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"
	"golang.org/x/sync/singleflight"

	"mailproof/fakes/ledger"
)

// Box is safe for concurrent use.
type Box struct {
	ledger *ledger.Ledger
	mail   func(row int64) ([]byte, bool)
	prefix string // of IDs, so that those of an earlier process name nothing

	parsing *semaphore.Weighted // bytes of the emails that are being parsed
	parses  singleflight.Group

	mu       sync.Mutex
	messages []*Message // oldest first; readers share the array, so it is only appended to
	kept     []*Message // the same with the deleted ones that the ledger still has
	last     int64      // the newest of the ledger's messages that was taken
	similar  map[similarity][]*Message
	deleted  int
}

// Message is one stored transaction.
type Message struct {
	*ledger.Message
	box *Box

	read    atomic.Bool
	rawSize atomic.Int64
	tags    atomic.Pointer[[]string] // nil while they are those of the header
	header  atomic.Pointer[Header]
	summary atomic.Pointer[Summary]
	shown   atomic.Pointer[Shown]
	copy    atomic.Int64 // 0 until it is known
	deleted atomic.Bool

	mailpitText, shownText atomic.Pointer[string] // what a bare term searches
}

// An ID has 22 letters and digits, as Mailpit's: a random prefix, and the number in the ledger.
const prefixLen, numberLen = 10, 12

// New returns the view of l. mail returns the bytes of a stored row, or their beginning.
func New(l *ledger.Ledger, mail func(row int64) ([]byte, bool)) *Box {
	return &Box{
		ledger: l, mail: mail, prefix: rand.Text()[:prefixLen], similar: map[similarity][]*Message{},
		parsing: semaphore.NewWeighted(maxParsing),
	}
}

// PublicID is the ID of the message in the APIs.
func (m *Message) PublicID() string { return m.box.PublicID(m.ID) }

// PublicID is the ID in the APIs of the ledger's message with this number.
func (b *Box) PublicID(number int64) string {
	return fmt.Sprintf("%s%0*d", b.prefix, numberLen, number)
}

// Number is the reverse of [Box.PublicID]. It also works for a message that is gone.
func (b *Box) Number(id string) (int64, bool) {
	n, err := strconv.ParseInt(strings.TrimPrefix(id, b.prefix), 10, 64)
	return n, err == nil && id == b.PublicID(n)
}

// Read reports whether the message is marked as read.
func (m *Message) Read() bool { return m.read.Load() }

// SetRead reports whether it changed the mark.
func (m *Message) SetRead(read bool) bool { return m.read.Swap(read) != read }

// All returns the messages, oldest first. The caller must not change the slice.
func (b *Box) All() []*Message {
	b.mu.Lock()
	defer b.mu.Unlock()
	current := b.ledger.Messages(0)
	known := sort.Search(len(current), func(i int) bool { return current[i].ID > b.last })
	if known < len(b.kept) {
		b.keepOnly(current[:known])
	}
	for _, stored := range current[known:] {
		m := &Message{Message: stored, box: b}
		b.messages = append(b.messages, m)
		b.kept = append(b.kept, m)
		b.last = m.ID
		for s := range m.similarities() {
			b.similar[s] = append(b.similar[s], m)
		}
	}
	return slices.Clip(b.messages)
}

// WithDeleted is [Box.All] with the deleted messages whose room was not yet needed.
func (b *Box) WithDeleted() []*Message {
	b.All()
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clip(b.kept)
}

// Deleted reports whether [Box.Delete] has taken the message out.
func (m *Message) Deleted() bool { return m.deleted.Load() }

// After returns the messages with a higher number, oldest first.
func (b *Box) After(number int64) []*Message {
	all := b.All()
	return all[position(all, number+1):]
}

// position is the index of the first message whose number is at least n.
func position(list []*Message, n int64) int {
	i, _ := slices.BinarySearchFunc(list, n, func(m *Message, n int64) int { return cmp.Compare(m.ID, n) })
	return i
}

// Get returns the messages that have one of the IDs. It ignores unknown ones. The ID of a message's first
// row, which SMTP's "queued as" names, is an ID too.
func (b *Box) Get(ids ...string) []*Message {
	all := b.All()
	var found []*Message
	for _, id := range ids {
		n, ok := b.Number(id)
		if i := position(all, n); ok && i < len(all) && all[i].ID == n {
			found = append(found, all[i])
		} else if row, err := strconv.ParseInt(id, 10, 64); err == nil {
			if i := slices.IndexFunc(all, func(m *Message) bool { return m.Rows[0] == row }); i >= 0 {
				found = append(found, all[i])
			}
		}
	}
	return found
}

// Delete takes messages out of the view, and offers their room to newer ones.
func (b *Box) Delete(messages []*Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	before := len(b.messages)
	for _, m := range messages {
		m.deleted.Store(true)
		b.ledger.MarkDeleted(m.Message)
	}
	b.messages = slices.DeleteFunc(slices.Clone(b.messages), (*Message).Deleted)
	b.deleted += before - len(b.messages)
}

// Deleted counts the messages that [Box.Delete] has taken out.
func (b *Box) Deleted() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.deleted
}

// keepOnly forgets the messages that the ledger has dropped. remaining is in the order of b.kept.
func (b *Box) keepOnly(remaining []*ledger.Message) {
	gone := map[*Message]bool{}
	groups := map[similarity]bool{}
	for _, m := range b.kept {
		if len(remaining) > 0 && remaining[0] == m.Message {
			remaining = remaining[1:]
			continue
		}
		gone[m] = true
		for s := range m.similarities() {
			groups[s] = true
		}
	}
	without := func(list []*Message) []*Message {
		return slices.DeleteFunc(slices.Clone(list), func(m *Message) bool { return gone[m] })
	}
	b.messages = without(b.messages)
	b.kept = without(b.kept)
	for s := range groups {
		if b.similar[s] = without(b.similar[s]); len(b.similar[s]) == 0 {
			delete(b.similar, s)
		}
	}
}

// Wait returns the oldest match with a number above after as soon as there is one, or nil when ctx ends.
// searched is the number of the newest message that it has looked at.
func (b *Box) Wait(ctx context.Context, q Query, after int64) (match *Message, searched int64) {
	for {
		changed, _, _ := b.ledger.MessagesChanged()
		for _, m := range b.After(after) {
			if q.match(&candidate{Message: m, asShown: q.asShown}) {
				return m, m.ID
			}
			after = m.ID
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, after
		}
	}
}
