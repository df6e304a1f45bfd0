package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"mailproof/fakes/providers"
	"mailproof/fakes/smtp"
)

func TestSMSKeepTheirCapsAndTheirExpiry(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	p.withTemplate("reset")
	twilio := p.withTwilio(
		providers.On(providers.StageLifecycle, providers.Defer).For(time.Hour).To(phoneOf(1)),
		providers.On(providers.StageRequest, providers.Reply).Error("21610").To(phoneOf(2)))
	proxy := httptest.NewUnstartedServer(nil)
	defer proxy.Close()
	n := p.start(map[string]string{
		"NOTIFYD_TWILIO_CALLBACK_URL": "http://" + proxy.Listener.Addr().String() + "/webhooks/twilio", "NOTIFYD_TWILIO_URGENT_FROM": "Codes",
		"NOTIFYD_SMS_COUNTRIES": "+49", "NOTIFYD_SMS_DAILY_CAP": "2", "NOTIFYD_SMS_DAILY_CAP_PER_RECIPIENT": "1",
		"NOTIFYD_SWEEPER": "on", "NOTIFYD_SWEEPER_INTERVAL": "200ms",
	})
	proxy.Config.Handler = httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.await("listening")["webhook_addr"].(string)})
	proxy.Start()
	ends := func(key, to, status, reason string, more ...any) {
		n.answers("POST", "", resetRequest(key, append(more, "channel", "SMS", "to", to)...), http.StatusCreated, key)
		assert.Contains(t, p.awaitState("request:"+key, status).Error, reason)
	}

	ends("code", phoneOf(1), "SENT", "", "urgent", true, "expires_at", time.Now().Add(10*time.Minute))
	assert.Equal(t, "Codes", twilio.SMS()[0].From)
	twilio.Advance(2 * time.Hour)
	assert.Equal(t, 30036, twilio.SMS()[0].ErrorCode, "it expired in Twilio's queue")
	p.eventually("the late failure raises an alert", func() (bool, string) {
		return p.count(`SELECT count(*) FROM alerts WHERE kind = 'sms-failed' AND details LIKE '%request:code%30036%'`) == 1, fmt.Sprint(twilio.Callbacks())
	})

	ends("same-number", phoneOf(1), "DEAD", "SMS_DAILY_CAP_PER_RECIPIENT=1")
	ends("abroad", "+447700900123", "DEAD", "SMS_COUNTRIES")
	ends("not-billed", phoneOf(2), "DEAD", "21610")
	ends("last", phoneOf(3), "SENT", "")
	ends("over", phoneOf(4), "DEAD", "SMS_DAILY_CAP=2")
	for i := range 3 {
		ends(fmt.Sprint("over-", i), phoneOf(4), "DEAD", "SMS_DAILY_CAP=2")
		ends(fmt.Sprint("abroad-", i), fmt.Sprint("+44770090000", i), "DEAD", "SMS_COUNTRIES")
	}
	assert.Len(t, twilio.SMS(), 2)

	const dead = `SELECT count(*) FROM notifications WHERE status = 'DEAD'`
	p.eventually("each death has had its follow-up", func() (bool, string) { return p.count(dead+` AND dlq_published_at IS NULL`) == 0, "" })
	assert.Equal(t, 1, p.count(`SELECT count(*) FROM alerts WHERE kind = 'mail-dead'`), "only Twilio's refusal has an alert of its own")
	assert.Equal(t, 3, p.count(`SELECT count(DISTINCT dedupe_key) FROM alerts WHERE kind = 'sms-cap'`))
	assert.Zero(t, p.count(`SELECT count(*) FROM alerts WHERE kind = 'sms-cap' AND incident !~ '^\d{4}-\d\d-\d\d$'`), "one for each day")

	assert.Equal(t, 10, p.count(`WITH aged AS (UPDATE notifications SET changed_at = changed_at - interval '30 days' WHERE status = 'DEAD' RETURNING 1) SELECT count(*) FROM aged`))
	p.eventually("the retention deletes what a cap refused", func() (bool, string) { return p.count(dead) == 1, fmt.Sprint(p.count(dead), " DEAD rows") })
	p.awaitState("request:not-billed", "DEAD")
	n.answers("GET", "/abroad", "", http.StatusOK, `"DEAD"`)
}
