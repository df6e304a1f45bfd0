package main

import (
	"fmt"
	"strconv"
	"strings"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/reports"
)

// Total counts the variant's messages, marketing included.
func (r row) Total() verify.Outcomes { return r.Result.Outcomes.Plus(r.Result.Marketing) }

// Undelivered counts the messages that were neither delivered nor cancelled, whatever the cause.
func (r row) Undelivered() int {
	total := r.Total()
	return total.Confirmed - total.Delivered - total.Cancelled
}

// ExactlyOnce is how many emails arrived exactly once, of how many had to. Only a variant with a log reader counts them.
func (r row) ExactlyOnce() string {
	log := r.Result.PostfixLog
	if log == nil || log.Required == 0 {
		return "–"
	}
	return number(log.ExactlyOnce) + " of " + number(log.Required)
}

// number separates the thousands.
func number(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", number(n/1000), n%1000)
}

func p95(p *verify.TicketP95) string {
	switch {
	case p == nil:
		return "–"
	case p.P95 < 0:
		return "∞"
	}
	return fmt.Sprintf("%.0f ms", p.P95)
}

// remarks are the figures of a variant for which the tables have no column.
func remarks(sc summary.Scenario) string {
	var parts []string
	count := func(what string, n int) {
		if n > 0 {
			parts = append(parts, what+": "+number(n))
		}
	}
	total := sc.Outcomes.Plus(sc.Marketing)
	count("duplicates that the policy forbids", total.Forbidden)
	count("still pending", total.Pending)
	count("discarded by the provider", total.Discarded)
	if sc.Marketing.Confirmed > 0 {
		parts = append(parts, fmt.Sprintf("marketing emails: %s of %s delivered", number(sc.Marketing.Delivered), number(sc.Marketing.Confirmed)))
	}
	if assertions := reports.Assertions(summary.Run{Scenarios: []summary.Scenario{sc}}); sc.P95 != nil && len(assertions) > 0 {
		latency := assertions[len(assertions)-1]
		parts = append(parts, fmt.Sprintf("%s: %s (limit: %s)", latency.Name, latency.Value, latency.Limit))
	} else if f := sc.Flood; f != nil {
		latency := fmt.Sprintf("delivered tickets' p95 behind %s marketing emails: %.0f ms", number(f.Waiting), f.Tickets.P95)
		if sc.Kills > 0 {
			latency += " (this p95 has no limit with kills)"
		}
		parts = append(parts, latency)
	}
	return strings.Join(parts, "; ")
}
