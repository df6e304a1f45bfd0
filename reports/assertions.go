package reports

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// shareOfLimit is how much of its limit the p95 has used.
func shareOfLimit(p verify.TicketP95) float64 {
	if p.P95 < 0 {
		return math.Inf(1)
	}
	return p.P95 / p.Limit
}

// Assertion is a promise of the system, with the measured value beside its limit.
type Assertion struct {
	Name, Value, Limit string
	Met                bool
}

// String is one line of a terminal. The lines of all assertions align.
func (a Assertion) String() string {
	return fmt.Sprintf("%s %-56s %8s  limit: %s", tickOrCross(a.Met), a.Name, a.Value, a.Limit)
}

func tickOrCross(isMet bool) string {
	if isMet {
		return "✓"
	}
	return "✗"
}

// Assertions are what each result begins with. The counts are those of all variants and the search, marketing included.
// A run that evaluated no email has none, and one that limited no p95 lacks the last. Those about the log reader count
// only the variants that have one.
func Assertions(s summary.Run) []Assertion {
	total := grandTotal(s)
	if total.Confirmed == 0 {
		return nil
	}
	all := []Assertion{
		{"duplicates where none is allowed", number(total.Forbidden), "0", total.Forbidden == 0},
		{"lost: missing without an alert", number(total.Lost), "0", total.Lost == 0},
		{"claimed and sent after the cancellation was stored", number(total.CancelledButSent), "0", total.CancelledButSent == 0},
	}
	if log, ok := postfixLogTotal(s); ok {
		all = append(all, logReaderAssertions(log)...)
	}
	sc := leadingP95(s)
	if sc == nil {
		return all
	}
	tickets := number(sc.P95.Tickets) + " timed tickets"
	if sc.P95.Only != "" {
		tickets = "the " + number(sc.P95.Tickets) + " tickets " + sc.P95.Only
	} else if len(s.Scenarios) > 1 {
		tickets += " of " + variantName(s, *sc)
	}
	return append(all, Assertion{"p95 of " + tickets, milliseconds(sc.P95.P95), "below " + milliseconds(sc.P95.Limit), shareOfLimit(*sc.P95) < 1})
}

// slowestTicket is a sentence about the variants that time all tickets, or "" if there is none.
func slowestTicket(s summary.Run) string {
	slowest := 0.0
	for _, sc := range s.Scenarios {
		if !sc.LimitsAllTickets() {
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
func leadingP95(s summary.Run) (leading *summary.Scenario) {
	rank := func(p *verify.TicketP95) []float64 {
		var missed, ofAll float64
		if shareOfLimit(*p) >= 1 {
			missed = 1
		}
		if p.Only == "" {
			ofAll = 1
		}
		return []float64{missed, ofAll, shareOfLimit(*p)}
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

func markdownAssertions(b *strings.Builder, s summary.Run) {
	all := Assertions(s)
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
