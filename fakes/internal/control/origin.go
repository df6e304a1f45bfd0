package control

import (
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"mailproof/fakes/internal/mailpit"
)

const (
	refusal     = "requests from other origins are refused"
	proxyAdvice = ". A reverse proxy must pass on the Host header, with its port (nginx: proxy_set_header Host $http_host)"
)

// guard refuses what a foreign web page could make a browser send. The allowed origins may use the
// mailbox, but not the rules, holds or ledger.
func guard(allowed []string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		origin := r.Header.Get("Origin")
		u, err := url.Parse(origin)
		ofMailbox := mailpit.Owns(r.URL.Path) || r.URL.Path == "/wait"
		switch {
		case origin == "":
		case err == nil && fromOwnPage(r, u):
		case err == nil && ofMailbox && allows(allowed, u.Host):
			w.Header().Set("Access-Control-Allow-Origin", origin)
			w.Header().Set("Access-Control-Allow-Methods", "GET, POST, PUT, DELETE, OPTIONS")
			w.Header().Set("Access-Control-Allow-Headers", "*, Authorization") // * leaves it out
		case ofMailbox:
			fail(w, http.StatusForbidden, errors.New(refusal+`; "mailproof inbox" allows those in MP_API_CORS`+proxyAdvice))
			return
		default:
			fail(w, http.StatusForbidden, errors.New(refusal+proxyAdvice))
			return
		}
		if ofMailbox {
			w.Header().Add("Vary", "Origin")
		}
		if !ofMailbox || r.Method != http.MethodOptions {
			next.ServeHTTP(w, r)
		}
	})
}

// fromOwnPage believes the browser, because a reverse proxy may have replaced Host. No page can set Sec-Fetch-Site,
// but browsers send it only over HTTPS and to localhost.
func fromOwnPage(r *http.Request, origin *url.URL) bool {
	switch r.Header.Get("Sec-Fetch-Site") {
	case "same-origin":
		return true
	case "same-site", "cross-site":
		return false
	}
	return origin.Host == r.Host
}

// allows compares hosts with their ports, and ignores the scheme.
func allows(origins []string, host string) bool {
	return slices.ContainsFunc(origins, func(origin string) bool {
		origin = strings.TrimSpace(origin)
		if _, rest, ok := strings.Cut(origin, "://"); ok {
			origin = rest
		}
		return origin == "*" || host != "" && strings.EqualFold(strings.TrimSuffix(origin, "/"), host)
	})
}
