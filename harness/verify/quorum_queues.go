package verify

import (
	"strings"

	"mailproof/harness/evidence"
)

// members is the smallest quorum that outlives one node: of two members one
// alone is no majority.
const members = 3

var quorumQueues = Check{
	Name:      "quorum-queues",
	Statement: "Every queue is a quorum queue with a leader and three members (one on the light servers), as the broker itself lists it (AC2). Main queues dead-letter to the dead-letter exchange, and retry queues to the main exchange, both at least once.",
	needs:     needsQueues,
	Run: func(e *Evidence, r *Report) {
		for i := range e.Final.Queues {
			r.Looked(1)
			checkReplicated(e.clock, e.config, e.Ending, &e.Final.Queues[i], r)
			checkDeadLettering(&e.Final.Queues[i], r)
		}
	},
}

// deadLetterExchange returns where a queue must pass a message that expires, is rejected, or exceeds the delivery
// limit. It is "" for a queue whose messages never leave that way.
func deadLetterExchange(queue string) string {
	lane, isNotifyds := strings.CutPrefix(queue, "q.notify.")
	switch {
	case !isNotifyds, lane == "dlq", lane == "campaign", lane == "probe":
		return ""
	case strings.HasPrefix(lane, "retry."):
		return "notify.x"
	default:
		return "notify.dlx"
	}
}

func checkDeadLettering(q *evidence.QueueState, r *Report) {
	want := deadLetterExchange(q.Name)
	if q.DeadLettering == nil || want == "" {
		return
	}
	switch got := q.DeadLettering; {
	case got.Exchange == "":
		r.Breach("", "queue %s has no x-dead-letter-exchange, so the broker drops its dead letters", q.Name)
	case got.Exchange != want:
		r.Breach("", "queue %s dead-letters to %s, not to %s", q.Name, got.Exchange, want)
	case got.Strategy != "at-least-once" || got.Overflow != "reject-publish": // RabbitMQ ignores the first without the second
		r.Breach("", "queue %s can lose dead letters: x-dead-letter-strategy is %q and x-overflow %q, and they must be at-least-once and reject-publish",
			q.Name, got.Strategy, got.Overflow)
	}
}

func checkReplicated(clock runClock, config *systemConfig, ending *Ending, q *evidence.QueueState, r *Report) {
	want := members
	if config.Params[evidence.ParamLightServers] != "" {
		want = 1
	}
	switch {
	case q.Type != "quorum":
		r.Breach("", "queue %s is a %s queue, not a quorum queue", q.Name, q.Type)
	case q.Members != want:
		r.Breach("", "queue %s has %d members, not %d", q.Name, q.Members, want)
	case q.Leader == "":
		r.Slowed(between(ending.bound, clock.end), "", "queue %s has no leader", q.Name)
	}
}
