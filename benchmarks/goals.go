package benchmarks

import (
	"fmt"
	"math"
	"slices"
)

// Goal is one line of the table of goals.
type Goal struct {
	What, Limit string
	Measured    string // "" if it was not
	Met         bool
}

// ticketLimitMillis is the requirements' limit for the p95 of tickets.
const ticketLimitMillis = 5000

// How a figure must compare with its limit.
const (
	atLeast = "≥"
	atMost  = "≤"
	below   = "<"
)

// goal is a [Goal] with its numbers, and the section that measures it.
type goal struct {
	Goal
	Section string
	value   Spread
	sign    string
	limit   float64
}

func newGoal(section, what string, value Spread, sign string, limit float64, unit string) goal {
	met := map[string]bool{atLeast: value.Median >= limit, atMost: value.Median <= limit, below: value.Median < limit}[sign]
	return goal{Goal{what, sign + " " + number(limit) + unit, measured(value, unit), met}, section, value, sign, limit}
}

// String is the goal and its result in one line.
func (g goal) String() string { return g.What + ": " + g.outcome() + ", goal " + g.Limit }

func (g goal) outcome() string {
	switch {
	case g.Measured == "":
		return "not measured"
	case g.Met:
		return g.Measured + ", met"
	default:
		return g.Measured + ", missed"
	}
}

func verdict(met bool) string {
	if met {
		return "met"
	}
	return "**missed**"
}

// mainGoals are those of the picture.
func (r *Result) mainGoals() []goal {
	hops, beside := orZero(r.Hops), orZero(r.Beside)
	return []goal{
		newGoal("hops", "Idle ticket's p50, against bare clients", ratio(hops.Idle[endToEnd], hops.Baseline[endToEnd], 0.5), atMost, 1.5, " ×"),
		newGoal("backlog", "Tickets' p95 behind a backlog, against idle", r.backlog().slowdown(), atMost, 1.3, " ×"),
		newGoal("beside", "Tickets' p95 during an upload, against idle", beside.slowdown(), atMost, 2, " ×"),
		newGoal("beside", "Duration of that upload", beside.upload(), atMost, 86, " s"),
		newGoal("tickets", "Ticket throughput, against the CPU ceiling", r.drainRatio(), atLeast, 0.35, " ×"),
		newGoal(peer, "Campaign throughput, against River", r.Peer.Ratio(), atLeast, 1.1, " ×"),
		newGoal("limits", "Requests that a provider throttles", spreadOf(orZero(r.Limited).ThrottledPercent...), below, 5, " %"),
	}
}

func (r *Result) backlogGoal() goal {
	return newGoal("backlog", "tickets' p95 behind a backlog", r.backlog().tickets(shippedLayout).Pooled().P95(), below, ticketLimitMillis, " ms")
}

func (r *Result) otherGoals() []goal {
	marketing, limited := orZero(r.Marketing), orZero(r.Limited)
	return []goal{
		newGoal("marketing", "campaign throughput", marketing.Rate(), atLeast, 1000, " emails/s"),
		newGoal("marketing", "the same, against the CPU ceiling", spreadOf(100*marketing.Rate().Median/marketing.Allowed(r.Machine.Cores)), atLeast, 60, " %"),
		newGoal("scale", "time per email in a campaign ten times as large", r.Scale.Time(), atMost, 1.2, " ×"),
		newGoal("scale", "notifyd's memory in that campaign", r.Scale.Memory(), atMost, 1.2, " ×"),
		newGoal("limits", "tickets' p95 under a provider's rate limit", limited.Tickets.P95(), atMost, 1500, " ms"),
		newGoal("limits", "share of the provider's rate that is used", spreadOf(limited.UsedPercent...), atLeast, 85, " %"),
	}
}

// tableGoals are all goals that the picture and the table of the requests lack.
func (r *Result) tableGoals() []goal {
	goals := r.otherGoals()
	for _, c := range r.Burst {
		goals = append(goals, c.goal("burst"))
	}
	for _, c := range r.SlowBurst {
		goals = append(goals, c.goal("slow-burst"))
	}
	return goals
}

// missedGoals says how many of the project's own goals were missed, of those that were measured.
func (r *Result) missedGoals() string {
	goals := slices.DeleteFunc(slices.Concat(r.mainGoals(), r.tableGoals(), r.requestGoals(), r.sendingGoals()), func(g goal) bool { return g.Measured == "" })
	all := len(goals)
	missed := len(slices.DeleteFunc(goals, func(g goal) bool { return g.Met }))
	return fmt.Sprintf("%d of the %d measured", missed, all)
}

func orZero[T any](p *T) *T {
	if p == nil {
		return new(T)
	}
	return p
}

// measured is "" for a figure that was not measured.
func measured(s Spread, unit string) string {
	if math.IsNaN(s.Median) {
		return ""
	}
	return s.String() + unit
}

func (c *Comparison) tickets(layout string) Repeats {
	for _, l := range c.Layouts {
		if l.Name == layout {
			return l.Tickets
		}
	}
	return nil
}

// slowdown divides the p95 of all tickets by that of all idle ones. The range is that of the repeats.
func (c *Comparison) slowdown() Spread {
	busy, idle := c.tickets(shippedLayout), c.tickets(idleLayout)
	s := ratio(busy, idle, 0.95)
	s.Median = ratio(busy.Pooled(), idle.Pooled(), 0.95).Median
	return s
}
