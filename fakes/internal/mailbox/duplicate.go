package mailbox

import (
	"iter"
	"strings"
)

// similarity is what a message shares with its duplicates, as far as it is known without parsing.
type similarity struct{ recipient, key, subject string }

func (m *Message) similarities() iter.Seq[similarity] {
	return func(yield func(similarity) bool) {
		for _, to := range m.Recipients {
			s := similarity{recipient: strings.ToLower(to), key: m.Key}
			if m.Key == "" {
				s.subject = m.Subject
			}
			if !yield(s) {
				return
			}
		}
	}
}

// maxCompared bounds the earlier messages that are parsed to find the duplicates of one.
const maxCompared = 100

// Copy is 1, plus the earlier messages to one of the recipients that have the same dedupe key or, without a key,
// the same subject and content. So two password resets with different links are no duplicates. Deleted messages count.
func (m *Message) Copy() int {
	if known := m.copy.Load(); known > 0 {
		return int(known)
	}
	copies := 0
	for s := range m.similarities() {
		m.box.mu.Lock()
		group := m.box.similar[s]
		m.box.mu.Unlock()
		copies = max(copies, m.copiesIn(group[:position(group, m.ID)]))
	}
	m.copy.Store(int64(copies + 1))
	return copies + 1
}

func (m *Message) copiesIn(earlier []*Message) int {
	if m.Key != "" {
		return len(earlier)
	}
	n := 0
	for _, other := range earlier[max(len(earlier)-maxCompared, 0):] {
		if s := m.Shown(); s.isWhole && s.digest == other.Shown().digest {
			n++
		}
	}
	return n
}
