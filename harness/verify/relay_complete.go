package verify

import "mailproof/harness/evidence"

var relayComplete = Check{
	Name:      "relay-complete",
	Statement: "Every committed outbox row is in the topic. None is marked as published without a record. The events of one booking first appear in the order in which they were committed.",
	needs:     needsTopic,
	Run:       checkRelay,
}

func checkRelay(e *Evidence, r *Report) {
	if why := missingEvidence(e.Columns.Mails, e.Changes, e.Final, needsOutbox); why != "" {
		r.skip("%s", why)
		return
	}
	first := firstRecords(e.Final.Topic)
	last := map[string]*evidence.OutboxLeft{} // booking → its latest row seen that is in the topic
	for i := range e.Final.Outbox {
		o := &e.Final.Outbox[i]
		r.Looked(1)
		rec := first[o.EventID]
		if rec == nil {
			checkUnrelayed(e.Final, o, r)
			continue
		}
		if before := last[o.Booking]; before != nil {
			b := first[before.EventID]
			if b.Partition != rec.Partition {
				r.Breach(o.Key, "events %s and %s of booking %s went to partitions %d and %d", before.EventID, o.EventID, o.Booking, b.Partition, rec.Partition)
			} else if b.Offset > rec.Offset {
				r.Breach(o.Key, "event %s overtook %s of booking %s (offsets %d and %d)", o.EventID, before.EventID, o.Booking, rec.Offset, b.Offset)
			}
		}
		last[o.Booking] = o
	}
}

func firstRecords(topic []evidence.TopicRecord) map[string]*evidence.TopicRecord {
	first := make(map[string]*evidence.TopicRecord, len(topic))
	for i := range topic {
		rec := &topic[i]
		if seen := first[rec.EventID]; seen == nil || seen.Partition == rec.Partition && rec.Offset < seen.Offset {
			first[rec.EventID] = rec
		}
	}
	return first
}

func checkUnrelayed(final *evidence.Final, o *evidence.OutboxLeft, r *Report) {
	switch {
	case o.Published:
		r.Breach(o.Key, "event %s is marked published, and the topic holds no record of it", o.EventID)
	case o.Dead, final.Pending[o.Key] != "":
		// nothing-lost wants its alert; quiesced evaluates what still waits.
	default:
		r.Behind(o.Key, "event %s was committed and never published", o.EventID)
	}
}
