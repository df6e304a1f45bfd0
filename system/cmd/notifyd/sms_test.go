package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/providers"
	"mailproof/fakes/smtp"
)

func placeWithTwilio(t *testing.T, rules ...providers.Builder) (*place, *providers.Server) {
	p := newPlace(t, smtp.Options{})
	p.withTemplate("code")
	return p, p.withTwilio(rules...)
}

func phoneOf(n int) string { return fmt.Sprintf("+491511234500%d", n) }

func (p *place) askForSMS(key string, phone int) (dedupeKey string) {
	p.t.Helper()
	p.produceRequest(key, "NotificationRequested", fmt.Sprintf(`{"key":%q,"channel":"SMS","to":%q,"template":"code","data":{"code":1}}`, key, phoneOf(phone)))
	return "request:" + key
}

func smsByPhone(twilio *providers.Server) map[string]int {
	got := map[string]int{}
	for _, sms := range twilio.SMS() {
		got[sms.To]++
	}
	return got
}

func TestEachSMSEndsWithTheRightNumberOfCopies(t *testing.T) {
	t.Parallel()
	refuse := providers.On(providers.StageRequest, providers.Reply)
	p, twilio := placeWithTwilio(t,
		providers.On(providers.StageStored, providers.Drop).To(phoneOf(1)),
		providers.On(providers.StageRequest, providers.Drop).Header("X-Dedupe-Key", "request:twin").Times(1),
		refuse.Error("21610").To(phoneOf(3)), refuse.Code(408).To(phoneOf(4)), refuse.Code(429).To(phoneOf(5)).Times(1))
	p.start(map[string]string{
		"NOTIFYD_LEASE": "45s", "NOTIFYD_RECONCILER_INTERVAL": "300ms", "NOTIFYD_SERVER_SESSION": "1ms", "NOTIFYD_PROVIDER_PROCESSING": "1ms",
	})

	first, twin, lost := p.askForSMS("first", 2), p.askForSMS("twin", 2), p.askForSMS("lost", 1)
	optedOut, failing, throttled := p.askForSMS("opted-out", 3), p.askForSMS("failing", 4), p.askForSMS("throttled", 5)
	p.eventually("each SMS has ended", func() (bool, string) {
		// An absence is proven only after the lease, so the rows' time is set back by it.
		p.exec(`UPDATE notifications SET changed_at = changed_at - interval '45 seconds'
			WHERE status = 'UNKNOWN' AND changed_at > now() - interval '45 seconds'`)
		ended := p.count(`SELECT count(*) FROM notifications WHERE status IN ('SENT', 'DEAD')`)
		return ended == 6, fmt.Sprint(ended, " have ended")
	})
	for key, attempts := range map[string]int{first: 1, twin: 2, lost: 1, throttled: 1} {
		require.Equal(t, attempts, p.awaitState(key, "SENT").Attempts, key)
	}
	require.Contains(t, p.awaitState(optedOut, "DEAD").Error, "21610")
	require.Equal(t, 4, p.awaitState(failing, "DEAD").Attempts)
	require.Equal(t, map[string]int{phoneOf(1): 1, phoneOf(2): 2, phoneOf(5): 1}, smsByPhone(twilio))
}

func TestACallbackSavesTheSecondSMS(t *testing.T) {
	t.Parallel()
	p, twilio := placeWithTwilio(t,
		providers.On(providers.StageStored, providers.Hang).For(2*time.Second).To(phoneOf(1)),
		providers.On(providers.StageLifecycle, providers.Fail).To(phoneOf(2)))
	proxy := httptest.NewUnstartedServer(nil)
	defer proxy.Close()
	n := p.start(map[string]string{
		"NOTIFYD_TWILIO_CALLBACK_URL": "http://" + proxy.Listener.Addr().String() + "/hooks/webhooks/twilio",
		"NOTIFYD_TWILIO_LIST":         "off", "NOTIFYD_SMS_POLICY": "at-least-once", "NOTIFYD_RETRY_DELAYS": "1h",
	})
	notifyd := &url.URL{Scheme: "http", Host: n.await("listening")["webhook_addr"].(string)}
	proxy.Config.Handler = http.StripPrefix("/hooks", httputil.NewSingleHostReverseProxy(notifyd))
	proxy.Start()

	unanswered, failed := p.askForSMS("unanswered", 1), p.askForSMS("failed", 2)
	p.awaitState(unanswered, "SENT")
	p.awaitState(failed, "SENT")
	p.eventually("the failure is reported", func() (bool, string) {
		return p.count(`SELECT count(*) FROM provider_reports WHERE event = 'failed' AND reason LIKE '%30008'`) == 1, fmt.Sprint(twilio.Callbacks())
	})
	require.Equal(t, map[string]int{phoneOf(1): 1, phoneOf(2): 1}, smsByPhone(twilio))
}
