package outbox

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"mailproof/harness/faults/proxy"
	"mailproof/internal/testwait"
)

// behindProxy returns a relay that reaches Kafka through a proxy of its own.
func (e *env) behindProxy(t *testing.T) (*Relay, *proxy.Proxy) {
	p, err := proxy.Start(proxy.Kafka, e.broker)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	addr, _ := p.Addr(e.broker)
	cfg := fast(e.url, addr, "proxied")
	cfg.DeliveryTimeout = 24 * time.Hour
	r, err := NewRelay(cfg)
	require.NoError(t, err)
	r.resignAfter = 50 * time.Millisecond
	return r, p
}

func TestRelayWithoutKafkaDoesNotAskForTheLock(t *testing.T) {
	t.Parallel()
	e := newEnv(t)
	r, kafka := e.behindProxy(t)
	kafka.Refuse(true)
	run(t, r)
	testwait.Until(t, func() bool {
		var standsBy bool
		err := e.db(t).QueryRow(t.Context(), `SELECT count(*) = 1 FROM pg_stat_activity
WHERE application_name = 'outbox-relay proxied' AND datname = current_database() AND query = '-- ping'`).Scan(&standsBy)
		return r.Leading() || (err == nil && standsBy)
	}, "it has a session")
	require.False(t, r.Leading())
	kafka.Refuse(false)
	e.awaitEvent(t, e.write(t, event(topic, "a", "1")), "published once Kafka answers", published)
}

func TestRelayThatLosesKafkaHandsOverInOrder(t *testing.T) {
	t.Parallel()
	for name, breakKafka := range map[string]func(*proxy.Proxy){
		"unreachable":        func(p *proxy.Proxy) { p.Refuse(true); p.Reset() },
		"answers only pings": func(p *proxy.Proxy) { p.FailAllPartitions(kerr.TopicAuthorizationFailed) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := newEnv(t)
			r, kafka := e.behindProxy(t)
			run(t, r)
			last := e.write(t, event(topic, "a", "0"))
			e.awaitEvent(t, last, "published by the first relay", published)
			start(t, fast(e.url, e.broker, "peer"))
			breakKafka(kafka)
			const events = 5
			for i := 1; i < events; i++ {
				last = e.write(t, event(topic, "a", fmt.Sprint(i)))
			}
			e.awaitEvent(t, last, "published by the peer", published)
			for i, record := range e.consume(t, topic, events) {
				var value struct{ Body string }
				require.NoError(t, json.Unmarshal(record.Value, &value))
				require.Equal(t, fmt.Sprint(i), value.Body)
			}
			require.Zero(t, r.m.lost.Load(), "the database is not to blame")
		})
	}
}
