package resendapi

import (
	"cmp"
	"crypto/tls"
	"time"

	"mailproof/fakes/internal/httpcore"
	"mailproof/fakes/internal/shared"
	"mailproof/fakes/ledger"
)

// Options of a server. The zero value accepts any API key and any sender on a
// free port of the loopback interface, without a rate limit or a quota.
type Options struct {
	// Addr to listen on; default "127.0.0.1:0". The control API and the page
	// are below /_control/.
	Addr string
	// ControlAddr serves them on an address of their own too, which rules of
	// stage connect and a refused listener do not reach; "" means none.
	ControlAddr string
	// More are further addresses of the API. Those with TLS need the configuration TLS, and offer only HTTP/1.1.
	More []Port
	TLS  *tls.Config
	// OtherProviders makes the server answer as those of package providers too, with the same rules, holds
	// and ledger. A request's host name says which is meant, or else its path.
	OtherProviders bool
	// CallbackAddr is the host and port that gets Twilio's status callbacks, whatever their URL.
	CallbackAddr string
	// Seed of every draw, and of the ids.
	Seed  uint64
	Rules []Rule
	// NoMagic makes an address such as ann+fault-request-503@x an ordinary one; see [script.ParseMagic].
	NoMagic bool
	// Clock gives the ledger's times in monotonic nanoseconds; default [socket.Monotonic].
	Clock func() int64

	// APIKeys that are known; nil accepts any.
	APIKeys map[string]Access
	// Domains that are verified; nil accepts any sender.
	Domains []string
	// TestingAddress is the only recipient of emails from resend.dev, besides
	// Resend's test addresses; "" means any.
	TestingAddress string
	// AllowNoUserAgent accepts requests without a User-Agent; Resend refuses them with 403.
	AllowNoUserAgent bool
	// AllowExampleDomains accepts emails to example.com, test.com and the like; Resend refuses them with 422.
	AllowExampleDomains bool
	// RateLimit in requests of all kinds per second, as a rule "rate-limit"; 0 means none. Resend's own
	// is [DefaultRateLimit].
	RateLimit int
	// DailyQuota and MonthlyQuota count each recipient; 0 means none. Resend's free plan has 100 and 3,000.
	DailyQuota, MonthlyQuota int
	Idempotency              Idempotency
	// KeyHeader is a header of the email itself, whose value is the key in the
	// ledger when the request has no Idempotency-Key; default "X-Dedupe-Key".
	KeyHeader string

	// DeliverAfter is how long after it was sent an email is delivered, or
	// bounces; default 0.
	DeliverAfter time.Duration
	// RemoteWebhooks lets webhooks leave this machine.
	RemoteWebhooks bool
	// WebhookTimeout bounds one delivery; default 15 seconds.
	WebhookTimeout time.Duration

	// MaxConnections at once, more are closed; 0 closes none. Whatever it is,
	// the limit of [socket.Conn] holds too.
	MaxConnections int
	// MaxBody of a request that sends, in bytes (413 above it); default 64 MiB.
	MaxBody int64
	// BodyTimeout bounds the transfer of one body; default 2 minutes.
	BodyTimeout time.Duration
	// IdleTimeout of a kept connection; default 2 minutes.
	IdleTimeout time.Duration
	// HoldTimeout and HangTimeout bound a hold and a hang whose rule names no bound; default 10 minutes.
	HoldTimeout, HangTimeout time.Duration
	// KeepMails bounds the contents of emails on disk, in bytes, 32 MiB at least; 0 keeps all.
	// Beyond it the oldest are dropped: reading them gets 500, never 404.
	KeepMails int64
	// MaxKeys bounds the idempotency keys that are remembered; 0 keeps all. Beyond it the oldest are forgotten.
	MaxKeys int
	// OnBody, if set, gets each email that was read to its end, stored or not, with the BodyHash of its
	// rows. Calls may overlap, and must not change the email.
	OnBody func(hash string, email []byte)
	// OnLine, if set, gets the dialogue of each connection, with the Session of its rows. Calls may overlap. The
	// connection waits for each call.
	OnLine func(session int64, line ledger.Line)

	// Shared is for "mailproof inbox". Leave it zero.
	Shared shared.Handle
}

// maxBody is the default of Options.MaxBody.
const maxBody = 64 << 20

func (o *Options) defaults() error {
	o.KeyHeader = cmp.Or(o.KeyHeader, "X-Dedupe-Key")
	o.WebhookTimeout = cmp.Or(o.WebhookTimeout, 15*time.Second)
	o.MaxBody = cmp.Or(o.MaxBody, maxBody)
	if o.KeepMails > 0 {
		o.KeepMails = max(o.KeepMails, 32<<20)
	}
	return cmp.Or(o.Idempotency.defaults(), checkAPIKeys(o.APIKeys))
}

func (o *Options) core() httpcore.Options {
	v := vocabulary
	if o.OtherProviders {
		v.Check = checkActionOfAny
	}
	return httpcore.Options{
		Addr: o.Addr, ControlAddr: o.ControlAddr, More: o.More, TLS: o.TLS, Shared: shared.Of(o.Shared), Transport: "resend",
		Seed: o.Seed, Vocabulary: v, NoMagic: o.NoMagic, Clock: o.Clock, MaxConnections: o.MaxConnections, OnLine: o.OnLine,
		BodyTimeout: o.BodyTimeout, IdleTimeout: o.IdleTimeout, HoldTimeout: o.HoldTimeout, HangTimeout: o.HangTimeout,
	}
}
