package wiring

import (
	"log/slog"
	"strings"
	"time"

	"mailproof/system/outcome/bounce"
	"mailproof/system/platform/httpserver"
	"mailproof/system/provider"
)

// The programs.
const (
	Notifyd   = "notifyd"
	Monolithd = "monolithd"
)

// Settings are the variables that both programs have. Each Config embeds them. Where a default or a description
// differs, its tag begins with the program's name (see package envconfig).
type Settings struct {
	Program string `env:"-"` // [Notifyd] or [Monolithd]

	DatabaseURL string `env:"DATABASE_URL" required:"true" secret:"url" notifyd.doc:"Postgres with the notifications table, not through a transaction pooler" monolithd.doc:"Postgres with the orders and their emails, not through a transaction pooler; the start makes the tables, in schema mailproof unless the URL has a search_path"`
	Pool        int32  `env:"POOL" envDefault:"16" notifyd.doc:"database connections at most, without those of marketing and of the bridge" monolithd.doc:"database connections at most, half of them for requests; one more listens for notifications"`
	// StatementTimeout bounds every statement, on both sides of the wire, and an idle transaction of monolithd (A1-08).
	StatementTimeout time.Duration `env:"STATEMENT_TIMEOUT" notifyd.envDefault:"10s" monolithd.envDefault:"5s" notifyd.doc:"limit of one database statement; a database that responds later counts as unavailable" monolithd.doc:"time limit of one request, one statement and one idle transaction; an order waits 1 s longer, to learn whether it was stored"`
	AMQPURLs         []string      `env:"AMQP_URLS" notifyd.required:"true" secret:"url" notifyd.doc:"RabbitMQ nodes, separated by commas" monolithd.doc:"RabbitMQ nodes, separated by commas: wake-ups go there after the commit; empty: Postgres notifies the workers at the commit"`

	Instance     string     `env:"INSTANCE" envDefault:"1" notifyd.doc:"name of this process: static member of the Kafka group, EHLO name, logs; unique per process and the same after a restart" monolithd.doc:"name of this process in logs, in Postgres, and for the mail server"`
	LogLevel     slog.Level `env:"LOG_LEVEL" envDefault:"INFO" doc:"DEBUG, INFO, WARN or ERROR"`
	AlertWebhook string     `env:"ALERT_WEBHOOK" secret:"all" doc:"each alert is posted there as JSON; empty means log and table only"`

	HTTPAddr     string          `env:"HTTP_ADDR" envDefault:"127.0.0.1:0" notifyd.doc:"health, metrics, /notifications, campaigns and the admin API" monolithd.doc:"orders, health and metrics"`
	HTTPToken    string          `env:"HTTP_TOKEN" secret:"all" doc:"token that callers of the private routes send; must be set with HTTP_ADDR, unless HTTP_AUTH is loopback"`
	HTTPAuth     httpserver.Auth `env:"HTTP_AUTH" envDefault:"token" doc:"who may call while HTTP_TOKEN is empty: with token, nobody; with loopback, every program on this machine, a proxy too"`
	SendTokens   string          `env:"SEND_TOKENS" lines:"several" secret:"all" doc:"NAME:PREFIX:TOKEN, separated by commas: each token can only post, read and cancel the notifications whose keys begin with its prefix; needs HTTP_TOKEN"`
	SupportToken string          `env:"SUPPORT_TOKEN" secret:"all" doc:"token that can only read the page /support/; needs HTTP_TOKEN"`
	WebhookAddr  string          `env:"WEBHOOK_ADDR" notifyd.envDefault:"127.0.0.1:0" notifyd.doc:"the only address that the internet must reach: unsubscribe links, bounce emails, and the webhooks of the providers" monolithd.doc:"the only address that the internet must reach: bounce emails, and the webhooks of SES, SendGrid, Postmark and Mailgun; empty: none"`

	MailFrom       string `env:"MAIL_FROM" required:"to send" doc:"sender: hello@shop.test or My Shop <hello@shop.test>; its domain is the one of the Message-IDs"`
	Templates      string `env:"TEMPLATES" doc:"folder of your own templates, read at the start; an email or SMS with the name of a built-in one replaces it in all locales; empty: the built-in ones"`
	FallbackLocale string `env:"FALLBACK_LOCALE" envDefault:"en" doc:"language for a recipient without a locale, or with one that the template lacks; the ticket must have it"`

	Transport    string `env:"TRANSPORT" envDefault:"smtp" doc:"smtp, or resend for Resend's HTTP API; emails stored for one are not sent over the other: drain before changing it"`
	ResendURL    string `env:"RESEND_URL" envDefault:"https://api.resend.com" secret:"url" doc:"the API, without /emails"`
	ResendAPIKey string `env:"RESEND_API_KEY" secret:"all" doc:"key of the API, must be set when the transport is resend"`
	ResendList   string `env:"RESEND_LIST" envDefault:"on" doc:"with transport resend: on looks UNKNOWN emails up in the provider's list of emails; the key must be one that may read; off for one that may send only"`
	// KeyLifetime and a lease end before the mail server forgets the key (OB-09).
	KeyLifetime time.Duration `env:"KEY_LIFETIME" envDefault:"23h" doc:"with policy idempotent, and always over Resend: an email whose outcome is unknown is not sent again later than this after its first claim; the mail server must remember keys for longer than this plus a lease (Resend: 24h)"`

	SMTPAddr     string `env:"SMTP_ADDR" doc:"host:port of the mail server; must be set when the transport is smtp"`
	SMTPUser     string `env:"SMTP_USER" doc:"user for AUTH; empty means none"`
	SMTPPassword string `env:"SMTP_PASSWORD" secret:"all" doc:"password for AUTH"`
	SMTPTLS      string `env:"SMTP_TLS" doc:"starttls, which refuses a server that does not offer it; implicit, for port 465; or off; must be set unless the address is loopback, where empty means off"`
	provider.SMTPSettings
	bounce.Settings

	ProviderRate float64 `env:"PROVIDER_RATE" envDefault:"0" zero:"allowed" notifyd.doc:"requests per second that the provider allows the account, for all processes together; 0: it is found from the provider's replies" monolithd.doc:"emails per second that the provider allows the account, for all processes together; 0: it is found from the provider's replies"`

	BackupSMTPAddr       string        `env:"BACKUP_SMTP_ADDR" notifyd.doc:"host:port of a second provider, which sends all emails but marketing while the first fails; empty: none" monolithd.doc:"host:port of a second provider, which sends the emails while the first fails; empty: none"`
	BackupSMTPUser       string        `env:"BACKUP_SMTP_USER" doc:"as SMTP_USER, for that server"`
	BackupSMTPPassword   string        `env:"BACKUP_SMTP_PASSWORD" secret:"all" doc:"as SMTP_PASSWORD"`
	BackupSMTPTLS        string        `env:"BACKUP_SMTP_TLS" doc:"as SMTP_TLS"`
	BackupSMTPRate       float64       `env:"BACKUP_SMTP_RATE" envDefault:"0" zero:"allowed" doc:"as PROVIDER_RATE"`
	BackupProbeRecipient string        `env:"BACKUP_PROBE_RECIPIENT" doc:"address that the backup's probe names at RCPT, and that gets no email; one outside your domains shows whether the backup relays; empty: the sender's address"`
	BackupAfter          time.Duration `env:"BACKUP_AFTER" envDefault:"5m" doc:"how long an email waits for its turn at a primary that goes on accepting, before it may use the backup; at least 5s; an urgent email always waits 5s"`

	RetryDelays      []time.Duration `env:"RETRY_DELAYS" notifyd.envDefault:"10s,1m,5m" monolithd.envDefault:"10s,1m,5m,15m" notifyd.doc:"wait after the first, second, … failed attempt; each delay has its own retry queue; after an unknown outcome, at-least-once waits at least the second one for a log reader or a provider's webhook" monolithd.doc:"wait after the first, second, … failed attempt; after an unknown outcome, at-least-once waits at least the second one for a log reader or a provider's webhook"`
	MaxAttempts      int             `env:"MAX_ATTEMPTS" notifyd.envDefault:"0" monolithd.envDefault:"5" notifyd.doc:"attempts before an email is DEAD; 0 means one more than there are delays" monolithd.doc:"attempts before an email is DEAD"`
	SendDeadline     time.Duration   `env:"SEND_DEADLINE" envDefault:"30s" notifyd.doc:"hard limit of one attempt up to the final dot; connecting has a separate limit of the same length" monolithd.doc:"time limit of one attempt up to the final dot"`
	DotTimeout       time.Duration   `env:"DOT_TIMEOUT" envDefault:"10m" notifyd.doc:"longest wait for the reply to the final dot (RFC 5321, 4.5.3.2.6); the lease is extended meanwhile; afterwards the outcome is unknown" monolithd.doc:"longest wait for the reply to the final dot; the lease is extended meanwhile"`
	SlowSends        int             `env:"SLOW_SENDS" envDefault:"32" notifyd.doc:"attempts of each lane that may wait for a slow mail server while their workers handle other emails; domains that are slow may use half of them; each has an SMTP connection of its own; a lane has at most as many as its prefetch leaves free, and at least 1" monolithd.doc:"attempts that may wait for a slow mail server in addition to the workers"`
	Lease            time.Duration   `env:"LEASE" notifyd.envDefault:"45s" monolithd.envDefault:"1m" notifyd.doc:"how long a claim holds a row" monolithd.doc:"how long a claim holds a row; longer than SEND_DEADLINE by a third at least"`
	AttachmentMemory int             `env:"ATTACHMENT_MEMORY" envDefault:"128" doc:"MiB for the emails with large attachments that are being sent; further ones wait, and a quarter is kept for urgent ones"`

	ReconcilerInterval time.Duration `env:"RECONCILER_INTERVAL" envDefault:"1m" monolithd.zero:"allowed" notifyd.doc:"time between two rounds, and before the first new attempt of an UNKNOWN email under the same key" monolithd.doc:"how often UNKNOWN emails are looked up, and the time before the first new attempt under the same key; 0: only by monolithd unknown reconcile"`
	ProviderLogURL     string        `env:"PROVIDER_LOG_URL" secret:"url" notifyd.doc:"the provider's delivery log as JSON lines, asked with ?key=…; empty: only Resend's and Twilio's lists can prove that a message was not sent" monolithd.doc:"the provider's delivery log as JSON lines, asked with ?key=…; empty: there is none"`
	ServerSession      time.Duration `env:"SERVER_SESSION" envDefault:"10m" doc:"the mail server's own limit of a session: how long a session that its client left may still bring a copy"`
	ProviderProcessing time.Duration `env:"PROVIDER_PROCESSING" envDefault:"5m" doc:"how long after the end of a session its line may be missing in the delivery log"`

	Retention time.Duration `env:"RETENTION" envDefault:"192h" notifyd.doc:"how long dedupe rows and tombstones are kept, and the content of what was discarded; above the retention of the topic" monolithd.doc:"how long the rows of finished emails are kept, and the content of discarded ones"`
}

// Bounces are the settings of package bounce.
func (s Settings) Bounces() bounce.Settings { return s.Settings }

// OverResend reports whether emails go to Resend's HTTP API, and not over SMTP.
func (s Settings) OverResend() bool { return s.Transport == "resend" }

// prefix starts the name of each variable.
func (s Settings) prefix() string { return strings.ToUpper(s.Program) + "_" }

// processName is how the provider and the other processes know this one.
func (s Settings) processName() string { return s.Program + "-" + s.Instance }
