package smtp

import (
	"fmt"
	"slices"
)

// The values of [Options.OverLimit].
const (
	overLimit421     = "421"
	overLimitReset   = "reset"
	overLimitSilence = "silence"
)

func checkOverLimit(way string) error {
	if !slices.Contains([]string{overLimit421, overLimitReset, overLimitSilence}, way) {
		return fmt.Errorf("over-limit %q is not one of %s, %s, %s", way, overLimit421, overLimitReset, overLimitSilence)
	}
	return nil
}

// LimitConnections changes [Options.MaxConnections]. Connections that exist stay.
func (s *Server) LimitConnections(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opt.MaxConnections = n
	s.admitWaiting()
}

// admit serves a new connection if the limit allows it. Like the next two methods, it needs s.mu.
func (s *Server) admit(c *conn) {
	s.waiting = append(s.waiting, c)
	s.admitWaiting()
	if c.crowded = !c.admitted.Load(); c.crowded && s.opt.OverLimit != overLimitSilence {
		s.release(c)
	}
}

func (s *Server) admitWaiting() {
	for len(s.waiting) > 0 && (s.opt.MaxConnections <= 0 || s.admitted < s.opt.MaxConnections) {
		s.waiting[0].admitted.Store(true)
		s.waiting, s.admitted = s.waiting[1:], s.admitted+1
	}
}

// release frees the place of a connection, within the limit or among those that wait.
func (s *Server) release(c *conn) {
	if c.admitted.Swap(false) {
		s.admitted--
	}
	s.waiting = slices.DeleteFunc(s.waiting, func(other *conn) bool { return other == c })
	s.admitWaiting()
}
