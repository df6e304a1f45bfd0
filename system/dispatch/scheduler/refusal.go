package scheduler

import (
	"cmp"
	"slices"
	"time"

	"mailproof/system/provider"
)

const (
	// firstRepeat is the wait after a refusal that was not the email's fault. It doubles with each further refusal.
	firstRepeat = 50 * time.Millisecond
	// throttlesToRefuse is how often a backup may throttle an entry before the throttling counts as a refusal.
	throttlesToRefuse = 7
	// maxDoublings keeps the doubling of firstRepeat from overflowing.
	maxDoublings = 20
	// restartTime is how long a mail server may need to restart. A shorter pause raises no alert.
	restartTime = 5 * time.Second
)

// Reply is how the dialogue with a provider has ended.
type Reply struct {
	Result         provider.Result
	Cause          error
	ServerTime     time.Duration
	Refused        bool          // the provider certainly does not have the email, which may be retried
	Costs          bool          // without another provider, the refusal would cost an attempt
	MayPassSome    bool          // a rejection that need not hit every email, such as an exceeded quota
	BackupRejected bool          // the backup will never accept this email
	RetryAfter     time.Duration // as the provider asked
}

// Record says how to store a refusal, and whether it calls for an alert.
type Record struct {
	Blamed bool          // the email is taken for the cause of a reply about the rate or the account
	Costs  bool          // the refusal costs an attempt, and the row waits for its retry delay
	Wait   time.Duration // without Costs: the time until the row is due
	Stays  bool          // the entry stays in the lane: call [Entry.Recorded], not [Entry.Gone]

	Refusals, Strikes int  // of the recipient: see [history]. After a success, the counts before it
	Recipients        int  // how many recipients have failed in a row at this provider
	HasPausedLong     bool // the lane has paused for longer than a server needs to restart
}

// refusalState records how one provider has refused an entry, and when the entry may try that provider again.
type refusalState struct {
	refusals             int
	refusedAt, notBefore time.Duration
	refused              bool     // the entry may try another provider; a single throttle is not enough for that
	aborted              bool     // this process aborted the attempt before the provider replied
	deferral             *failure // counts against the provider if another provider accepts the email
}

// Replied reports the result of an [Assignment] that has an upstream, and returns how to store a refusal.
func (e *Entry) Replied(reply Reply) (record Record) {
	a := e.attempt
	u := a.upstream
	if a.connection != nil {
		a.judgeFollowers(reply)
	}
	a.reply = &reply
	if e.lane.withdrawn {
		e.lane.probedAt = u.s.now
	}
	past := u.health.recipients[e.Recipient]
	if a.connection != nil && !reply.Result.ConcernsEverybody() && reply.Result.ConcernsProvider() {
		a.connection.confirm()
	}
	if reply.Result == provider.Accepted || reply.Result == provider.Permanent || reply.Result == provider.Deferred {
		u.reach = reach{}
	}
	switch {
	case !reply.Result.ConcernsProvider(), a.connection == nil, a.overdue && reply.Result == provider.Lost: // the last two cases were counted already
	case reply.Result == provider.Accepted, reply.Result == provider.Permanent:
		u.weighSuccess(a)
	default:
		record.Blamed = u.weighFailure(a)
		a.closeOlderConnections()
		past = u.health.recipients[e.Recipient]
	}
	if reply.Refused {
		e.noteRefusal(a, past.strikes)
		e.decideRefusal(&record)
	}
	if a.connection != nil {
		a.passConnection()
	}
	record.Refusals = past.refusals
	record.Strikes = past.strikes
	record.Recipients = u.health.breaker.independentFailures
	record.HasPausedLong = e.lane.isPaused() && u.s.now >= u.health.breaker.since+restartTime
	return record
}

// weighSuccess closes the breakers. An accepted email also counts as a failure of each other provider that has deferred
// it.
func (u *Upstream) weighSuccess(a *attempt) {
	u.health.succeed(a)
	if a.reply.Result == provider.Accepted {
		u.Lane.sentAt = max(u.Lane.sentAt, a.began)
	}
	for _, other := range u.Lane.upstreams {
		if f := a.entry.refusalStates[other.index].deferral; f != nil && other != u && a.reply.Result == provider.Accepted {
			other.health.fail(a.entry, *f)
		}
	}
}

func (u *Upstream) weighFailure(a *attempt) (blamed bool) {
	e := a.entry
	first := cmp.Or(e.firstUpstream(), u)
	firstRefuses := e.refusalStates[first.index].refusals > 0 || first.health.isTrippedForDomain(e)
	bothRefuse := first != u && !first.health.hasFailed() && firstRefuses
	isIndependent := u.health.remember(e, a.reply.Result.IsAboutAccount())
	f := failure{result: a.reply.Result, cause: a.reply.Cause, began: a.began, isIndependent: isIndependent && !bothRefuse}
	past := u.health.recipients[e.Recipient]
	if f.result == provider.LoginRejected && past.struck { // the rejection does not concern every email after all
		f.result = provider.Rejected
	}
	switch {
	case past.isToBlame(a.reply):
		a.reply.Costs = true
		return true
	case f.result == provider.Deferred:
		u.weighDeferral(e, f)
	case f.result == provider.Crowded && u.Provider.open()+u.Provider.peers.Open > 1: // a limit of connections, stated late
		u.limit.impose(u.s.now, u.open-1, maybeCrowded)
		a.connection.session.end()
	default:
		u.health.fail(e, f)
	}
	return false
}

func (u *Upstream) weighDeferral(e *Entry, f failure) {
	for _, b := range u.health.breakersOf(e) {
		// The provider does handle emails. But a session that is logged in already proves nothing about logins.
		if b.result != provider.Deferred && (b.result != provider.LoginRejected || e.attempt.isProbe) {
			b.forgetFailures()
		}
	}
	if first := e.firstUpstream(); first != nil && first != u && first.health.hasFailed() {
		u.health.fail(e, f)
	} else if st := &e.refusalStates[u.index]; st.deferral == nil {
		f.countsLate = true
		st.deferral = &f
	}
}

// noteRefusal updates an entry's [refusalState] at the provider that has refused the entry.
func (e *Entry) noteRefusal(a *attempt, strikes int) {
	u := a.upstream
	isFirst := u == e.firstUpstream()
	if isFirst {
		e.owesAttempt = a.reply.Costs
	}
	if a.reply.BackupRejected {
		e.BackupRejected = true
	}
	st := &e.refusalStates[u.index]
	if a.connection != nil {
		st.refusals++
	}
	isSingledOut := strikes >= strikesToLeave
	backupKeepsThrottling := !isFirst && st.refusals >= throttlesToRefuse
	st.refused = !a.foundProviderBusy() || isSingledOut || backupKeepsThrottling
	st.aborted = a.aborted
	st.refusedAt = u.s.now
	st.notBefore = u.s.now + max(a.backoff(st.refusals), a.reply.RetryAfter)
	if st.refused {
		e.returnToAborted(u)
	}
}

// isFree reports a refusal that costs no attempt, and that this process has not caused.
func (a *attempt) isFree() bool { return !a.reply.Costs && !a.aborted }

// foundProviderBusy reports a refusal that only asks to try again later, such as a throttle.
func (a *attempt) foundProviderBusy() bool {
	return a.isFree() && (a.reply.Result.IsLimit() || !a.reply.Result.ConcernsProvider())
}

// backoff is the wait before an entry tries the same provider again. The wait is short if the email was not the cause.
func (a *attempt) backoff(refusals int) time.Duration {
	retryDelay := a.entry.lane.RetryDelay
	foundOutage := a.isFree() && a.reply.Result.ConcernsEverybody()
	if !a.foundProviderBusy() && !foundOutage {
		return retryDelay
	}
	wait := firstRepeat / 2 // after a failed dial, which does not add to refusals
	for range min(refusals, maxDoublings) {
		wait *= 2
	}
	return min(wait, retryDelay)
}

// returnToAborted lets an entry return at once to the providers at which its attempt was aborted, because the provider
// that should have taken over has now refused the entry.
func (e *Entry) returnToAborted(refusing *Upstream) {
	for i := range e.refusalStates {
		if i != refusing.index && e.refusalStates[i].aborted {
			e.refusalStates[i].notBefore = refusing.s.now
		}
	}
}

// decideRefusal notes what a refusal costs, and where the email waits.
func (e *Entry) decideRefusal(record *Record) {
	first := e.firstUpstream()
	if e.owesAttempt && e.findUpstream(func(u *Upstream) bool { return u != first && e.mayPassSoon(u) }) == nil {
		record.Costs = true
		return
	}
	record.Wait = Never
	for _, u := range e.lane.upstreams {
		if u.allows(e) || first == nil {
			record.Wait = min(record.Wait, max(e.refusalStates[u.index].notBefore-u.s.now, 0))
		}
	}
	record.Stays = record.Wait < e.lane.RetryDelay
}

// mayPassSoon reports that a provider may soon accept the entry. Only a recent failure makes it false: an email must
// not lose an attempt because a backup was down a while ago.
func (e *Entry) mayPassSoon(u *Upstream) bool {
	return !e.wasJustRefused(u) && !slices.ContainsFunc(u.health.trippedBreakers(e), func(b *breaker) bool {
		return u.s.now < b.failedAt+pause(b.result, b.failedAt-b.since) && b.result != provider.Lost
	})
}

func (e *Entry) wasJustRefused(u *Upstream) bool {
	st := e.refusalStates[u.index]
	return st.refused && u.s.now < st.refusedAt+maxShortPause
}

// refuseOne records a failed dial as a refusal of one entry: the entry whose row has gone longest without a failure.
func (h *health) refuseOne(cause error) {
	var chosen *Entry
	var at *Upstream
	for _, u := range h.upstreams {
		for _, e := range u.Lane.waiting {
			isBetter := chosen == nil || h.recipients[e.Recipient].failedAt < h.recipients[chosen.Recipient].failedAt
			if isBetter && e.isDue(u) {
				chosen, at = e, u
			}
		}
	}
	if chosen != nil {
		h.remember(chosen, false)
		chosen.begin(Assignment{Upstream: at, DialError: cause})
	}
}
