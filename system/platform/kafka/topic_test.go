package kafka

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"mailproof/system/platform/retry"
)

type logText struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logText) has(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), text)
}

func (l *logText) await(t *testing.T, text string) {
	t.Helper()
	require.Eventually(t, func() bool { return l.has(text) }, time.Minute, 5*time.Millisecond, text)
}

func fakeKafka(t *testing.T, opts ...kfake.Opt) *kfake.Cluster {
	broker, err := kfake.NewCluster(opts...)
	require.NoError(t, err)
	t.Cleanup(broker.Close)
	return broker
}

func consumeEvents(t *testing.T, broker *kfake.Cluster) (*Consumer, *logText) {
	text := &logText{}
	log := slog.New(slog.NewTextHandler(text, nil))
	c := NewConsumer(Config{
		Brokers: broker.ListenAddrs(), Topic: "events", Group: "g", Member: "m", MemberVariable: "X_INSTANCE", Remembers: 48 * time.Hour,
		MinRetention: 24 * time.Hour, Log: log, Retry: retry.Retrier{Backoff: retry.Default(), Log: log},
		Handler: Handler{Handle: func(context.Context, []*kgo.Record) error { return nil }},
	})
	done := make(chan error, 1)
	go func() { done <- c.Run(t.Context()) }()
	t.Cleanup(func() { require.NoError(t, <-done) })
	return c, text
}

func TestMissingTopicIsNamedAndWaitedFor(t *testing.T) {
	t.Parallel()
	broker := fakeKafka(t, kfake.NumBrokers(1))
	c, log := consumeEvents(t, broker)
	log.await(t, "topic events does not exist")
	require.ErrorContains(t, c.Health(), "topic events does not exist")
	require.NoError(t, broker.CreateTopic("events", 1, nil))
	<-c.Ready()
	require.NoError(t, c.Health())
}

func TestUnsafeSettingsOfTheTopicAreLogged(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		brokers           int
		inSync, retention string
		loses, repeats    bool
	}{
		"safe":             {brokers: 3, inSync: "2", retention: "172800000"},
		"one replica":      {brokers: 1, inSync: "2", retention: "1000000", loses: true},
		"one is enough":    {brokers: 3, inSync: "1", retention: "1000000", loses: true},
		"kept longer":      {brokers: 3, inSync: "2", retention: "172800001", repeats: true},
		"kept without end": {brokers: 3, inSync: "2", retention: "-1", repeats: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			broker := fakeKafka(t, kfake.NumBrokers(c.brokers))
			require.NoError(t, broker.CreateTopic("events", 1, map[string]string{"min.insync.replicas": c.inSync, "retention.ms": c.retention}))
			consumer, log := consumeEvents(t, broker)
			<-consumer.advised
			require.Equal(t, c.loses, log.has("only one broker"))
			require.Equal(t, c.repeats, log.has("keeps events longer"))
		})
	}
}

func TestSettingsThatDeleteUnreadEventsAreLogged(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]string{
		"cleanup.policy=delete":         "",
		"cleanup.policy=compact":        "is compacted",
		"cleanup.policy=compact,delete": "is compacted",
		"retention.ms=-1":               "",
		"retention.ms=86400000":         "",
		"retention.ms=3600000":          "is short",
		"retention.bytes=1000000":       "limited by size",
	} {
		t.Run(setting, func(t *testing.T) {
			t.Parallel()
			name, value, _ := strings.Cut(setting, "=")
			broker := fakeKafka(t, kfake.NumBrokers(1))
			require.NoError(t, broker.CreateTopic("events", 1, map[string]string{name: value}))
			consumer, log := consumeEvents(t, broker)
			<-consumer.advised
			for _, warning := range []string{"is compacted", "is short", "limited by size"} {
				require.Equal(t, warning == want, log.has(warning), warning)
			}
		})
	}
}

func TestFencedMemberNamesTheVariable(t *testing.T) {
	t.Parallel()
	broker := fakeKafka(t, kfake.NumBrokers(1), kfake.SeedTopics(1, "events"))
	broker.ControlKey(int16(kmsg.JoinGroup), func(req kmsg.Request) (kmsg.Response, error, bool) {
		broker.KeepControl()
		resp := req.ResponseKind().(*kmsg.JoinGroupResponse)
		resp.ErrorCode = kerr.FencedInstanceID.Code
		return resp, nil, true
	})
	c, log := consumeEvents(t, broker)
	log.await(t, "its own X_INSTANCE")
	require.ErrorContains(t, c.Health(), "its own X_INSTANCE")
}
