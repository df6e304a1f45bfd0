package scenarios

import (
	"time"

	"mailproof/harness/runner"
)

// lostCommitReply loses the server's answer at each place where a service writes. A service that
// treats "no answer" as "not done" makes a duplicate. One that treats it as "done" loses the email.
func lostCommitReply() runner.Scenario {
	return runner.Scenario{
		Name:   "lost-commit-reply",
		Title:  "the server stores something, and its response is lost: at each place that writes",
		Proves: []string{"LAB-ATOM", "A2-08", "A2-10", "M6-10"},
		// Under at-most-once nobody sends again what a service takes for lost.
		Variants: []runner.Variant{runner.AtLeastOnce(), runner.AtMostOnce()},
		Schedule: lostCommitReplySchedule,
		Expect:   60 * time.Second,
	}
}

func lostCommitReplySchedule(v runner.Variant, seed uint64) runner.Schedule {
	s := inTurn(v, seed, []runner.Scheduled{
		{Name: "answer-lost-booking", Times: 10},
		{Name: "answer-lost-relay-mark", Times: 5},
		{Name: "answer-lost-insert", Times: 5},
		{Name: "answer-lost-claim", Times: 10},
		{Name: "answer-lost-settle", Times: 10},
		{Name: "answer-lost-produce", Times: 5},
		{Name: "answer-lost-offsets", Times: 5},
		{Name: "answer-lost-confirm", Times: 5},
		{Name: "kafka-connections-reset"},
		{Name: "rabbitmq-connections-reset"},
	})
	s.NoSweeper = true
	return s
}
