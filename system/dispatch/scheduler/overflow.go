package scheduler

import (
	"cmp"
	"slices"
	"time"
)

const (
	// maxBlockingTime is how long an entry may block the queue while it waits for another provider or for its own
	// delay.
	maxBlockingTime = time.Second
	// failingDomainKeptFor is the same limit for the entries of a failing domain, counted from the domain's first
	// failure.
	failingDomainKeptFor = 5 * time.Second
	// keptFor is for how many retry delays a blocking entry may stay in the lane. After a longer stay, the sweeper
	// would take the entry's message for lost.
	keptFor = 6
	// maxPostponing limits the claims that are made only to postpone, because a kill leaves their outcome unknown.
	maxPostponing = 8
)

// Reason is why an entry waits. It becomes the last error of its row, where trace and the support page find it.
type Reason string

const (
	NoCapacity      Reason = "the provider has no room for it now"
	ProviderPaused  Reason = "the provider is paused"
	DomainFailing   Reason = "other messages to this country or domain keep failing"
	DomainSlow      Reason = "the mail server is slow for other emails to this domain"
	OtherProvider   Reason = "one provider has refused it, and the other has no room for it now"
	BoundToProvider Reason = "an earlier attempt is unresolved, and it waits for that provider"
	BackupRejected  Reason = "the backup has rejected it, so it waits for the primary"
)

// postponeOverflow ends head-of-line blocking. It frees a lane's window if each waiting entry has a reason of its own
// not to use the provider that the emails behind it would use. In an outage, no entry is postponed before MaxWait, and
// the backlog stays in its queue.
func (l *Lane) postponeOverflow() {
	l.postpone(l.upstreams[0], l.waiting, func(e *Entry) bool {
		return l.s.now >= e.offeredAt+l.MaxWait || (l.s.reachedOrSetTimer(e.dueAt+keptFor*l.RetryDelay) && e.blocksQueue(l.upstreams[0]))
	})
	if l.upstreams[0].reach.unreachable && !l.isCutOff() {
		l.postpone(l.upstreams[0], l.waiting, (*Entry).isStranded)
	}
	for _, u := range l.upstreams {
		b := &u.health.breaker
		isDown := b.tripped && b.result.ConcernsEverybody()
		// A campaign is too large to go round the retry queues.
		waitsWhole := l.Campaigns && b.independentFailures >= failuresToTrip
		if l.entries-l.postponing <= l.Window || len(l.waiting) <= l.Keep || !u.listed || isDown || waitsWhole {
			continue
		}
		if !slices.ContainsFunc(l.waiting, func(e *Entry) bool { return !e.blocksQueue(u) }) {
			l.postponeMost(u)
		}
		if !b.tripped {
			return
		}
	}
}

// isStranded reports that an entry has been in its lane for a retry delay, and that each provider which the lane reaches
// has refused it. Such a lane does not withdraw, but another process may reach the first provider. A young email
// stays, because the first provider may only be slow.
func (e *Entry) isStranded() bool {
	mayTakeIt := func(u *Upstream) bool { return !u.reach.unreachable && !e.refusalStates[u.index].refused }
	leavesAt := max(e.offeredAt+e.lane.RetryDelay, e.requestedAt+keptFor*e.lane.RetryDelay)
	return e.findUpstream(mayTakeIt) == nil && e.lane.s.reachedOrSetTimer(leavesAt)
}

func (e *Entry) blocksQueue(u *Upstream) bool {
	if u.health.isTrippedForDomain(e) {
		return u.s.reachedOrSetTimer(u.health.domains[e.Domain].since + failingDomainKeptFor)
	}
	st := e.refusalStates[u.index]
	return !u.allows(e) || st.notBefore > max(u.s.now, st.refusedAt+maxBlockingTime) || u.holdsForSlowDomain(e)
}

// postponeMost postpones all waiting entries except the first Keep, and except the newest, which serves as the next
// probe.
func (l *Lane) postponeMost(u *Upstream) {
	newest := slices.MaxFunc(l.waiting, func(a, b *Entry) int { return cmp.Compare(a.requestedAt, b.requestedAt) })
	l.postpone(u, l.waiting[l.Keep:], func(e *Entry) bool {
		isKept := e == newest && l.Keep > 0
		return !isKept && (e.otherHealthyUpstream(u) == nil || l.s.reachedOrSetTimer(e.dueAt+maxBlockingTime))
	})
}

// postpone postpones the entries for which mustGo is true. It goes backwards, because entries may be a part of
// l.waiting.
func (l *Lane) postpone(u *Upstream, entries []*Entry, mustGo func(*Entry) bool) {
	for _, e := range slices.Backward(entries) {
		isProbe := func(at *Upstream) bool { return slices.Contains(at.probeEntries, e) }
		if l.postponing < maxPostponing && !l.stopped && mustGo(e) && !slices.ContainsFunc(l.upstreams, isProbe) {
			l.postponing++
			e.begin(Assignment{Reason: u.reason(e)})
		}
	}
}

func (u *Upstream) reason(e *Entry) Reason {
	switch {
	case !u.allows(e) && e.BoundTo != nil:
		return BoundToProvider
	case !u.allows(e) && e.BackupRejected:
		return BackupRejected
	case u.health.breaker.tripped:
		return ProviderPaused
	case u.health.isTrippedForDomain(e):
		return DomainFailing
	case u.isSlowDomainAtCap(e):
		return DomainSlow
	case e.refusalStates[u.index].refused:
		return OtherProvider
	}
	return NoCapacity
}
