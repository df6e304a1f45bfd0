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
