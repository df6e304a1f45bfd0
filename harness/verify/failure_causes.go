package verify

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// failureCause says what kept the owner of a claim from delivering the email; ""
// means nothing did. Each cause names this email, acted while the claim lasted, or made the connection
// fail that the claim records: see [Evidence.mayRecordDial].
func (e *Evidence) failureCause(m *Mail, c claim) string {
	for _, a := range c.attempts {
		switch {
		case refused(a):
			return fmt.Sprintf("attempt %d was %s", a.ID, replyOf(a))
		case madeToFail(a):
			return fmt.Sprintf("a rule of the mail server made attempt %d fail (%s)", a.ID, a.Fault)
		}
		if why := e.replyLost(m, a); a.DotAt > 0 && why != "" {
			return why
		}
	}
	if f := e.heldUntilGivenUp(c); f != nil {
		return fmt.Sprintf("%s held the session before it named its email, until the sender gave up", f.Name)
	}
	if f := e.connectionRefused(c); f != nil {
		return fmt.Sprintf("%s refused every connection", f.Name)
	}
	if a := e.rejectedSender(c); a != nil {
		return fmt.Sprintf("attempt %d was %s before it named its email", a.ID, replyOf(a))
	}
	if why := cmp.Or(e.postponed(m, c), recallCause(e, c)); why != "" {
		return why
	}
	for _, name := range e.owners(c) {
		l := e.lives[name]
		for _, at := range l.deaths {
			if at >= e.requested(c)-sameInstant && at <= c.end+sameInstant {
				return fmt.Sprintf("%s was killed at %s", name, e.ms(at))
			}
		}
		for _, s := range l.forcedStops {
			if s.from <= c.end+sameInstant && s.to >= c.end-sameInstant {
				return fmt.Sprintf("%s had to stop at once from %s on", name, e.ms(s.from))
			}
		}
		for _, s := range l.pauses {
			if s.from <= c.end+sameInstant && s.to >= c.At-askedBefore {
				return fmt.Sprintf("%s was paused from %s to %s", name, e.ms(s.from), e.ms(s.to))
			}
		}
	}
	if f := e.excusing(evidence.FailedWrite, overlaps(c.At-sameInstant, c.end+sameInstant)); f != nil {
		return fmt.Sprintf("%s affected %s from %s to %s", f.Name, f.Target, e.ms(f.Start), e.ms(f.End))
	}
	if m.SMS() && !m.ExpiresAt.IsZero() && e.Monotonic(m.ExpiresAt) < c.end+int64(time.Second)+sameInstant {
		return "it had less than a second left, the shortest validity that its provider takes"
	}
	if noAddress(m) {
		return "its recipient is no address"
	}
	return ""
}

// timedOut returns a claim of the email that lasted until the sender's time limit, although no fault touched it.
func (e *Evidence) timedOut(m *Mail) (claim, bool) {
	for _, c := range e.claims(m) {
		if c.settled != nil && c.next != stSent && e.reachedLimit(c) && e.failureCause(m, c) == "" {
			return c, true
		}
	}
	return claim{}, false
}

// mayRecordDial reports whether a claim may record a connection that failed at that time. A sender connects first,
// and claims an email afterwards, so the failure can precede the claim. Such a claim never costs an attempt.
func (e *Evidence) mayRecordDial(c claim, failedAt int64) bool {
	return failedAt >= c.At-askedBefore && failedAt <= c.end+sameInstant && e.costNothing(c)
}

// heldUntilGivenUp returns a fault that held a session which had not named its email, until the claim ended or
// the connection for the claim timed out. The ledger has no attempt of it.
func (e *Evidence) heldUntilGivenUp(c claim) *evidence.Fault {
	if len(c.attempts) > 0 {
		return nil
	}
	for i := range e.Faults {
		for _, s := range e.Faults[i].Held {
			underClaim := s.From >= c.At-sameInstant && s.From <= c.end && s.To >= c.end-sameInstant
			timeout := s.From + e.sendLimit()
			dialTimedOut := s.To >= timeout-sameInstant && e.mayRecordDial(c, timeout)
			if underClaim || dialTimedOut {
				return &e.Faults[i]
			}
		}
	}
	if e.reachedLimit(c) {
		return e.cutShortDuring(c.At, c.end)
	}
	return nil
}

// connectionRefused returns a fault that refused every connection while the claim
// lasted or just before, where the claim led to no attempt at the mail server.
func (e *Evidence) connectionRefused(c claim) *evidence.Fault {
	if len(c.attempts) > 0 {
		return nil
	}
	return e.faultOf(c.mail.provider(), func(f *evidence.Fault) bool {
		return slices.ContainsFunc(refusals(f), func(s evidence.Span) bool {
			underClaim := s.From <= c.end && s.To >= c.At
			beforeClaim := s.To < c.At && e.mayRecordDial(c, s.To)
			return underClaim || beforeClaim
		})
	})
}

// domainPausedAfter is how many recipients of a domain must fail before a sender may postpone other emails to it.
const domainPausedAfter = 3

// postponed says what delayed other emails to the recipient's domain, where the claim led
// to no attempt and the row does not count one; else "".
func (e *Evidence) postponed(m *Mail, c claim) string {
	if !e.costNothing(c) {
		return ""
	}
	if e.awaitsProvider(c) {
		return "an earlier attempt is unresolved, so it waited for that provider"
	}
	f := e.faultOf(m.provider(), func(f *evidence.Fault) bool {
		return f.Delays != nil && m.DelayedBy(f) && f.Start <= c.At && f.End+e.sendLimit() >= c.At
	})
	if f != nil {
		return fmt.Sprintf("%s delayed other emails to its domain, so it was postponed", f.Name)
	}
	for _, a := range m.Attempts {
		if a.From < c.At && aboutSender(a) && !throttled(a) {
			return fmt.Sprintf("attempt %d was %s, so it waited for its turn as a probe", a.ID, replyOf(a))
		}
	}
	o := m.request()
	if o == nil {
		return ""
	}
	failedBefore := map[string]bool{}
	for i := range e.Attempts {
		a := &e.Attempts[i]
		if a.Fault != "" && !accepted(a) && a.To <= c.end && a.To >= c.At-maxAvoidance && domain(a.Recipient) == domain(o.Recipient) {
			failedBefore[a.Recipient] = true
		}
		if len(failedBefore) >= domainPausedAfter {
			return fmt.Sprintf("attempt %d and others to its domain failed (%s), so it waited for a probe", a.ID, a.Fault)
		}
		if a.Fault != "" && a.From+slowAttempt <= c.end && a.To >= c.At && domain(a.Recipient) == domain(o.Recipient) {
			return fmt.Sprintf("the mail server held attempt %d (%s) to its domain, so it was postponed", a.ID, a.Fault)
		}
	}
	return ""
}

// awaitsProvider reports a claim of an email that may not change its provider, soon after a fault of that provider.
func (e *Evidence) awaitsProvider(c claim) bool {
	unresolved, _ := number(c.Before, "unsettled")
	pinned := e.hasBackup() && unresolved > 0 && e.policy(c.mail) != "at-least-once"
	return pinned && e.faultOf(serverMail, overlaps(c.At-maxAvoidance, c.At)) != nil
}

// rejectedSender returns an attempt that was rejected before it had named its recipient, while the claim
// lasted or just before, where the claim led to no attempt that names the email.
func (e *Evidence) rejectedSender(c claim) *evidence.Attempt {
	if len(c.attempts) > 0 {
		return nil
	}
	for _, a := range e.Strays.Attempts {
		if !refused(a) || a.Recipient != "" || !c.mail.sameChannel(a) {
			continue
		}
		underClaim := a.From >= c.At-sameInstant && a.To <= c.end+sameInstant
		if underClaim || e.mayRecordDial(c, a.To) {
			return a
		}
	}
	return nil
}

// notTried reports a claim that led to no attempt because of the mail server: it was
// down or rejected the sender. How long the email waits then depends on the server, and not on
// the email.
func (e *Evidence) notTried(c claim) bool {
	return e.connectionRefused(c) != nil || e.rejectedSender(c) != nil
}

// limitCharged returns the attempt of a claim that a limit of the account refused and that the row
// counts all the same, or nil.
func (e *Evidence) limitCharged(m *Mail, c claim) *evidence.Attempt {
	if len(c.attempts) == 0 || c.next != stFailed && c.next != stDead {
		return nil
	}
	a := c.attempts[len(c.attempts)-1]
	if first := c.attempts[0]; a.Backup && !first.Backup { // the primary's answer decides
		a = first
	}
	claimed, _ := number(c.New, e.Columns.Mails.Attempts)
	after, known := number(c.settled.New, e.Columns.Mails.Attempts)
	if !overLimit(a) || !known || after < claimed || e.faultBeforeSettled(m, a, c.end) != "" || e.singledOut(m, a) {
		return nil
	}
	return a
}
