package httpserver

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"strings"

	"mailproof/system/platform/httpserver/sendtoken"
)

// Auth says who may call the private routes of a server that has no token.
type Auth string

const (
	// AuthToken admits nobody, as the zero value does.
	AuthToken Auth = "token"
	// AuthLoopback admits the programs on this machine, and so the clients of a proxy there that adds no header.
	AuthLoopback Auth = "loopback"
)

// UnmarshalText reads the variable HTTP_AUTH.
func (a *Auth) UnmarshalText(text []byte) error {
	auth := Auth(text)
	if auth != AuthToken && auth != AuthLoopback { // it may be a token, so it is not kept for "config" to show
		return errors.New("must be token or loopback")
	}
	*a = auth
	return nil
}

// CheckAccess returns an error if nobody could call the private routes. prefix begins the service's variables.
func CheckAccess(prefix, token string, auth Auth) error {
	if token != "" || auth == AuthLoopback {
		return nil
	}
	return fmt.Errorf("%[1]sHTTP_TOKEN: must be set with %[1]sHTTP_ADDR: openssl rand -hex 32 makes one; "+
		"or set %[1]sHTTP_AUTH=loopback to admit every program on this machine, a proxy too", prefix)
}

// authorised lets a request through if all of this is true:
//
//   - No web page of another site sent it (http.CrossOriginProtection).
//   - With a token: it has the header "Authorization: Bearer TOKEN". A send token counts only
//     on a route that accepts those.
//   - Without a token: [Config.Auth] is [AuthLoopback], and it comes from this machine, not
//     through a proxy, and names a loopback address as its host. A web page whose own host
//     name leads to this machine (DNS rebinding) names that host.
func (s *Server) authorised(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sender, isSender := s.senderOf(r)
		switch {
		case s.origins.Check(r) != nil:
			s.cfg.Refuse(w, http.StatusForbidden, "web pages of other sites must not call this service")
		case s.cfg.Token == "" && !s.needsNoToken(r):
			s.cfg.Refuse(w, http.StatusForbidden, "this request needs a token, and the service has none: set "+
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

// needsNoToken decides about a request to a server that has no token.
func (s *Server) needsNoToken(r *http.Request) bool { return s.cfg.Auth == AuthLoopback && local(r) }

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
