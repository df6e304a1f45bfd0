package proxy

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"

	"mailproof/harness/proxybase"
)

// session is one client's connection and the one to the server behind it.
type session struct {
	proxy          *Proxy
	client, server net.Conn
	database       string // of Postgres
	spoiled        atomic.Pointer[Spoiled]
	once           sync.Once
	gone           chan struct{}
}

// cut closes both sides at once.
func (s *session) cut() {
	s.once.Do(func() {
		close(s.gone)
		proxybase.Reset(s.client)
		_ = s.server.Close() // the server ends the session, and with it what is not committed
	})
}

// both runs the two directions of the connection; the end of one ends the other.
func (s *session) both(fromClient, fromServer func()) {
	var both sync.WaitGroup
	both.Go(func() { defer s.cut(); fromClient() })
	both.Go(func() { defer s.cut(); fromServer() })
	both.Wait()
}

// passRequest waits while the proxy is stalled; false when the session has ended.
func (s *session) passRequest() bool { return s.wait(s.proxy.gate(false, s.database)) }

func (s *session) wait(open <-chan struct{}) bool {
	select {
	case <-open:
		return true
	case <-s.gone:
		return false
	}
}

// passAnswer waits while the proxy is stalled; false when the session has ended.
func (s *session) passAnswer() bool { return s.wait(s.proxy.gate(true, s.database)) }

// readSized returns a whole message. Its header has head bytes, and holds a size in the four from at
// on. The message has that size and extra more bytes.
func readSized(in *bufio.Reader, head, at, extra int) ([]byte, error) {
	header, err := in.Peek(head)
	if err != nil {
		return nil, err
	}
	size := int(binary.BigEndian.Uint32(header[at:])) + extra
	if size < head || size > maxMessage {
		return nil, fmt.Errorf("a message of %d bytes", size)
	}
	whole := make([]byte, size)
	_, err = io.ReadFull(in, whole)
	return whole, err
}
