package verify

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// failureCauses finds what, from outside, kept the owner of a claim from delivering its email.
type failureCauses struct {
	clock     runClock
	config    *systemConfig
	faults    faultLog
	processes *processLog
	rows      *rowLog
	ledger    *providerLedger
	excuses   *outcomeExcuses
}

// cause says what kept the owner of a claim from delivering the email; ""
// means nothing did. Each cause names this email, acted while the claim lasted, or made the connection
// fail that the claim records: see [failureCauses.mayRecordDial].
func (failures *failureCauses) cause(m *Mail, c claim) string {
	for _, a := range c.attempts {
		switch {
		case refused(a):
			return fmt.Sprintf("attempt %d was %s", a.ID, replyOf(a))
		case madeToFail(a):
			return fmt.Sprintf("a rule of the mail server made attempt %d fail (%s)", a.ID, a.Fault)
		}
		if why := failures.excuses.replyLost(m, a); a.DotAt > 0 && why != "" {
			return why
		}
	}
	if f := failures.heldUntilGivenUp(c); f != nil {
		return fmt.Sprintf("%s held the session before it named its email, until the sender gave up", f.Name)
	}
	if f := failures.connectionRefused(c); f != nil {
		return fmt.Sprintf("%s refused every connection", f.Name)
	}
	if a := failures.rejectedSender(c); a != nil {
		return fmt.Sprintf("attempt %d was %s before it named its email", a.ID, replyOf(a))
	}
	if why := cmp.Or(failures.postponed(m, c), failures.recallCause(c)); why != "" {
		return why
	}
	for _, name := range failures.processes.owners(c) {
		l := failures.processes.lives[name]
		for _, at := range l.deaths {
			if at >= failures.rows.requested(c)-sameInstant && at <= c.end+sameInstant {
				return fmt.Sprintf("%s was killed at %s", name, failures.clock.ms(at))
			}
		}
		for _, s := range l.forcedStops {
			if s.from <= c.end+sameInstant && s.to >= c.end-sameInstant {
				return fmt.Sprintf("%s had to stop at once from %s on", name, failures.clock.ms(s.from))
			}
		}
		for _, s := range l.pauses {
			if s.from <= c.end+sameInstant && s.to >= c.At-askedBefore {
				return fmt.Sprintf("%s was paused from %s to %s", name, failures.clock.ms(s.from), failures.clock.ms(s.to))
			}
		}
	}
	if f := failures.faults.excusing(evidence.FailedWrite, overlaps(c.At-sameInstant, c.end+sameInstant)); f != nil {
		return fmt.Sprintf("%s affected %s from %s to %s", f.Name, f.Target, failures.clock.ms(f.Start), failures.clock.ms(f.End))
	}
	if m.SMS() && !m.ExpiresAt.IsZero() && failures.clock.monotonic(m.ExpiresAt) < c.end+int64(time.Second)+sameInstant {
		return "it had less than a second left, the shortest validity that its provider takes"
	}
	if noAddress(m) {
		return "its recipient is no address"
	}
	return ""
}

// timedOut returns a claim of the email that lasted until the sender's time limit, although no fault touched it.
func (failures *failureCauses) timedOut(m *Mail) (claim, bool) {
	for _, c := range m.claims() {
		if c.settled != nil && c.next != stSent && failures.rows.reachedLimit(c) && failures.cause(m, c) == "" {
			return c, true
		}
	}
	return claim{}, false
}

// mayRecordDial reports whether a claim may record a connection that failed at that time. A sender connects first,
// and claims an email afterwards, so the failure can precede the claim. Such a claim never costs an attempt.
func (failures *failureCauses) mayRecordDial(c claim, failedAt int64) bool {
	return failedAt >= c.At-askedBefore && failedAt <= c.end+sameInstant && failures.rows.costNothing(c)
}

// heldUntilGivenUp returns a fault that held a session which had not named its email, until the claim ended or
// the connection for the claim timed out. The ledger has no attempt of it.
func (failures *failureCauses) heldUntilGivenUp(c claim) *evidence.Fault {
	if len(c.attempts) > 0 {
		return nil
	}
	for i := range failures.faults {
		for _, s := range failures.faults[i].Held {
			underClaim := s.From >= c.At-sameInstant && s.From <= c.end && s.To >= c.end-sameInstant
			timeout := s.From + failures.config.sendLimit()
			dialTimedOut := s.To >= timeout-sameInstant && failures.mayRecordDial(c, timeout)
			if underClaim || dialTimedOut {
				return &failures.faults[i]
			}
		}
	}
	if failures.rows.reachedLimit(c) {
		return failures.faults.cutShortDuring(c.At, c.end)
	}
	return nil
}

// connectionRefused returns a fault that refused every connection while the claim
// lasted or just before, where the claim led to no attempt at the mail server.
func (failures *failureCauses) connectionRefused(c claim) *evidence.Fault {
	if len(c.attempts) > 0 {
		return nil
	}
	return failures.faults.ofServer(c.mail.provider(), func(f *evidence.Fault) bool {
		return slices.ContainsFunc(refusals(f), func(s evidence.Span) bool {
			underClaim := s.From <= c.end && s.To >= c.At
			beforeClaim := s.To < c.At && failures.mayRecordDial(c, s.To)
			return underClaim || beforeClaim
		})
	})
}

// domainPausedAfter is how many recipients of a domain must fail before a sender may postpone other emails to it.
const domainPausedAfter = 3

// postponed says what delayed other emails to the recipient's domain, where the claim led
// to no attempt and the row does not count one; else "".
func (failures *failureCauses) postponed(m *Mail, c claim) string {
	if !failures.rows.costNothing(c) {
		return ""
	}
	if failures.awaitsProvider(c) {
		return "an earlier attempt is unresolved, so it waited for that provider"
	}
	f := failures.faults.ofServer(m.provider(), func(f *evidence.Fault) bool {
		return f.Delays != nil && m.DelayedBy(f) && f.Start <= c.At && f.End+failures.config.sendLimit() >= c.At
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
	for i := range failures.ledger.attempts {
		a := &failures.ledger.attempts[i]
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
func (failures *failureCauses) awaitsProvider(c claim) bool {
	unresolved, _ := number(c.Before, "unsettled")
	pinned := failures.config.hasBackup() && unresolved > 0 && failures.config.policy(c.mail) != "at-least-once"
	return pinned && failures.faults.ofServer(serverMail, overlaps(c.At-maxAvoidance, c.At)) != nil
}

// rejectedSender returns an attempt that was rejected before it had named its recipient, while the claim
// lasted or just before, where the claim led to no attempt that names the email.
func (failures *failureCauses) rejectedSender(c claim) *evidence.Attempt {
	if len(c.attempts) > 0 {
		return nil
	}
	for _, a := range failures.ledger.mails.Strays.Attempts {
		if !refused(a) || a.Recipient != "" || !c.mail.sameChannel(a) {
			continue
		}
		underClaim := a.From >= c.At-sameInstant && a.To <= c.end+sameInstant
		if underClaim || failures.mayRecordDial(c, a.To) {
			return a
		}
	}
	return nil
}

// notTried reports a claim that led to no attempt because of the mail server: it was
// down or rejected the sender. How long the email waits then depends on the server, and not on
// the email.
func (failures *failureCauses) notTried(c claim) bool {
	return failures.connectionRefused(c) != nil || failures.rejectedSender(c) != nil
}

// limitCharged returns the attempt of a claim that a limit of the account refused and that the row
// counts all the same, or nil.
func (failures *failureCauses) limitCharged(m *Mail, c claim) *evidence.Attempt {
	if len(c.attempts) == 0 || c.next != stFailed && c.next != stDead {
		return nil
	}
	a := c.attempts[len(c.attempts)-1]
	if first := c.attempts[0]; a.Backup && !first.Backup { // the primary's answer decides
		a = first
	}
	claimed, _ := number(c.New, failures.rows.columns.Attempts)
	after, known := number(c.settled.New, failures.rows.columns.Attempts)
	if !overLimit(a) || !known || after < claimed || failures.excuses.faultBeforeSettled(m, a, c.end) != "" || failures.ledger.singledOut(m, a) {
		return nil
	}
	return a
}
