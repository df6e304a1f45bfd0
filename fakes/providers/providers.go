// Package providers is a server with the sending API of Amazon SES, SendGrid, Twilio, Mailgun or Postmark that
// fails on purpose: it sends and loses the reply, throttles as that provider does, and fails single emails inside
// the 200 of a batch. Its ledger records what really happened, which no client can know.
//
//	srv := providers.NewSES(t, providers.On(providers.StageStored, providers.Drop).First(1))
//	… send, with srv.URL as the endpoint of the SDK …
//	srv.Verdict("ann@shop.test: Your order").Copies
//
// Guarantees:
//
//   - One row of the ledger per request and recipient. None of these providers has idempotency keys,
//     so every request that reaches stage stored sends.
//   - Any key is accepted, and none is recorded.
//   - Callbacks are sent to loopback addresses only, unless an option says otherwise.
//
// It imports nothing of this module but the other packages of fakes/.
package providers

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/fakes/base"
	"mailproof/fakes/internal/control"
	"mailproof/fakes/internal/dialect"
	"mailproof/fakes/internal/httpcore"
	"mailproof/fakes/internal/shared"
)

// The names of the providers. Rows of the ledger have them as their transport.
const (
	SES      = "ses"
	SendGrid = "sendgrid"
	Twilio   = "twilio"
	Mailgun  = "mailgun"
	Postmark = "postmark"
)

// Names lists the providers.
func Names() []string { return []string{SES, SendGrid, Twilio, Mailgun, Postmark} }

// Title is the name of a provider for people; "" for an unknown one.
func Title(name string) string {
	if own := dialectsOf(name); len(own) > 0 {
		return own[0].Title
	}
	return ""
}

// OfHost returns the provider whose API has this host name, in any of its regions.
func OfHost(host string) (name string, ok bool) {
	for _, d := range all() {
		if d.OwnsHost(host) {
			return d.Name, true
		}
	}
	return "", false
}

var all = sync.OnceValue(dialect.All)

func dialectsOf(name string) []*dialect.Dialect {
	return slices.DeleteFunc(slices.Clone(all()), func(d *dialect.Dialect) bool { return d.Name != name })
}

// Options of a server. Only Provider must be set.
type Options struct {
	// Provider is one of [Names].
	Provider string
	// Addr to listen on; default "127.0.0.1:0". The control API and the page are below /_control/.
	Addr string
	// ControlAddr serves them on an address of their own too, which rules of stage connect and a refused
	// listener do not reach; "" means none.
	ControlAddr string
	// More are further addresses of the API. Those with TLS need the configuration TLS, and offer only HTTP/1.1.
	More []Port
	TLS  *tls.Config
	// Seed of every draw, and of the ids.
	Seed  uint64
	Rules []Rule
	// NoMagic makes an address such as ann+fault-request-503@x an ordinary one.
	NoMagic bool
	// RateLimit in requests that send per second, as a rule "rate-limit"; 0 means none.
	RateLimit int
	// KeyHeader is a header of the email, whose value is its key in the ledger; default "X-Dedupe-Key".
	KeyHeader string
	// KeepMails bounds the contents of emails on disk, in bytes, 64 MiB at least; 0 keeps all.
	KeepMails int64
	// Clock gives the ledger's times in monotonic nanoseconds; default that of the machine.
	Clock func() int64

	// DeliverAfter is how long after it was sent an SMS is delivered; default 0.
	DeliverAfter time.Duration
	// SegmentRate is how many segments a second leave the queue of each sender of SMS; default no limit.
	SegmentRate int
	// AuthToken signs Twilio's status callbacks; default the password of the request that sent the SMS.
	AuthToken string
	// CallbackAddr is the host and port that gets the callbacks over plain HTTP, whatever their URL.
	CallbackAddr string
	// RemoteWebhooks lets callbacks leave this machine.
	RemoteWebhooks bool

	// Shared is for "mailproof inbox". Leave it zero.
	Shared shared.Handle
}

// Server is the fake of one provider.
type Server struct {
	// URL of the API, without a slash at its end.
	URL string
	*base.Fake

	name   string
	core   *httpcore.Server
	set    *dialect.Set
	closed sync.Once
}

// Start listens and serves until Close.
func Start(opt Options) (*Server, error) {
	dialects := dialectsOf(opt.Provider)
	if len(dialects) == 0 {
		return nil, fmt.Errorf("fake provider %q is not one of %s", opt.Provider, strings.Join(Names(), ", "))
	}
	core, err := httpcore.Open(httpcore.Options{
		Addr: opt.Addr, ControlAddr: opt.ControlAddr, More: opt.More, TLS: opt.TLS,
		Seed: opt.Seed, Vocabulary: dialect.Vocabulary(dialects), NoMagic: opt.NoMagic, Clock: opt.Clock,
		Shared: shared.Of(opt.Shared), Transport: opt.Provider,
	})
	if err != nil {
		return nil, fmt.Errorf("fake %s: %w", opt.Provider, err)
	}
	s := &Server{URL: core.URL(), Fake: core.Fake, name: opt.Provider, core: core}
	if err := s.serve(dialects, opt); err != nil {
		return nil, errors.Join(fmt.Errorf("fake %s: %w", opt.Provider, err), s.Close())
	}
	return s, nil
}

func (s *Server) serve(dialects []*dialect.Dialect, opt Options) (err error) {
	s.set, err = dialect.NewSet(s.core, dialects, dialect.Options{
		KeyHeader: opt.KeyHeader, KeepMails: opt.KeepMails, DeliverAfter: opt.DeliverAfter, SegmentRate: opt.SegmentRate,
		AuthToken: opt.AuthToken, CallbackAddr: opt.CallbackAddr, RemoteWebhooks: opt.RemoteWebhooks,
	})
	if err == nil && opt.RateLimit != 0 {
		_, err = s.AddRule(On(StageRequest, Rate).Limit(opt.RateLimit).For(time.Second).ID("rate-limit").Rule())
	}
	if err == nil {
		_, err = s.core.Engine.AddAll(opt.Rules)
	}
	if err != nil {
		return err
	}
	return s.core.Serve(s.set.ServeAll, s.Control())
}

// Control is the control API and the page as a handler, for a server of the caller's own. The fake itself serves
// it below /_control/.
func (s *Server) Control() http.Handler {
	list := func(name string, get func() any) http.HandlerFunc {
		return control.Strict(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(map[string]any{name: get()})
		})
	}
	extra := map[string]http.HandlerFunc{"GET /unknown": list("unknown", func() any { return append([]string{}, s.UnknownRoutes()...) })}
	if s.name == Twilio {
		extra["GET /callbacks"] = list("callbacks", func() any { return s.Callbacks() })
	}
	return s.core.Control(control.API{
		Name: s.name, Facts: map[string]string{"address": s.URL}, Presets: presets(s.name), Mail: s.Mail, Forget: s.set.Forget, Extra: extra,
	})
}

// ControlURL of the control API and the page, without a slash at its end.
func (s *Server) ControlURL() string { return s.core.ControlURL() }

// MoreAddrs are the addresses of Options.More, in their order.
func (s *Server) MoreAddrs() []string { return s.core.MoreAddrs() }

// Mail returns the stored email or SMS of a ledger row, by the row's ID, as RFC 5322 has it; false when it was
// never stored.
func (s *Server) Mail(row int64) ([]byte, bool) { return s.set.Mail(row) }

// UnknownRoutes lists the first 20 different requests for which the server has no endpoint, such as
// "GET /v3/templates". They have no row in the ledger.
func (s *Server) UnknownRoutes() []string { return s.core.UnknownRoutes() }

// SMS lists the messages that Twilio has accepted, the oldest first, each with the status that it has now.
func (s *Server) SMS() []SMS { return s.set.SMS() }

// Callbacks lists the latest status callbacks (10,000 at least) that were answered or have failed, the oldest first.
func (s *Server) Callbacks() []Callback { return s.set.Callbacks() }

// TwilioSignature is the header X-Twilio-Signature of a form that is posted to a URL.
func TwilioSignature(authToken, address string, form url.Values) string {
	return dialect.Signature(authToken, address, form)
}

// Close ends all requests and returns when none is left. Held requests end as if the server had crashed at that point.
func (s *Server) Close() (err error) {
	s.closed.Do(func() { err = errors.Join(s.core.Close(), s.set.Close()) })
	return err
}
