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
		relays := relayLives(e.processes, e.Attempts)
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
			if mark, ok := e.events.published[rec.EventID]; ok {
				until = min(until, mark)
			}
			if relayAffected(e.faults, relays, before.At-sameInstant, until+sameInstant) {
				continue
			}
			r.Slowed(between(before.At, until), rec.Key, "event %s was published %d ms after it had been published (partition %d, offsets %d and %d), and no fault kept the relay from marking it",
				rec.EventID, (rec.At-before.At)/1e6, rec.Partition, before.Offset, rec.Offset)
		}
	},
}

// relayLives are the lives of the processes that may publish events: those that send no
// email.
func relayLives(processes *processLog, attempts []evidence.Attempt) []*life {
	senders := map[string]bool{}
	for i := range attempts {
		senders[processes.ofClient(attempts[i].Client)] = true
	}
	var relays []*life
	for name, l := range processes.lives {
		if !senders[name] {
			relays = append(relays, l)
		}
	}
	return relays
}

// relayAffected reports a fault in [from, to] that can keep the relay from marking an event as
// published. It may affect the relay's process, the database or Kafka.
func relayAffected(faults faultLog, relays []*life, from, to int64) bool {
	from -= publishTolerance.Nanoseconds()
	return slices.ContainsFunc(relays, func(l *life) bool { return l.interrupted(from, to) }) ||
		faults.excusing(evidence.RepeatedEvent, overlaps(from, to)) != nil
}
