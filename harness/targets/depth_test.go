package targets

import (
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"
)

func TestSilentQueueLeaderIsNoEmptyQueue(t *testing.T) {
	t.Parallel()
	require.False(t, leaderAnswered(amqp091.Queue{}))
	require.True(t, leaderAnswered(amqp091.Queue{Consumers: 2}), "an empty queue that is consumed")
	require.True(t, leaderAnswered(amqp091.Queue{Messages: 3}), "a queue without consumers")
}

func TestChunksCountAsMarketingEmails(t *testing.T) {
	t.Parallel()
	require.Equal(t, map[string]int{"q.notify.ticket": 1, "q.notify.marketing": 757},
		withChunks(map[string]int{"q.notify.ticket": 1, "q.notify.marketing": 7, "q.notify.campaign": 3}))
	require.Empty(t, withChunks(map[string]int{"q.notify.marketing": 7}), "half of a figure is none")
}
