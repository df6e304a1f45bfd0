package wire_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"mailproof/apptest/wire"
)

func resp(commands ...string) (text string) {
	for _, command := range commands {
		words := strings.Fields(command)
		text += fmt.Sprintf("*%d\r\n", len(words))
		for _, word := range words {
			text += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
		}
	}
	return text
}

func TestAFailedStepOfRedisKeepsItsPlaceInAPipeline(t *testing.T) {
	l := newLine(t, wire.Redis, on("Redis EXEC", wire.Fail), nil)
	write(t, l.client, resp("INCR n", "MULTI", "LPUSH q job", "EXEC", "GET n"))
	sent := resp("INCR n", "MULTI", "LPUSH q job", "DISCARD", "GET n")
	require.Equal(t, sent, read(t, l.server, len(sent)))
	write(t, l.server, ":1\r\n+OK\r\n+QUEUED\r\n+OK\r\n$1\r\n1\r\n")
	got := ":1\r\n+OK\r\n+QUEUED\r\n-ERR mailproof made this step fail\r\n$1\r\n1\r\n"
	require.Equal(t, got, read(t, l.client, len(got)))
	require.Equal(t, []string{"Redis INCR: changed", "Redis EXEC (LPUSH): not sent"}, l.told())
}

func TestOnlyTheReplyOfTheStepIsLost(t *testing.T) {
	earlier := make(chan struct{})
	l := newLine(t, wire.Redis, nil, func(context.Context, wire.Step) wire.Action { <-earlier; return wire.Cut })
	passes(t, l.client, l.server, resp("PING", "BRPOP q 0"))
	write(t, l.server, "+PONG\r\n"+resp("q ann@example.com"))
	require.Equal(t, "+PONG\r\n", read(t, l.client, 7))
	close(earlier)
	rest, _ := io.ReadAll(l.client) // it ends with a reset
	require.Empty(t, rest)
	require.Equal(t, []string{"Redis BRPOP: changed @"}, l.told())
}

func TestAHugeStepThatIsCutNeverArrivesWhole(t *testing.T) {
	l := newLine(t, wire.Redis, on("Redis LPUSH", wire.Cut), nil)
	passes(t, l.client, l.server, resp("SET k "+strings.Repeat("x", 5<<20)))
	request := resp("LPUSH q " + strings.Repeat("x", 5<<20))
	go func() { _, _ = io.WriteString(l.client, request) }() // the cut may end it
	got, _ := io.ReadAll(l.server)
	require.Less(t, len(got), len(request))
	require.NoError(t, l.Close())
	require.Equal(t, []string{"Redis SET: unanswered", "Redis LPUSH: not sent"}, l.told())
}

func TestTheEffectOfAStepIsToldAfterItsClientHasGone(t *testing.T) {
	answered := make(chan wire.Effect, 1)
	l := newLine(t, wire.Redis, nil, func(_ context.Context, s wire.Step) wire.Action { answered <- s.Effect; return wire.Pass })
	passes(t, l.client, l.server, resp("LPUSH q job"))
	require.NoError(t, l.client.Close())
	_, err := io.ReadAll(l.server)
	require.NoError(t, err)
	write(t, l.server, ":1\r\n")
	require.Equal(t, wire.Changed, <-answered)
}

func TestKafkaClientsStayBehindTheProxy(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "mail"))
	require.NoError(t, err)
	defer cluster.Close()
	var replies atomic.Int32
	w := watch(t, wire.Kafka, cluster.ListenAddrs()[0], nil, func(context.Context, wire.Step) wire.Action {
		if replies.Add(1) == 1 {
			return wire.Cut
		}
		return wire.Pass
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(w.Addr()), kgo.DefaultProduceTopic("mail"),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(10*time.Millisecond))
	require.NoError(t, err)
	defer client.Close()
	require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord("ann@example.com")).FirstErr())
	offsets := kadm.Offsets{}
	offsets.AddOffset("mail", 0, 1, -1)
	for range 2 {
		require.NoError(t, kadm.NewClient(client).CommitAllOffsets(t.Context(), "workers", offsets))
	}
	require.Equal(t, []string{
		"Kafka Produce: changed @", "Kafka Produce: changed @", "Kafka OffsetCommit: changed", "Kafka OffsetCommit: unchanged",
	}, w.told())
}
