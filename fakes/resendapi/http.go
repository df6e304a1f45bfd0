package resendapi

import (
	_ "embed" // the description of the API
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"mailproof/fakes/internal/control"
)

//go:embed openapi.json
var openAPI []byte

// Control is the control API and the page as a handler, for a server of the
// caller's own. The fake itself serves it below /_control/.
func (s *Server) Control() http.Handler {
	return s.core.Control(control.API{
		Name: "resend", Facts: s.facts(), Presets: presets(), Mail: s.Mail, Forget: s.forget,
		Extra: map[string]http.HandlerFunc{
			"GET /resend.json": control.Strict(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				_, _ = w.Write(openAPI)
			}),
			"GET /deliveries": control.Strict(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				_ = json.NewEncoder(w).Encode(map[string]any{"deliveries": s.Deliveries()})
			}),
		},
	})
}

// facts are the settings that the page shows.
func (s *Server) facts() map[string]string {
	i := s.opt.Idempotency
	lifetime := i.Lifetime.String()
	if i.Lifetime%time.Hour == 0 {
		lifetime = strings.TrimSuffix(lifetime, "0m0s")
	}
	f := map[string]string{
		"address": s.URL, "keys live": lifetime, "payloads compared by": string(i.Compare), "keys scoped by": string(i.Scope),
	}
	for name, on := range map[string]bool{
		"a refusal reserves the key": i.ValidationReservesKey, "payload before in-flight": i.CompareFirst,
		"example domains": s.opt.AllowExampleDomains, "remote webhooks": s.opt.RemoteWebhooks,
	} {
		if on {
			f[name] = "yes"
		}
	}
	if s.opt.RateLimit > 0 {
		f["rate limit"] = fmt.Sprintf("%d/s", s.opt.RateLimit)
	}
	return f
}

func (s *Server) forget() {
	s.emails.reset()
	s.keys.reset()
	s.others.Forget()
	s.quota.reset()
	s.sightings.reset()
	s.hooks.reset()
}

// Mail returns the stored email of a ledger row, by the row's ID, as a provider
// would hand it on; false when it was never stored.
func (s *Server) Mail(row int64) ([]byte, bool) {
	e, ok := s.emails.ofRow(row)
	if !ok {
		return s.others.Mail(row)
	}
	m, err := s.emails.load(e)
	if err != nil {
		return nil, false
	}
	return m.message().Email(messageID(e.id), s.started.Add(e.at)), true
}
