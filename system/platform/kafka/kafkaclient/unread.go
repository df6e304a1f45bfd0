package kafkaclient

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// UnreadSearch looks for an event that a group has yet to read. Lag alone does not show one, because it also counts markers,
// and the records of open and aborted transactions.
//
// It remembers what it has read, so use a new one when the group has committed. The zero value is ready for use.
type UnreadSearch struct {
	next  int64
	found bool
	// open has the producers whose transaction has a record before next, and no marker yet.
	open map[int64]bool
}

// Continue reports whether a record outside any transaction, or one of a committed transaction, lies between the group's
// offset and the end of the partition. It looks behind open transactions too.
func (s *UnreadSearch) Continue(ctx context.Context, r GroupReader, p Partition) (found bool, err error) {
	s.next = max(s.next, p.Next())
	if s.found || s.next >= p.End {
		return s.found, nil
	}
	topic, err := r.describe(ctx)
	if err != nil {
		return false, err
	}
	for !s.found && s.next < p.End {
		from := s.next
		fetched, err := r.fetch(ctx, topic, p.Partition, from, readUncommitted)
		if err != nil {
			return false, fmt.Errorf("fetch offset %d of partition %d: %w", from, p.Partition, err)
		}
		for batch := range batches(fetched) {
			s.note(batch)
		}
		if s.next == from {
			break
		}
	}
	return s.found, nil
}

func (s *UnreadSearch) note(batch kmsg.RecordBatch) {
	s.next = max(s.next, batch.FirstOffset+int64(batch.LastOffsetDelta)+1)
	switch {
	case batch.NumRecords == 0: // compaction can leave a batch empty
	case batch.Attributes&controlBit != 0:
		if s.open[batch.ProducerID] && isCommit(batch) {
			s.found = true
		}
		delete(s.open, batch.ProducerID)
	case batch.Attributes&transactionalBit != 0:
		if s.open == nil {
			s.open = map[int64]bool{}
		}
		s.open[batch.ProducerID] = true
	default:
		s.found = true
	}
}

// isCommit reads the marker of a control batch, which is never compressed.
func isCommit(batch kmsg.RecordBatch) bool {
	var marker kmsg.Record
	var key kmsg.ControlRecordKey
	return marker.ReadFrom(batch.Records) == nil && key.ReadFrom(marker.Key) == nil && key.Type == kmsg.ControlRecordKeyTypeCommit
}
