package config

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
)

func TestStartTLSOfTheFirstReleaseStillEncrypts(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ old, today, want string }{
		{"true", "", "starttls"},
		{"1", "starttls", "starttls"},
		{"false", "", "off"},
		{"false", "implicit", "implicit"},
		{"", "starttls", "starttls"},
	} {
		cfg, err := load(with("SMTP_STARTTLS", c.old, "SMTP_TLS", c.today))
		require.NoError(t, err, c)
		require.Equal(t, c.want, cfg.SMTPTLS, c)
	}
}

func TestUnclearEncryptionIsRefused(t *testing.T) {
	t.Parallel()
	for _, c := range [][2]string{{"true", "off"}, {"true", "implicit"}, {"false", "starttls"}, {"yes", ""}} {
		_, err := load(with("SMTP_STARTTLS", c[0], "SMTP_TLS", c[1]))
		require.ErrorContains(t, err, "NOTIFYD_SMTP_STARTTLS", c)
		require.ErrorContains(t, err, "NOTIFYD_SMTP_TLS", c)
	}
}

func TestPoliciesOfTheFirstRelease(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		transport, old string
		want           delivery.Policy
	}{
		{"smtp", "resend", delivery.AtLeastOnce},
		{"smtp", "hold", delivery.AtMostOnce},
		{"smtp", "same-key", delivery.Idempotent},
		{"resend", "resend", delivery.Idempotent},
		{"resend", "hold", delivery.AtMostOnce},
		{"resend", "same-key", delivery.Idempotent},
	} {
		cfg, err := load(with("TRANSPORT", c.transport, "RESEND_API_KEY", "re_1", "TICKET_POLICY", c.old, "MARKETING_POLICY", c.old))
		require.NoError(t, err, c)
		require.Equal(t, [2]delivery.Policy{c.want, c.want}, [2]delivery.Policy{cfg.TicketPolicy, cfg.MarketingPolicy}, c)
		require.Contains(t, strings.Join(cfg.Warnings(), "\n"), "NOTIFYD_TICKET_POLICY="+string(c.want), c)
	}
}

func TestAnOldNameIsKnownAndNotListed(t *testing.T) {
	t.Setenv("NOTIFYD_SMTP_STARTTLS", "true")
	require.NotContains(t, Unknown(), "NOTIFYD_SMTP_STARTTLS")
	var list strings.Builder
	require.NoError(t, Describe(&list, Config{}))
	require.NotContains(t, list.String(), "SMTP_STARTTLS")
}

func TestWebhooksStayAtTheOldAddressUntilTheyHaveTheirOwn(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]bool{"": true, "127.0.0.1:0": false, ":8081": false} {
		cfg, err := load(with("WEBHOOK_ADDR", addr))
		require.NoError(t, err)
		require.Equal(t, want, cfg.WebhooksAtHTTPAddr(), addr)
	}
}
