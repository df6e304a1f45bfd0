package scheduler

import (
	"cmp"
	"slices"
	"time"

	"mailproof/system/platform/failpoint"
)

const (
	// headStart is how long the first provider has to start a newly offered entry, even if the email is old enough for
	// the next provider.
	headStart = 100 * time.Millisecond
	// probeHeadStart is how long an entry that probes a tripped breaker leaves another provider unused.
	probeHeadStart = time.Second
	// urgentWait is how long an urgent entry waits for a provider before it may use the next provider.
	urgentWait = 5 * time.Second
)

// failedLoginWait is how long any entry waits for a provider at which new logins fail.
var failedLoginWait = failpoint.Value("scheduler.failed-login-wait", 5*time.Second)

// Rank is the priority of an entry. A lower rank goes first.
type Rank int

const (
	Urgent Rank = iota
	Ticket
	Transactional
	Reminder
	Marketing
)

// Facts are what is known about an email. The wake-up message may tell less than the claimed row.
type Facts struct {
	Recipient, Domain string // "": not known yet
	Rank              Rank
	Age               time.Duration // since the email was first due
	BoundTo           *string       // the provider of an unresolved attempt, if the email may use no other
	BackupRejected    bool          // the email uses a backup again only if the primary is not listed
	MayHaveArrived    bool          // an earlier attempt is unresolved
}

// Entry is one email, from [Lane.Offer] to [Entry.Gone].
type Entry struct {
	Owner any
	Facts
	lane                          *Lane
	requestedAt, offeredAt, dueAt time.Duration
	refusalStates                 []refusalState // by Upstream.index
	// owesAttempt is true if the first provider's refusal costs an attempt, and that attempt is not yet stored.
	owesAttempt bool
	attempt     *attempt // nil: the entry waits
}

// Offer adds an entry. held is how long the email's message has already been in this process.
func (l *Lane) Offer(facts Facts, held time.Duration, owner any) *Entry {
	now := l.s.now
	if l.entries == 0 {
		l.busySince = now
	}
	e := &Entry{Owner: owner, Facts: facts, lane: l, offeredAt: now - held, dueAt: now, requestedAt: now - facts.Age}
	e.refusalStates = make([]refusalState, len(l.upstreams))
	if l.wantsEmail() {
		l.probe = e
	}
	l.entries++
	l.enqueue(e)
	return e
}

func (l *Lane) enqueue(e *Entry) {
	i := len(l.waiting)
	for i > 0 && cmp.Or(cmp.Compare(e.Rank, l.waiting[i-1].Rank), cmp.Compare(e.offeredAt, l.waiting[i-1].offeredAt)) < 0 {
		i--
	}
	l.waiting = slices.Insert(l.waiting, i, e)
}

// Order lists the providers that may be used, the preferred provider first. A lane that has none of the listed
// providers uses all of its own.
func (s *Scheduler) Order(providers []string, backupAfter time.Duration) {
	s.order = providers
	s.backupAfter = backupAfter
	for _, l := range s.lanes {
		l.sortUpstreams()
	}
}

func (l *Lane) sortUpstreams() {
	order := l.s.order
	if !slices.ContainsFunc(order, func(name string) bool { return slices.Contains(l.Providers, name) }) {
		order = l.Providers
	}
	for _, u := range l.upstreams {
		u.listed = slices.Contains(order, u.Provider.Name)
	}
	order = slices.Concat(order, l.Providers)
	slices.SortFunc(l.upstreams, func(a, b *Upstream) int {
		return slices.Index(order, a.Provider.Name) - slices.Index(order, b.Provider.Name)
	})
}

// allows reports whether the operator and the email's row allow the provider.
func (u *Upstream) allows(e *Entry) bool {
	switch {
	case e.BoundTo != nil:
		return *e.BoundTo == u.Provider.Name
	case e.BackupRejected && u.index > 0:
		return u.listed && !slices.ContainsFunc(u.Lane.upstreams, func(other *Upstream) bool { return other.index == 0 && other.listed })
	}
	return u.listed
}

// firstUpstream returns the first upstream that an entry may use, or nil. Its refusal decides about the entry's
// attempts.
func (e *Entry) firstUpstream() *Upstream {
	return e.findUpstream(func(*Upstream) bool { return true })
}

// otherHealthyUpstream returns an upstream other than u whose breakers are closed for an entry, or nil.
func (e *Entry) otherHealthyUpstream(u *Upstream) *Upstream {
	return e.findUpstream(func(other *Upstream) bool { return other != u && !other.health.isTrippedFor(e) })
}

// reaches reports that an entry may use an upstream, because the entry need not wait for any preferred upstream.
func (e *Entry) reaches(u *Upstream) bool {
	return e.findUpstream(func(before *Upstream) bool { return before == u || e.whySkips(before) == "" }) == u
}

// findUpstream returns the first allowed upstream that matches, in the order of preference, or nil.
func (e *Entry) findUpstream(matches func(*Upstream) bool) *Upstream {
	for _, u := range e.lane.upstreams {
		if u.allows(e) && matches(u) {
			return u
		}
	}
	return nil
}

// Detour is why an email goes to the backup. It is for the log.
type Detour string

const (
	primaryRefused Detour = "the primary refused this email, or left it unanswered"
	primaryTripped Detour = "the primary's circuit breaker has tripped"
	domainTripped  Detour = "the primary's circuit breaker for this domain has tripped"
	primaryStalled Detour = "the primary accepted nothing for 5 s"
	loginsFail     Detour = "new logins at the primary fail"
	urgentWaited   Detour = "it is urgent, and has waited for 5 s"
	waitedTooLong  Detour = "it has waited for BACKUP_AFTER"
	backupForced   Detour = "the backup is forced"
	boundToBackup  Detour = "an earlier attempt at the backup is unresolved"
)

// whySkips returns why an entry need not wait for an upstream, or "" if it must wait. The entry still prefers that
// upstream.
func (e *Entry) whySkips(u *Upstream) Detour {
	s := u.s
	switch {
	case slices.Contains(u.probeEntries, e) && !s.reachedOrSetTimer(e.offeredAt+probeHeadStart):
		return ""
	case e.refusalStates[u.index].refused:
		return primaryRefused
	case u.health.breaker.tripped:
		return primaryTripped
	case u.health.isTrippedForDomain(e):
		return domainTripped
	case !s.reachedOrSetTimer(e.offeredAt + headStart):
		return ""
	case u.hasStalled():
		return primaryStalled
	case u.failsLogins && s.reachedOrSetTimer(e.requestedAt+failedLoginWait):
		return loginsFail
	case e.Rank == Urgent && s.reachedOrSetTimer(e.requestedAt+urgentWait):
		return urgentWaited
	case s.reachedOrSetTimer(e.requestedAt + s.backupAfter):
		return waitedTooLong
	}
	return ""
}

// detourTo returns why an entry that starts at a provider does not use the primary, or "" if it does.
func (e *Entry) detourTo(u *Upstream) Detour {
	switch first := e.firstUpstream(); {
	case u.index == 0:
		return ""
	case e.BoundTo != nil:
		return boundToBackup
	case first == u:
		return backupForced
	default:
		return e.whySkips(first)
	}
}

// isDue reports that only a breaker or a lack of capacity can keep an entry from a provider.
func (e *Entry) isDue(u *Upstream) bool {
	return !u.Lane.stopped && !u.isSlowDomainAtCap(e) && e.reaches(u) && u.s.reachedOrSetTimer(max(e.dueAt, e.refusalStates[u.index].notBefore))
}

// ready returns the entry that gets the upstream's next connection, and how many entries are ready for this upstream.
// It stops counting at enough.
func (u *Upstream) ready(enough int) (first *Entry, n int) {
	// A probe goes first in its rank. Otherwise a backlog would keep its breaker tripped.
	n = len(u.probeEntries)
	if n > 0 {
		first = u.probeEntries[0]
	}
	for _, e := range u.Lane.waiting {
		goesFirst := first == nil || e.Rank < first.Rank
		if u.health.breaker.tripped || (n >= enough && !goesFirst) {
			break
		}
		if u.health.isTrippedFor(e) || !e.isDue(u) {
			continue
		}
		if goesFirst {
			first = e
		}
		n++
	}
	return first, n
}
