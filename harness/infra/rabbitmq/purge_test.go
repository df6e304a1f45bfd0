package rabbitmq_test

import (
	"os"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"mailproof/harness/infra"
	"mailproof/harness/infra/rabbitmq"
	"mailproof/harness/infra/teststack"
)

var servers = teststack.Shared{Spec: infra.Spec{RabbitNodes: 1}}

func TestMain(m *testing.M) { os.Exit(servers.Run(m)) }

func TestAPurgeGoesOnAfterADeletedQueue(t *testing.T) {
	cluster := servers.Stack(t).RabbitMQ()
	require.NoError(t, cluster.CreateVhost(t.Context(), "purge"))
	conn, ch, err := rabbitmq.Open(t.Context(), cluster.URLs("purge")[0])
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close()) }()
	require.NoError(t, ch.Confirm(false))
	for _, queue := range []string{"first", "last"} {
		_, err := ch.QueueDeclare(queue, true, false, false, false, amqp.Table{"x-queue-type": "quorum"})
		require.NoError(t, err)
		confirmation, err := ch.PublishWithDeferredConfirm("", queue, true, false, amqp.Publishing{})
		require.NoError(t, err)
		require.True(t, confirmation.Wait())
	}

	purged, err := rabbitmq.Purge(conn, []string{"first", "deleted", "last"})
	require.NoError(t, err)
	require.Equal(t, 2, purged)
}
