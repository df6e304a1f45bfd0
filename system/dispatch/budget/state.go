package budget

import (
	"maps"
	"slices"
	"time"

	"mailproof/system/dispatch/sms"
	"mailproof/system/platform/failpoint"
	"mailproof/system/provider"
)

// instant is a time of the database's clock, since 1970.
type instant = time.Duration

const (
	// slack is how late a permit may be taken without delaying the next permits. At a high rate, one SQL statement
	// takes several permits.
	slack = 30 * time.Millisecond
	// The rate divides time into slots of one request each. At a high rate, requests let slots accumulate for
	// batchEvery, and one write then takes all these slots. Together with slack, batchEvery fits into the headroom of a
	// limit per second.
	batchEvery = 50 * time.Millisecond
	// headStart lets the process with the longest waiting request take the next permit.
	headStart = 15 * time.Millisecond
	// A ticket waits for at most maxTicketGap after the previous request, as long as tickets are no more than
	// ticketsAhead requests ahead of the rate. Marketing then waits longer, to make up for that lead.
	maxTicketGap = 700 * time.Millisecond
	ticketsAhead = 4
	// slowestTickets is the longest time between two tickets that a learned limit may cause. Tickets ignore a
	// limit that is lower still, because it more likely comes from an outage than from the provider's rate.
	slowestTickets = 2500 * time.Millisecond
	// maxTicketProbeGap is the longest time between two tickets while the provider throttles. It is shorter than the
	// time between two probes of a paused domain, because those probes could otherwise take every permit.
	maxTicketProbeGap = time.Second
	// minProbeGap is the shortest time between two requests while the provider throttles.
	minProbeGap = 100 * time.Millisecond
	// peerLife is how long the entry of a process counts after it was written.
	peerLife = 3 * time.Second
	// peerPoll is how often a request that waits for another process checks the state again.
	peerPoll = 25 * time.Millisecond
)

var (
	// maxProbeGap is the longest time between two requests while the provider throttles.
	maxProbeGap = failpoint.Value("budget.max-probe-gap", 30*time.Second)
	// The daily quota counts the emails of the last day, in steps of dayCell.
	day     = failpoint.Value("budget.day", 24*time.Hour)
	dayCell = day / 96
)

// state is what the processes know about one account. It is stored as JSON, and has no clock and
// no lock of its own.
type state struct {
	At         instant // of the last change
	Pace       pace
	Accepted   history
	Day        history // the emails of the last 24 hours, with a daily quota only
	Next, Last instant // the next request's time slot, and when the last request began
	// The provider has throttled each request from ClosedAt to ThrottledAt. ClosedAt is 0 again once the provider has
	// accepted a later request, at OpenedAt.
	ClosedAt, ThrottledAt, OpenedAt instant
	Refused                         int              // how many different emails were throttled since ClosedAt
	Hold                            instant          // the end of a Retry-After
	ProbeAt                         [classes]instant // the next request of each class while the provider throttles
	// Closure is the last period of throttling. It lowers the rate only once a throttled email has been accepted: until
	// then, that email itself may be the cause.
	Closure          throttlePeriod
	TicketsFreeUntil instant // see uselessCuts
	Throttles        int     `json:",omitempty"` // since a request was accepted
	Peers            map[string]peer
	failures
}

// peer is the entry of one process in the shared state.
type peer struct {
	Seen    instant
	Waiting [classes]instant // since when the first request of each queue waits; 0: the queue is empty

	// The process's SMTP connections: see [Connections].
	Open int `json:",omitempty"`
	Need int `json:",omitempty"`
}

func (s state) clone() state {
	s.Accepted, s.Day, s.Peers = slices.Clone(s.Accepted), slices.Clone(s.Day), maps.Clone(s.Peers)
	s.Countries = maps.Clone(s.Countries)
	return s
}

// limited reports whether requests must wait for their permits.
func (s *state) limited(l Limits) bool {
	return l.Rate > 0 || l.DailyQuota > 0 || s.Pace.Limit > 0 || s.ClosedAt > 0 || s.Closure.Highest > 0 || s.Failing.Paused() || s.AccountFailedAt > 0
}

// age drops the parts of the state that have expired.
func (s *state) age(now instant) {
	if s.At > now+peerLife { // the clock was set back
		*s = state{Day: s.Day}
	}
	s.At = now
	if s.Pace.Limit > 0 && expired(now, s.Pace.CutAt, s.Pace.Patience) {
		s.Pace = pace{}
	}
	if now > max(s.ThrottledAt, s.Hold)+3*maxProbeGap {
		s.ClosedAt = 0
		s.Closure = throttlePeriod{}
	}
	s.expire(now)
	s.Accepted = s.Accepted.recent(now)
	s.Day = slices.DeleteFunc(s.Day, func(c cell) bool { return now > c.At+dayCell+day })
	maps.DeleteFunc(s.Peers, func(_ string, p peer) bool { return now > p.Seen+peerLife })
}

// rate is the requests per second that the account may make now, 0 if there is no limit.
func (s *state) rate(l Limits) float64 {
	learned, stated := s.Pace.rate(), l.Rate*headroom
	if learned == 0 || stated > 0 && stated < learned {
		return stated
	}
	return learned
}

func (s *state) interval(l Limits) time.Duration {
	if r := s.rate(l); r > 0 {
		return seconds(1 / r)
	}
	return 0
}

// nextSlot returns when the rate allows the next request of a class.
func (s *state) nextSlot(class Class, l Limits) instant {
	interval := s.interval(l)
	switch {
	case interval == 0:
		return 0
	case class != Ticket:
		return s.Next
	}
	at := min(s.Next, max(s.Last+maxTicketGap, s.Next-ticketsAhead*interval))
	var stated time.Duration
	if l.Rate > 0 {
		stated = seconds(1 / (l.Rate * headroom))
	}
	obeysLearned := s.Pace.Confirmed > 0 && s.At >= s.TicketsFreeUntil && s.Pace.Limit*slowestTickets.Seconds() >= 1
	switch {
	case interval <= stated:
		return at
	case obeysLearned:
		return min(at, s.Last+max(stated, slowestTickets))
	}
	return min(at, s.Last+stated)
}

// quotaUsed reports that marketing has used its part of the daily quota.
func (s *state) quotaUsed(l Limits) bool {
	return l.DailyQuota > 0 && s.Day.sum() >= l.DailyQuota-l.reserve()
}

// earliest returns when a request of process me, whose entry is own, may begin. A time after now may also be only the
// time to check again.
func (s *state) earliest(now instant, class Class, l Limits, me string, own peer) instant {
	at := max(s.Hold, s.nextSlot(class, l))
	if at == s.Next && s.isBatchOver(now) {
		at += s.batchDelay(l)
	}
	if s.ClosedAt > 0 {
		at = max(at, s.ProbeAt[class])
	}
	if s.Failing.Paused() && class != Lookup {
		at = max(at, s.Last+failingProbeGap)
	}
	if s.AccountFailedAt > 0 && class != Lookup {
		at = max(at, max(s.LastProbe, s.AccountFailedAt)+accountProbeGap)
	}
	yields := class != Ticket && own.Waiting[Ticket] > 0
	second := false
	for name, p := range s.Peers {
		if name == me {
			continue
		}
		yields = yields || class != Ticket && p.Waiting[Ticket] > 0
		second = second || p.Waiting[class] > 0 && p.Waiting[class] < own.Waiting[class]
	}
	if second {
		at += headStart
	}
	switch {
	case class == Marketing && s.quotaUsed(l):
		return max(at, now+refreshEvery)
	case yields && (s.interval(l) > 0 || s.ClosedAt > 0):
		return max(at, now+peerPoll)
	}
	return at
}

// isBatchOver reports that the last requests have taken all time slots that were free for their process.
func (s *state) isBatchOver(now instant) bool {
	if s.Last == now { // the batch is being planned
		return s.Next > now
	}
	return s.Next+headStart > s.Last
}

// batchDelay is how long after its time slot the first request of a batch begins. It is 0 up to 20 requests a second.
func (s *state) batchDelay(l Limits) time.Duration { return max(0, batchEvery-s.interval(l)) }

// take records that a request begins. The time slots that have passed during lag, a wait for the store, are not lost.
func (s *state) take(now instant, class Class, l Limits, lag time.Duration) {
	interval := s.interval(l)
	if s.Pace.Limit > 0 {
		lag = min(lag, maxLagAtLearnedLimit)
	}
	oldestSlot := now - slack - s.batchDelay(l) - lag
	s.Next = min(max(s.Next, oldestSlot)+interval, now+(ticketsAhead+2)*interval)
	s.Last = now
	if s.AccountFailedAt > 0 && class != Lookup {
		s.LastProbe = now
	}
	if s.ClosedAt > 0 {
		s.ProbeAt[class] = now + s.probeGap(class, 0)
	}
	s.count(now, class, l, 1)
}

func (s *state) count(now instant, class Class, l Limits, n int) {
	if l.DailyQuota > 0 && class != Lookup {
		s.Day = s.Day.add(now, n, dayCell)
	}
}

// probeGap is the time between two requests while the provider throttles, and grows with the length of the throttling.
// took is how long one request took.
func (s *state) probeGap(class Class, took time.Duration) time.Duration {
	gap := max(minProbeGap, (s.ThrottledAt-s.ClosedAt)/3, took)
	if s.Pace.Confirmed > 0 {
		gap = max(gap, seconds(0.5/s.Pace.Limit))
	}
	if class == Ticket {
		return min(gap, maxTicketProbeGap)
	}
	return min(gap, maxProbeGap)
}

// event is the end of a request, the return of an unused permit, or a later report.
type event struct {
	Reply
	class     Class
	began, at instant
	storeBy   instant       // until then the event waits for a write that it can share; by this process's clock
	gap       time.Duration // since the previous request
	waited    bool          // a limit held the request back
	counted   bool          // by [state.take]
	report    laterReport
	to        sms.Destination // of a later report
}

func (s *state) apply(e event, l Limits) {
	if e.report != noReport {
		s.record(e)
		return
	}
	if e.counted && !e.Result.MayHaveArrived() {
		s.count(e.at, e.class, l, -1)
	}
	if l.Rate > 0 && e.Segments > 1 {
		s.Next += time.Duration(e.Segments-1) * s.interval(l)
	}
	switch e.Result {
	case provider.Accepted:
		s.accepted(e, l)
	case provider.Throttled:
		s.throttled(e)
	case provider.Lost, provider.Undecided:
	case provider.NotSent:
		if e.counted {
			s.Next -= s.interval(l)
			s.Last = min(s.Last, e.began-e.gap)
			s.ProbeAt[e.class] = min(s.ProbeAt[e.class], e.began)
			if e.class != Lookup {
				s.LastProbe = 0
			}
		}
	default: // refused for another reason: the request may not have tested the limit, so the next request does
		s.ProbeAt[e.class] = min(s.ProbeAt[e.class], e.at)
		// The request may also have counted towards the limit. The next throttle corrects a rate that is too high, but
		// nothing corrects a rate that is too low.
		s.Accepted = s.Accepted.add(e.at, 1, cellWidth)
	}
}

func (s *state) accepted(e event, l Limits) {
	if s.ClosedAt > 0 && e.began >= s.ClosedAt {
		end := max(s.ThrottledAt, s.Hold)
		lasted := min(end-s.ClosedAt, longestWindow)
		if s.Pace.Limit > 0 && s.Pace.Accepted > 3*sample { // the rate was only a little too high, so the Retry-After is not measured
			end = s.ThrottledAt
		}
		taken := s.Accepted.until(end)
		s.Closure = throttlePeriod{
			Lasted: lasted, Highest: max(taken.highest(end), slowest),
			Latest: taken.latest(end), FromProbes: taken.sum() < fewestMeasured,
		}
		if lasted < shortThrottle && s.Pace.Confirmed == 0 {
			s.Closure.Highest = max(s.Closure.Highest, float64(s.Accepted.peak(end))/max(1, lasted.Seconds()/2))
		}
		// The shortest Retry-After is rounded up to a second, so a limit of 5 a second would be measured as 5 in two seconds.
		if s.Hold > s.ThrottledAt && lasted < roundedThrottle {
			s.Closure.Highest = max(s.Closure.Highest, headroom*float64(s.Accepted.peak(end)))
		}
		s.ClosedAt, s.OpenedAt = 0, e.began
		// Without a known limit, all workers would now send at once. So three throttled emails cut the rate immediately.
		e.Again = e.Again || s.Pace.Limit == 0 && s.Refused >= 3
	}
	s.Accepted = s.Accepted.add(e.at, 1, cellWidth)
	s.Pace.Accepted++
	s.Throttles = 0
	if e.waited || e.class == Marketing {
		s.Pace.grow(e.at, e.class, e.gap)
	}
	if s.isClosureRefuted(e.at) {
		s.Closure = throttlePeriod{}
	}
	if e.Again && s.Closure.Highest > 0 {
		s.cut(e, l)
	}
}

// isClosureRefuted reports that the provider has since accepted requests faster than the probes that were measured.
func (s *state) isClosureRefuted(now instant) bool {
	if !s.Closure.FromProbes {
		return false
	}
	since := s.Accepted.sum() - s.Accepted.until(s.ThrottledAt).sum()
	return since >= fewestMeasured && float64(since) > s.Closure.Highest*(now-s.OpenedAt).Seconds()
}

func (s *state) cut(e event, l Limits) {
	if e.class == Ticket && e.at < s.TicketsFreeUntil { // the ticket ignored the rate
		s.Closure = throttlePeriod{}
		return
	}
	s.Pace.cut(e.at, s.Closure)
	// The next time slot may have been set at a far lower rate than the new rate.
	s.Next = min(s.Next, s.Last+(ticketsAhead+2)*s.interval(l))
	s.Closure = throttlePeriod{}
	s.Next = max(s.Next, e.began+seconds(1/s.Pace.rate()))
	// Tickets that went ahead of the rate may have caused the throttle, so they have used up their lead.
	if interval := seconds(1 / s.Pace.rate()); e.class == Ticket && s.Pace.Confirmed > 0 && interval > maxTicketGap {
		s.Next = max(s.Next, e.began+(ticketsAhead+1)*interval)
	}
	if s.Pace.Quick >= uselessCuts {
		s.TicketsFreeUntil = e.at + uselessFor
	}
	if e.at < s.TicketsFreeUntil {
		s.Pace.Quick = min(s.Pace.Quick, uselessCuts-3) // afterwards a few cuts decide again
	}
}

func (s *state) throttled(e event) {
	s.Throttles++
	if s.Throttles >= uselessCuts && e.at < s.TicketsFreeUntil { // the rate is the cause after all
		s.TicketsFreeUntil, s.Pace.Quick = 0, 0
	}
	if e.RetryAfter > 0 {
		s.Hold = max(s.Hold, e.at+e.hold())
	} else if e.Suspect || e.began < max(s.OpenedAt, s.Pace.CutAt) { // this throttle says nothing about the present rate
		return
	}
	if s.ClosedAt == 0 {
		s.ClosedAt, s.Refused = e.at, 0
	}
	if !e.Again {
		s.Refused++
	}
	s.ThrottledAt = max(s.ThrottledAt, e.at)
	took := e.at - e.began
	s.ProbeAt[Lookup] = e.at + s.probeGap(Lookup, took)
	if e.class == Ticket { // the ticket is retried, and gets the next permit
		s.ProbeAt[Ticket] = e.at + s.probeGap(Ticket, 0)
		s.ProbeAt[Lookup] = max(s.ProbeAt[Lookup], s.Hold) + minProbeGap
	}
	s.ProbeAt[Marketing] = s.ProbeAt[Lookup]
}
