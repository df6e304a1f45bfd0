package scheduler

import (
	"time"

	"mailproof/system/platform/failpoint"
	"mailproof/system/provider"
)

const (
	// After strikesToLeave throttles of one email while other emails are accepted, the email may try another provider.
	// After strikesToBlame, the email itself counts as the cause, and loses attempts.
	strikesToLeave, strikesToBlame = 3, 5
	// maxRemembered limits the failed recipients that are remembered.
	maxRemembered = 10_000
)

// history is a recipient's failures at one provider since the recipient's last success. It outlasts the entry.
type history struct {
	failedAt time.Duration
	// refusals counts the replies about the rate or the account. A refusal is a strike if other emails were accepted
	// since the previous refusal, and none of those emails had been refused before. At a real limit, refused emails are
	// accepted later.
	refusals, strikes int
	struck            bool // the last refusal was a strike
	accepted, passed  int  // the provider's counters at the last refusal
}

// remember notes that an entry has failed. The failure is independent if it is the recipient's first, and the breaker
// of the recipient's domain has not tripped.
func (h *health) remember(e *Entry, isRefusal bool) (isIndependent bool) {
	if len(h.recipients) >= failpoint.Value("scheduler.remembered-recipients", maxRemembered) {
		clear(h.recipients)
	}
	r := h.recipients[e.Recipient]
	isIndependent = r.failedAt == 0 && !h.isTrippedForDomain(e)
	r.failedAt = h.s.now
	r.struck = isRefusal && r.refusals > 0 && h.accepted > r.accepted && h.passed == r.passed
	if r.struck {
		r.strikes++
	}
	if isRefusal {
		r.refusals++
		r.accepted = h.accepted
		r.passed = h.passed
	}
	h.recipients[e.Recipient] = r
	return isIndependent
}

// countAccepted notes that an email was accepted. A campaign's email also counts for the other lanes, because it shows
// that the account works. The reverse does not hold: a provider may refuse only campaigns.
func (h *health) countAccepted(a *attempt) {
	passed := min(h.recipients[a.entry.Recipient].refusals, 1)
	h.accepted++
	h.passed += passed
	if p := a.upstream.Provider; h == &p.campaigns {
		p.health.accepted++
		p.health.passed += passed
	}
}

// isToBlame reports that a refusal costs an attempt. One strike is enough for a rejection that lets no email pass.
func (r history) isToBlame(reply *Reply) bool {
	isSingledOut := reply.Result == provider.Rejected && r.strikes > 0 && !reply.MayPassSome
	return isSingledOut || (r.struck && r.strikes >= strikesToBlame)
}
