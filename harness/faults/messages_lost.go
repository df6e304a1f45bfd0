package faults

import (
	"context"
	"strings"
	"time"

	"mailproof/harness/infra/rabbitmq"
)

// messagesLost purges the queues of emails until that has lost a message, or the wait is over. The messages were
// confirmed, so only the sweeper can replace them.
func messagesLost(s Site, p Params) Outage {
	return Outage{Target: "RabbitMQ queues", Inject: func(ctx context.Context) (Witness, error) {
		queues, err := s.Stack.RabbitMQ().Queues(ctx, s.Vhost)
		if err != nil {
			return Witness{}, err
		}
		var names []string
		for _, q := range queues {
			if !strings.HasSuffix(q.Name, "dlq") {
				names = append(names, q.Name)
			}
		}
		conn, _, err := rabbitmq.Open(ctx, s.Stack.RabbitMQ().URLs(s.Vhost)[0])
		if err != nil {
			return Witness{}, err
		}
		defer func() { _ = conn.CloseDeadline(time.Now().Add(time.Second)) }()
		lost := 0
		within(ctx, p.Wait, func() bool {
			lost, err = rabbitmq.Purge(conn, names)
			return lost > 0 || err != nil
		})
		return counted(lost, "messages were purged"), err
	}}
}
