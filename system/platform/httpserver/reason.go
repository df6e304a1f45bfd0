package httpserver

import "net/http"

// Reason words an error for a route that needs no token. Only a caller with full access gets the error's own text,
// which may name a user or an address.
func (s *Server) Reason(r *http.Request, err error) string {
	hasFullAccess := s.needsNoToken(r)
	if s.cfg.Token != "" {
		hasFullAccess = hasToken(r, s.cfg.Token)
	}
	if hasFullAccess {
		return err.Error()
	}
	return "unavailable: for the reason, send the header Authorization: Bearer TOKEN with the value of " + s.cfg.TokenName
}
