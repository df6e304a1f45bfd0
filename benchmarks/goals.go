package benchmarks

import (
	"fmt"
	"math"
)

// Goal is one line of the table of goals.
type Goal struct {
	What, Limit string
	Measured    string // "" if it was not
	Met         bool
}

// Goals compares the result with what the system should reach: ratios within the run,
// and two absolute limits of the specification (AC6 and the rate of marketing emails).
func (r *Result) Goals() []Goal {
	hops := r.Hops
	if hops == nil {
		hops = &Hops{}
	}
	marketing := r.Marketing
	if marketing == nil {
		marketing = &Marketing{}
	}
	idle, shipped := r.layout(idleLayout), r.layout(shippedLayout)
	perSecond, allowed := marketing.Rate(), marketing.Allowed(r.Machine.Cores)
	share := spreadOf(100 * perSecond.Median / allowed)
	overhead, delay, flooded := ratio(hops.Idle[endToEnd], hops.Baseline[endToEnd], 0.5), ratio(shipped.Pooled(), idle.Pooled(), 0.95), shipped.Pooled().P95()
	peer, longer, larger := r.Peer.Ratio(), r.Scale.Time(), r.Scale.Memory()
	return append([]Goal{
		{"idle ticket, p50", "≤ 1.5 × baseline", measured(overhead, " ×"), overhead.Median <= 1.5},
		{"ticket behind a flood, p95", "≤ 1.5 × idle", measured(delay, " ×"), delay.Median <= 1.5},
		{"ticket behind a flood, p95", "< 5 s", measured(flooded, " ms"), flooded.Median < 5000},
		{"marketing, whole campaign", "≥ 1000 emails/s", measured(perSecond, " emails/s"), perSecond.Median >= 1000},
		{"marketing, share of the baselines' rate", "≥ 60 %", measured(share, fmt.Sprintf(" %% of %s emails/s", number(allowed))), share.Median >= 60},
		{"campaign against River with go-mail", "≥ 1 ×", measured(peer, " ×"), peer.Median >= 1},
		{"time per email in a campaign ten times as large", "≤ 1.2 ×", measured(longer, " ×"), longer.Median <= 1.2},
		{"notifyd's memory in that campaign", "≤ 1.2 ×", measured(larger, " ×"), larger.Median <= 1.2},
	}, r.Limited.goals()...)
}

// measured is "" for a figure that was not measured.
func measured(s Spread, unit string) string {
	if math.IsNaN(s.Median) {
		return ""
	}
	return s.String() + unit
}

// layout returns the tickets of one layout with a mail server that replies immediately.
func (r *Result) layout(name string) Repeats {
	for _, c := range r.Latency {
		for _, l := range c.Layouts {
			if c.EmailMillis == 0 && l.Name == name {
				return l.Tickets
			}
		}
	}
	return nil
}
