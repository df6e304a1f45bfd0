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
	overhead, delay, flooded := ratio(hops.Idle[endToEnd], hops.Baseline[endToEnd], 0.5), ratio(shipped, idle, 0.95), shipped.P95()
	return append([]Goal{
		{"idle ticket, p50", "≤ 3 × baseline", measured(overhead, " ×"), overhead.Median <= 3},
		{"ticket behind a flood, p95", "≤ 2 × idle", measured(delay, " ×"), delay.Median <= 2},
		{"ticket behind a flood, p95", "< 5 s", measured(spreadOf(flooded.Max), " ms at most"), flooded.Max < 5000},
		{"marketing, whole campaign", "≥ 1000 emails/s", measured(perSecond, " emails/s"), perSecond.Median >= 1000},
		{"marketing, share of the baselines' rate", "≥ 60 %", measured(share, fmt.Sprintf(" %% of %s emails/s", number(allowed))), share.Median >= 60},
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
