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
	replies := []struct {
		code           int
		enhanced, text string
	}{{550, "5.1.1", "No such user"}, {450, "4.1.2", "Recipient address rejected: Domain not found"}, {452, "4.2.2", "Mailbox full"}}
	for i := range 2 * bad {
		reply := replies[i%len(replies)]
		rule := smtp.On(smtp.StageRcpt, smtp.Reply).Code(reply.code).Text(reply.text).To(reader(i)).Rule()
		rule.Action.Enhanced = reply.enhanced
		rules = append(rules, rule)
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
