package overtake

import (
	"bytes"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// maxBytes limits what a member remembers, and the size of one decompressed batch of a scan.
	maxBytes = 16 << 20
	// The costs are upper estimates in bytes: of an entry of a set, of a handled record, and of an event without its texts.
	subjectCost = 24
	handledCost = 64
	eventCost   = 512
)

var errMemory = fmt.Errorf("the events ahead need more than %d MB of memory", maxBytes>>20)

// subjectSet is a set of what events name: bookings, dedupe keys and event ids. It holds hashes, so that its size does
// not depend on the producers. A collision only makes an urgent event wait, or a cancellation overtake.
type subjectSet struct {
	seed   maphash.Seed
	hashes map[uint64]struct{}
}

func newSubjectSet() subjectSet {
	return subjectSet{seed: maphash.MakeSeed(), hashes: map[uint64]struct{}{}}
}

func (s subjectSet) add(subjects []string) {
	for _, subject := range subjects {
		s.hashes[maphash.String(s.seed, subject)] = struct{}{}
	}
}

func (s subjectSet) hasAny(subjects []string) bool {
	return slices.ContainsFunc(subjects, func(subject string) bool {
		_, ok := s.hashes[maphash.String(s.seed, subject)]
		return ok
	})
}

type position struct {
	partition int32
	offset    int64
}

func positionOf(r *kgo.Record) position { return position{r.Partition, r.Offset} }

// member is what one member of the consumer group knows, whether or not a scan reads ahead of the group.
type member struct {
	owned map[int32]bool // its partitions
	// next is the offset after the last record that the group has read in a partition.
	next map[int32]int64
	// handled are the records that have overtaken, until the group reads them. Each has the hash of its value, because a
	// broker that loses records uses their offsets again.
	handled map[position]uint64
	seed    maphash.Seed // of those hashes
}

func newMember() *member {
	return &member{owned: map[int32]bool{}, next: map[int32]int64{}, handled: map[position]uint64{}, seed: maphash.MakeSeed()}
}

func (m *member) digest(r *kgo.Record) uint64 { return maphash.Bytes(m.seed, r.Value) }

func (m *member) isHandled(r *kgo.Record) bool {
	digest, ok := m.handled[positionOf(r)]
	return ok && digest == m.digest(r)
}

func (m *member) noteHandled(records []*kgo.Record) {
	for _, r := range records {
		if m.owned[r.Partition] {
			m.handled[positionOf(r)] = m.digest(r)
		}
	}
}

// noteRead takes a batch of the group, and returns the records that are not handled yet.
func (m *member) noteRead(records []*kgo.Record) []*kgo.Record {
	unhandled := slices.DeleteFunc(slices.Clone(records), m.isHandled)
	for _, r := range records {
		m.next[r.Partition] = r.Offset + 1
		delete(m.handled, positionOf(r))
	}
	return unhandled
}

func (m *member) hasRead(r *kgo.Record) bool { return r.Offset < m.next[r.Partition] }

func (m *member) revoke(partitions []int32) {
	for _, partition := range partitions {
		delete(m.owned, partition)
		delete(m.next, partition)
	}
	maps.DeleteFunc(m.handled, func(at position, _ uint64) bool { return !m.owned[at.partition] })
}

// scope says which events of a scan may overtake.
type scope int

const (
	urgentAndCancellations scope = iota
	// onlyCancellations is for a backlog of urgent events, which gain nothing by overtaking each other.
	onlyCancellations
)

// queue decides which of the events that one scan has read may overtake the group's backlog.
//
// An urgent event must not pass a cancellation that was written before it, in whichever partition. So it goes through
// three stages, each of which keeps the order of reading:
//
//	add --> awaitingEnds -- setEnds --> awaitingScan -- clearIfScanned --> cleared -- take
//
// A cancellation of an urgent event needs no such check, and goes from add through following to take.
type queue struct {
	member *member
	scope  scope
	// start is the first offset that the scan reads in each partition.
	start map[int32]int64
	// blocked are the subjects of the events that wait for their turn, and of all cancellations. No urgent event with
	// one of these subjects overtakes.
	blocked subjectSet
	// urgent are the subjects of the member's urgent events. Any of them may have overtaken, also in another process.
	urgent subjectSet

	// awaitingEnds were read after the ends of the partitions were last listed.
	awaitingEnds []event
	// awaitingScan were read before the ends were listed, so each earlier cancellation lies before those offsets.
	awaitingScan []event
	ends         map[int32]int64 // the end offset of each partition, as last listed
	// cleared have had all their earlier cancellations read, and overtake unless they are blocked.
	cleared []event
	// following are the cancellations of urgent events.
	following []event
	// eventBytes is the size of the events in these four lists.
	eventBytes int
}

func newQueue(m *member) *queue {
	return &queue{member: m, blocked: newSubjectSet(), urgent: newSubjectSet()}
}

// begin takes the offsets at which the scan starts. It forgets the handled records that the group has passed without
// reading them, such as deleted ones.
func (q *queue) begin(start map[int32]int64) {
	q.start = start
	maps.DeleteFunc(q.member.handled, func(at position, _ uint64) bool { return at.offset < start[at.partition] })
}

// add takes the next event of the scan. After an error the queue must not be used.
func (q *queue) add(e event) error {
	if e.kind != urgent {
		q.blocked.add(e.subjects)
	}
	isOwnUrgent := e.kind == urgent && q.member.owned[e.record.Partition]
	if isOwnUrgent {
		q.urgent.add(e.subjects)
	}
	switch {
	case q.member.isHandled(e.record):
	case e.kind == cancellation && q.urgent.hasAny(e.subjects):
		q.following = append(q.following, q.keep(e))
	case isOwnUrgent && q.scope == urgentAndCancellations:
		q.awaitingEnds = append(q.awaitingEnds, q.keep(e))
	}
	if q.bytes() > maxBytes {
		return errMemory
	}
	return nil
}

// needsEnds reports that the scan must list the ends of the partitions, and call setEnds. Later events wait until the
// scan has reached the last ends, so that a growing topic cannot put off the earlier events for ever.
func (q *queue) needsEnds() bool { return len(q.awaitingEnds) > 0 && len(q.awaitingScan) == 0 }

// setEnds takes the ends of all partitions, which must have been listed after the last call of add.
func (q *queue) setEnds(ends map[int32]int64) {
	q.ends = ends
	q.awaitingScan = append(q.awaitingScan, q.awaitingEnds...)
	q.awaitingEnds = nil
}

// clearIfScanned clears the events that await the scan, if that has reached the end of each partition. next are the
// offsets that the scan reads next.
func (q *queue) clearIfScanned(next map[int32]int64) {
	for partition, end := range q.ends {
		if next[partition] < end {
			return
		}
	}
	q.cleared = append(q.cleared, q.awaitingScan...)
	q.awaitingScan = nil
}

func (q *queue) bytes() int {
	subjects := len(q.blocked.hashes) + len(q.urgent.hashes)
	return q.eventBytes + subjects*subjectCost + len(q.member.handled)*handledCost
}

// keep counts an event's size, and returns it with a copy of its record: the original would keep its whole fetch in
// memory.
func (q *queue) keep(e event) event {
	r := *e.record
	r.Key = bytes.Clone(r.Key)
	r.Value = bytes.Clone(r.Value)
	r.Headers = nil
	r.Context = nil
	for _, h := range e.record.Headers {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)})
	}
	e.record = &r
	q.eventBytes += e.bytes()
	return e
}

func (e event) bytes() int {
	const headerCost = 64
	size := eventCost + len(e.record.Key) + len(e.record.Value)
	for _, h := range e.record.Headers {
		size += headerCost + len(h.Key) + len(h.Value)
	}
	for _, subject := range e.subjects {
		size += len(subject)
	}
	return size
}

// take removes and returns up to limit records that may overtake now. After an error the queue must not be used.
func (q *queue) take(limit int) (records []*kgo.Record, err error) {
	for partition, next := range q.member.next {
		if next < q.start[partition] {
			return nil, errors.New("the group reads events from before its committed offsets")
		}
	}
	for len(records) < limit && len(q.following) > 0 {
		e := q.pop(&q.following)
		if !q.member.hasRead(e.record) {
			records = append(records, e.record)
		}
	}
	for len(records) < limit && len(q.cleared) > 0 {
		e := q.pop(&q.cleared)
		switch {
		case q.member.hasRead(e.record):
		case q.blocked.hasAny(e.subjects):
			q.blocked.add(e.subjects) // it waits for its turn, so a later event with its key must wait too
		default:
			records = append(records, e.record)
		}
	}
	return records, nil
}

func (q *queue) pop(events *[]event) event {
	first := (*events)[0]
	(*events)[0] = event{} // frees the record
	*events = (*events)[1:]
	q.eventBytes -= first.bytes()
	return first
}
