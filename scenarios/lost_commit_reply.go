package scenarios

import (
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/faults/proxy"
)

// lostCommitReply loses the server's answer at each place where a service writes: see
// [lostAnswers]. A service that treats "no answer" as "not done" makes a duplicate. One that
// treats it as "done" loses the email.
func lostCommitReply() Scenario {
	names := []string{"kafka-connections-reset", "rabbitmq-connections-reset"}
	for _, a := range lostAnswers() {
		names = append(names, a.name)
	}
	s := infraScenario("lost-commit-reply", "the server stores something, and its answer is lost: at each place that writes", names...)
	s.Proves = []string{"LAB-ATOM", "A2-08", "A2-10", "M6-10"}
	// Under at-most-once nobody sends again what a service takes for lost.
	s.Variants = []Variant{atLeastOnce(), atMostOnce()}
	s.Exclusive = false // the proxies are the variant's own
	s.System.Proxies = true
	s.System.Env = withoutSweeper()
	s.Faults = func(env *Env) []faults.Fault {
		var all []faults.Outage
		for _, a := range lostAnswers() {
			a.order.Every = 3 // of statements in a crowd
			all = append(all, faults.AnswerLost(a.name, a.server, env.Proxies.to(a.server), a.order, time.Minute))
		}
		for _, server := range []string{"Kafka", "RabbitMQ"} {
			all = append(all, faults.ConnectionsReset(server, env.Proxies.to(server), 2, time.Second))
		}
		return env.sequence(all...)
	}
	return s
}

// lostAnswer is a place where a service writes: the statement or request as it goes over the wire.
type lostAnswer struct {
	name, server string
	order        proxy.Order
}

func lostAnswers() []lostAnswer {
	return []lostAnswer{
		{"answer-lost-booking", "Postgres", proxy.Order{Statement: "commit", After: "INSERT INTO outbox", Count: 10}},
		{"answer-lost-relay-mark", "Postgres", proxy.Order{Statement: "UPDATE outbox SET published_at", Count: 5}},
		{"answer-lost-insert", "Postgres", proxy.Order{Statement: "-- insert\n", Count: 5}},
		{"answer-lost-claim", "Postgres", proxy.Order{Statement: "-- claim\n", Tag: "UPDATE 1", Count: 10}},
		{"answer-lost-settle", "Postgres", proxy.Order{Statement: "-- accepted\n", Tag: "SELECT 1", Count: 10}},
		{"answer-lost-produce", "Kafka", proxy.Order{Statement: "Produce", Count: 5}},
		{"answer-lost-offsets", "Kafka", proxy.Order{Statement: "OffsetCommit", Count: 5}},
		{"answer-lost-confirm", "RabbitMQ", proxy.Order{Statement: proxy.Confirm, Count: 5}},
	}
}
