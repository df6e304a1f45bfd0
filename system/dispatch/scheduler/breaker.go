package scheduler

import (
	"maps"
	"slices"
	"time"

	"mailproof/system/platform/failpoint"
	"mailproof/system/provider"
)

const (
	// failuresToTrip is how many recipients, domains or dials must fail, without a success in between, to trip a
	// breaker.
	failuresToTrip = 3
	// failureMemory is how long a breaker remembers its failures after the last one.
	failureMemory = 2 * time.Minute
	// throttlesTripAfter is how long throttles must last to trip a breaker. Shorter throttling is normal.
	throttlesTripAfter = 5 * time.Second
	// throttlesFailAfter is how long throttles must last before operators are told that the provider has failed.
	throttlesFailAfter = 15 * time.Second
	// oneDomainFailsAfter is the same delay for other failures, if they hit too few domains to trip the provider's
	// breaker. It counts from the third recipient's failure, because the first one may be from before a lull.
	oneDomainFailsAfter = 5 * time.Second
)

// failure is one failed dial or attempt.
type failure struct {
	result provider.Result
	cause  error
	began  time.Duration
	// isIndependent is true if nothing else explains the failure: the recipient has not failed before, its domain's
	// breaker has not tripped, and no working primary has refused the same email.
	isIndependent bool
	ofDial        bool
	// countsLate is true for a deferral that counts only now, because another provider has accepted the email.
	countsLate bool
}

// run is the consecutive failures at a breaker since its last success. The zero value means no failure.
type run struct {
	failure                      // the last failure
	sources             []string // the recipients, domains or dials that count towards failuresToTrip
	independentFailures int
	tripped             bool

	since, failedAt, trippedAt time.Duration
	suspectedAt                time.Duration // when independentFailures reached failuresToTrip
	probedAt                   time.Duration // the last failure, or the start of the last probe
}

// breaker is the circuit breaker of a provider, or of one domain there. It is closed until failures trip it.
type breaker struct {
	run
	succeededAt time.Duration // the last success
	provenAt    time.Duration // when the latest successful attempt began
}

// hasSucceededSince reports a successful attempt or dial that began no earlier than a time.
func (b *breaker) hasSucceededSince(at time.Duration) bool { return at <= b.provenAt }

// forgetFailures closes the breaker.
func (b *breaker) forgetFailures() { b.run = run{} }

// fail adds a failure, unless an attempt that began no earlier has succeeded. source is the recipient or the domain
// that has failed. Each source counts once towards failuresToTrip, and an empty source does not count. A failure that
// concerns every email always counts.
func (b *breaker) fail(now time.Duration, f failure, source string) {
	if b.hasSucceededSince(f.began) {
		return
	}
	if !b.result.ConcernsProvider() {
		b.since = now
	}
	if f.isIndependent {
		b.independentFailures++
		if b.independentFailures == failuresToTrip {
			b.suspectedAt = now
		}
	}
	b.failure = f
	b.failedAt = now
	// Old dials that time out must not delay the next probe, and nor must old deferrals that a slow backup confirms.
	b.probedAt = max(b.probedAt, f.began)
	mayBeOld := f.ofDial || f.countsLate
	if !mayBeOld || f.result == provider.LoginRejected {
		b.probedAt = now
	}
	isNew := source != "" && !slices.Contains(b.sources, source)
	if len(b.sources) < failuresToTrip && (isNew || f.result.ConcernsEverybody()) {
		b.sources = append(b.sources, source)
	}
	isBrief := f.result.IsLimit() && now < b.since+throttlesTripAfter
	isProven := len(b.sources) >= failuresToTrip && !isBrief
	if !b.tripped && (isProven || f.result == provider.LoginRejected) {
		b.tripped = true
		b.trippedAt = now
	}
}

// health is the breakers of one provider, either for campaigns or for all other lanes.
type health struct {
	s         *Scheduler
	upstreams []*Upstream
	breaker   breaker
	domains   map[string]*breaker // the domains with a failure or a slow attempt
	quickAt   time.Duration       // when an attempt that was not slow last succeeded
	latencies latencies
	// probedLast is true if the latest attempt began as a probe.
	probedLast bool

	recipients       map[string]history
	accepted, passed int // accepted emails, and how many of these had been refused before
}

func (h *health) domainBreaker(domain string) *breaker {
	if h.domains[domain] == nil {
		h.domains[domain] = &breaker{succeededAt: h.s.now}
	}
	return h.domains[domain]
}

// breakersOf returns the provider's breaker, and the breaker of the entry's domain if that exists.
func (h *health) breakersOf(e *Entry) []*breaker {
	if b := h.domains[e.Domain]; b != nil {
		return []*breaker{&h.breaker, b}
	}
	return []*breaker{&h.breaker}
}

func (h *health) trippedBreakers(e *Entry) []*breaker {
	return slices.DeleteFunc(h.breakersOf(e), func(b *breaker) bool { return !b.tripped })
}

func (h *health) isTrippedForDomain(e *Entry) bool {
	b := h.domains[e.Domain]
	return b != nil && b.tripped
}

func (h *health) isTrippedFor(e *Entry) bool { return h.breaker.tripped || h.isTrippedForDomain(e) }

// hasFailed reports that operators should be told of a failure. That is also true if, for a while, there were only
// failures and all in one domain, because a company may send email only to its own domain.
func (h *health) hasFailed() bool {
	b := &h.breaker
	if b.result.IsLimit() { // another process may be using the limit
		return (b.tripped || b.independentFailures >= failuresToTrip) && b.failedAt >= b.since+failpoint.Value("scheduler.throttles-fail-after", throttlesFailAfter)
	}
	return b.tripped || (b.independentFailures >= failuresToTrip && h.s.reachedOrSetTimer(b.suspectedAt+oneDomainFailsAfter))
}

// fail counts the failure of an email against its domain, and against the provider if the failure is independent or
// concerns every email.
func (h *health) fail(e *Entry, f failure) {
	source := ""
	if f.isIndependent {
		source = e.Domain
	}
	h.breaker.fail(h.s.now, f, source)
	if !f.result.ConcernsEverybody() {
		h.domainBreaker(e.Domain).fail(h.s.now, f, e.Recipient)
	}
}

// failDial counts a failed dial against the provider.
func (h *health) failDial(f failure) { h.breaker.fail(h.s.now, f, "") }

// isOutageEndedBy reports that a new connection has passed the stage at which the provider last failed.
func (h *health) isOutageEndedBy(c *Connection) bool {
	last := h.breaker.result
	hasPassedLogin := c.purpose == forProbe && last.ConcernsEverybody()
	return last == provider.NoConnection || hasPassedLogin
}

// endOutage closes the provider's breaker, because of a new connection.
func (h *health) endOutage(c *Connection) {
	h.breaker.forgetFailures()
	h.breaker.provenAt = max(h.breaker.provenAt, c.dialledAt)
	h.noteReached()
	for _, u := range h.upstreams { // the dials failed because of the outage, not a limit
		u.limit.lift()
	}
}

func (h *health) succeed(a *attempt) {
	if h.breaker.tripped {
		h.noteReached()
		for _, b := range h.domains { // the provider may have caused the domains' failures, so their probes are due
			b.probedAt = h.s.now - failureMemory
		}
	}
	for _, b := range h.breakersOf(a.entry) {
		if b.result != provider.LoginRejected || a.isProbe { // a session that is logged in already proves nothing
			*b = breaker{succeededAt: h.s.now, provenAt: max(b.provenAt, a.began)}
		}
	}
	h.latencies.add(a.entry.Domain, h.s.now-a.claimedAt)
	if !a.slow {
		h.quickAt = h.s.now
	}
	if a.reply.Result == provider.Accepted {
		h.countAccepted(a)
	}
	delete(h.recipients, a.entry.Recipient)
}

// age forgets old failures. A tripped breaker keeps its failures for as long as replies are overdue.
func (h *health) age() {
	owesReplies := slices.ContainsFunc(h.upstreams, func(u *Upstream) bool { return u.load.active < len(u.attempts) })
	memory := failpoint.Value("scheduler.failure-memory", failureMemory)
	isOver := func(_ string, b *breaker) bool {
		return h.s.now >= max(b.failedAt, b.succeededAt)+memory && !(b.tripped && owesReplies)
	}
	if isOver("", &h.breaker) {
		h.breaker.forgetFailures()
	}
	maps.DeleteFunc(h.domains, isOver)
}
