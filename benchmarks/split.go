package benchmarks

import (
	"fmt"
	"slices"
)

// ticketLatency is the latency of tickets in one layout.
type ticketLatency struct {
	What     string
	Tickets  Repeats
	p50, p95 float64 // of all repeats together, in milliseconds; NaN if they were not measured
	// former is set for a layout from before the split, which need not keep the limit.
	former bool
}

func newTicketLatency(what string, c *Comparison, layout string) ticketLatency {
	tickets := c.tickets(layout)
	all := tickets.Pooled()
	return ticketLatency{
		What: what, Tickets: tickets, p50: all.P50().Median, p95: all.P95().Median,
		former: layout == onePoolLayout || layout == oneQueueLayout,
	}
}

func (l ticketLatency) withinLimit() bool { return l.p95 < ticketLimitMillis }

// Measured is "" if the latency was not measured.
func (l ticketLatency) Measured() string {
	if measured(spreadOf(l.p95), "") == "" {
		return ""
	}
	return fmt.Sprintf("p50 %s, p95 %s", millis(l.p50), millis(l.p95))
}

// Against is the limit, and whether it was met.
func (l ticketLatency) Against() string {
	limit := "p95 < " + millis(ticketLimitMillis)
	switch {
	case l.Measured() == "":
		return limit
	case l.withinLimit():
		return limit + ": met"
	case l.former:
		return limit + ": missed, so it is not shipped"
	default:
		return limit + ": **missed**"
	}
}

// experiment compares the layouts from before the split with the one after it.
type experiment struct {
	title       string
	Backlog     string // "behind 50,000 marketing emails"
	EmailMillis int64
	After       ticketLatency
	Before      []ticketLatency
	// MeasuredApart is set for a result of an earlier release, which has Before and After in different sections.
	MeasuredApart bool
	// twoRuns is set if those sections are also from different runs, which no ratio may mix.
	twoRuns bool
}

// Finding compares the p95 of a layout with that after the split. It gives a ratio only if the ranges of
// their repeats do not overlap, and is "" if there is nothing to compare.
func (e experiment) Finding(l ticketLatency) string {
	if e.twoRuns || !l.former || l.Measured() == "" || e.After.Measured() == "" {
		return ""
	}
	before := l.Tickets.P95()
	after := e.After.Tickets.P95()
	if before.Min <= after.Max && after.Min <= before.Max {
		return "no clear difference"
	}
	return number(l.p95/e.After.p95) + " × as long"
}

// splitExperiment is the experiment of the first table, with its other layouts.
func (r *Result) splitExperiment() experiment {
	after := r.backlog()
	before := after
	hasLayouts := slices.ContainsFunc(after.Layouts, func(l Layout) bool { return l.Name == onePoolLayout })
	if apart := r.comparison(false); !hasLayouts && apart.Flood > 0 && apart.Flood == after.Flood {
		before = apart
	}
	return experiment{
		title: "With enough connections", Backlog: behind(after), MeasuredApart: before != after,
		twoRuns: before != after && !r.sameRun("backlog", "latency"),
		After:   newTicketLatency("As shipped", after, shippedLayout),
		Before: []ticketLatency{
			newTicketLatency("One pool", before, onePoolLayout),
			newTicketLatency("One queue", before, oneQueueLayout),
		},
	}
}

// scarceExperiment compares the pools where tickets have to wait for a connection.
func (r *Result) scarceExperiment() experiment {
	slow := r.comparison(true)
	return experiment{
		title: "With scarce connections", Backlog: behind(slow), EmailMillis: slow.EmailMillis,
		After:  newTicketLatency("Separate pools", slow, shippedLayout),
		Before: []ticketLatency{newTicketLatency("One pool", slow, onePoolLayout)},
	}
}

// Layouts begin with the one after the split.
func (e experiment) Layouts() []ticketLatency { return append([]ticketLatency{e.After}, e.Before...) }

// comparison returns the part of the section "latency" with a slow mail server, or that with an instant one,
// which only results of earlier releases have.
func (r *Result) comparison(slow bool) *Comparison {
	i := slices.IndexFunc(r.Latency, func(c Comparison) bool { return (c.EmailMillis > 0) == slow })
	if i < 0 {
		return &Comparison{}
	}
	return &r.Latency[i]
}

func behind(c *Comparison) string {
	if c.Flood == 0 {
		return "behind marketing"
	}
	return "behind " + grouped(c.Flood) + " marketing emails"
}
