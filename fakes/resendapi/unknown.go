package resendapi

import (
	"fmt"
	"slices"
)

// unknownKept bounds the list of unknown routes.
const unknownKept = 20

// UnknownRoutes lists the first 20 different requests for which the server has no endpoint, such as
// "POST /v3/mail/send". They have no row in the ledger.
func (s *Server) UnknownRoutes() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.unknown)
}

func (s *Server) noteUnknown(method, path string) {
	route := fmt.Sprintf("%.20s %.200s", method, path)
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.unknown) < unknownKept && !slices.Contains(s.unknown, route) {
		s.unknown = append(s.unknown, route)
	}
}

func (s *Server) forgetUnknown() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unknown = nil
}
