package proxy

import (
	"bufio"
	"slices"
	"sync"

	"mailproof/harness/proxybase"
)

// kafkaSession knows what the responses of a connection answer: they come in the order
// of their requests.
type kafkaSession struct {
	*session
	mu      sync.Mutex
	waiting []request
}

type request struct {
	proxybase.KafkaCall
	loss   *Loss
	failed *FailedPartition // whose records it was not allowed to store
}

// Kafka is the protocol of one connection to a cluster of one broker. Clients take a
// broker's address from its responses, so the proxy replaces it there by its own. A
// request without a response (a produce with acks=0) is not supported.
func Kafka(c *session) {
	s := &kafkaSession{session: c}
	s.both(s.fromClient, s.fromServer)
	for _, r := range s.waiting {
		if r.loss != nil {
			r.loss.settle(false, "")
		}
	}
}

// readKafka reads one request or response, its size included.
func readKafka(in *bufio.Reader) ([]byte, error) { return readSized(in, 8, 0, 4) }

func (s *kafkaSession) fromClient() {
	in := bufio.NewReaderSize(s.client, buffer)
	for {
		whole, err := readKafka(in)
		if err != nil {
			return
		}
		r := request{KafkaCall: proxybase.KafkaCallOf(whole[4:])}
		if whole, r.failed, err = s.proxy.divert(r, whole); err != nil {
			return
		}
		r.loss = s.proxy.arm(r.Key.Name(), nil)
		s.mu.Lock()
		s.waiting = append(s.waiting, r)
		s.mu.Unlock()
		if !s.passRequest() {
			return
		}
		if _, err := s.server.Write(whole); err != nil {
			return
		}
	}
}

func (s *kafkaSession) fromServer() {
	in := bufio.NewReaderSize(s.server, buffer)
	for {
		whole, err := readKafka(in)
		if err != nil {
			return
		}
		s.mu.Lock()
		if len(s.waiting) == 0 {
			s.mu.Unlock()
			return // no response to anything
		}
		r := s.waiting[0]
		s.waiting = s.waiting[1:]
		s.mu.Unlock()
		if r.loss != nil {
			done := r.isDone(whole)
			r.loss.settle(done, r.Key.Name())
			if done {
				return
			}
		}
		if whole, err = r.withFailure(whole); err != nil {
			return
		}
		if whole, err = s.withOwnAddress(r, whole); err != nil || !s.passAnswer() {
			return
		}
		if _, err := s.client.Write(whole); err != nil {
			return
		}
	}
}

// isDone reports that the broker has done all that the request asked for.
func (r request) isDone(whole []byte) bool {
	response, err := r.Response(whole[4:])
	if err != nil {
		return false
	}
	codes := proxybase.KafkaErrorCodes(response)
	return len(codes) > 0 && !slices.ContainsFunc(codes, func(code int16) bool { return code != 0 })
}

// withOwnAddress replaces the broker's address by the one that the client has called.
func (s *kafkaSession) withOwnAddress(r request, whole []byte) ([]byte, error) {
	if !r.NamesBrokers() {
		return whole, nil
	}
	return r.Redirected(whole[4:], proxybase.AddrPort(s.client.LocalAddr()))
}
