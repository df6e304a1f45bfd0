package scheduler

import "time"

const (
	// An upstream's capacity grows only if the server took at least minServerTime, and minServerShare of the whole
	// attempt. Otherwise the CPU or the database is the bottleneck, and further connections would leave more unknown
	// outcomes after a kill.
	minServerTime, minServerShare = 10 * time.Millisecond, 2.0 / 3
	// An accepted email then adds capacity for one attempt for each growEvery that the server took, and maxGrowth at most.
	growEvery, maxGrowth = 60 * time.Millisecond, 3
	// campaignGrowth is added in any case. A campaign starts small, because all its requests in progress are refused
	// when it meets a rate limit.
	campaignGrowth = 0.25
	// A ticket that has waited for backlogAfter adds backlogGrowth however fast the server is, up to backlogSize: more
	// attempts at a time share more statements and acks.
	backlogAfter  = 500 * time.Millisecond
	backlogGrowth = 0.5
	backlogSize   = 32
)

// grow adds capacity after an accepted email, if that email had to wait and the upstream has been full.
func (u *Upstream) grow(a *attempt) {
	took := a.reply.ServerTime
	growth := 0.0
	if u.Lane.Campaigns {
		growth = campaignGrowth
	}
	isServerBound := took >= minServerTime && float64(took) >= minServerShare*float64(u.s.now-a.began)
	if isServerBound && u.fullAt >= a.began && a.began-a.entry.requestedAt >= took/2 {
		growth = max(growth, min(float64(took)/float64(growEvery), maxGrowth))
	}
	if u.hasTicketBacklog(a) {
		growth = max(growth, min(backlogGrowth, backlogSize-u.size))
	}
	u.size = min(u.size+growth, float64(u.Lane.MaxSize))
	u.isGrowing = growth > 0 && u.size < float64(u.Lane.MaxSize)
}

// hasTicketBacklog reports that an attempt's ticket has waited long, and that the next emails wait for capacity, not
// for permits.
func (u *Upstream) hasTicketBacklog(a *attempt) bool {
	isOldTicket := a.entry.Rank == Ticket && a.began-a.entry.requestedAt >= backlogAfter
	lacksCapacity := u.next != nil && u.fullAt >= a.began
	lacksPermits := a.permitWait > (u.s.now-a.began)/2
	return isOldTicket && lacksCapacity && !lacksPermits
}

// shrink lowers the capacity to what was needed since the last tidy. An upstream without connections forgets its limit.
func (u *Upstream) shrink() {
	if needed := max(u.peak, u.Lane.MinSize); needed < int(u.size) || u.peak == 0 {
		u.size = float64(needed)
		u.closeIdle(needed + u.load.stuck)
	}
	u.peak = u.load.active
	if u.open+len(u.dials)+u.Lane.entries == 0 {
		u.pool = pool{}
		if !u.reach.unreachable {
			u.reach = reach{}
		}
	}
}
