package verify

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"mailproof/harness/evidence"
)

// minBridgeRate is the slowest pace, in events per second, that a backlog excuses: one batch a second.
const minBridgeRate = shippedPollRecords

// backlog says which events a bridge would still have ahead of it if it stored only [minBridgeRate] events
// in each second without an obstacle. It does not use the system's own lag, because a bridge that stops
// reading would then excuse itself.
type backlog struct {
	records []*evidence.TopicRecord // by time
	waiting []float64               // how many events wait once each record is added
	blocked spans
}

func newBacklog(topic []evidence.TopicRecord, blocked spans) backlog {
	b := backlog{blocked: blocked}
	for i := range topic {
		b.records = append(b.records, &topic[i])
	}
	slices.SortStableFunc(b.records, func(x, y *evidence.TopicRecord) int { return cmp.Compare(x.At, y.At) })
	for i, rec := range b.records {
		b.waiting = append(b.waiting, b.left(i, rec.At)+1)
	}
	return b
}

// left returns how many of the first n records still wait at a later time.
func (b backlog) left(n int, at int64) float64 {
	if n == 0 {
		return 0
	}
	stored := b.blocked.outside(b.records[n-1].At, at).Seconds() * minBridgeRate
	return max(0, b.waiting[n-1]-stored)
}

// at returns the events that wait at a time.
func (b backlog) at(t int64) []*evidence.TopicRecord {
	n := sort.Search(len(b.records), func(i int) bool { return b.records[i].At > t })
	return b.records[n-int(b.left(n, t)) : n]
}

func timeToStore(events int) time.Duration {
	return time.Duration(events) * time.Second / minBridgeRate
}

// Either number of events fills the memory in which notifyd reads ahead: see docs/system/delays.md.
const (
	maxCancellationsAhead = 300_000
	maxConfirmationsAhead = 17_000
)

// fitsReadAhead reports a backlog that is small enough for events to pass it.
func fitsReadAhead(ahead []*evidence.TopicRecord) bool {
	used := 0.0
	for _, rec := range ahead {
		if rec.Type == "BookingConfirmed" || rec.Type == "BookingReopened" {
			used += 1.0 / maxConfirmationsAhead
		} else {
			used += 1.0 / maxCancellationsAhead
		}
	}
	return used < 1
}

// passedBacklog reports an email whose row was stored before those of more than one batch of the events that
// precede it in its partition. Within one batch, rows are stored in any order.
func (e *Evidence) passedBacklog(m *Mail) bool {
	own := m.firstRecord()
	if own == nil || m.direct() || len(m.Transitions) == 0 { // a request may also have come by HTTP
		return false
	}
	passed := 0
	for i := range e.Final.Topic {
		rec := &e.Final.Topic[i]
		if rec.Partition == own.Partition && rec.Offset < own.Offset && e.storedAfter(rec, m.Transitions[0].Order) {
			passed++
		}
	}
	return passed > e.pollRecords()
}

// storedAfter reports a record whose effect on its email's row was committed after this commit.
func (e *Evidence) storedAfter(rec *evidence.TopicRecord, order int64) bool {
	m := e.Mails[rec.Key]
	if m == nil {
		return false
	}
	effect := slices.IndexFunc(m.Transitions, func(tr Transition) bool {
		return !cancelRecord(rec) || isTrue(tr.New[e.Columns.Mails.CancelAsked]) || tr.To == stCancelled
	})
	return effect >= 0 && m.Transitions[effect].Order > order
}
