package wire_test

import (
	"context"
	"encoding/binary"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"mailproof/apptest/wire"
)

const ann = "ann@example.com"

func rejectAnn(_ context.Context, s wire.Step) wire.Action {
	if s.Refusable && strings.Contains(string(s.Data), ann) {
		return wire.Reject
	}
	return wire.Pass
}

func frameOn(channel, kind byte, payload string) string {
	return string(binary.BigEndian.AppendUint32([]byte{kind, 0, channel}, uint32(len(payload)))) + payload + "\xce"
}

// publishFrames are those of a message on channel 1.
func publishFrames(queue, body string) []string {
	size := string(binary.BigEndian.AppendUint64(nil, uint64(len(body))))
	frames := []string{
		frameOn(1, 1, "\x00\x3c\x00\x28\x00\x00\x00"+string(rune(len(queue)))+queue+"\x00"),
		frameOn(1, 2, "\x00\x3c\x00\x00"+size+"\x00\x00"),
	}
	if body != "" {
		frames = append(frames, frameOn(1, 3, body))
	}
	return frames
}

func published(queue, body string) string { return strings.Join(publishFrames(queue, body), "") }

const amqpHeader = "AMQP\x00\x00\x09\x01"

var selectConfirms = frameOn(1, 1, "\x00\x55\x00\x0a\x00")

func TestRabbitMQNacksOnlyTheRejectedPublish(t *testing.T) {
	const ack, nack, multiple = 80, 120, 1
	confirm := func(method, tag, flags byte) string {
		return frameOn(1, 1, string([]byte{0, 60, 0, method, 0, 0, 0, 0, 0, 0, 0, tag, flags}))
	}
	first := confirm(ack, 1, 0)
	refusal := confirm(nack, 2, 0)
	third := confirm(ack, 3, 0)
	for name, c := range map[string]struct{ broker, client string }{
		"one by one":   {first + confirm(ack, 2, 0) + third, first + refusal + third},
		"all at once":  {confirm(ack, 3, multiple), first + refusal + third},
		"out of order": {confirm(ack, 2, 0) + confirm(ack, 3, multiple), refusal + first + third},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLine(t, wire.RabbitMQ, rejectAnn, nil)
			passes(t, l.client, l.server, amqpHeader+selectConfirms+published("mail", "bob"))
			write(t, l.client, published("mail", ann)+published("mail", "eve"))
			sent := published("mailproof made this step fail", "") + published("mail", "eve")
			require.Equal(t, sent, read(t, l.server, len(sent)))
			write(t, l.server, c.broker)
			require.Equal(t, c.client, read(t, l.client, len(c.client)))
			const step = "RabbitMQ publish (publish to mail): "
			require.Equal(t, []string{step + "changed", step + "not sent @", step + "changed"}, l.told())
		})
	}
}

func TestAPublishThatCannotBeNackedIsNotRefusable(t *testing.T) {
	for name, frames := range map[string]string{
		"without confirms":     published("mail", ann),
		"beyond 1 MiB":         selectConfirms + published("mail", ann+strings.Repeat("x", 2<<20)),
		"around another frame": selectConfirms + strings.Join(publishFrames("mail", ann), frameOn(0, 8, "")),
	} {
		t.Run(name, func(t *testing.T) {
			l := newLine(t, wire.RabbitMQ, rejectAnn, nil)
			passes(t, l.client, l.server, amqpHeader+frames)
		})
	}
}

func TestKafkaRefusesOnlyTheRejectedProduce(t *testing.T) {
	for name, versions := range map[string]*kversion.Versions{"2.3": kversion.V2_3_0(), "newest": kversion.Stable()} {
		t.Run(name, func(t *testing.T) {
			cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "mail"))
			require.NoError(t, err)
			defer cluster.Close()
			w := watch(t, wire.Kafka, cluster.ListenAddrs()[0], rejectAnn, nil)
			client, err := kgo.NewClient(kgo.SeedBrokers(w.Addr()), kgo.DefaultProduceTopic("mail"),
				kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxVersions(versions))
			require.NoError(t, err)
			defer client.Close()

			require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord("bob")).FirstErr())
			require.ErrorIs(t, client.ProduceSync(t.Context(), kgo.StringRecord(ann)).FirstErr(), kerr.TopicAuthorizationFailed)
			next, err := client.ProduceSync(t.Context(), kgo.StringRecord("eve")).First()
			require.NoError(t, err)
			require.EqualValues(t, 1, next.Offset, "the refused record was not stored")
			require.Equal(t, []string{"Kafka Produce: changed", "Kafka Produce: not sent @", "Kafka Produce: changed"}, w.told())
			require.Equal(t, w.steps[0].Conn, w.steps[2].Conn)
		})
	}
}
