package scheduler

import (
	"cmp"
	"slices"
	"time"

	"mailproof/system/provider"
)

const (
	// maxShortPause is the longest pause before a probe that puts no email or account at risk.
	maxShortPause = 4 * time.Second
	// riskyProbeAfter is how long an entry waits for another provider before it is used for a probe that may hang.
	riskyProbeAfter = 5 * time.Second
)

// pause returns the time between two probes of a breaker, from the last result and from how long the failures have
// lasted.
func pause(last provider.Result, lasted time.Duration) time.Duration {
	switch last {
	case provider.LoginRejected: // repeated logins can lock an account
		return min(max(lasted, time.Second), 30*time.Second)
	case provider.Lost: // the probe may be lost too, or hang for minutes
		return min(max(lasted/4, 2*time.Second), 30*time.Second)
	case provider.Throttled: // the budget measures how long the throttles last
		return min(max(lasted/4, time.Second/2), 2*time.Second)
	}
	return min(max(lasted/4, time.Second/2), maxShortPause)
}

// probeAt returns when a lane's next probe is due.
func (b *breaker) probeAt(l *Lane) time.Duration {
	last := b.result
	if last == provider.Rejected && l.Campaigns { // rejected campaigns harm the sender's reputation
		last = provider.LoginRejected
	}
	return b.probedAt + min(pause(last, b.probedAt-b.since), cmp.Or(l.MaxPause, Never))
}

func (h *health) needsLoginProbe() bool {
	return h.breaker.result.ConcernsEverybody() && h.upstreams[0].Lane.LoginProbes
}

// planProbes chooses a probe for each tripped breaker whose pause is over.
func (h *health) planProbes() {
	if h.needsLoginProbe() {
		h.planLoginProbe()
	}
	probeIsStarting := slices.ContainsFunc(h.upstreams, func(u *Upstream) bool { return u.load.startsProbe })
	if (!h.breaker.tripped && len(h.domains) == 0) || probeIsStarting || (h.needsLoginProbe() && h.breaker.tripped) {
		return
	}
	if h.probedLast && slices.ContainsFunc(h.upstreams, (*Upstream).lacksOnlyPermit) {
		return // under a low rate limit, the probes of a failing domain could otherwise take every permit
	}
	for _, t := range h.chooseProbes() {
		t.upstream.probeEntries = append(t.upstream.probeEntries, t.entry)
	}
}

// lacksOnlyPermit reports that an entry is ready, and that the upstream has a connection and capacity for it.
func (u *Upstream) lacksOnlyPermit() bool {
	first, _ := u.ready(1)
	return first != nil && len(u.idle) > 0 && u.freeCapacity() > 0
}

// planLoginProbe logs in, even before the breaker has tripped, so that a shop with little traffic finds an outage with
// its first email. A backup is probed only while an entry waits for the backup, or while the lane is cut off.
func (h *health) planLoginProbe() {
	for _, u := range h.upstreams {
		if h.breaker.tripped {
			u.closeIdle(0) // a session from before the trouble would prove nothing
		}
		isNeeded := u.needsProbes() || slices.ContainsFunc(u.Lane.waiting, func(e *Entry) bool { return e.reaches(u) })
		for isNeeded && !u.Lane.stopped && !u.isFull() && h.s.reachedOrSetTimer(h.breaker.probeAt(u.Lane)) {
			h.breaker.probedAt = h.s.now
			u.beginDial(forProbe)
		}
	}
}

// postponeLoginProbe begins a new pause. A full upstream has no timer for its probe. Without the pause, the probe would
// start at once, and take the connection that the upstream is closing for another lane.
func (u *Upstream) postponeLoginProbe() {
	if b := &u.health.breaker; u.health.needsLoginProbe() {
		b.probedAt = max(b.probedAt, u.s.now)
		u.s.setTimer(b.probeAt(u.Lane))
	}
}

// endPauseAtLimit closes a breaker whose login probe is refused or late while others hold connections. A paused lane has
// no ready entry, so nobody would close a connection for it, and a campaign could keep the tickets paused. A rejected
// login stays paused unless another lane has logged in since.
func (c *Connection) endPauseAtLimit() {
	u := c.Upstream
	b := &u.health.breaker
	othersAreConnected := u.Provider.open()+u.Provider.peers.Open > 0
	hasLoggedIn := slices.ContainsFunc(u.Provider.upstreams, func(other *Upstream) bool { return other.connectedAt > b.failedAt })
	probesTrippedBreaker := c.purpose == forProbe && b.tripped && u.health.needsLoginProbe()
	loginMayWork := b.result != provider.LoginRejected || hasLoggedIn
	if probesTrippedBreaker && othersAreConnected && loginMayWork {
		b.forgetFailures()
	}
}

// emailProbe is an entry that may probe a breaker.
type emailProbe struct {
	breaker  *breaker
	upstream *Upstream
	entry    *Entry
}

func (h *health) chooseProbes() (chosen []emailProbe) {
	for _, u := range h.upstreams {
		hasConnection := len(u.idle)+len(u.dials) > 0 || !u.isFull()
		for _, e := range u.Lane.waiting {
			if u.freeCapacity() <= 0 || !hasConnection || !h.isTrippedFor(e) || !e.isDue(u) {
				continue
			}
			breakers := h.trippedBreakers(e)
			if slices.ContainsFunc(breakers, func(b *breaker) bool { return !u.mayProbe(e, b) }) {
				continue
			}
			i := slices.IndexFunc(chosen, func(t emailProbe) bool { return t.breaker == breakers[0] })
			if i < 0 {
				chosen = append(chosen, emailProbe{breakers[0], u, e})
			} else if h.compareProbes(e, chosen[i].entry) < 0 {
				chosen[i] = emailProbe{breakers[0], u, e}
			}
		}
	}
	return chosen
}

// mayProbe reports whether an entry may probe a breaker now. An entry is spared a probe that may hang or be lost, as
// long as another provider has capacity for the entry.
func (u *Upstream) mayProbe(e *Entry, b *breaker) bool {
	other := e.otherHealthyUpstream(u)
	mayHang := b.result == provider.Lost || b.result == provider.Silent
	switch {
	case e.isSparedProbes(u), !u.s.reachedOrSetTimer(b.probeAt(u.Lane)):
		return false
	case !mayHang || other == nil || u.s.reachedOrSetTimer(e.offeredAt+riskyProbeAfter):
		return true
	case other.open > 0 && u.s.reachedOrSetTimer(e.offeredAt+maxBlockingTime):
		return true
	}
	hangsStill := slices.ContainsFunc(u.health.upstreams, func(u *Upstream) bool { return u.load.stuck > 0 })
	return !hangsStill && u.health.recipients[e.Recipient].failedAt == 0 && u.s.reachedOrSetTimer(b.probedAt+pause(provider.Lost, b.probedAt-b.since))
}

// releaseNextProbe ends the wait that [Entry.Claimed] has begun at a breaker, if this probe has neither closed that
// breaker nor failed at it. A probe that found the provider down has risked no email, so it starts no pause: the
// provider's breaker sets the pace.
func (a *attempt) releaseNextProbe() {
	foundOutage := a.reply != nil && a.reply.Result.ConcernsEverybody() && !a.reply.Result.IsLimit()
	for _, b := range a.upstream.health.trippedBreakers(a.entry) {
		if !a.isProbe || b.probedAt != a.claimedAt+maxSilence {
			continue
		}
		b.probedAt = a.upstream.s.now
		if foundOutage {
			b.probedAt = b.failedAt
		}
	}
}

// closeOlderConnections lets the next probe use a new connection, if this probe has failed and the provider has accepted
// nothing since the failures began. A server may refuse only the sessions that were open at that time, and the probes
// would otherwise try them one by one.
func (a *attempt) closeOlderConnections() {
	u := a.upstream
	tripped := u.health.trippedBreakers(a.entry)
	hasSessions := u.Lane.LoginProbes
	if !a.isProbe || !hasSessions || len(tripped) == 0 || u.health.breaker.succeededAt > tripped[0].since {
		return
	}
	isOlder := func(c *Connection) bool { return c.dialledAt < tripped[0].since }
	for _, c := range slices.Clone(u.idle) {
		if isOlder(c) {
			c.close()
		}
	}
	if isOlder(a.connection) {
		a.connection.session.end()
	}
}

// isSparedProbes reports that a probe could give the customer yet another copy, and that another provider may take the email.
func (e *Entry) isSparedProbes(u *Upstream) bool {
	if !e.MayHaveArrived {
		return false
	}
	other := e.otherHealthyUpstream(u)
	return other != nil && !e.refusalStates[other.index].refused
}

// compareProbes rotates the probes over domains and recipients. Among equal entries, the newest goes first, because it
// is the least likely to belong to the emails that have tripped the breaker.
func (h *health) compareProbes(a, b *Entry) int {
	domainFailedAt := func(e *Entry) time.Duration { return cmp.Or(h.domains[e.Domain], &breaker{}).failedAt }
	return cmp.Or(
		cmp.Compare(domainFailedAt(a), domainFailedAt(b)),
		cmp.Compare(h.recipients[a.Recipient].failedAt, h.recipients[b.Recipient].failedAt),
		cmp.Compare(a.Rank, b.Rank),
		cmp.Compare(b.requestedAt, a.requestedAt),
	)
}
