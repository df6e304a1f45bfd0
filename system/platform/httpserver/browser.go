package httpserver

import (
	"net/http"
	"strings"
)

// browserRequests is how many requests of browsers are processed at once.
const browserRequests = 4

// Browser is [Server.Private] for web pages. A token is the password of basic authentication, and
// the holder of readToken can only GET. No other route accepts basic authentication, which a
// browser adds to requests by itself. Pages have places of their own, so they delay no other caller.
func (s *Server) Browser(readToken string, serve func(w http.ResponseWriter, r *http.Request, readOnly bool)) http.Handler {
	refuse := func(w http.ResponseWriter, status int, reason string) { http.Error(w, reason, status) }
	pages := &Server{cfg: Config{Refuse: refuse}, requests: make(chan struct{}, browserRequests)}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, password, _ := r.BasicAuth()
		password = strings.TrimSpace(password) // it is pasted
		readOnly := readToken != "" && equal(password, readToken)
		known := readOnly || equal(password, s.cfg.Token)
		switch {
		case s.origins.Check(r) != nil:
			refuse(w, http.StatusForbidden, "Nothing was done: web pages of other sites must not call this service.")
		case s.cfg.Token == "" && !s.needsNoToken(r):
			refuse(w, http.StatusForbidden, "This page needs a token, and the service has none. Set "+s.cfg.TokenName+".")
		case s.cfg.Token != "" && !known:
			w.Header().Set("WWW-Authenticate", `Basic realm="your name, and the token as password", charset="UTF-8"`)
			refuse(w, http.StatusUnauthorized, "Sign in with your own name, and with the support token or "+s.cfg.TokenName+" as the password.")
		case readOnly && r.Method != http.MethodGet && r.Method != http.MethodHead:
			refuse(w, http.StatusForbidden, "Nothing was done: the support token can only read. Ask an operator.")
		default:
			pages.Public(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serve(w, r, readOnly) })).ServeHTTP(w, r)
		}
	})
}
