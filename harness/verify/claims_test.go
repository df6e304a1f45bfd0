package verify_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
)

func TestAnEmailMayBePostponedAfterThreeRecipientsOfItsDomainHaveFailed(t *testing.T) {
	t.Parallel()
	byRule := func(a *evidence.Attempt) { a.Fault = "dot:reply" }
	for name, c := range map[string]struct {
		failed  []string
		excused bool
	}{
		"two recipients":           {[]string{"a@customers.test", "b@customers.test"}, false},
		"three recipients":         {[]string{"a@customers.test", "b@customers.test", "c@customers.test"}, true},
		"one of two fails twice":   {[]string{"a@customers.test", "b@customers.test", "b@customers.test"}, false},
		"one is in another domain": {[]string{"a@customers.test", "b@customers.test", "c@other.test"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld("at-least-once", "plain")
			for i, recipient := range c.failed {
				m := w.mail(simName(i))
				m.recipient = recipient
				m.confirmed().claimed(worker).try(refuseAfterDot("451 4.3.0 later"), byRule).failed()
			}
			w.mail("postponed").confirmed().claimed(worker).spared(time.Second)
			res := w.rest().evaluate()
			require.NotContains(t, foundBy(res), "well-formed-history", explain(res))
			require.Equal(t, c.excused, !slices.Contains(foundBy(res), "failures-have-a-cause"), explain(res))
		})
	}
}

// A mail server that stands still on a busy machine lets the wait for a new session time out.
func TestInASavedRunAFailureBeforeTheDotMissesATimeLimitOnlyAfterTheShortestTimeout(t *testing.T) {
	t.Parallel()
	for took, missesLimit := range map[time.Duration]bool{time.Second: false, 2 * time.Second: true} {
		w := newWorld("at-least-once", "plain").ofEarlierRelease()
		m := w.mail("b1").confirmed().claimed(worker).try(brokenOff)
		w.pass(took)
		m.failed().claimed(worker).try().sent()
		found := w.rest().evaluate().Findings
		i := slices.IndexFunc(found, func(f verify.Finding) bool { return f.Invariant == "failures-have-a-cause" })
		require.GreaterOrEqual(t, i, 0, took)
		require.Equal(t, verify.Fail, found[i].Verdict, "the machine is quiet")
		require.Equal(t, missesLimit, found[i].Limit, took)
	}
}

func TestAnSMSMayBePostponedAfterThreeNumbersOfItsCountryHaveFailed(t *testing.T) {
	t.Parallel()
	byRule := func(a *evidence.Attempt) {
		a.Transport = evidence.TransportSMS
		a.Fault = "dot:reply"
	}
	for name, c := range map[string]struct {
		numbers []string // the last one is postponed
		excused bool
	}{
		"one country":               {[]string{"+4915100000001", "+4916000000002", "+4930000000003", "+4917000000004"}, true},
		"a code without a country":  {[]string{"+99920000001", "+99920000002", "+99910000003", "+99920000004"}, true},
		"one is in another country": {[]string{"+4915100000001", "+4916000000002", "+4860000000003", "+4917000000004"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld("at-least-once", "plain")
			for i, number := range c.numbers {
				m := w.mail(simName(i))
				m.key = "request:" + simName(i)
				m.recipient = number
				o := m.op(evidence.OpNotify, evidence.OpOK)
				o.Booking = ""
				o.Terms = evidence.Terms{SMS: true, Way: evidence.ByHTTP}
				m.arrives().claimed(worker)
				if i < 3 {
					m.try(refuseAfterDot("503 Service is unavailable"), byRule).failed()
				} else {
					m.spared(time.Second)
				}
			}
			res := w.rest().evaluate()
			require.NotContains(t, foundBy(res), "well-formed-history", explain(res))
			require.Equal(t, c.excused, !slices.Contains(foundBy(res), "failures-have-a-cause"), explain(res))
		})
	}
}

// A sender connects before it claims an email, and then records a failed connection in that email's row.
func TestAConnectionThatFailedShortlyBeforeAClaimIsItsCause(t *testing.T) {
	t.Parallel()
	causes := map[string]func(*mail){
		"refused":             func(m *mail) { m.cannotConnect() },
		"its sender rejected": func(m *mail) { m.try(refuse("530 5.7.0 authentication required"), nameless) },
		"held to the timeout": func(m *mail) { m.heldWhileConnecting(simLease) },
	}
	for cause, fail := range causes {
		for name, c := range map[string]struct {
			before           time.Duration
			counted, excused bool
		}{
			"7 ms before":              {before: 7 * time.Millisecond, excused: true},
			"half a second before":     {before: 500 * time.Millisecond, excused: true},
			"two seconds before":       {before: 2 * time.Second},
			"and the row counts a try": {before: 500 * time.Millisecond, counted: true},
		} {
			t.Run(cause+", "+name, func(t *testing.T) {
				w := newWorld("at-least-once", "plain")
				m := w.mail("b1").confirmed()
				fail(m)
				m.after(c.before).claimed(worker)
				if c.counted {
					m.failed()
				} else {
					m.spared(simDelays[0]).after(simDelays[0] + 5*time.Millisecond)
				}
				m.claimed(worker).try().sent()
				res := w.rest().evaluate()
				require.NotContains(t, foundBy(res), "well-formed-history", explain(res))
				require.NotContains(t, foundBy(res), "row-is-true", "nothing proves that this claim met the failed connection")
				require.Equal(t, c.excused, !slices.Contains(foundBy(res), "failures-have-a-cause"), explain(res))
			})
		}
	}
}

func TestASessionThatWasHeldOnlyBrieflyExplainsNoLaterClaim(t *testing.T) {
	t.Parallel()
	w := newWorld("at-least-once", "plain")
	m := w.mail("b1").confirmed().heldWhileConnecting(50 * time.Millisecond).after(500 * time.Millisecond)
	m.claimed(worker).spared(simDelays[0]).after(simDelays[0] + 5*time.Millisecond).claimed(worker).try().sent()
	require.Contains(t, foundBy(w.rest().evaluate()), "failures-have-a-cause")
}

// heldWhileConnecting is a time in which the mail server holds a session that has not named its email.
func (m *mail) heldWhileConnecting(d time.Duration) *mail {
	from := m.w.now
	m.w.pass(d)
	m.w.fault("kill-while-held", "notifyd", d).Held = []evidence.Span{{From: from, To: m.w.now}}
	return m
}
