package resendapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"mailproof/fakes/internal/httpcore"
)

// email is what is known of a stored email beside its contents.
type email struct {
	id       string
	at       time.Duration // accepted, on the movable clock
	due      time.Duration // when it is sent; at, unless it was scheduled
	canceled bool
	outcome  deliveryOutcome

	from int64 // its contents in the file
	size int
}

// emailStore keeps the stored emails, their contents in a temporary file.
type emailStore struct {
	mu       sync.Mutex
	all      []*email // in the order of their arrival
	byID     map[string]*email
	byRow    map[int64]*email // by the ID of a ledger row
	contents *httpcore.Contents
}

// newEmailStore keeps at most limit bytes of contents; 0 means all.
func newEmailStore(limit int64) (*emailStore, error) {
	contents, err := httpcore.NewContents(limit)
	if err != nil {
		return nil, err
	}
	return &emailStore{byID: map[string]*email{}, byRow: map[int64]*email{}, contents: contents}, nil
}

func (s *emailStore) put(e email, m *mail) (size int, err error) {
	contents := m.kept()
	s.mu.Lock()
	defer s.mu.Unlock()
	from, err := s.contents.Add(contents)
	if err != nil {
		return 0, fmt.Errorf("storing email %s: %w", e.id, err)
	}
	e.from, e.size = from, len(contents)
	s.all = append(s.all, &e)
	s.byID[e.id] = &e
	return e.size, nil
}

// remove forgets an email that the ledger has dropped. It is one of the oldest.
func (s *emailStore) remove(id string, rows []int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.Index(s.all, s.byID[id]); i >= 0 {
		copy(s.all[1:], s.all[:i])
		s.all[0], s.all = nil, s.all[1:]
	}
	delete(s.byID, id)
	for _, row := range rows {
		delete(s.byRow, row)
	}
}

// name remembers which email a ledger row stored.
func (s *emailStore) name(row int64, id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.byRow[row] = s.byID[id]
}

func (s *emailStore) get(id string) (email, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return found(s.byID[id])
}

func (s *emailStore) ofRow(row int64) (email, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return found(s.byRow[row])
}

func found(e *email) (email, bool) {
	if e == nil {
		return email{}, false
	}
	return *e, true
}

// change runs f on a stored email under the lock.
func (s *emailStore) change(id string, f func(*email)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.byID[id]; e != nil {
		f(e)
	}
}

// list returns a page of the emails, the newest first.
func (s *emailStore) list(p paging) (page []email, more, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	some, more, ok := cut(s.all, p, func(e *email) string { return e.id })
	for _, e := range some {
		page = append(page, *e)
	}
	return page, more, ok
}

// load reads what was sent.
func (s *emailStore) load(e email) (*mail, error) {
	b, err := s.read(e)
	if err != nil {
		return nil, fmt.Errorf("reading email %s: %w", e.id, err)
	}
	m := &mail{}
	return m, json.Unmarshal(b, m)
}

func (s *emailStore) read(e email) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byID[e.id] == nil {
		return nil, errors.New("forgotten by a reset")
	}
	return s.contents.Read(e.from, e.size)
}

func (s *emailStore) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.byID)
	clear(s.byRow)
	s.all = nil
	s.contents.Reset()
}

func (s *emailStore) close() error { return s.contents.Close() }

// paging is the part of a list that a request asks for.
type paging struct {
	limit         int
	after, before string // ids
}

// cut returns the page of a list (oldest first) with the newest first, and
// whether there is more behind it; ok is false if the page begins at an unknown
// id.
func cut[T any](all []T, p paging, id func(T) string) (page []T, more, ok bool) {
	if from := p.after + p.before; from != "" {
		i := slices.IndexFunc(all, func(x T) bool { return id(x) == from })
		switch {
		case i < 0:
			return nil, false, false
		case p.after != "":
			all = all[:i]
		default:
			all = all[i+1:]
		}
	}
	more = len(all) > p.limit
	if more && p.before != "" {
		all = all[:p.limit]
	} else if more {
		all = all[len(all)-p.limit:]
	}
	page = slices.Clone(all)
	slices.Reverse(page)
	return page, more, true
}
