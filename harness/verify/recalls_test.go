package verify_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/evidence"
	"mailproof/harness/verify"
	"mailproof/harness/verify/scenariocheck"
)

// onlyEnvelope is an attempt whose sender has hung up without a body.
func onlyEnvelope(a *evidence.Attempt) {
	brokenOff(a)
	a.Stage, a.Key, a.MessageID, a.BodyHash = "data", "", "", ""
}

func lateReply(a *evidence.Attempt) {
	a.To, a.Fault = a.DotAt+int64(1500*time.Millisecond), "dot:delay"
}

func behind(holder *mail) func(*evidence.Attempt) {
	return func(a *evidence.Attempt) { a.Session = holder.lastTry.Session }
}

func TestARecallNeedsItsCauseNoBodyAndNoCountedAttempt(t *testing.T) {
	t.Parallel()
	uncounted := func(m *mail) { m.spared(time.Microsecond) }
	for name, c := range map[string]struct {
		holder  func(*mail)
		end     func(*mail)
		excused bool
	}{
		"a slow reply":   {func(m *mail) { m.try(lateReply).after(2 * time.Second).sent() }, uncounted, true},
		"a slow login":   {func(m *mail) { m.after(time.Second).try().sent() }, uncounted, true},
		"a deferral":     {func(m *mail) { m.try(refuseAfterDot("451 4.3.0 later")).failed() }, uncounted, true},
		"SIGTERM":        {func(m *mail) { m.try().sent().w.process("notifyd-1", "terminated") }, uncounted, true},
		"a quick 250":    {func(m *mail) { m.try().sent() }, uncounted, false},
		"a bad address":  {func(m *mail) { m.try(refuse("550 5.1.1 no such user")).failed() }, uncounted, false},
		"an old failure": {func(m *mail) { m.try(refuseAfterDot("451 4.3.0 later")).failed().after(3 * time.Second) }, uncounted, false},
		"it is counted":  {func(m *mail) { m.try(refuseAfterDot("451 4.3.0 later")).failed() }, func(m *mail) { m.failed() }, false},
		"it is put off":  {func(m *mail) { m.try(refuseAfterDot("451 4.3.0 later")).failed() }, func(m *mail) { m.spared(simDelays[0]) }, false},
		"it had a body":  {func(m *mail) { m.try(refuseAfterDot("451 4.3.0 later")).failed() }, func(m *mail) { uncounted(m.try(brokenOff)) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld("at-least-once", "plain")
			w.process("notifyd-1", "started")
			c.holder(w.mail("holder").confirmed().claimed(worker))
			follower := w.mail("follower").confirmed().claimed(worker)
			c.end(follower)
			follower.after(time.Second).claimed(worker).try().sent()
			res := w.rest().evaluate()
			require.Equal(t, c.excused, !slices.Contains(foundBy(res), "failures-have-a-cause"), explain(res))
			claim := verify.NewEvidence(w.history(), verify.ColumnsOf(w.history())).Mails.ByKey[follower.key].Transitions[1]
			require.Equal(t, c.excused, claim.Recalled)
		})
	}
}

// The server reads the envelope only after its slow reply, when the email has been sent over another connection.
func TestNobodyHasReadTheReplyToAnAbandonedEnvelope(t *testing.T) {
	t.Parallel()
	for name, envelope := range map[string]func(*evidence.Attempt){"accepted": onlyEnvelope, "rejected": refuse("550 5.1.1 no such user")} {
		t.Run(name, func(t *testing.T) {
			w := newWorld("at-least-once", "plain")
			holder := w.mail("holder").confirmed().claimed(worker)
			follower := w.mail("follower").confirmed().claimed(worker)
			holder.try(lateReply)
			follower.after(time.Second).spared(time.Microsecond).after(600*time.Millisecond).try(envelope, behind(holder))
			holder.sent()
			follower.claimed(worker).try().sent()
			res := w.rest().evaluate()
			require.Empty(t, foundBy(res), explain(res))
		})
	}
}

// A greylisting server defers only the first envelope, also if nobody reads that reply.
func TestAnAbandonedEnvelopeUsesUpADeferral(t *testing.T) {
	t.Parallel()
	greylisted := refuse("451 4.7.1 greylisted")
	for name, c := range map[string]struct {
		envelope func(*evidence.Attempt)
		retries  bool
		passes   bool
	}{
		"deferred, and sent at once":        {greylisted, false, true},
		"deferred, and sent by a retry":     {greylisted, true, false},
		"not deferred, and sent at once":    {onlyEnvelope, false, false},
		"not deferred, and sent by a retry": {onlyEnvelope, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld("at-least-once", "plain")
			holder := w.mail("holder").confirmed().claimed(worker)
			follower := w.mail("greylisted1").confirmed().claimed(worker)
			holder.try(refuseAfterDot("452 4.3.1 later"))
			follower.try(c.envelope, behind(holder)).spared(time.Microsecond)
			holder.failed()
			if c.retries {
				follower.after(time.Second).claimed(worker).try(greylisted).failed()
			}
			follower.after(simDelays[0]).claimed(worker).try().sent()

			checks := scenariocheck.All()
			check := checks[slices.IndexFunc(checks, func(c verify.Check) bool { return c.Name == scenariocheck.StillTried })]
			h := w.rest().history()
			found := check.Evaluate(verify.NewEvidence(h, verify.ColumnsOf(h)), &verify.Figures{}).Findings
			isBlamed := slices.ContainsFunc(found, func(f verify.Finding) bool { return f.Key == follower.key })
			require.Equal(t, c.passes, !isBlamed, "%+v", found)
		})
	}
}

func TestTheOnlyEnvelopeOfALaterClaimIsNotAbandoned(t *testing.T) {
	t.Parallel()
	w := newWorld("at-least-once", "plain")
	slow := w.mail("slow").confirmed().claimed(worker)
	follower := w.mail("follower").confirmed().claimed(worker)
	slow.try(lateReply)
	holder := w.pass(time.Second).mail("holder").delivered()
	follower.spared(time.Microsecond).after(time.Millisecond).claimed(worker).try(refuse("550 5.1.1 no such user"), behind(holder)).dead()
	slow.after(time.Second).sent()
	res := w.rest().evaluate()
	require.Empty(t, foundBy(res), explain(res))
}

func TestARejectionBehindAQuickEmailIsNoAbandonedEnvelope(t *testing.T) {
	t.Parallel()
	w := newWorld("at-least-once", "plain")
	holder := w.mail("holder").confirmed().claimed(worker)
	follower := w.mail("follower").confirmed().claimed(worker)
	holder.try().sent()
	follower.try(refuse("550 5.1.1 no such user"), behind(holder)).spared(time.Microsecond).claimed(worker).try().sent()
	require.Contains(t, foundBy(w.rest().evaluate()), "retry-discipline")
}
