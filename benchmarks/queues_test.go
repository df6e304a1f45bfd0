package benchmarks

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/harness/infra"
	"mailproof/harness/infra/teststack"
)

var servers = teststack.Shared{Spec: infra.Spec{RabbitNodes: 1}}

func TestMain(m *testing.M) { os.Exit(servers.Run(m)) }

func TestLongTheBrokerAppliesThePrefetchOfACell(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts the whole system")
	}
	r := &runner{cfg: Config{Logs: t.TempDir()}, stack: servers.Stack(t)}
	// Neither is its lane's default.
	for l, prefetch := range map[lane]int{ticketLane: 50, marketingLane: 10} {
		t.Run(l.name, func(t *testing.T) {
			ctx := t.Context()
			s, err := r.start(ctx, systemConfig{name: "queue", env: l.pinned(prefetch), defaults: true})
			require.NoError(t, err)
			defer func() { require.NoError(t, s.stop(ctx)) }()
			q, err := dialQueue(r.stack.RabbitMQ().URLs(s.Queues.Vhost)[0], l.queue())
			require.NoError(t, err)
			defer func() { require.NoError(t, q.conn.Close()) }()

			messages, err := r.storeEmails(ctx, s, l, probeMessages)
			require.NoError(t, err)
			applied, err := s.probePrefetch(ctx, q, l.consumers, messages)
			require.NoError(t, err)
			require.Equal(t, prefetch, applied)

			require.NoError(t, awaitStored(ctx, s, 1+probeMessages))
			require.Len(t, s.copies(), 1+probeMessages, "each message is one email")
			require.LessOrEqual(t, peakConnections(s.server.Ledger()), l.consumers+1, "one is for a slow attempt")
		})
	}
}

func TestOnlyPinnedSamplesAreShownAsAPrefetchOfMarketing(t *testing.T) {
	t.Parallel()
	r := &Result{Queues: []QueueRate{{Prefetch: 10, Consumers: 2, System: 300, Baseline: []float64{3000}}}}
	require.Equal(t, "A campaign's chunks over up to 20 SMTP connections", r.marketingRow().What)

	for _, rate := range []float64{300, 280, 310} {
		r.Queues[0].Samples = append(r.Queues[0].Samples, queueSample{PerSecond: rate, Seconds: 5, Prefetch: 10, Connections: 2})
	}
	require.Equal(t, "Marketing queue at prefetch 10, 2 consumers", r.marketingRow().What)
	text, err := markdown(r, detailsPage, "")
	require.NoError(t, err)
	require.Contains(t, text, "| 10 | 2 | 2 | 3000 | 300 (280–310) | 10 % |")
}
