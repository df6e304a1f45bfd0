package targets

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// sharedProducer is the Kafka client of all customers of a run. A new client costs the broker several requests
// before its first record. The zero value is ready for use.
type sharedProducer struct {
	mu     sync.Mutex
	client *kgo.Client
	closed bool
}

func (s *sharedProducer) get(brokers []string) (*kgo.Client, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, kgo.ErrClientClosed
	}
	if s.client != nil {
		return s.client, nil
	}
	var err error
	s.client, err = kgo.NewClient(
		kgo.SeedBrokers(brokers...),
		kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)),
		// By default, a broker that has restarted is found only after 5 s.
		kgo.MetadataMinAge(250*time.Millisecond),
	)
	return s.client, err
}

func (s *sharedProducer) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.client != nil && !s.closed {
		s.client.Close()
	}
	s.closed = true
}
