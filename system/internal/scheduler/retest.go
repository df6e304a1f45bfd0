package scheduler

import (
	"cmp"
	"slices"
	"time"
)

// maxShortPause is the longest pause before a test that harms nobody.
const maxShortPause = 4 * time.Second

// pause returns the time between two tests of a gate whose failures have lasted so long.
func pause(last Result, lasted time.Duration) time.Duration {
	switch last {
	case LoginRejected: // repeated logins can lock an account
		return min(max(lasted, time.Second), 30*time.Second)
	case Lost: // the test may be lost too, or hang for minutes
		return min(max(lasted/4, 2*time.Second), 30*time.Second)
	case Throttled: // the budget measures how long the throttles last
		return min(max(lasted/4, time.Second/2), 2*time.Second)
	}
	return min(max(lasted/4, time.Second/2), maxShortPause)
}

// testAt returns when a lane's next test is due.
func (g *gate) testAt(l *Lane) time.Duration {
	last := g.result
	if last == Rejected && l.Campaigns { // rejected campaigns harm the sender's reputation
		last = LoginRejected
	}
	return g.testedAt + min(pause(last, g.testedAt-g.since), cmp.Or(l.MaxPause, Never))
}

func (h *health) needsProbe() bool {
	return h.gate.result.concernsEverybody() && h.links[0].Lane.Probes
}

// planTests chooses a test for each shut gate whose pause is over.
func (h *health) planTests() {
	if h.needsProbe() {
		h.planProbe()
	}
	testIsStarting := slices.ContainsFunc(h.links, func(k *Link) bool { return k.load.startsTest })
	if (!h.gate.shut && len(h.domains) == 0) || testIsStarting || (h.needsProbe() && h.gate.shut) {
		return
	}
	for _, t := range h.chooseTesters() {
		t.link.testers = append(t.link.testers, t.entry)
	}
}

// planProbe logs in, also before the gate is shut, so that a quiet shop finds an outage with its first email. A backup
// is probed only while an entry waits for it.
func (h *health) planProbe() {
	for _, k := range h.links {
		if h.gate.shut {
			k.closeIdle(0) // a session from before the trouble would prove nothing
		}
		isNeeded := k == k.Lane.links[0] || slices.ContainsFunc(k.Lane.waiting, func(e *Entry) bool { return e.reaches(k) })
		for isNeeded && !k.Lane.stopped && !k.isFull() && h.s.passed(h.gate.testAt(k.Lane)) {
			h.gate.testedAt = h.s.now
			k.beginDial(true)
		}
	}
}

// tester is an entry that may test a gate.
type tester struct {
	gate  *gate
	link  *Link
	entry *Entry
}

func (h *health) chooseTesters() (chosen []tester) {
	for _, k := range h.links {
		hasConnection := len(k.idle)+len(k.dials) > 0 || !k.isFull()
		for _, e := range k.Lane.waiting {
			if k.room() <= 0 || !hasConnection || !h.isShutFor(e) || !e.isDue(k) {
				continue
			}
			gates := h.shutGates(e)
			if slices.ContainsFunc(gates, func(g *gate) bool { return !k.mayTest(e, g) }) {
				continue
			}
			i := slices.IndexFunc(chosen, func(t tester) bool { return t.gate == gates[0] })
			if i < 0 {
				chosen = append(chosen, tester{gates[0], k, e})
			} else if h.compareTesters(e, chosen[i].entry) < 0 {
				chosen[i] = tester{gates[0], k, e}
			}
		}
	}
	return chosen
}

// mayTest spares an entry a test that may hang or be lost, as far as another provider has room for it.
func (k *Link) mayTest(e *Entry, g *gate) bool {
	other := e.otherOpenLink(k)
	mayHang := g.result == Lost || g.result == Silent
	switch {
	case !k.s.passed(g.testAt(k.Lane)):
		return false
	case !mayHang || other == nil || k.s.passed(e.offeredAt+longWait):
		return true
	case other.open > 0 && k.s.passed(e.offeredAt+inTheWayFor):
		return true
	}
	hangsStill := slices.ContainsFunc(k.health.links, func(k *Link) bool { return k.load.stuck > 0 })
	return !hangsStill && k.health.recipients[e.Recipient].failedAt == 0 && k.s.passed(g.testedAt+pause(Lost, g.testedAt-g.since))
}

// compareTesters rotates the tests over domains and recipients. Of equal entries, the newest goes first: it is the
// least likely to belong to the run of emails that has shut the gate.
func (h *health) compareTesters(a, b *Entry) int {
	domainFailedAt := func(e *Entry) time.Duration { return cmp.Or(h.domains[e.Domain], &gate{}).failedAt }
	return cmp.Or(
		cmp.Compare(domainFailedAt(a), domainFailedAt(b)),
		cmp.Compare(h.recipients[a.Recipient].failedAt, h.recipients[b.Recipient].failedAt),
		cmp.Compare(a.Rank, b.Rank),
		cmp.Compare(b.requestedAt, a.requestedAt),
	)
}
