package targets

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// kafkaSessionTimeout: a bridge that is silent for longer loses its
// partitions. It is the shortest that brokers allow by default.
const kafkaSessionTimeout = 6 * time.Second

// The addresses from which notifyd and monolithd send.
const (
	ticketsSender = "tickets@example.test"
	ordersSender  = "orders@example.test"
)

// Variables returns what [StartPipeline] would set in every bookingd or notifyd, except for the addresses of
// Postgres and the brokers. It needs no Stack.
func (c PipelineConfig) Variables() map[string]string {
	c = c.withDefaults()
	env := c.bookingdEnv()
	maps.Copy(env, c.notifydEnv())
	maps.Copy(env, c.Env)
	return env
}

func (c PipelineConfig) bookingdEnv() map[string]string {
	env := map[string]string{
		"BOOKINGD_KAFKA_TOPIC": c.topic(),
		"BOOKINGD_HTTP_ADDR":   "127.0.0.1:0",
		"BOOKINGD_HTTP_AUTH":   "loopback",

		"BOOKINGD_MAIL_EVENTS_TOPIC": c.mailTopic(),
		"BOOKINGD_MAIL_EVENTS_GROUP": "booking." + c.Name,
	}
	setDuration(env, "BOOKINGD_MAIL_EVENTS_SESSION_TIMEOUT", kafkaSessionTimeout)
	return env
}

func (c PipelineConfig) notifydEnv() map[string]string {
	env := map[string]string{
		"NOTIFYD_KAFKA_TOPIC":  c.topic(),
		"NOTIFYD_KAFKA_GROUP":  c.group(),
		"NOTIFYD_SMTP_ADDR":    c.SMTPAddr,
		"NOTIFYD_HTTP_ADDR":    "127.0.0.1:0",
		"NOTIFYD_HTTP_AUTH":    "loopback",
		"NOTIFYD_WEBHOOK_ADDR": "127.0.0.1:0",

		"NOTIFYD_MAIL_FROM":       ticketsSender,
		"NOTIFYD_UNSUBSCRIBE_URL": "https://example.test/unsubscribe",

		"NOTIFYD_MAIL_EVENTS_TOPIC": c.mailTopic(),
	}
	if c.ResendURL != "" {
		env["NOTIFYD_TRANSPORT"] = "resend"
		env["NOTIFYD_RESEND_URL"] = c.ResendURL
		env["NOTIFYD_RESEND_API_KEY"] = "re_harness"
		if c.ResendWebhookSecret != "" {
			env["NOTIFYD_RESEND_WEBHOOK_SECRET"] = c.ResendWebhookSecret
		}
	}
	if c.Policy != "" {
		env["NOTIFYD_TICKET_POLICY"] = c.Policy
	}
	c.setRetries(env, "NOTIFYD_")
	c.setSMS(env)
	if c.hasTemplates() {
		env["NOTIFYD_TEMPLATES"] = c.templateDir()
	}
	if c.ProviderLog != "" {
		env["NOTIFYD_PROVIDER_LOG_URL"] = c.ProviderLog
	}
	setDuration(env, "NOTIFYD_RECONCILER_INTERVAL", c.ReconcileEvery)
	setDuration(env, "NOTIFYD_STALE_AFTER", StaleAfter)
	setDuration(env, "NOTIFYD_LEASE_MARGIN", c.LeaseMargin)
	setDuration(env, "NOTIFYD_SWEEPER_INTERVAL", c.SweepEvery)
	setDuration(env, "NOTIFYD_SWEEPER_GRACE", c.SweepGrace)
	setDuration(env, "NOTIFYD_DLQ_INTERVAL", c.DLQSyncEvery)
	setDuration(env, "NOTIFYD_KAFKA_SESSION_TIMEOUT", kafkaSessionTimeout)
	return env
}

func (c PipelineConfig) monolithdEnv() map[string]string {
	env := map[string]string{
		"MONOLITHD_DATABASE_URL": c.serviceURL(databaseURL(c.Stack, c.Name, monolithDB)),
		"MONOLITHD_SMTP_ADDR":    c.SMTPAddr,
		"MONOLITHD_HTTP_ADDR":    "127.0.0.1:0",
		"MONOLITHD_HTTP_AUTH":    "loopback",
		"MONOLITHD_MAIL_FROM":    ordersSender,
	}
	if c.ResendURL != "" {
		env["MONOLITHD_TRANSPORT"], env["MONOLITHD_RESEND_URL"], env["MONOLITHD_RESEND_API_KEY"] = "resend", c.ResendURL, "re_harness"
	}
	if c.WakeUps {
		env["MONOLITHD_AMQP_URLS"] = each(c.Stack.RabbitMQ().URLs(c.Name), c.serviceURL)
	}
	if c.Policy != "" {
		env["MONOLITHD_POLICY"] = c.Policy
	}
	c.setRetries(env, "MONOLITHD_")
	if c.hasTemplates() {
		env["MONOLITHD_TEMPLATES"] = c.templateDir()
	}
	if c.ProviderLog != "" {
		env["MONOLITHD_PROVIDER_LOG_URL"] = c.ProviderLog
	}
	setDuration(env, "MONOLITHD_RECONCILER_INTERVAL", c.ReconcileEvery)
	setDuration(env, "MONOLITHD_SWEEP", c.SweepEvery)
	return env
}

// withServers adds the addresses of Postgres and the brokers to the variables of a service.
func (c PipelineConfig) withServers(env map[string]string, prefix, database string) map[string]string {
	env[prefix+"DATABASE_URL"] = c.serviceURL(databaseURL(c.Stack, c.Name, database))
	env[prefix+"KAFKA_BROKERS"] = each(c.Stack.Kafka().Brokers(), c.AddrOf)
	if database == notifyDB {
		env[prefix+"AMQP_URLS"] = each(c.Stack.RabbitMQ().URLs(c.Name), c.serviceURL)
	}
	return env
}

// serviceURL returns a server's URL as the services get it.
func (c PipelineConfig) serviceURL(server string) string {
	u, err := url.Parse(server)
	if err != nil {
		return server // the service will say what is wrong with it
	}
	u.Host = c.AddrOf(u.Host)
	return u.String()
}

func (c PipelineConfig) override(env map[string]string, prefix string) {
	for k, v := range c.Env {
		ours := strings.HasPrefix(k, prefix)
		if ours || !strings.HasPrefix(k, "NOTIFYD_") && !strings.HasPrefix(k, "BOOKINGD_") {
			env[k] = v
		}
	}
}

// setRetries sets the variables of a service that sends, whose names begin with prefix.
func (c PipelineConfig) setRetries(env map[string]string, prefix string) {
	if c.MaxAttempts > 0 {
		env[prefix+"MAX_ATTEMPTS"] = strconv.Itoa(c.MaxAttempts)
	}
	if len(c.RetryDelays) > 0 {
		names := make([]string, len(c.RetryDelays))
		for i, d := range c.RetryDelays {
			names[i] = delayName(d)
		}
		env[prefix+"RETRY_DELAYS"] = strings.Join(names, ",")
	}
	setDuration(env, prefix+"SEND_DEADLINE", c.SendDeadline)
	setDuration(env, prefix+"DOT_TIMEOUT", cmp.Or(c.ReplyDeadline, c.SendDeadline))
	setDuration(env, prefix+"LEASE", c.Lease)
}

// smsSender is a number that Twilio publishes for tests.
const smsSender = "+15005550006"

func (c PipelineConfig) setSMS(env map[string]string) {
	if c.TwilioURL == "" {
		return
	}
	env["NOTIFYD_TWILIO_URL"], env["NOTIFYD_TWILIO_FROM"] = c.TwilioURL, smsSender
	env["NOTIFYD_TWILIO_ACCOUNT_SID"], env["NOTIFYD_TWILIO_AUTH_TOKEN"] = "AC"+strings.Repeat("0", 32), strings.Repeat("1", 32)
	if c.ReconcileEvery == 0 { // or a row could change while the end of the run is read
		env["NOTIFYD_TWILIO_LIST"] = "off"
	}
	if c.SMSPolicy != "" {
		env["NOTIFYD_SMS_POLICY"] = c.SMSPolicy
	}
}

// setDuration sets a variable unless the service's own default shall stand.
func setDuration(env map[string]string, name string, d time.Duration) {
	if d != 0 {
		env[name] = d.String()
	}
}

// each returns the servers as the services get them, separated by commas.
func each(servers []string, as func(string) string) string {
	out := make([]string, len(servers))
	for i, s := range servers {
		out[i] = as(s)
	}
	return strings.Join(out, ",")
}

func environ(env map[string]string) []string {
	out := make([]string, 0, len(env))
	for _, k := range slices.Sorted(maps.Keys(env)) {
		out = append(out, k+"="+env[k])
	}
	return out
}
