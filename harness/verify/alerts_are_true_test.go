package verify_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestAnAlertOfALaneNeedsEarlierFailures(t *testing.T) {
	t.Parallel()
	const worker, unavailable, rejected = "notifyd-1.w1", "mail-server-unavailable", "sender-rejected"
	for name, c := range map[string]struct {
		failures int
		kinds    []string
		want     verify.Verdict
	}{
		"an outage":                      {5, []string{unavailable}, verify.Pass},
		"less than an outage":            {4, []string{unavailable}, verify.Fail},
		"a rejection":                    {1, []string{rejected}, verify.Pass},
		"a failover":                     {1, []string{"provider-failover"}, verify.Pass},
		"a failover without a failure":   {0, []string{"provider-failover"}, verify.Fail},
		"no rejection":                   {0, []string{rejected}, verify.Fail},
		"an outage of a lane that waits": {2, []string{rejected, unavailable}, verify.Pass},
	} {
		w := newWorld("at-least-once", "plain")
		w.meta.Invariants = []string{"alerts-are-true"}
		w.mail("first").delivered()
		m := w.mail("b1").confirmed()
		fail := func(times int) {
			for range times {
				m.claimed(worker).cannotConnect().spared(0).after(5 * time.Millisecond)
			}
		}
		fail(c.failures)
		raised := w.wall()
		fail(5)
		m.claimed(worker).try().sent()
		w.rest()
		for _, kind := range c.kinds {
			w.final.Alerts = append(w.final.Alerts, evidence.Alert{Kind: kind, Key: "ticket", At: raised})
		}
		res := w.evaluate()
		require.Equal(t, c.want, res.Verdict, "%s: %s", name, explain(res))
	}
}

func TestAReportAboutTheAccountIsACauseForOneAlert(t *testing.T) {
	t.Parallel()
	for kind, want := range map[string]verify.Verdict{"sender-rejected": verify.Pass, "provider-failover": verify.Fail} {
		w := newWorld("at-least-once", "plain")
		w.meta.Invariants = []string{"alerts-are-true"}
		w.mail("b1").delivered()
		f := w.pass(time.Second).breaks(evidence.Rejects, evidence.MailServer, time.Second)
		f.Pause = evidence.Pause{From: f.Start, To: f.End, ProbeGap: time.Second}
		raised := w.wall()
		w.rest()
		w.final.Alerts = append(w.final.Alerts, evidence.Alert{Kind: kind, Key: "ticket", At: raised})
		res := w.evaluate()
		require.Equal(t, want, verdictOf(res, "alerts-are-true"), "%s: %s", kind, explain(res))
	}
}

func TestAnAlertOfAnOutageNeedsThreeFailedEmailsAndAMinute(t *testing.T) {
	t.Parallel()
	const worker = "notifyd-1.w1"
	for name, c := range map[string]struct {
		emails []string
		after  time.Duration
		want   verify.Verdict
	}{
		"an outage":     {[]string{"b1", "b2", "b3"}, time.Minute, verify.Pass},
		"two emails":    {[]string{"b1", "b2"}, time.Minute, verify.Fail},
		"half a minute": {[]string{"b1", "b2", "b3"}, 30 * time.Second, verify.Fail},
	} {
		w := newWorld("at-least-once", "plain")
		w.meta.Invariants = []string{"alerts-are-true"}
		w.mail("first").delivered()
		for _, booking := range c.emails {
			w.mail(booking).confirmed().claimed(worker).cannotConnect().spared(0).after(5 * time.Millisecond).claimed(worker).try().sent()
		}
		raised := w.wall().Add(c.after)
		w.rest()
		w.final.Alerts = append(w.final.Alerts, evidence.Alert{Kind: "mail-outage", Key: "email", At: raised})
		res := w.evaluate()
		require.Equal(t, c.want, res.Verdict, "%s: %s", name, explain(res))
	}
}
