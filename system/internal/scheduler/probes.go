package scheduler

import (
	"cmp"
	"slices"
	"time"
)

const (
	// maxShortPause is the longest pause before a probe that harms nobody.
	maxShortPause = 4 * time.Second
	// riskyProbeAfter is how long an entry waits for another provider before it is used for a probe that may hang.
	riskyProbeAfter = 5 * time.Second
)

// pause returns the time between two probes of a breaker whose failures have lasted so long.
func pause(last Result, lasted time.Duration) time.Duration {
	switch last {
	case LoginRejected: // repeated logins can lock an account
		return min(max(lasted, time.Second), 30*time.Second)
	case Lost: // the probe may be lost too, or hang for minutes
		return min(max(lasted/4, 2*time.Second), 30*time.Second)
	case Throttled: // the budget measures how long the throttles last
		return min(max(lasted/4, time.Second/2), 2*time.Second)
	}
	return min(max(lasted/4, time.Second/2), maxShortPause)
}

// probeAt returns when a lane's next probe is due.
func (b *breaker) probeAt(l *Lane) time.Duration {
	last := b.result
	if last == Rejected && l.Campaigns { // rejected campaigns harm the sender's reputation
		last = LoginRejected
	}
	return b.probedAt + min(pause(last, b.probedAt-b.since), cmp.Or(l.MaxPause, Never))
}

func (h *health) needsLoginProbe() bool {
	return h.breaker.result.concernsEverybody() && h.links[0].Lane.LoginProbes
}

// planProbes chooses a probe for each tripped breaker whose pause is over.
func (h *health) planProbes() {
	if h.needsLoginProbe() {
		h.planLoginProbe()
	}
	probeIsStarting := slices.ContainsFunc(h.links, func(k *Link) bool { return k.load.startsProbe })
	if (!h.breaker.tripped && len(h.domains) == 0) || probeIsStarting || (h.needsLoginProbe() && h.breaker.tripped) {
		return
	}
	for _, t := range h.chooseProbes() {
		t.link.probeEntries = append(t.link.probeEntries, t.entry)
	}
}

// planLoginProbe logs in, also before the breaker is tripped, so that a quiet shop finds an outage with its first email. A backup
// is probed only while an entry waits for it, or while the lane is cut off.
func (h *health) planLoginProbe() {
	for _, k := range h.links {
		if h.breaker.tripped {
			k.closeIdle(0) // a session from before the trouble would prove nothing
		}
		isNeeded := k.needsProbes() || slices.ContainsFunc(k.Lane.waiting, func(e *Entry) bool { return e.reaches(k) })
		for isNeeded && !k.Lane.stopped && !k.isFull() && h.s.reachedOrSetTimer(h.breaker.probeAt(k.Lane)) {
			h.breaker.probedAt = h.s.now
			k.beginDial(true)
		}
	}
}

// postponeLoginProbe begins a new pause. A full link has no timer for its probe, and one that began at once would take the
// connection that the link closes for another.
func (k *Link) postponeLoginProbe() {
	if b := &k.health.breaker; k.health.needsLoginProbe() {
		b.probedAt = max(b.probedAt, k.s.now)
		k.s.setTimer(b.probeAt(k.Lane))
	}
}

// emailProbe is an entry that may probe a breaker.
type emailProbe struct {
	breaker *breaker
	link    *Link
	entry   *Entry
}

func (h *health) chooseProbes() (chosen []emailProbe) {
	for _, k := range h.links {
		hasConnection := len(k.idle)+len(k.dials) > 0 || !k.isFull()
		for _, e := range k.Lane.waiting {
			if k.freeCapacity() <= 0 || !hasConnection || !h.isTrippedFor(e) || !e.isDue(k) {
				continue
			}
			breakers := h.trippedBreakers(e)
			if slices.ContainsFunc(breakers, func(b *breaker) bool { return !k.mayProbe(e, b) }) {
				continue
			}
			i := slices.IndexFunc(chosen, func(t emailProbe) bool { return t.breaker == breakers[0] })
			if i < 0 {
				chosen = append(chosen, emailProbe{breakers[0], k, e})
			} else if h.compareProbes(e, chosen[i].entry) < 0 {
				chosen[i] = emailProbe{breakers[0], k, e}
			}
		}
	}
	return chosen
}

// mayProbe spares an entry a probe that may hang or be lost, as far as another provider has capacity for it.
func (k *Link) mayProbe(e *Entry, b *breaker) bool {
	other := e.otherHealthyLink(k)
	mayHang := b.result == Lost || b.result == Silent
	switch {
	case e.isSparedProbes(k), !k.s.reachedOrSetTimer(b.probeAt(k.Lane)):
		return false
	case !mayHang || other == nil || k.s.reachedOrSetTimer(e.offeredAt+riskyProbeAfter):
		return true
	case other.open > 0 && k.s.reachedOrSetTimer(e.offeredAt+inTheWayFor):
		return true
	}
	hangsStill := slices.ContainsFunc(k.health.links, func(k *Link) bool { return k.load.stuck > 0 })
	return !hangsStill && k.health.recipients[e.Recipient].failedAt == 0 && k.s.reachedOrSetTimer(b.probedAt+pause(Lost, b.probedAt-b.since))
}

// releaseNextProbe ends the wait that [Entry.Claimed] has begun at a breaker for which this probe brought no verdict.
// One that found the provider down has risked no email, so it starts no pause: the provider's breaker sets the pace.
func (a *attempt) releaseNextProbe() {
	foundOutage := a.reply != nil && a.reply.Result.concernsEverybody() && !a.reply.Result.isLimit()
	for _, b := range a.link.health.trippedBreakers(a.entry) {
		if !a.isProbe || b.probedAt != a.claimedAt+maxSilence {
			continue
		}
		b.probedAt = a.link.s.now
		if foundOutage {
			b.probedAt = b.failedAt
		}
	}
}

// isSparedProbes reports that a probe could give the customer yet another copy, and that another provider may take the email.
func (e *Entry) isSparedProbes(k *Link) bool {
	if !e.MayHaveArrived {
		return false
	}
	other := e.otherHealthyLink(k)
	return other != nil && !e.standings[other.index].refused
}

// compareProbes rotates the probes over domains and recipients. Of equal entries, the newest goes first: it is the
// least likely to belong to the run of emails that has tripped the breaker.
func (h *health) compareProbes(a, b *Entry) int {
	domainFailedAt := func(e *Entry) time.Duration { return cmp.Or(h.domains[e.Domain], &breaker{}).failedAt }
	return cmp.Or(
		cmp.Compare(domainFailedAt(a), domainFailedAt(b)),
		cmp.Compare(h.recipients[a.Recipient].failedAt, h.recipients[b.Recipient].failedAt),
		cmp.Compare(a.Rank, b.Rank),
		cmp.Compare(b.requestedAt, a.requestedAt),
	)
}
