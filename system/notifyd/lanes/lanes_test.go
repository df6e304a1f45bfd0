package lanes

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A delivery counts in the prefetch window while the mail server is slow. If such deliveries fill it, RabbitMQ
// delivers nothing else.
func TestSlowSendsLeaveRoomInThePrefetchWindows(t *testing.T) {
	t.Parallel()
	require.Equal(t, 32, Size{Consumers: 8, Prefetch: 10, Parallel: 1}.SlowSends(32))
	require.Equal(t, 18, Size{Consumers: 2, Prefetch: 10, Parallel: 1}.SlowSends(32))
	require.Equal(t, 4, Size{Consumers: 2, Prefetch: 10, Parallel: 8}.SlowSends(32))
	require.Equal(t, 1, Size{Consumers: 2, Prefetch: 4, Parallel: 4}.SlowSends(32))
}

func TestAddedWorkersShareAConsumer(t *testing.T) {
	t.Parallel()
	for workers, consumers := range map[int]int{0: 8, 8: 8, 9: 9, 13: 9, 14: 10, 32: 13, 128: 32} {
		require.Equal(t, consumers, Size{Consumers: 8, Prefetch: 10}.consumersFor(workers), "%d workers", workers)
	}
	require.Equal(t, 32, Size{Consumers: 8, Prefetch: 1}.consumersFor(32), "each worker needs a delivery")
}
