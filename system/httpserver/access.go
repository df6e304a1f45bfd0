package httpserver

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"strings"

	"mailproof/system/internal/sendtoken"
)

// authorised lets a request through if all of this is true:
//
//   - No web page of another site sent it (http.CrossOriginProtection).
//   - With a token: it has the header "Authorization: Bearer TOKEN". A send token counts only
//     on a route that accepts those.
//   - Without a token: it comes from this machine, not through a proxy, and names a
//     loopback address as its host. A web page whose own host name leads to this
//     machine (DNS rebinding) names that host.
func (s *Server) authorised(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sender, isSender := s.senderOf(r)
		switch {
		case s.origins.Check(r) != nil:
			s.cfg.Refuse(w, http.StatusForbidden, "web pages of other sites must not call this service")
		case s.cfg.Token == "" && !local(r):
			s.cfg.Refuse(w, http.StatusForbidden, "without a token, only programs on this machine may call, at a loopback address: set "+
				s.cfg.TokenName+" and send the header Authorization: Bearer TOKEN")
		case isSender && !sendtoken.Admit(r, sender):
			s.cfg.Refuse(w, http.StatusForbidden, "the token of "+sender.Name+" can only post, read and cancel notifications")
		case !isSender && s.cfg.Token != "" && !hasToken(r, s.cfg.Token):
			w.Header().Set("WWW-Authenticate", "Bearer")
			s.cfg.Refuse(w, http.StatusUnauthorized, "the token is missing or wrong: send the header Authorization: Bearer TOKEN with the value of "+s.cfg.TokenName)
		default:
			h.ServeHTTP(w, r)
		}
	})
}

func (s *Server) senderOf(r *http.Request) (sendtoken.Caller, bool) {
	for secret, caller := range s.senders { // a lookup would not take constant time
		if hasToken(r, secret) {
			return caller, true
		}
	}
	return sendtoken.Caller{}, false
}

func hasToken(r *http.Request, secret string) bool {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	return equal(token, secret) && strings.EqualFold(scheme, "Bearer")
}

// equal takes constant time.
func equal(token, secret string) bool {
	got, want := sha256.Sum256([]byte(token)), sha256.Sum256([]byte(secret)) // of equal length
	return subtle.ConstantTimeCompare(got[:], want[:]) == 1
}

func local(r *http.Request) bool {
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	return err == nil && client.Addr().Unmap().IsLoopback() && r.Header.Get("X-Forwarded-For") == "" &&
		Loopback((&url.URL{Host: r.Host}).Hostname())
}

// Loopback reports whether a host can only be this machine.
func Loopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && ip.Unmap().IsLoopback()
}

var token = regexp.MustCompile(`^[!-~]{16,}$`)

// CheckToken returns an error for a token that can be guessed or not be sent. It accepts an empty token.
func CheckToken(s string) error {
	if s != "" && !token.MatchString(s) {
		return errors.New("must have at least 16 characters, without spaces and line breaks: openssl rand -hex 32 makes one")
	}
	return nil
}
