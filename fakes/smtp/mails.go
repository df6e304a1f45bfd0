package smtp

import (
	"slices"
	"sync"
	"sync/atomic"
)

// Of each email that is being read, the first alwaysKept bytes stay in memory. For the rest, all of
// them together have maxArriving bytes.
const (
	alwaysKept  = 1 << 20
	maxArriving = 512 << 20
)

// mailStore keeps the latest stored emails within a bound of bytes.
type mailStore struct {
	limit    int64
	arriving atomic.Int64

	mu    sync.Mutex
	size  int64
	order []*keptMail
	mails map[int64]*keptMail
}

// keptMail is an email, or its beginning. The rows of all its recipients share it.
type keptMail struct {
	data []byte
	size int64 // of the whole email
	rows []int64
}

func newMailStore(limit int64) *mailStore {
	return &mailStore{limit: limit, mails: map[int64]*keptMail{}}
}

// grow appends to an email that is being read, if there is room. It must be followed by [mailStore.arrived].
func (m *mailStore) grow(head, more []byte) []byte {
	need := charged(len(head)+len(more)) - charged(len(head))
	if need > 0 && m.arriving.Add(need) > maxArriving {
		m.arriving.Add(-need)
		return head
	}
	return append(head, more...)
}

func (m *mailStore) arrived(head []byte) { m.arriving.Add(-charged(len(head))) }

func charged(size int) int64 { return int64(max(size-alwaysKept, 0)) }

func (m *mailStore) put(id int64, k *keptMail) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(k.rows) == 0 {
		m.order = append(m.order, k)
		m.size += int64(len(k.data))
	}
	m.mails[id], k.rows = k, append(k.rows, id)
	for m.size > m.limit && len(m.order) > 0 {
		m.dropOldest()
	}
}

func (m *mailStore) dropOldest() {
	m.free(m.order[0])
	m.order[0] = nil
	m.order = m.order[1:]
}

func (m *mailStore) free(k *keptMail) {
	if len(k.rows) == 0 {
		return
	}
	for _, id := range k.rows {
		delete(m.mails, id)
	}
	m.size -= int64(len(k.data))
	k.rows = nil
}

// remove frees an email that the ledger has dropped.
func (m *mailStore) remove(k *keptMail) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.free(k)
	k.data = nil
	if i := slices.Index(m.order, k); i >= 0 {
		copy(m.order[1:], m.order[:i])
		m.order[0], m.order = nil, m.order[1:]
	}
}

func (m *mailStore) get(id int64) ([]byte, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if k := m.mails[id]; k != nil {
		return k.data, true
	}
	return nil, false
}

// wholeSize is 0 for an email that is not in memory.
func (m *mailStore) wholeSize(id int64) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if k := m.mails[id]; k != nil {
		return k.size
	}
	return 0
}

func (m *mailStore) reset() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for len(m.order) > 0 {
		m.dropOldest()
	}
}
