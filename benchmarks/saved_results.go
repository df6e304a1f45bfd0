package benchmarks

import "slices"

// floodedHops are only in results of earlier releases. See [Comparison].
type floodedHops struct {
	Flooded            HopTimes  `json:"flooded,omitempty"`
	Flood              int       `json:"flood,omitempty"`
	MarketingPerSecond []float64 `json:"marketing_per_second,omitempty"`
}

// summarize replaces the samples of an earlier release with their percentiles.
func (b burstRuns) summarize() {
	for i, run := range b {
		if len(run.Tickets) > 0 {
			b[i].Latency = run.Tickets.percentiles()
			b[i].Tickets = nil
		}
	}
}

// backlog falls back on the section "latency", which included the same measurement in earlier releases.
func (r *Result) backlog() *Comparison {
	if r.Backlog == nil && len(r.Latency) > 0 && r.Latency[0].EmailMillis == 0 {
		return &r.Latency[0]
	}
	return orZero(r.Backlog)
}

func (c *Comparison) upload() Spread {
	if len(c.UploadSeconds) == 0 && c.HandOverSeconds > 0 { // a result of an earlier release
		return spreadOf(c.HandOverSeconds)
	}
	return spreadOf(c.UploadSeconds...)
}

// drainRatio falls back on the sections "queues" and "marketing", which have one repeat of it.
func (r *Result) drainRatio() Spread {
	const releasedPrefetch = 10
	fallsBack := len(r.Drains) == 0 && len(orZero(r.Marketing).Campaigns) > 0 && r.sameRun("queues", "marketing")
	for _, q := range r.TicketQueue {
		if fallsBack && q.Prefetch == releasedPrefetch {
			return spreadOf(q.System / r.Marketing.Allowed(r.Machine.Cores))
		}
	}
	return spreadOver(r.Drains, func(d drain) float64 { return d.PerSecond / d.ceiling(r.Machine.Cores) })
}

// withConsumers falls back on the largest number of consumers, because a quick run of an earlier release lacks the shipped one.
func withConsumers(rates []QueueRate, consumers int) []QueueRate {
	if !slices.ContainsFunc(rates, func(q QueueRate) bool { return q.Consumers == consumers }) {
		consumers = rates[len(rates)-1].Consumers
	}
	return slices.DeleteFunc(slices.Clone(rates), func(q QueueRate) bool { return q.Consumers != consumers })
}
