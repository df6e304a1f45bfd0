package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/internal/testwait"
)

func TestBadAddressesPageOnlyAsAShareOfTheirCampaign(t *testing.T) {
	t.Parallel()
	const bad = 51
	var rules []smtp.Rule
	for i := range 2 * bad {
		rules = append(rules, smtp.On(smtp.StageRcpt, smtp.Reply).Code(550).Text("No such user").To(reader(i)).Rule())
	}
	posted := make(chan string, 4*bad)
	webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var alert struct{ Kind, Subject string }
		assert.NoError(t, json.NewDecoder(r.Body).Decode(&alert))
		posted <- alert.Kind + " " + alert.Subject
	}))
	defer webhook.Close()
	p := newPlace(t, smtp.Options{Rules: rules})
	n := p.start(map[string]string{"NOTIFYD_SWEEPER_INTERVAL": "200ms", "NOTIFYD_ALERT_WEBHOOK": webhook.URL})
	awaitAlerts := func(want int) {
		testwait.Until(t, func() bool { return p.count(`SELECT count(*) FROM alerts WHERE kind = 'mail-dead'`) == want }, "%d alerts", want)
	}

	p.send("ordinary", offers(1000, 1000+9*bad), "--send-after", "2099-01-01T00:00:00Z")
	p.send("ordinary", offers(0, bad))
	awaitAlerts(bad)
	p.send("outdated", offers(bad, 2*bad))
	awaitAlerts(2 * bad)

	require.Equal(t, "campaign-failing campaign:outdated", <-posted)
	require.Equal(t, 1, p.count(`SELECT count(*) FROM alerts WHERE kind = 'campaign-failing'`))
	_, metrics := n.get("/metrics")
	lines := strings.Split(metrics, "\n")
	require.Contains(t, lines, `notifyd_dead_letters_total{cause="bad-address",lane="marketing"} 102`)
	require.Contains(t, lines, `notifyd_dead_letters_total{cause="dead",lane="marketing"} 0`)
}
