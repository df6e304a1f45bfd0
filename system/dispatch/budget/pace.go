package budget

import (
	"cmp"
	"math"
	"slices"
	"time"

	"mailproof/system/platform/failpoint"
)

const (
	// headroom is the share of a limit that is used. The rest absorbs the varying time between a permit and its
	// request, and tickets that go ahead of the rate.
	headroom = 0.92
	// slowest is the lowest learned limit, in requests per second.
	slowest = 0.1
	// minPatience is the shortest wait before a rate above the learned limit is tried.
	minPatience = 2 * time.Second
	// After uselessCuts cuts of the rate in quick succession, the throttles are taken to have another cause than the
	// rate. Tickets then ignore the rate for uselessFor, or until uselessCuts requests in a row are throttled.
	uselessCuts = 7
	// A period of throttling up to shortThrottle may come from a limit per second, and slow requests.
	shortThrottle = 5 * time.Second
	// A period of throttling below roundedThrottle had one Retry-After of a second at most.
	roundedThrottle = 1500 * time.Millisecond
	// Below briskRate, in requests per second, each waiting ticket counts for more, so that a low limit rises as soon
	// as a higher limit would.
	briskRate = 4
	// sample is how many requests are needed to estimate a rate.
	sample = 30
	// Below fewestMeasured accepted requests, a rate shows only how often the sender has probed an outage.
	fewestMeasured = 5
)

var (
	// A learned limit above fastest, in requests per second, is dropped.
	fastest = failpoint.Value("budget.fastest", 5000)
	// longestWindow is the longest time over which a provider counts a rate. A limit over a longer time is a quota.
	longestWindow = failpoint.Value("budget.longest-window", time.Minute)
	remembered    = longestWindow + 10*time.Second
	// maxPatience is the longest wait before a rate above the learned limit is tried.
	maxPatience = failpoint.Value("budget.max-patience", 5*time.Minute)
	uselessFor  = failpoint.Value("budget.useless-for", time.Minute) // see uselessCuts
)

// pace is the learned rate limit. Sending starts a little below Limit, reaches Limit after Patience, and then speeds up
// ever faster, until the provider throttles again (as in CUBIC, RFC 9438).
type pace struct {
	Limit    float64 // requests per second; 0: no limit is known
	Patience time.Duration
	Progress float64 // since the last cut, in units of Patience
	// Confirmed counts the cuts that came near the limit. One throttle may be an accident, so
	// tickets obey only a confirmed limit.
	Confirmed int
	Quick     int // cuts after short periods of throttling, with few emails between them
	Accepted  int // since the last cut
	CutAt     instant
}

// rate is the requests per second that may be made now, 0 if there is no limit.
func (p pace) rate() float64 {
	if p.Progress <= 1 {
		return p.Limit * (headroom + (1-headroom)*p.Progress)
	}
	beyond := p.Progress - 1
	return p.Limit * math.Exp2(beyond/4+2*beyond*beyond)
}

// throttlePeriod describes one period in which the provider throttled every request. It is measured when the provider accepts
// a request again.
type throttlePeriod struct {
	Lasted time.Duration
	// Highest and Latest are rates, in requests per second, that the provider accepted before the period: see
	// [history].
	Highest, Latest float64
	// FromProbes: the rates come from less than fewestMeasured requests. They slow the sender down, and confirm no limit.
	FromProbes bool `json:",omitempty"`
}

// cut lowers the rate after a period of throttling.
func (p *pace) cut(now instant, c throttlePeriod) {
	next := pace{Limit: c.Highest, Patience: max(minPatience, 6*c.Lasted), CutAt: now}
	if p.Limit > 0 {
		most := c.Highest
		if p.Progress > 0.25 || p.Accepted > 3*sample { // the rate held for a while, so it was only a little too high
			most *= 1.15
		} else if p.Confirmed > 1 && p.Accepted < sample && c.Latest > 0 {
			most = min(most, max(1.25*c.Latest, p.Limit/2)) // Latest is too low if it includes idle time
		}
		// Do not go below the rate that the provider has just accepted, or a series of throttles would add up.
		taken := c.Latest
		if taken == 0 && p.Confirmed == 0 { // the first limit may come from a time in which nothing was accepted
			taken = c.Highest
		}
		next.Limit = min(max(p.rate(), taken), most)
	}
	if p.isConfirmedBy(c) {
		next.Confirmed = p.Confirmed + 1
		// Throttling should cost few requests and little time, so the next one is due after 200 requests, a minute, or 40
		// times the length of this period, whichever is longest.
		enough := max(time.Minute, seconds(200/next.Limit), 40*c.Lasted)
		next.Patience = max(next.Patience, p.Patience, min(2*p.Patience, enough))
		if p.Accepted < sample && p.Progress < 0.25 { // a series of cuts may end too low
			next.Patience = max(minPatience, 6*c.Lasted, p.Patience*2/3)
		}
		next.Quick = max(p.Quick-1, 0)
		if p.Accepted < sample && c.Lasted < 5*minProbeGap {
			next.Quick = p.Quick + 1
		}
	}
	if c.FromProbes && c.Highest <= slowest { // the period was no window of a limit, so its length says nothing
		next.Patience = minPatience
	}
	next.Limit = max(next.Limit, slowest)
	next.Patience = min(next.Patience, maxPatience)
	*p = next
}

// isConfirmedBy reports that the throttling began near the learned limit. Under a limit per minute, a few requests pass far
// above the limit. So a confirmed limit also stands if it matches the rate that the provider has accepted.
func (p pace) isConfirmedBy(c throttlePeriod) bool {
	if p.Limit == 0 || c.FromProbes {
		return false
	}
	matchesAccepted := c.Latest >= 0.75*p.Limit && c.Latest <= p.Limit/headroom
	return p.Progress < 1.75 || (p.Confirmed > 0 && matchesAccepted)
}

// grow raises the rate after an accepted request that the limit had held back. gap is the time since the previous
// request.
func (p *pace) grow(now instant, class Class, gap time.Duration) {
	if p.Limit == 0 {
		return
	}
	step := min(gap, seconds(2/p.Limit)).Seconds() / p.Patience.Seconds()
	// Tickets must not wait for minutes behind a limit that the provider has lifted. Right after a cut, however, the
	// throttling is why they wait.
	if class == Ticket && now > p.CutAt+2*minPatience {
		weight := max(1, min(gap, slowestTickets).Seconds()*briskRate)
		step = max(step, weight/float64(int(16)<<min(p.Confirmed, 4)))
	}
	p.Progress += step
	if p.rate() > float64(fastest) {
		*p = pace{}
	}
}

// expired reports that a limit has not been met for so long that it is forgotten: an hour for a
// single throttle, a week for a limit per minute.
func expired(now, met instant, patience time.Duration) bool { return now-met > 2000*patience }

// cell counts requests from At until the next cell.
type cell struct {
	At instant
	N  int
}

// history is a histogram of requests over time, as cells in the order of time.
type history []cell

// add counts n requests at a time, in the cell that began less than width before. Another process may report requests
// late.
func (h history) add(at instant, n int, width time.Duration) history {
	i := len(h)
	for i > 0 && h[i-1].At > at {
		i--
	}
	if i > 0 && at-h[i-1].At < width {
		h[i-1].N += n
		return h
	}
	return slices.Insert(h, i, cell{at, n})
}

// until returns the cells that began no later than end.
func (h history) until(end instant) history {
	return slices.DeleteFunc(slices.Clone(h), func(c cell) bool { return c.At > end })
}

// recent drops the cells before the longest window, and merges old cells.
func (h history) recent(now instant) (out history) {
	slices.SortFunc(h, func(a, b cell) int { return cmp.Compare(a.At, b.At) })
	for _, c := range h {
		if age := now - c.At; age < remembered {
			out = out.add(c.At, c.N, max(cellWidth, age/16))
		}
	}
	return out
}

const cellWidth = 200 * time.Millisecond

// highest returns the highest rate over any period of a second or more that ends at end. If the provider's window was
// full until end, the provider's limit is one of these rates, whatever the length of that window. An estimate that is
// too high is corrected by the next throttle, and loses no capacity.
func (h history) highest(end instant) (rate float64) {
	n := 0
	for _, c := range slices.Backward(h) {
		n += c.N
		rate = max(rate, float64(n)/max(end-c.At, time.Second).Seconds())
	}
	return rate
}

// latest returns the rate of the last requests before end, 0 if there were too few. It counts all of the last second.
func (h history) latest(end instant) float64 {
	n := 0
	span := time.Second
	for _, c := range slices.Backward(h) {
		if n >= sample && end-c.At > time.Second {
			break
		}
		n += c.N
		span = max(span, end-c.At)
	}
	if n < sample {
		return 0
	}
	return float64(n) / span.Seconds()
}

// peak returns the most requests within about a second, of the last seconds before end.
func (h history) peak(end instant) (most int) {
	for i, first := range h {
		if end-first.At > 2*shortThrottle {
			continue
		}
		n := 0
		for _, c := range h[i:] {
			if c.At-first.At <= time.Second-cellWidth {
				n += c.N
			}
		}
		most = max(most, n)
	}
	return most
}

func (h history) sum() (n int) {
	for _, c := range h {
		n += c.N
	}
	return n
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
