// Package dns is the name server of a test's own network. A hosts file cannot do its job: it has
// no patterns for regions, and some resolvers do not read it.
//
// It never asks another server. A name that it does not know fails temporarily, as it does without a
// network: "no such name" would make validators of addresses and mail servers give up.
package dns

import (
	"maps"
	"net"
	"net/netip"
	"strings"
	"sync"

	"golang.org/x/net/dns/dnsmessage"
)

// mostUnknown bounds the names that are remembered.
const mostUnknown = 100

// Server answers over UDP.
type Server struct {
	conn   net.PacketConn
	lookup func(host string) (netip.Addr, bool)
	done   chan struct{}

	mu      sync.Mutex
	unknown map[string]bool
}

// Start serves until Close. lookup gets a name in small letters without its last dot, and returns an IPv4 address.
func Start(address string, lookup func(host string) (netip.Addr, bool)) (*Server, error) {
	conn, err := net.ListenPacket("udp", address)
	if err != nil {
		return nil, err
	}
	s := &Server{conn: conn, lookup: lookup, done: make(chan struct{}), unknown: map[string]bool{}}
	go s.serve()
	return s, nil
}

func (s *Server) serve() {
	defer close(s.done)
	packet := make([]byte, 4096)
	for {
		n, from, err := s.conn.ReadFrom(packet)
		if err != nil {
			return
		}
		var query dnsmessage.Message
		if query.Unpack(packet[:n]) != nil || query.Response || len(query.Questions) != 1 {
			continue
		}
		if reply, err := s.answer(query).Pack(); err == nil {
			_, _ = s.conn.WriteTo(reply, from) // the client asks again
		}
	}
}

func (s *Server) answer(query dnsmessage.Message) *dnsmessage.Message {
	q := query.Questions[0]
	reply := &dnsmessage.Message{Questions: query.Questions, Header: dnsmessage.Header{
		ID: query.ID, Response: true, Authoritative: true, RecursionDesired: query.RecursionDesired, RecursionAvailable: true,
	}}
	host := strings.ToLower(strings.TrimSuffix(q.Name.String(), "."))
	switch address, known := s.lookup(host); {
	case !known:
		reply.RCode = dnsmessage.RCodeServerFailure
		if q.Type == dnsmessage.TypeA || q.Type == dnsmessage.TypeAAAA || q.Type == dnsmessage.TypeMX {
			s.note(host)
		}
	case q.Type == dnsmessage.TypeA: // any other type has no record
		reply.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: q.Name, Class: dnsmessage.ClassINET, TTL: 60},
			Body:   &dnsmessage.AResource{A: address.As4()},
		}}
	}
	return reply
}

func (s *Server) note(host string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.unknown) < mostUnknown {
		s.unknown[host] = true
	}
}

// Unknown returns the first names that were asked for in vain. s may be nil.
func (s *Server) Unknown() map[string]bool {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.unknown)
}

// Close ends the server. s may be nil.
func (s *Server) Close() error {
	if s == nil {
		return nil
	}
	err := s.conn.Close()
	<-s.done
	return err
}
