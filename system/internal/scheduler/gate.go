package scheduler

import (
	"maps"
	"slices"
	"time"
)

const (
	// witnessesToShut is how many recipients, domains or dials must fail without a success between them.
	// After witnessesToGiveBack, even an email that is claimed already waits.
	witnessesToShut, witnessesToGiveBack = 3, 5
	// verdictLasts is when a gate forgets its failures.
	verdictLasts = 2 * time.Minute
)

// Result is what a dial or an attempt says about its provider.
type Result int

const (
	Nothing   Result = iota
	Accepted         // 250
	Verdict          // a permanent rejection of the recipient or the content
	Deferred         // a temporary error about the email
	Throttled        // the account or the domain gets too much
	Rejected         // the sender is rejected, and that may depend on the recipient
	Silent           // no reply in time, after the recipient was named and before the final dot
	Lost             // no reply to the final dot

	// These concern everybody, because they come before a recipient is named.
	Crowded       // the server says that it has too many connections
	NoConnection  // no greeting: an outage, or a limit of connections
	Unavailable   // a temporary error or no reply after the greeting
	LoginRejected // the account is rejected
)

func (r Result) concernsEverybody() bool { return r >= Crowded }

// isRefusal reports a reply about the rate or the account.
func (r Result) isRefusal() bool { return r.isLimit() || r == Rejected || r == LoginRejected }

// isLimit reports what a busy provider also says on an ordinary day.
func (r Result) isLimit() bool { return r == Throttled || r == Crowded }

// failure is one failed dial or attempt.
type failure struct {
	result Result
	cause  error
	began  time.Duration
	// isNews: no earlier failure of its recipient explains it, nor its domain's gate, nor a working primary's refusal.
	isNews bool
	ofDial bool
}

// run is the failures at a gate since its last success. The zero value is none.
type run struct {
	failure   // the last one
	witnesses []string
	news      int
	shut      bool

	since, failedAt, shutAt time.Duration
	testedAt                time.Duration // the last failure, or the start of the last test
}

// gate is what a provider has done, for everybody or for one domain.
type gate struct {
	run
	answeredAt time.Duration // the last success
	provenAt   time.Duration // when the latest successful attempt began
}

// fail adds a failure, unless an attempt has succeeded that began no earlier. The witness "" adds to no count.
func (g *gate) fail(now time.Duration, f failure, witness string) {
	if f.began <= g.provenAt {
		return
	}
	if g.result == Nothing {
		g.since = now
	}
	if f.isNews {
		g.news++
	}
	g.failure = f
	g.failedAt = now
	g.testedAt = max(g.testedAt, f.began) // old dials that time out must not put off the next one
	if !f.ofDial || f.result == LoginRejected {
		g.testedAt = now
	}
	isNew := witness != "" && !slices.Contains(g.witnesses, witness)
	if len(g.witnesses) < witnessesToGiveBack && (isNew || f.result.concernsEverybody()) {
		g.witnesses = append(g.witnesses, witness)
	}
	isBrief := f.result.isLimit() && now < g.since+longWait
	isProven := len(g.witnesses) >= witnessesToShut && !isBrief
	if !g.shut && (isProven || f.result == LoginRejected) {
		g.shut = true
		g.shutAt = now
	}
}

// health is the gates of one provider, either for campaigns or for all other lanes.
type health struct {
	s       *Scheduler
	links   []*Link
	gate    gate
	domains map[string]*gate // those with a failure or a slow attempt
	quickAt time.Duration    // when an attempt that was not slow last succeeded

	recipients       map[string]history
	accepted, passed int // emails, and those of them that had been refused
}

func (h *health) domainGate(domain string) *gate {
	if h.domains[domain] == nil {
		h.domains[domain] = &gate{answeredAt: h.s.now}
	}
	return h.domains[domain]
}

// gatesOf returns the provider's gate, and that of the entry's domain if it has one.
func (h *health) gatesOf(e *Entry) []*gate {
	if g := h.domains[e.Domain]; g != nil {
		return []*gate{&h.gate, g}
	}
	return []*gate{&h.gate}
}

func (h *health) shutGates(e *Entry) []*gate {
	return slices.DeleteFunc(h.gatesOf(e), func(g *gate) bool { return !g.shut })
}

func (h *health) isShutForDomain(e *Entry) bool {
	g := h.domains[e.Domain]
	return g != nil && g.shut
}

func (h *health) isShutFor(e *Entry) bool { return h.gate.shut || h.isShutForDomain(e) }

// hasFailed is for operators. It also holds if failures in one domain are all that has happened for a while, because a
// company may write only to its own.
func (h *health) hasFailed() bool {
	g := &h.gate
	if g.result.isLimit() { // another process may be using the limit
		return (g.shut || g.news >= witnessesToShut) && g.failedAt >= g.since+3*longWait
	}
	return g.shut || (g.news >= witnessesToShut && h.s.passed(g.since+longWait))
}

// fail counts the failure of an email against its domain, and against the provider if it is news.
func (h *health) fail(e *Entry, f failure) {
	witness := ""
	if f.isNews {
		witness = e.Domain
	}
	h.gate.fail(h.s.now, f, witness)
	if !f.result.concernsEverybody() {
		h.domainGate(e.Domain).fail(h.s.now, f, e.Recipient)
	}
}

func (h *health) succeed(a *attempt) {
	if h.gate.shut {
		for _, g := range h.domains { // their failures may have been the provider's, so their tests are due
			g.testedAt = h.s.now - verdictLasts
		}
	}
	for _, g := range h.gatesOf(a.entry) {
		if g.result != LoginRejected || a.tests { // a session that is logged in already proves nothing
			*g = gate{answeredAt: h.s.now, provenAt: max(g.provenAt, a.began)}
		}
	}
	if !a.slow {
		h.quickAt = h.s.now
	}
	if a.reply.Result == Accepted {
		h.accepted++
		h.passed += min(h.recipients[a.entry.Recipient].refusals, 1)
	}
	delete(h.recipients, a.entry.Recipient)
}

// age keeps the verdicts for as long as replies are overdue.
func (h *health) age() {
	owesReplies := slices.ContainsFunc(h.links, func(k *Link) bool { return k.load.active < len(k.attempts) })
	isOver := func(_ string, g *gate) bool {
		return h.s.now >= max(g.failedAt, g.answeredAt)+verdictLasts && !(g.shut && owesReplies)
	}
	if isOver("", &h.gate) {
		h.gate.run = run{}
	}
	maps.DeleteFunc(h.domains, isOver)
}
