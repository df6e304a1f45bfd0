package reports

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// TicketP95 is a latency that a check has compared with a limit. Its times are in milliseconds.
type TicketP95 struct {
	Tickets int `json:"tickets"`
	// Only says which tickets count, such as "that no fault touched". It is empty if all count that were not cancelled.
	Only  string  `json:"only,omitempty"`
	P95   float64 `json:"p95_ms"` // -1: too many tickets never arrived
	Limit float64 `json:"limit_ms"`
	// Slowest is the longest latency, and has no limit. It is -1 if a ticket never arrived, and 0 if it was not recorded.
	Slowest float64 `json:"slowest_ms,omitempty"`
}

// share is how much of its limit the p95 has used.
func (p TicketP95) share() float64 {
	if p.P95 < 0 {
		return math.Inf(1)
	}
	return p.P95 / p.Limit
}

// limitsAllTickets reports that the p95 with a limit excuses no timed ticket, as in the combined test.
func (s Scenario) limitsAllTickets() bool { return s.P95 != nil && s.P95.Only == "" }

// Assertion is a promise of the system, with the measured value beside its limit.
type Assertion struct {
	Name, Value, Limit string
	Met                bool
}

// String is one line of a terminal. The lines of all assertions align.
func (a Assertion) String() string {
	mark := "✗"
	if a.Met {
		mark = "✓"
	}
	return fmt.Sprintf("%s %-56s %8s  limit: %s", mark, a.Name, a.Value, a.Limit)
}

// Assertions are what each result begins with. The counts are those of all variants and the search, marketing included.
// A run that evaluated no email has none, and one that limited no p95 lacks the last. Those about the log reader count
// only the variants that have one.
func (s Summary) Assertions() []Assertion {
	total := s.total()
	if total.Confirmed == 0 {
		return nil
	}
	all := []Assertion{
		{"duplicates where none is allowed", number(total.Forbidden), "0", total.Forbidden == 0},
		{"lost: missing without an alert", number(total.Lost), "0", total.Lost == 0},
		{"claimed and sent after the cancellation was stored", number(total.CancelledButSent), "0", total.CancelledButSent == 0},
	}
	if log, ok := s.postfixLog(); ok {
		all = append(all, log.assertions()...)
	}
	sc := s.leadingP95()
	if sc == nil {
		return all
	}
	tickets := number(sc.P95.Tickets) + " timed tickets"
	if sc.P95.Only != "" {
		tickets = "the " + number(sc.P95.Tickets) + " tickets " + sc.P95.Only
	} else if len(s.Scenarios) > 1 {
		tickets += " of " + s.variant(*sc)
	}
	return append(all, Assertion{"p95 of " + tickets, milliseconds(sc.P95.P95), "below " + milliseconds(sc.P95.Limit), sc.P95.share() < 1})
}

// slowestTicket is a sentence about the variants that time all tickets, or "" if there is none.
func (s Summary) slowestTicket() string {
	slowest := 0.0
	for _, sc := range s.Scenarios {
		if !sc.limitsAllTickets() {
			continue
		}
		if sc.P95.Slowest < 0 {
			return "The slowest timed ticket never arrived."
		}
		slowest = max(slowest, sc.P95.Slowest)
	}
	if slowest == 0 {
		return ""
	}
	return "The slowest timed ticket took " + milliseconds(slowest) + "."
}

// leadingP95 returns the variant whose p95 the assertions show, or nil. A p95 that missed its limit comes first, then
// one that excuses no ticket, then the slowest.
func (s Summary) leadingP95() (leading *Scenario) {
	rank := func(p *TicketP95) []float64 {
		var missed, ofAll float64
		if p.share() >= 1 {
			missed = 1
		}
		if p.Only == "" {
			ofAll = 1
		}
		return []float64{missed, ofAll, p.share()}
	}
	for i := range s.Scenarios {
		sc := &s.Scenarios[i]
		if sc.P95 == nil {
			continue
		}
		if leading == nil || slices.Compare(rank(sc.P95), rank(leading.P95)) > 0 {
			leading = sc
		}
	}
	return leading
}

func markdownAssertions(b *strings.Builder, s Summary) {
	all := s.Assertions()
	if len(all) == 0 {
		return
	}
	b.WriteString("| assertion | measured | limit |\n|---|--:|---|\n")
	for _, a := range all {
		if !a.Met {
			a.Limit += ", **missed**"
		}
		fmt.Fprintf(b, "| %s | **%s** | %s |\n", Markdown(a.Name), a.Value, a.Limit)
	}
	b.WriteString("\n")
}
