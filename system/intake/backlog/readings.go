package backlog

import (
	"slices"
	"time"

	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/kafka/kafkaclient"
)

// maxReadings limits the memory of a long wait.
const maxReadings = 1024

// reading is the ends that the partitions had at some moment after dueBy.
type reading struct {
	dueBy time.Time // by the clock of Postgres
	ends  map[int32]int64
}

// unread returns the partitions in which the group has not come to the reading's end. A partition that has become
// shorter since, or is gone, holds nothing up for the events that it has lost.
func (r reading) unread(now []kafkaclient.Partition) (behind []kafkaclient.Partition) {
	for _, p := range now {
		p.End = min(p.End, r.ends[p.Partition])
		p.Lag = p.End - p.Next()
		if p.Lag > 0 {
			behind = append(behind, p)
		}
	}
	return behind
}

// readings are those that the group has not reached yet, the oldest first.
type readings []reading

// add takes the ends that were read after dueBy, unless an earlier reading covers that time.
func (rs *readings) add(dueBy time.Time, partitions []kafkaclient.Partition) {
	if count := len(*rs); count > 0 && !dueBy.After((*rs)[count-1].dueBy) {
		return
	}
	if len(*rs) == failpoint.Value("gate.readings", maxReadings) {
		rs.thinOut()
	}
	ends := make(map[int32]int64, len(partitions))
	for _, p := range partitions {
		ends[p.Partition] = p.End
	}
	*rs = append(*rs, reading{dueBy: dueBy, ends: ends})
}

// thinOut drops every second reading, whose emails then wait for the next. It keeps the oldest, so that no email starves.
func (rs *readings) thinOut() {
	var kept readings
	for pair := range slices.Chunk(*rs, 2) {
		kept = append(kept, pair[0])
	}
	*rs = kept
}

// takeReached removes the readings that the group has reached, and returns the time of the newest. That is zero if there
// is none.
func (rs *readings) takeReached(now []kafkaclient.Partition) (dueBy time.Time) {
	for len(*rs) > 0 && len((*rs)[0].unread(now)) == 0 {
		dueBy = (*rs)[0].dueBy
		*rs = (*rs)[1:]
	}
	return dueBy
}
