package search

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFaultThatNeedsRabbitMQNeverMeetsOneThatStopsIt(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"malformed-messages", "rabbitmq-publishers-blocked"}:      true,
		{"rabbitmq-consumers-cancelled", "rabbitmq-leader-killed"}: true,
		{"rabbitmq-publishers-blocked", "rabbitmq-leader-killed"}:  true,
		{"rejected-451", "rejected-451"}:                           true,
		{"malformed-messages", "kafka-killed"}:                     false,
		{"malformed-messages", "rabbitmq-consumers-cancelled"}:     false,
		{"rejected-451", "rabbitmq-publishers-blocked"}:            false,
	} {
		a, b := kind(pair[0]), kind(pair[1])
		require.Equal(t, pair, [2]string{a.Name, b.Name})
		require.Equal(t, want, clash(a, b), pair)
		require.Equal(t, want, clash(b, a), pair)
	}
}
