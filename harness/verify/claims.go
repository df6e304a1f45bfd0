package verify

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/nyaruka/phonenumbers"

	"mailproof/harness/evidence"
)

// A defective worker can fail every second attempt and still lose no email. Only the cause of
// each failure shows the defect.
var failuresHaveACause = Check{
	Name:      "failures-have-a-cause",
	Statement: "An attempt fails only for a cause from outside. The mail server rejected it or lost its reply, or a fault affected its process or the database meanwhile.",
	needs:     needsWAL,
	Run: func(e *Evidence, r *Report) {
		e.mails(func(m *Mail) {
			for _, c := range e.claims(m) {
				r.Looked(1)
				switch c.next {
				case stFailed, stSending, stCancelled: // DEAD and UNKNOWN have rules of their own
					if e.failureCause(m, c) == "" {
						r.Slowed(c.held(), m.Key, "%s, and nothing from outside made it fail", e.describe(c))
					}
				case stPending: // on a busy machine, a worker can stand still for long enough to be taken for dead
					if e.isEarlyAbsence(c.settled) && e.failureCause(m, c) == "" {
						r.Missed(c.At, c.end, m.Key, "%s, and nothing from outside had stopped its worker", e.describe(c))
					}
				}
			}
		})
	},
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

func (e *Evidence) reachedLimit(c claim) bool {
	return c.end-e.requested(c)+sameInstant >= e.sendLimit()
}

// claim is the time in which one worker owned the row of an email.
type claim struct {
	*Transition
	mail     *Mail
	end      int64       // when the row left SENDING or was claimed again; else the end of the run
	next     string      // the status that followed; SENDING where another worker claimed the row
	settled  *Transition // that change; nil at the end of the run
	attempts []*evidence.Attempt
}

// claims are those of an email, oldest first, each with the attempts that were made
// under it.
func (e *Evidence) claims(m *Mail) []claim {
	var all []claim
	for i := range m.Transitions {
		tr := &m.Transitions[i]
		if n := len(all); n > 0 && all[n-1].next == "" && tr.From == stSending && (tr.claim || tr.To != stSending) {
			all[n-1].end, all[n-1].next, all[n-1].settled = tr.At, tr.To, tr
		}
		if tr.claim {
			all = append(all, claim{Transition: tr, mail: m, end: e.End})
		}
	}
	for _, a := range m.Attempts {
		if c := ownClaim(all, a); c != nil {
			c.attempts = append(c.attempts, a)
		}
	}
	return all
}

// ownClaim returns the claim that overlaps the attempt most, or else the nearest one. Commits
// and the ledger have different clocks.
func ownClaim(all []claim, a *evidence.Attempt) *claim {
	var own *claim
	longest := int64(math.MinInt64)
	end := a.To
	if refused(a) && a.DotAt > 0 { // the server notes the end after its reply, when the email may have been claimed again
		end = a.DotAt
	}
	for i := range all {
		if both := min(all[i].end, end) - max(all[i].At, a.From); both > longest {
			own, longest = &all[i], both
		}
	}
	return own
}

// askedBefore is how long a claim may take to commit after its worker has asked for it, such as before a pause or
// after a failed connection. Its lease began with the request.
const askedBefore = int64(time.Second)

// requested is when Postgres received a claim. Postgres commits it also if its process dies after
// that: on a busy machine, 118 ms after the death.
func (e *Evidence) requested(c claim) int64 {
	until, err := e.leaseEnd(c.Transition)
	if err != nil {
		return c.At // dot-within-lease reports the error
	}
	return min(c.At, max(until-e.Meta.Lease.Nanoseconds(), c.At-askedBefore))
}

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

// costNothing reports a claim that led to no attempt, and whose attempt the row does not
// count.
func (e *Evidence) costNothing(c claim) bool { return len(c.attempts) == 0 && isUncounted(e, c) }

// slowAttempt is how long an attempt takes before a sender may postpone other emails to its
// domain.
const slowAttempt = int64(time.Second)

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

// domain returns the domain of an email address, or the calling code of a phone number. A sender may postpone all
// messages to it after several have failed.
func domain(address string) string {
	if e164.MatchString(address) {
		return callingCode(address)
	}
	return strings.ToLower(address[strings.LastIndexByte(address, '@')+1:])
}

// callingCode takes three digits for a code that no country has, such as the +999 of the harness's customers.
func callingCode(number string) string {
	if parsed, err := phonenumbers.Parse(number, ""); err == nil {
		return fmt.Sprint("+", parsed.GetCountryCode())
	}
	return number[:len("+999")]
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

// owners are the processes that may have made a claim: those that made its
// attempts, else every process that sends.
func (e *Evidence) owners(c claim) []string {
	var names []string
	for _, a := range c.attempts {
		if name := e.process(a.Client); name != "" {
			names = append(names, name)
		}
	}
	if len(names) > 0 {
		return names
	}
	return e.senders
}

func (e *Evidence) describe(c claim) string {
	what := "never reached the mail server"
	if n := len(c.attempts); n > 0 {
		a := c.attempts[n-1]
		what = fmt.Sprintf("ended as attempt %d at stage %q, %s", a.ID, a.Stage, replyOf(a))
	}
	became := "its row became " + c.next
	if c.next == stSending {
		became = "another worker claimed its row"
	}
	return fmt.Sprintf("the attempt that was claimed at %s (number %s) %s; %s after %s",
		e.ms(c.At), c.New[e.Columns.Mails.Attempts], what, became, time.Duration(c.end-c.At).Round(time.Millisecond))
}
