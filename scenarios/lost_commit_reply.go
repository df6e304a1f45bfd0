package scenarios

import "mailproof/harness/runner"

// lostCommitReply loses the server's answer at each place where a service writes. A service that
// treats "no answer" as "not done" makes a duplicate. One that treats it as "done" loses the email.
func lostCommitReply() runner.Scenario {
	s := infraScenario("lost-commit-reply", "the server stores something, and its response is lost: at each place that writes",
		"answer-lost-booking", "answer-lost-relay-mark", "answer-lost-insert", "answer-lost-claim", "answer-lost-settle",
		"answer-lost-produce", "answer-lost-offsets", "answer-lost-confirm", "kafka-connections-reset", "rabbitmq-connections-reset")
	s.Proves = []string{"LAB-ATOM", "A2-08", "A2-10", "M6-10"}
	// Under at-most-once nobody sends again what a service takes for lost.
	s.Variants = []runner.Variant{runner.AtLeastOnce(), runner.AtMostOnce()}
	s.Exclusive = false // the proxies are the variant's own
	s.System.Proxies = true
	s.System.Env = runner.WithoutSweeper()
	return s
}
