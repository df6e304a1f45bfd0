package verify

import (
	"cmp"
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// publishTolerance is how long after the end of a fault a relay may still find out
// that its session is broken.
const publishTolerance = time.Second

// repeatsExplained leaves out what the harness itself put on the topic.
var repeatsExplained = Check{
	Name:      "repeats-explained",
	Statement: "The system publishes an event once. A repeat needs a fault of the publishing service, its database or Kafka before the event was marked as published.",
	needs:     needsTopic,
	Run: func(e *Evidence, r *Report) {
		marks, relays := e.outboxMarks(), e.relays()
		first := map[string]*evidence.TopicRecord{}
		topic := slices.Clone(e.Final.Topic)
		slices.SortStableFunc(topic, func(a, b evidence.TopicRecord) int { return cmp.Compare(a.At, b.At) })
		for i := range topic {
			rec := &topic[i]
			if rec.EventID == "" || rec.Producer != "" {
				continue
			}
			r.Looked(1)
			before := first[rec.EventID]
			if before == nil {
				first[rec.EventID] = rec
				continue
			}
			until := rec.At
			if mark, ok := marks[rec.EventID]; ok {
				until = min(until, mark)
			}
			if e.relayAffected(relays, before.At-sameInstant, until+sameInstant) {
				continue
			}
			r.Slowed(between(before.At, until), rec.Key, "event %s was published %d ms after it had been published (partition %d, offsets %d and %d), and no fault kept the relay from marking it",
				rec.EventID, (rec.At-before.At)/1e6, rec.Partition, before.Offset, rec.Offset)
		}
	},
}

// outboxMarks are the times at which events were marked as published, by their id.
func (e *Evidence) outboxMarks() map[string]int64 {
	marks := map[string]int64{}
	for i := range e.Changes {
		c := &e.Changes[i]
		if id := c.New[e.Columns.OutboxEvent]; c.Table == e.Columns.Outbox && id != "" && c.New[e.Columns.OutboxPublished] != "" && marks[id] == 0 {
			marks[id] = c.At
		}
	}
	return marks
}

// relays are the lives of the processes that may publish events: those that send no
// email.
func (e *Evidence) relays() []*life {
	senders := map[string]bool{}
	for i := range e.Attempts {
		senders[e.process(e.Attempts[i].Client)] = true
	}
	var relays []*life
	for name, l := range e.lives {
		if !senders[name] {
			relays = append(relays, l)
		}
	}
	return relays
}

// relayAffected reports a fault in [from, to] that can keep the relay from marking an event as
// published. It may affect the relay's process, the database or Kafka.
func (e *Evidence) relayAffected(relays []*life, from, to int64) bool {
	from -= publishTolerance.Nanoseconds()
	return slices.ContainsFunc(relays, func(l *life) bool { return l.interrupted(from, to) }) ||
		e.excusing(evidence.RepeatedEvent, overlaps(from, to)) != nil
}
