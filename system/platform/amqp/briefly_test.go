package amqp

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
	"mailproof/system/contract"
)

func TestACommandDeclaresOnlyIfSomethingIsMissing(t *testing.T) {
	t.Parallel()
	_, url := vhost(t)
	for _, want := range []bool{true, false} { // the first command finds an empty broker
		var declared atomic.Bool
		p := NewPublisher(Config{URLs: []string{url}, Setup: func(ctx context.Context, ch Declarer) error {
			declared.Store(true)
			return Topology{}.Declare(ctx, ch)
		}})
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- p.RunBriefly(ctx) }()
		testwait.Until(t, func() bool { return p.Publish(ctx, messages(contract.Exchange, "notify.ticket.email", 1))[0] == nil }, "the message is confirmed")
		stop()
		require.NoError(t, <-done)
		require.Equal(t, want, declared.Load())
	}
}
