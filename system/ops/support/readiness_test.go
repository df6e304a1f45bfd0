package support

import (
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/ops/readiness"
	"mailproof/system/platform/httpserver"
)

func TestTheHeadlineNamesAProcessThatCannotWork(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	_, err := readiness.Store{DB: s.db}.Share(t.Context(), readiness.Failure{
		Subject: readiness.RabbitMQ, Instance: "notifyd-2", Checks: []string{"publisher", "lane ticket"}, Reason: "user shop is refused",
	})
	require.NoError(t, err)
	s.exec(`UPDATE readiness_failures SET seen_at = now() + '1 h'`)
	require.Equal(t, "Needs a person: notifyd-2 cannot use RabbitMQ", s.headline())
	require.Regexp(t, `publisher, lane ticket.*user shop is refused`, s.get("").text())
	require.NotContains(t, s.as(readToken).get("").text(), "user shop", "as in /readyz, only operators see the reason")

	s.exec(`UPDATE readiness_failures SET seen_at = now() - interval '1 min'`)
	require.Equal(t, calm, s.headline())
}

func TestAThrottledTicketIsLateAfterTwoMinutes(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.add("ticket:1", "anna@example.test", "")
	s.exec(`UPDATE notifications SET created_at = now() - interval '2 min', status = 'FAILED', next_attempt_at = now() + '1 h'`)
	require.Equal(t, "Needs a person: Confirmations are late", s.headline())
	require.Regexp(t, `Confirmations\s*0\s*\d minutes`, s.get("").text())
}

func TestALaneThatThisProcessLacksCanBeLate(t *testing.T) {
	t.Parallel()
	s := newSite(t, func(c *Config, _ *httpserver.Config) { c.Lanes = []contract.MailType{contract.TicketConfirmation} })
	s.add("request:1", "+15550000000", "")
	s.exec(`UPDATE notifications SET created_at = now() - interval '5 min'`)
	require.Equal(t, "Needs a person: SMS are late", s.headline())
}
