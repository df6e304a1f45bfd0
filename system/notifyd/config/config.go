// Package config reads the configuration of notifyd from the environment
// alone (M6-08, M6-14): each variable with its default and meaning in one
// struct, from which [Load] reads it and [Describe] prints it.
//
// It guarantees that all mistakes are reported together: [Load]
// names every variable that is missing or wrong in one error, and refuses
// combinations that would break a promise of the system (a lease that a send
// outlives, a staleness bound beyond the retention of dedupe rows).
//
// Package wiring declares and checks the variables that monolithd also has.
package config

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery"
	"mailproof/system/dispatch/budget"
	"mailproof/system/dispatch/failover"
	"mailproof/system/dispatch/sms"
	"mailproof/system/platform/amqp"
	"mailproof/system/platform/envconfig"
	"mailproof/system/platform/kafka"
	"mailproof/system/provider"
	"mailproof/system/wiring"
)

// Prefix starts the name of each variable.
const Prefix = "NOTIFYD_"

// Config of one notifyd process. Durations are written as Go writes them: 200ms,
// 10s, 1m.
type Config struct {
	wiring.Settings

	// MarketingPool bounds what a campaign can take of the database at once.
	MarketingPool int32 `env:"MARKETING_POOL" envDefault:"6" doc:"database connections of the marketing lane, the intake of campaigns and the reports about emails, which have no others"`

	ConfirmTimeout time.Duration `env:"CONFIRM_TIMEOUT" envDefault:"30s" doc:"longest wait for one publisher confirm; set it well above the p99 of notifyd_confirm_seconds, because a message without a confirm is published again"`
	DeliveryLimit  int           `env:"DELIVERY_LIMIT" envDefault:"200" doc:"x-delivery-limit of the main queues: after so many deliveries that failed, RabbitMQ moves a message to the dead-letter queue; retries of emails are not counted here"`

	KafkaBrokers        []string      `env:"KAFKA_BROKERS" required:"true" doc:"seed brokers, separated by commas"`
	KafkaTopic          string        `env:"KAFKA_TOPIC" envDefault:"booking.events" doc:"topic of the booking service's events"`
	KafkaGroup          string        `env:"KAFKA_GROUP" envDefault:"notify" doc:"consumer group of the bridge"`
	KafkaSessionTimeout time.Duration `env:"KAFKA_SESSION_TIMEOUT" envDefault:"45s" doc:"a member that is silent for longer loses its partitions"`
	kafka.Login

	ResendWebhookSecret string `env:"RESEND_WEBHOOK_SECRET" secret:"all" doc:"signing key whsec_… of the webhook that Resend sends to /webhooks/resend at WEBHOOK_ADDR; NEW,OLD accepts both; empty: webhooks are not accepted"`

	provider.TwilioSettings

	ProviderDailyQuota   int `env:"PROVIDER_DAILY_QUOTA" envDefault:"0" zero:"allowed" doc:"emails that the provider allows the account in 24 hours; marketing waits when only the reserve is left; 0: none"`
	ProviderDailyReserve int `env:"PROVIDER_DAILY_RESERVE" envDefault:"0" zero:"allowed" doc:"the part of the daily quota that is kept for tickets; 0 means a fifth"`

	MarketingSMTPAddr       string  `env:"MARKETING_SMTP_ADDR" doc:"host:port of a separate account for campaigns; empty: they use SMTP_ADDR"`
	MarketingSMTPUser       string  `env:"MARKETING_SMTP_USER" doc:"as SMTP_USER, for that server"`
	MarketingSMTPPassword   string  `env:"MARKETING_SMTP_PASSWORD" secret:"all" doc:"as SMTP_PASSWORD"`
	MarketingSMTPTLS        string  `env:"MARKETING_SMTP_TLS" doc:"as SMTP_TLS"`
	MarketingSMTPRate       float64 `env:"MARKETING_SMTP_RATE" envDefault:"0" zero:"allowed" doc:"as PROVIDER_RATE"`
	MarketingSMTPDailyQuota int     `env:"MARKETING_SMTP_DAILY_QUOTA" envDefault:"0" zero:"allowed" doc:"as PROVIDER_DAILY_QUOTA, without a reserve"`

	UnsubscribeURL      string `env:"UNSUBSCRIBE_URL" secret:"url" doc:"where the recipient of a marketing email unsubscribes, https (RFC 8058); ?key=<dedupe key>&sig=<signature> is added; pass it on to WEBHOOK_ADDR, which must be set; a campaign keeps the one that it was accepted with; empty: campaigns are refused"`
	UnsubscribeKey      string `env:"UNSUBSCRIBE_KEY" secret:"all" doc:"signs the unsubscribe links, at least 32 characters; to change it, set OLD,NEW on every instance, and then NEW,OLD; empty: it is made once and kept in the database"`
	UnsubscribeUnsigned string `env:"UNSUBSCRIBE_UNSIGNED" envDefault:"known" doc:"links without a signature, as earlier releases sent them: known (of campaigns that had rows at the upgrade), all or none"`

	TicketConsumers    int `env:"TICKET_CONSUMERS" envDefault:"8" doc:"tickets sent in parallel; if it is set, the lane grows only with TICKET_MAX_CONSUMERS"`
	TicketMaxConsumers int `env:"TICKET_MAX_CONSUMERS" envDefault:"0" zero:"allowed" doc:"tickets sent in parallel in a burst, but more than 32 only while the mail server is the bottleneck; 0 means 128, or TICKET_CONSUMERS if that is set"`
	TicketPrefetch     int `env:"TICKET_PREFETCH" envDefault:"10" doc:"deliveries ahead per ticket consumer"`
	MarketingConsumers int `env:"MARKETING_CONSUMERS" envDefault:"2" zero:"allowed" doc:"consumers of the marketing queue; 0 switches the lane off in this process"`
	MarketingPrefetch  int `env:"MARKETING_PREFETCH" envDefault:"50" doc:"messages for single emails ahead per marketing consumer; in addition, a process holds three chunks of up to 250 emails"`
	// Consumers × MarketingParallel is the number of SMTP connections, which bounds the unknown outcomes of a crash.
	MarketingParallel int             `env:"MARKETING_PARALLEL" envDefault:"0" doc:"marketing emails sent in parallel by each consumer, each over an SMTP connection of its own; 0 means so many that the lane has 32; at most the prefetch"`
	MarketingRate     float64         `env:"MARKETING_RATE" envDefault:"500" zero:"allowed" doc:"marketing emails per second from this process (token bucket), so that capacity is left for tickets; 0 means no limit"`
	TicketPolicy      delivery.Policy `env:"TICKET_POLICY" doc:"when the outcome of an attempt is unknown: idempotent, at-least-once or at-most-once; empty: idempotent over Resend, else at-least-once, because a rare duplicate ticket is better than none"`
	MarketingPolicy   delivery.Policy `env:"MARKETING_POLICY" envDefault:"at-most-once" doc:"as TICKET_POLICY, for marketing; a missing advertisement is better than a duplicate"`

	UrgentConsumers        int             `env:"URGENT_CONSUMERS" envDefault:"4" doc:"urgent emails sent in parallel, and as many urgent SMS; the prefetch is that of tickets"`
	UrgentMaxConsumers     int             `env:"URGENT_MAX_CONSUMERS" envDefault:"0" zero:"allowed" doc:"as TICKET_MAX_CONSUMERS, for urgent emails, whose lane grows only while the mail server is the bottleneck"`
	TransactionalConsumers int             `env:"TRANSACTIONAL_CONSUMERS" envDefault:"4" doc:"other emails of POST /notifications sent in parallel"`
	SMSConsumers           int             `env:"SMS_CONSUMERS" envDefault:"4" doc:"SMS sent in parallel, without the urgent ones"`
	SMSPolicy              delivery.Policy `env:"SMS_POLICY" envDefault:"at-most-once" doc:"when the outcome of an attempt to send an SMS is unknown: at-most-once, which looks it up at Twilio first, or at-least-once"`

	SMSCountries            []string `env:"SMS_COUNTRIES" doc:"country calling codes that SMS may go to, such as +49,+43; an SMS to another is DEAD at once; empty: all"`
	SMSDailyCap             int      `env:"SMS_DAILY_CAP" envDefault:"0" zero:"allowed" doc:"SMS in any 24 hours, for all processes together; further ones are DEAD at once, with the alert sms-cap; 0: no cap"`
	SMSDailyCapPerRecipient int      `env:"SMS_DAILY_CAP_PER_RECIPIENT" envDefault:"0" zero:"allowed" doc:"SMS to one number in any 24 hours; further ones are DEAD at once; 0: no cap"`

	LeaseMargin  time.Duration `env:"LEASE_MARGIN" envDefault:"5s" zero:"allowed" doc:"send deadline + margin must be below the lease: room for claim, rendering and recording the outcome"`
	DrainTimeout time.Duration `env:"DRAIN_TIMEOUT" envDefault:"0s" doc:"after SIGTERM, time for emails that are being sent; 0 means the send deadline + 5s"`

	Sweeper            string        `env:"SWEEPER" envDefault:"on" doc:"on or off; off only in tests, because the sweeper hides defects that lose messages"`
	SweeperInterval    time.Duration `env:"SWEEPER_INTERVAL" envDefault:"1m" doc:"time between two rounds of the sweeper"`
	SweeperGrace       time.Duration `env:"SWEEPER_GRACE" envDefault:"5m" doc:"how long a row may be due without a worker before its wake-up message counts as lost; for marketing, and for the other lanes while their queue is not empty"`
	SweeperTicketGrace time.Duration `env:"SWEEPER_TICKET_GRACE" envDefault:"0s" zero:"allowed" doc:"the same, if it is shorter, for every lane but marketing once its queue is empty; it has rounds of its own. 0 means 8s, or SWEEPER_GRACE if that is set"`
	SweeperRate        float64       `env:"SWEEPER_RATE" envDefault:"100" doc:"wake-up messages per second that the sweeper publishes again at most"`
	SweeperBatch       int           `env:"SWEEPER_BATCH" envDefault:"500" doc:"rows that the sweeper handles at most, per round and cause"`

	DLQInterval time.Duration `env:"DLQ_INTERVAL" envDefault:"1m" doc:"how often to check that the dead-letter queue has no more messages than there are dead emails"`

	MailEventsTopic    string `env:"MAIL_EVENTS_TOPIC" envDefault:"mail.events" doc:"Kafka topic for the status of each booking's email; off: no events are published"`
	RequestEventsTopic string `env:"REQUEST_EVENTS_TOPIC" doc:"Kafka topic for the outcome of each request without a booking, such as notification.events; empty or off: none are published"`

	Reconciler string `env:"RECONCILER" envDefault:"on" doc:"on or off: whether UNKNOWN emails are looked up"`

	StaleAfter time.Duration `env:"STALE_AFTER" envDefault:"24h" doc:"an older event that asks for an email leaves an EXPIRED row and an alert; cancellations are never stale"`
}

// Load reads the environment. The error names every variable that is missing,
// unknown, wrong, or in conflict with another.
func Load() (Config, error) { return load(nil) }

func load(vars map[string]string) (Config, error) {
	vars = envconfig.Copy(vars)
	c, problems := read(vars)
	problems = append(problems, c.MissingToRun(vars, c.MarketingLogin())...)
	return c, envconfig.Join(Prefix, problems)
}

// LoadForCommand is [Load] for a command that sends no email and serves no route.
func LoadForCommand() (Config, error) {
	c, problems := read(envconfig.Copy(nil))
	return c, envconfig.Join(Prefix, problems)
}

func read(vars map[string]string) (Config, []error) {
	c, problems := envconfig.Read[Config](Prefix, vars)
	c.Program = wiring.Notifyd
	if len(problems) == 0 {
		c = c.withDefaults()
		c.TicketMaxConsumers = cmp.Or(c.TicketMaxConsumers, defaultMaxConsumers(c.TicketConsumers, vars[Prefix+"TICKET_CONSUMERS"] != ""))
		c.UrgentMaxConsumers = cmp.Or(c.UrgentMaxConsumers, defaultMaxConsumers(c.UrgentConsumers, vars[Prefix+"URGENT_CONSUMERS"] != ""))
		c.SweeperTicketGrace = cmp.Or(c.SweeperTicketGrace, defaultTicketGrace(c.SweeperGrace, vars[Prefix+"SWEEPER_GRACE"] != ""))
		problems = c.problems()
	}
	return c, append(problems, c.Missing()...)
}

// defaultMaxConsumers keeps the number that an operator has set: it may be all that the provider allows.
func defaultMaxConsumers(consumers int, isSet bool) int {
	if isSet {
		return consumers
	}
	return 128
}

// defaultTicketGrace keeps the grace that an operator has set for all lanes.
func defaultTicketGrace(grace time.Duration, isSet bool) time.Duration {
	if isSet {
		return grace
	}
	return 8 * time.Second
}

func (c Config) withDefaults() Config {
	if c.MaxAttempts == 0 {
		c.MaxAttempts = len(c.RetryDelays) + 1
	}
	if c.TicketPolicy == "" {
		c.TicketPolicy = c.DefaultPolicy()
	}
	if c.MarketingParallel == 0 {
		const workers = 32
		c.MarketingParallel = max(1, workers/max(1, c.MarketingConsumers))
	}
	c.MarketingParallel = min(c.MarketingParallel, c.MarketingPrefetch)
	if c.DrainTimeout == 0 {
		c.DrainTimeout = c.SendDeadline + 5*time.Second
	}
	return c
}

func (c Config) problems() []error {
	out := envconfig.AboveZero(Prefix, c)
	bad := func(name, format string, args ...any) {
		out = append(out, fmt.Errorf(Prefix+name+": "+format, args...))
	}
	c.checkAddresses(bad)
	c.checkUnsubscribe(bad)
	c.checkLanes(bad)
	c.checkRetry(bad)
	c.checkPromises(bad)
	return append(out, c.Problems(c.emailPolicies())...)
}

func (c Config) emailPolicies() map[string]delivery.Policy {
	return map[string]delivery.Policy{"TICKET_POLICY": c.TicketPolicy, "MARKETING_POLICY": c.MarketingPolicy}
}

var instance = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,60}[A-Za-z0-9])?$`)

type report func(name, format string, args ...any)

func (c Config) checkAddresses(bad report) {
	if u, err := url.Parse(c.UnsubscribeURL); c.UnsubscribeURL != "" && (err != nil || u.Host == "" || u.User != nil ||
		u.Scheme != "https" && !(u.Scheme == "http" && net.ParseIP(u.Hostname()).IsLoopback())) {
		bad("UNSUBSCRIBE_URL", "must be https://…, without a user or password; http is for 127.0.0.1 only")
	}
	if !instance.MatchString(c.Instance) {
		bad("INSTANCE", "%q must be letters, digits, dots, hyphens or underscores: it is part of the EHLO name", c.Instance)
	}
	if c.MailEventsTopic == c.KafkaTopic {
		bad("MAIL_EVENTS_TOPIC", "is %q, the topic that this service reads", c.MailEventsTopic)
	}
	if err := (delivery.Config{Events: c.MailEventsTopic}).ValidateEvents(); err != nil {
		bad("MAIL_EVENTS_TOPIC", "%q: %v", c.MailEventsTopic, err)
	}
	if t := c.requestEvents(); t != "" && (t == c.KafkaTopic || t == c.MailEventsTopic) {
		bad("REQUEST_EVENTS_TOPIC", "is %q, whose consumers would park these events: use a topic of its own", t)
	}
	if err := (delivery.Config{RequestEvents: c.RequestEventsTopic}).ValidateEvents(); err != nil {
		bad("REQUEST_EVENTS_TOPIC", "%q: %v", c.RequestEventsTopic, err)
	}
	if err := c.CheckLogin(); err != nil {
		bad("KAFKA_SASL", "%w", err)
	}
	for _, err := range slices.Concat(c.MarketingLogin().Check(c.Transport), c.CheckTwilio()) {
		name, mistake, _ := strings.Cut(err.Error(), ": ")
		bad(name, "%s", mistake)
	}
}

// ackWithin limits one attempt, whose delivery stays unacked if its successor cannot be published. It is five minutes
// less than RabbitMQ's default consumer_timeout (rabbitmq.com/docs/consumers).
const ackWithin = 25 * time.Minute

// maxPrefetchWait is how long the marketing rate may need for a full prefetch. A lane replaces each delivery that has
// waited for 9 minutes, so beyond this it would replace more of them than it sends.
const maxPrefetchWait = 25 * time.Minute

// maxGrowth leaves room below RabbitMQ's default of 2,047 channels for a connection.
const maxGrowth = 1000

func checkMaxConsumers(bad report, lane string, consumers, maxConsumers int) {
	if maxConsumers < consumers || maxConsumers > max(consumers, maxGrowth) {
		bad(lane+"_MAX_CONSUMERS", "is %d, must be from %s%s_CONSUMERS = %d to %d", maxConsumers, Prefix, lane, consumers, max(consumers, maxGrowth))
	}
}

func checkPrefetch(bad report, lane string, prefetch int) {
	if prefetch > amqp.MaxPrefetch {
		bad(lane+"_PREFETCH", "is %d, must be at most %d", prefetch, amqp.MaxPrefetch)
	}
}

func (c Config) checkLanes(bad report) {
	checkPrefetch(bad, "TICKET", c.TicketPrefetch)
	checkPrefetch(bad, "MARKETING", c.MarketingPrefetch)
	checkMaxConsumers(bad, "TICKET", c.TicketConsumers, c.TicketMaxConsumers)
	checkMaxConsumers(bad, "URGENT", c.UrgentConsumers, c.UrgentMaxConsumers)
	if ahead := c.MarketingConsumers * c.MarketingPrefetch; c.MarketingRate > 0 && float64(ahead) > c.MarketingRate*maxPrefetchWait.Seconds() {
		bad("MARKETING_RATE", "is %g a second: %sMARKETING_CONSUMERS × %sMARKETING_PREFETCH = %d deliveries would wait for longer than %s, so most would be postponed before their turn; raise the rate, or lower the prefetch",
			c.MarketingRate, Prefix, Prefix, ahead, maxPrefetchWait)
	}
	if c.ProviderDailyReserve > 0 && c.ProviderDailyReserve >= c.ProviderDailyQuota {
		bad("PROVIDER_DAILY_RESERVE", "is %d, must be below %sPROVIDER_DAILY_QUOTA = %d", c.ProviderDailyReserve, Prefix, c.ProviderDailyQuota)
	}
	if err := sms.CheckCountries(c.SMSCountries); err != nil {
		bad("SMS_COUNTRIES", "%w", err)
	}
	if c.Reconciler != "on" && c.Reconciler != "off" {
		bad("RECONCILER", "is %q, must be on or off", c.Reconciler)
	}
	if c.Sweeper != "on" && c.Sweeper != "off" {
		bad("SWEEPER", "is %q, must be on or off", c.Sweeper)
	}
}

func (c Config) checkRetry(bad report) {
	if len(c.RetryDelays) == 0 {
		bad("RETRY_DELAYS", "needs at least one delay")
	}
	for i, d := range c.RetryDelays {
		switch {
		case d < time.Millisecond || d%time.Millisecond != 0:
			bad("RETRY_DELAYS", "delay %s is not a whole number of milliseconds, the broker's resolution", d)
		case i > 0 && d < c.RetryDelays[i-1]:
			bad("RETRY_DELAYS", "delay %s is shorter than the one before it", d)
		}
	}
	for name, p := range c.emailPolicies() {
		switch p {
		case delivery.AtLeastOnce, delivery.AtMostOnce, delivery.Idempotent:
		default:
			bad(name, "is %q, must be idempotent, at-least-once or at-most-once", p)
		}
	}
	switch c.SMSPolicy {
	case delivery.AtLeastOnce, delivery.AtMostOnce:
	case delivery.Idempotent:
		bad("SMS_POLICY", "cannot be idempotent: Twilio takes no key, and would send a duplicate; use at-most-once or at-least-once")
	default:
		bad("SMS_POLICY", "is %q, must be at-most-once or at-least-once", c.SMSPolicy)
	}
}

// checkPromises refuses what would break a guarantee.
func (c Config) checkPromises(bad report) {
	if c.SendDeadline+c.LeaseMargin >= c.Lease {
		// TRAP-1-3: another worker would claim the row while this one sends.
		bad("LEASE", "is %s, must be above %sSEND_DEADLINE + %sLEASE_MARGIN = %s", c.Lease, Prefix, Prefix, c.SendDeadline+c.LeaseMargin)
	}
	if c.SendDeadline+c.DotTimeout > ackWithin {
		bad("DOT_TIMEOUT", "is %s, with %sSEND_DEADLINE it must be at most %s, so that an attempt ends within RabbitMQ's default consumer_timeout", c.DotTimeout, Prefix, ackWithin)
	}
	if c.StaleAfter >= c.Retention {
		// TRAP-2-4: an event that is not stale could meet a purged dedupe row
		// and be sent again.
		bad("STALE_AFTER", "is %s, must be below %sRETENTION = %s", c.StaleAfter, Prefix, c.Retention)
	}
}

// MarketingLogin is the separate account for campaigns.
func (c Config) MarketingLogin() failover.Login {
	return failover.Login{
		Name: failover.Marketing, Addr: c.MarketingSMTPAddr, User: c.MarketingSMTPUser, Password: c.MarketingSMTPPassword, TLS: c.MarketingSMTPTLS,
		Settings: provider.SMTPSettings{SMTPHelo: c.SMTPHelo},
		Limits:   budget.Limits{Rate: c.MarketingSMTPRate, DailyQuota: c.MarketingSMTPDailyQuota, Reserve: -1},
	}
}

// Delivery is the row store's part.
func (c Config) Delivery() delivery.Config {
	marketing := failover.Primary
	if c.MarketingSMTPAddr != "" {
		marketing = failover.Marketing
	}
	return delivery.Config{
		Lease: c.Lease, RetryDelays: c.RetryDelays, MaxAttempts: c.MaxAttempts,
		Policies: map[contract.MailType]delivery.Policy{
			contract.TicketConfirmation: c.TicketPolicy,
			contract.Marketing:          c.MarketingPolicy,
			contract.Transactional:      c.TicketPolicy,
			contract.Urgent:             c.TicketPolicy,
			contract.TextMessage:        c.SMSPolicy,
			contract.UrgentTextMessage:  c.SMSPolicy,
		},
		Events: c.mailEvents(), RequestEvents: c.requestEvents(), MarketingProvider: marketing,
		ProviderWebhook: c.HasProviderWebhook(), // over Resend, no policy is at-least-once
	}
}

// PublishesMailEvents reports whether mail events are written and published.
func (c Config) PublishesMailEvents() bool { return c.mailEvents() != "" || c.requestEvents() != "" }

func (c Config) requestEvents() string {
	if c.RequestEventsTopic == "off" {
		return ""
	}
	return c.RequestEventsTopic
}

func (c Config) mailEvents() string {
	if c.MailEventsTopic == "off" {
		return ""
	}
	return c.MailEventsTopic
}

// Describe prints one line per variable: name, value, default, meaning. Secrets
// are masked.
func Describe(w io.Writer, c Config) error { return envconfig.Describe(w, Prefix, c) }
