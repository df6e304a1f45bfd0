package main

import (
	"fmt"
	"log/slog"
	"net"
	"time"

	"mailproof/system/outbox"
	"mailproof/system/platform/envconfig"
	"mailproof/system/platform/httpserver"
	"mailproof/system/platform/kafka"
	"mailproof/system/platform/pgsession"
)

const prefix = "BOOKINGD_"

// config of one bookingd process, from the environment alone. Durations are
// written as Go writes them: 200ms, 10s, 1m.
type config struct {
	DatabaseURL      string        `env:"DATABASE_URL" required:"true" secret:"url" doc:"Postgres with the bookings and the outbox; through a transaction pooler only with RELAY_DATABASE_URL"`
	Pool             int32         `env:"POOL" envDefault:"16" doc:"maximum database connections, without the relay's"`
	StatementTimeout time.Duration `env:"STATEMENT_TIMEOUT" envDefault:"5s" doc:"time limit of one database statement"`
	RequestTimeout   time.Duration `env:"REQUEST_TIMEOUT" envDefault:"10s" doc:"time limit of one request, even if the client disconnects"`

	HTTPAddr  string          `env:"HTTP_ADDR" envDefault:"127.0.0.1:0" doc:"bookings, health and metrics"`
	HTTPToken string          `env:"HTTP_TOKEN" secret:"all" doc:"token that clients send to read or change bookings; must be set with HTTP_ADDR, unless HTTP_AUTH is loopback"`
	HTTPAuth  httpserver.Auth `env:"HTTP_AUTH" envDefault:"token" doc:"who may call while HTTP_TOKEN is empty: with token, nobody; with loopback, every program on this machine, a proxy too"`
	Instance  string          `env:"INSTANCE" envDefault:"1" doc:"name of this process in logs, Postgres and Kafka; unique per process and the same after a restart"`
	Drain     time.Duration   `env:"DRAIN" envDefault:"10s" doc:"after SIGTERM, time to finish the requests, and then the same for the relay's last batch"`
	LogLevel  slog.Level      `env:"LOG_LEVEL" envDefault:"INFO" doc:"DEBUG, INFO, WARN or ERROR"`

	KafkaTopic  string        `env:"KAFKA_TOPIC" envDefault:"booking.events" doc:"topic of the events"`
	NotifyEvery time.Duration `env:"NOTIFY_EVERY" envDefault:"10ms" doc:"minimum time between two notifications of the relay"`

	Relay        string   `env:"RELAY" envDefault:"on" doc:"on or off; of all processes that share a table outbox and say on, one publishes events and the others wait"`
	KafkaBrokers []string `env:"KAFKA_BROKERS" doc:"seed brokers, separated by commas; needed where the relay is on"`
	kafka.Login
	RelayDatabaseURL     string        `env:"RELAY_DATABASE_URL" secret:"url" doc:"the same database without a transaction pooler, for the relay, whose lock needs a session of its own; empty: DATABASE_URL"`
	RelayBatch           int           `env:"RELAY_BATCH" envDefault:"500" doc:"events that are read, published and marked together; at most 5000"`
	RelayProduceTimeout  time.Duration `env:"RELAY_PRODUCE_TIMEOUT" envDefault:"10s" doc:"time that Kafka has for one request; well above its p99"`
	RelayDeliveryTimeout time.Duration `env:"RELAY_DELIVERY_TIMEOUT" envDefault:"30s" doc:"an event that Kafka has not acknowledged after this time is published again; above RELAY_PRODUCE_TIMEOUT"`
	OutboxRetention      time.Duration `env:"OUTBOX_RETENTION" envDefault:"168h" doc:"how long published events stay in the outbox"`
	RelayPoll            time.Duration `env:"RELAY_POLL" envDefault:"500ms" doc:"how often an idle relay polls without a notification"`
	RelayStandby         time.Duration `env:"RELAY_STANDBY" envDefault:"1s" doc:"how often a waiting relay tries to lead"`
	RelaySessionTimeout  time.Duration `env:"RELAY_SESSION_TIMEOUT" envDefault:"10s" doc:"a paused or disconnected relay loses its lock after this time"`
	RelayMaxRejections   int           `env:"RELAY_MAX_REJECTIONS" envDefault:"10" doc:"an event that Kafka rejects this often is dead: skipped, with an alert; an unavailable Kafka does not count"`
	MailEventsTopic      string        `env:"MAIL_EVENTS_TOPIC" envDefault:"mail.events" doc:"topic on which notifyd reports the status of each email; off: every email stays pending, and no lost event is repeated"`
	MailEventsGroup      string        `env:"MAIL_EVENTS_GROUP" envDefault:"booking" doc:"consumer group for MAIL_EVENTS_TOPIC"`
	MailEventsSession    time.Duration `env:"MAIL_EVENTS_SESSION_TIMEOUT" envDefault:"45s" doc:"a process that does not respond for longer loses its partitions of MAIL_EVENTS_TOPIC"`
}

// load reads the environment, or vars if not nil. The error names every missing,
// invalid or unknown variable.
func load(vars map[string]string) (config, error) {
	vars = envconfig.Copy(vars)
	c, problems := envconfig.Read[config](prefix, vars)
	if err := httpserver.CheckAccess(prefix, c.HTTPToken, c.HTTPAuth); err != nil && vars[prefix+"HTTP_ADDR"] != "" {
		problems = append(problems, err)
	}
	return c, envconfig.Join(prefix, append(problems, c.problems()...))
}

// loadForCommand is [load] for a command, which serves no route.
func loadForCommand(vars map[string]string) (config, error) {
	c, problems := envconfig.Read[config](prefix, vars)
	return c, envconfig.Join(prefix, append(problems, c.problems()...))
}

// loadDatabaseURL is all that migrating needs.
func loadDatabaseURL(vars map[string]string) (string, error) {
	c, problems := envconfig.Read[config](prefix, vars)
	if err := pgsession.CheckURL(c.DatabaseURL); err != nil {
		problems = append(problems, fmt.Errorf("%sDATABASE_URL: %w", prefix, err))
	}
	return c.DatabaseURL, envconfig.Join(prefix, problems)
}

func (c config) problems() []error {
	out := envconfig.AboveZero(prefix, c)
	bad := func(name, format string, args ...any) {
		out = append(out, fmt.Errorf(prefix+name+": "+format, args...))
	}
	for _, v := range []struct{ name, url string }{{"DATABASE_URL", c.DatabaseURL}, {"RELAY_DATABASE_URL", c.RelayDatabaseURL}} {
		if err := pgsession.CheckURL(v.url); v.url != "" && err != nil {
			bad(v.name, "%w", err)
		}
	}
	if _, _, err := net.SplitHostPort(c.HTTPAddr); err != nil {
		bad("HTTP_ADDR", "%q is not host:port", c.HTTPAddr)
	}
	if err := httpserver.CheckToken(c.HTTPToken); err != nil {
		bad("HTTP_TOKEN", "%w", err)
	}
	if err := c.CheckLogin(); err != nil {
		bad("KAFKA_SASL", "%w", err)
	}
	if c.KafkaTopic == "" {
		bad("KAFKA_TOPIC", "must not be empty")
	}
	switch {
	case c.Relay != "on" && c.Relay != "off":
		bad("RELAY", "is %q, must be on or off", c.Relay)
	case c.Relay == "on" && len(c.KafkaBrokers) == 0:
		bad("KAFKA_BROKERS", "must be set where the relay is on")
	case c.Relay == "on" && c.RelayDeliveryTimeout <= c.RelayProduceTimeout:
		bad("RELAY_DELIVERY_TIMEOUT", "is %s, must be above %sRELAY_PRODUCE_TIMEOUT = %s", c.RelayDeliveryTimeout, prefix, c.RelayProduceTimeout)
	}
	if c.Relay == "on" && c.RelayBatch > outbox.MaxBatch {
		bad("RELAY_BATCH", "is %d, must be at most %d", c.RelayBatch, outbox.MaxBatch)
	}
	if c.MailEventsTopic == "" || c.MailEventsTopic == c.KafkaTopic {
		bad("MAIL_EVENTS_TOPIC", "is %q, must be another topic than KAFKA_TOPIC, or off", c.MailEventsTopic)
	}
	if c.listens() && len(c.KafkaBrokers) == 0 && c.Relay == "off" {
		bad("MAIL_EVENTS_TOPIC", "is %q: without KAFKA_BROKERS it must be off", c.MailEventsTopic)
	}
	if c.MailEventsGroup == "" {
		bad("MAIL_EVENTS_GROUP", "must not be empty")
	}
	return out
}

// listens reports whether mail events are consumed.
func (c config) listens() bool { return c.MailEventsTopic != "off" }
