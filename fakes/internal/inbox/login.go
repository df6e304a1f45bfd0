package inbox

import (
	"net/http"
	"slices"
	"strings"
)

// Users has the password of each name, plain or hashed. Without any, nothing needs a login.
type Users map[string]string

// admit answers 401 and returns false unless the request has a login. For an SDK that cannot send basic
// authentication, the bearer token may be name:password.
func (u Users) admit(w http.ResponseWriter, r *http.Request) bool {
	if len(u) == 0 {
		return true
	}
	name, password, _ := r.BasicAuth()
	if token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer "); ok {
		name, password, _ = strings.Cut(token, ":")
	}
	if configured, ok := u[name]; ok && passwordMatches(configured, password) {
		return true
	}
	w.Header().Set("WWW-Authenticate", `Basic realm="mailproof inbox", charset="UTF-8"`)
	http.Error(w, "this needs a login of MP_UI_AUTH", http.StatusUnauthorized)
	return false
}

var healthChecks = []string{"/healthz", "/livez", "/readyz"}

// protect requires a login for the page and its APIs. Health checks and a browser's preflight come without one.
func (u Users) protect(page http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isPublic := r.Method == http.MethodOptions || slices.Contains(healthChecks, r.URL.Path)
		if isPublic || u.admit(w, r) {
			page.ServeHTTP(w, r)
		}
	})
}

// admitToProvider lets an application send without the login, as over SMTP. Whatever else a provider offers may
// show or change a message, or have it sent to a webhook.
func (u Users) admitToProvider(w http.ResponseWriter, r *http.Request) bool {
	segments := strings.Split(r.URL.Path, "/")
	sends := r.Method == http.MethodPost && !slices.Contains(segments, "cancel") && !slices.Contains(segments, "webhooks")
	asksForQuota := r.URL.Path == "/v2/email/account" // of SES
	return sends || asksForQuota || u.admit(w, r)
}
