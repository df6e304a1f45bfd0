package amqp

import (
	"testing"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
)

// boundQueues is a [Declarer] that notes the queues that get a binding.
type boundQueues []string

func (*boundQueues) ExchangeDeclare(string, string, bool, bool, bool, bool, amqp091.Table) error {
	return nil
}

func (*boundQueues) QueueDeclare(string, bool, bool, bool, bool, amqp091.Table) (amqp091.Queue, error) {
	return amqp091.Queue{}, nil
}

func (b *boundQueues) QueueBind(name, _, _ string, _ bool, _ amqp091.Table) error {
	*b = append(*b, name)
	return nil
}

func TestAConsumerDeclaresOnlyItsLane(t *testing.T) {
	t.Parallel()
	topology := Topology{TicketDelays: []time.Duration{time.Second}, Others: []contract.MailType{contract.Urgent, contract.TextMessage}, Only: contract.Urgent}
	var bound boundQueues
	require.NoError(t, topology.Declare(t.Context(), &bound))
	require.Equal(t, boundQueues{"q.notify.dlq", "q.notify.urgent", "q.notify.retry.urgent.1s"}, bound)
}
