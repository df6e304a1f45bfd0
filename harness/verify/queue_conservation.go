package verify

import (
	"strings"

	"mailproof/harness/evidence"
)

var queueConservation = Check{
	Name:      "queue-conservation",
	Statement: "When the system is idle, every queue is empty but the dead-letter queue, which holds the dead emails.",
	needs:     needsQueues,
	Run: func(e *Evidence, r *Report) {
		for i := range e.Final.Queues {
			r.Looked(1)
			checkQueue(e.Final, &e.Final.Queues[i], r)
		}
	},
}

func checkQueue(final *evidence.Final, q *evidence.QueueState, r *Report) {
	if strings.HasSuffix(q.Name, "dlq") {
		if q.Messages != len(final.DLQ) || q.Unacked != 0 {
			r.Behind("", "queue %s counts %d messages (%d unacked), and %d could be read", q.Name, q.Messages, q.Unacked, len(final.DLQ))
		}
		return
	}
	if len(final.Pending) > 0 {
		return // quiesced evaluates a run that did not become idle
	}
	// messages alone shows what at-least-once dead-lettering holds back: it is
	// neither ready nor unacked.
	if q.Messages != 0 || q.Ready != 0 || q.Unacked != 0 {
		r.Behind("", "queue %s is not empty although the system is idle: %d messages, %d ready, %d unacked", q.Name, q.Messages, q.Ready, q.Unacked)
	}
}
