package verify

import (
	"fmt"
	"slices"
	"time"
)

// hops are where an email can wait, in their order. The queue lasts from the stored row to the claim, so it includes the
// waits for RabbitMQ to take the wake-up message, for a connection and for the provider's rate.
var hops = [...]string{"in the outbox", "in Kafka and the bridge", "in the queue", "at the provider"}

// slowestHop returns the clause of a finding that says where the waits over limit spent the most time.
func slowestHop(mails *MailIndex, events *eventPath, waits []wait, limit time.Duration) string {
	var spent [len(hops)]int64
	var total int64
	for _, w := range waits {
		if w.lasted <= limit {
			continue
		}
		total += w.lasted.Nanoseconds()
		from := w.until - w.lasted.Nanoseconds()
		for hop, end := range hopEnds(mails.ByKey[w.key], events.published, w.until) {
			end = min(max(end, from), w.until)
			spent[hop] += end - from
			from = end
		}
	}
	longest := slices.Max(spent[:])
	return fmt.Sprintf("; the late ones spent %.0f %% of their time %s", 100*float64(longest)/float64(total), hops[slices.Index(spent[:], longest)])
}

// hopEnds returns when a claimed email left each of the hops, or 0 for one that it did not pass.
func hopEnds(m *Mail, relayed map[string]int64, until int64) [len(hops)]int64 {
	stored := m.Transitions[0].At
	claimed := m.firstClaim().At
	var leftOutbox int64
	if len(m.Outbox) > 0 {
		leftOutbox = min(relayed[m.Outbox[0].EventID], stored) // the relay marks an event only after Kafka has it
	}
	return [...]int64{leftOutbox, stored, claimed, until}
}
