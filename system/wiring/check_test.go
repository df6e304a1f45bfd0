package wiring_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"mailproof/system/monolith"
	"mailproof/system/notifyd"
	"mailproof/system/notifyd/config"
	"mailproof/system/platform/envconfig"
)

// check returns what the command "config" of each program says to the settings, by the prefix of its variables.
// Settings are NAME=VALUE, separated by semicolons.
func check(t *testing.T, settings string) map[string]error {
	t.Helper()
	t.Setenv("NOTIFYD_KAFKA_BROKERS", "127.0.0.1:1")
	const valid = "DATABASE_URL=postgres://127.0.0.1:1/x;AMQP_URLS=amqp://127.0.0.1:1;SMTP_ADDR=127.0.0.1:1;MAIL_FROM=shop@example.test;"
	for setting := range strings.SplitSeq(valid+settings, ";") {
		name, value, _ := strings.Cut(setting, "=")
		t.Setenv(config.Prefix+name, value)
		t.Setenv(monolith.Prefix+strings.TrimPrefix(name, "TICKET_"), value)
	}
	cfg, notifydErr := config.Load()
	if notifydErr == nil {
		notifydErr = notifyd.Check(cfg)
	}
	_, monolithdErr := monolith.Load(nil)
	return map[string]error{config.Prefix: notifydErr, monolith.Prefix: monolithdErr}
}

const resend = "TRANSPORT=resend;RESEND_API_KEY=re_1;"

func TestBothProgramsRefuseTheSameSettings(t *testing.T) {
	for _, c := range []struct{ variable, settings string }{
		{"DATABASE_URL", "DATABASE_URL=postgres://u:hunter2%zz@127.0.0.1:1/x"},
		{"DATABASE_URL", "DATABASE_URL=postgres://u%3Ahunter2@127.0.0.1:1/x"},
		{"SMTP_OAUTH_TOKEN_URL", "SMTP_OAUTH_TOKEN_URL=https://shop:7/hunter2@127.0.0.1/token"},
		{"AMQP_URLS", "AMQP_URLS=127.0.0.1:5672"},
		{"AMQP_URLS", "AMQP_URLS=amqp://shop:hunter2:5672"},
		{"AMQP_URLS", "AMQP_URLS=amqp://127.0.0.1:1,http://u:hunter2@127.0.0.1:1"},
		{"PROVIDER_LOG_URL", "PROVIDER_LOG_URL=log.example.test"},
		{"ALERT_WEBHOOK", "ALERT_WEBHOOK=chat.example.test/hunter2"},
		{"ALERT_WEBHOOK", `ALERT_WEBHOOK="https://chat.example.test/hunter2"`},
		{"ALERT_WEBHOOK", "ALERT_WEBHOOK=https://chat.example.test/hunter2 "},
		{"ALERT_WEBHOOK", "ALERT_WEBHOOK=https:///hunter2"},
		{"SMTP_TSL", "SMTP_TSL=starttls"},
		{"SMTP_PORT", "SMTP_PORT=587"},
		{"SMTP_PASSWORD", "SMTP_USER=shop;SMTP_PASSWORD=hunter2\n"},
		{"TRANSPORT", "TRANSPORT=smtp://shop:hunter2@127.0.0.1"},
		{"TRANSPORT", "TRANSPORT=pigeon"},
		{"SMTP_ADDR", "SMTP_ADDR="},
		{"SMTP_TLS", "SMTP_TLS=yes"},
		{"SMTP_HELO", "SMTP_HELO=a b"},
		{"SMTP_PASSWORD", "SMTP_USER=shop"},
		{`SMTP_\*`, "SMTP_ADDR=mail.example.test:25;SMTP_TLS=off;SMTP_USER=shop;SMTP_PASSWORD=hunter2"},
		{"MAIL_FROM", "MAIL_FROM=nobody"},
		{"TEMPLATES", "TEMPLATES=no-such-folder"},
		{"PROVIDER_RATE", "PROVIDER_RATE=0.001"},
		{"LEASE", "LEASE=30s"},
		{"BACKUP_AFTER", "BACKUP_AFTER=1s"},
		{"BACKUP_SMTP_ADDR", "BACKUP_SMTP_USER=shop"},
		{"BACKUP_SMTP_ADDR", resend + "BACKUP_SMTP_ADDR=127.0.0.1:2"},
		{"BACKUP_PROBE_RECIPIENT", "BACKUP_PROBE_RECIPIENT=nobody"},
		{"RESEND_API_KEY", "TRANSPORT=resend"},
		{"RESEND_URL, RESEND_API_KEY", resend + "RESEND_API_KEY=re hunter2"},
		{"RESEND_URL", resend + "RESEND_URL=http://api.example.test"},
		{"RESEND_LIST", "RESEND_LIST=yes"},
		{"KEY_LIFETIME", resend + "KEY_LIFETIME=24h"},
		{"(TICKET_)?POLICY", resend + "TICKET_POLICY=at-least-once"},
		{"HTTP_TOKEN", "HTTP_TOKEN=hunter2"},
		{"HTTP_AUTH", "HTTP_AUTH=none"},
		{"SEND_TOKENS", "SEND_TOKENS=shop"},
		{"SUPPORT_TOKEN", "SUPPORT_TOKEN=hunter2"},
	} {
		t.Run(c.settings, func(t *testing.T) {
			for prefix, err := range check(t, c.settings) {
				require.Error(t, err, prefix)
				require.Regexp(t, prefix+c.variable+":", err.Error())
				require.NotContains(t, err.Error(), "hunter2")
			}
		})
	}
}

func TestOnlyTheRunningServiceNeedsASenderEncryptionAndAToken(t *testing.T) {
	for settings, want := range map[string]string{
		"MAIL_FROM=":                     "MAIL_FROM: must be set",
		"SMTP_ADDR=mail.example.test:25": "SMTP_TLS: must be set.* starttls fits",
		"SMTP_ADDR=10.0.0.25:587":        "SMTP_TLS: must be set.* starttls fits",
		"SMTP_ADDR=localhost.example.test:465;SMTP_USER=shop;SMTP_PASSWORD=hunter2": "SMTP_TLS: must be set.* implicit fits",
		"BACKUP_SMTP_ADDR=mail.example.test:465":                                    "BACKUP_SMTP_TLS: must be set.* implicit fits",
		"SES_WEBHOOK_PASSWORD=0123456789abcdef":                                     "WEBHOOK_ADDR: must be set with SES_WEBHOOK_PASSWORD",
		"POSTMARK_WEBHOOK_PASSWORD=0123456789abcdef":                                "WEBHOOK_ADDR: must be set with POSTMARK_WEBHOOK_PASSWORD",
		"MAILGUN_WEBHOOK_KEY=0123456789abcdef":                                      "WEBHOOK_ADDR: must be set with MAILGUN_WEBHOOK_KEY",
		"EMAIL_WEBHOOK_PASSWORD=0123456789abcdef":                                   "WEBHOOK_ADDR: must be set with EMAIL_WEBHOOK_PASSWORD",
		"HTTP_ADDR=:8080":                       "HTTP_TOKEN: must be set.*HTTP_AUTH=loopback",
		"HTTP_ADDR=127.0.0.1:0;HTTP_AUTH=token": "HTTP_TOKEN: must be set",
	} {
		t.Run(settings, func(t *testing.T) {
			for prefix, err := range check(t, settings) {
				require.Error(t, err, prefix)
				require.Regexp(t, prefix+want, err.Error())
			}
			cfg, err := config.LoadForCommand()
			require.NoError(t, err)
			log := slog.New(slog.DiscardHandler)
			require.NoError(t, notifyd.AskOffline(t.Context(), cfg, log, func(context.Context, notifyd.Offline) error { return nil }))
			_, err = monolith.LoadForCommand()
			require.NoError(t, err)
		})
	}
}

func TestBothProgramsAcceptWhatCanRun(t *testing.T) {
	for _, settings := range []string{
		"DATABASE_URL=host=127.0.0.1 password=50%zz",
		"DATABASE_URL=postgres://127.0.0.1:1,127.0.0.1:2/x?sslmode=verify-full&sslrootcert=on-another-machine.pem",
		"DATABASE_URL=postgres://shop:a#b?c,d@127.0.0.1:1/x",
		"DATABASE_URL=postgres://127.0.0.1:1/x?user=shop@project.iam&password=a@b",
		"DATABASE_URL=postgres:///x?host=/run/cloudsql/project:region:instance",
		"ALERT_WEBHOOK=https://chat.example.test/webhook/team@tenant/hook",
		"SMTP_USER=shop@example.test;SMTP_PASSWORD= 'a b' ",
		"HTTP_TOKEN=0123456789abcdef;SEND_TOKENS=a:a-:0123456789abcdef-a,\nb:b-:0123456789abcdef-b\n",
		"SERVICE_HOST=10.0.0.11;PORT=tcp://10.0.0.11:8080",
		"SMTP_ADDR=localhost:25;BACKUP_SMTP_ADDR=[::1]:465",
		"SMTP_ADDR=mail.example.test:25;SMTP_TLS=off",
		resend + "SMTP_ADDR=mail.example.test:25",
		"HTTP_ADDR=:8080;HTTP_TOKEN=0123456789abcdef",
		"HTTP_ADDR=127.0.0.1:8080;HTTP_AUTH=loopback",
		"RESEND_URL=not used over SMTP",
		"SES_WEBHOOK_PASSWORD=0123456789abcdef;WEBHOOK_ADDR=:8082",
		"EMAIL_WEBHOOK_PASSWORD=0123456789abcdef;EMAIL_WEBHOOK_DISABLED=true",
		resend + "SMTP_ADDR=;RESEND_URL=http://localhost:1",
	} {
		t.Run(settings, func(t *testing.T) {
			for prefix, err := range check(t, settings) {
				require.NoError(t, err, prefix)
			}
		})
	}
}

// A password that is not percent-encoded has a part before and a part after its special character.
func TestNoPartOfAPasswordIsShownOrTakenForAnAddress(t *testing.T) {
	for _, setting := range []string{
		"DATABASE_URL=postgres://shop:%s@127.0.0.1/emails",
		"DATABASE_URL=postgres:/shop:%s@127.0.0.1/emails",
		"DATABASE_URL=postgres:///shop:%s@127.0.0.1/emails",
		"DATABASE_URL=postgresql+psycopg://shop:%s@127.0.0.1/emails?sslmode=disable",
		"DATABASE_URL=shop:%s@127.0.0.1/emails",
		"DATABASE_URL=postgres://127.0.0.1/emails&password=%s",
		"DATABASE_URL=host=127.0.0.1 user= password=%s",
		"DATABASE_URL=host=127.0.0.1,password=%s",
		"AMQP_URLS=amqp://shop:%s@127.0.0.1,amqp://127.0.0.2",
		"PROVIDER_LOG_URL=https://shop:%s@127.0.0.1/log",
		"ALERT_WEBHOOK=https://shop:%s@127.0.0.1/hook",
		"RESEND_URL=https://shop:%s@127.0.0.1",
		"SMTP_ADDR=smtps://shop:%s@127.0.0.1:465",
		"BACKUP_SMTP_ADDR=shop:%s@127.0.0.1:465",
		"POOL=postgres://shop:%s@127.0.0.1/emails",
	} {
		for _, special := range []string{"", "/", "#", "?", ",", "@", ":", " ", "%", "=", "@a/", "/?a="} {
			t.Run(setting+" "+special, func(t *testing.T) {
				var shown []string
				for _, err := range check(t, fmt.Sprintf(setting, "4711"+special+"Zq9x")) {
					shown = append(shown, fmt.Sprint(err))
				}
				cfg, err := config.Load()
				shown = append(shown, fmt.Sprint(envconfig.Vars(config.Prefix, cfg)))
				if err == nil {
					shown = append(shown, namedInErrors(t, cfg)...)
				}
				require.NotRegexp(t, "4711|Zq9x", strings.Join(shown, "\n"))
			})
		}
	}
}

// namedInErrors returns what the libraries say about a server that they cannot reach.
func namedInErrors(t *testing.T, cfg config.Config) []string {
	t.Helper()
	db, err := pgconn.ParseConfig(cfg.DatabaseURL)
	require.NoError(t, err)
	parts := []string{fmt.Sprint(db.Host, db.Port, db.User, db.Database, db.RuntimeParams), cfg.SMTPAddr, cfg.BackupSMTPAddr}
	for _, text := range append(cfg.AMQPURLs, cfg.ProviderLogURL, cfg.AlertWebhook) {
		u, err := url.Parse(text)
		require.NoError(t, err)
		parts = append(parts, u.Redacted())
	}
	return parts
}
