package reports

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/plural"
)

// column is one outcome of a confirmed email. The terminal, the page and the Markdown have the same.
type column struct {
	Name, meaning string
	rare          bool // left out if no row has it
	of            func(verify.Outcomes) int
}

// Count is the column's cell of a row.
func (c column) Count(o verify.Outcomes) string { return number(c.of(o)) }

// columns add up to the confirmed emails of each row.
func columns(s summary.Run) []column {
	own, marketing := totals(s)
	return columnsOf(own.Plus(marketing))
}

func columnsOf(total verify.Outcomes) []column {
	return slices.DeleteFunc([]column{
		{"delivered", "", false, func(o verify.Outcomes) int { return o.Delivered }},
		{"cancelled", "", false, func(o verify.Outcomes) int { return o.Cancelled }},
		{"alerted", "not delivered, waiting for an operator with an alert", false, func(o verify.Outcomes) int { return o.Alerted }},
		{"pending", "still in progress at the time limit", true, func(o verify.Outcomes) int { return o.Pending }},
		{"discarded", "accepted and thrown away by the provider", true, func(o verify.Outcomes) int { return o.Discarded }},
		{"lost", "", false, func(o verify.Outcomes) int { return o.Lost }},
	}, func(c column) bool { return c.rare && c.of(total) == 0 })
}

// endedAs gives each confirmed message one outcome, so its counts add up.
func endedAs(o verify.Outcomes) string {
	var parts []string
	for _, c := range columnsOf(o) {
		parts = append(parts, c.Count(o)+" "+c.Name)
	}
	return "ended as " + strings.Join(parts, ", ") + "; duplicates: " + duplicates(o)
}

// messages names n of the messages that o counts. They are called emails only if none is an SMS.
func messages(n int, o verify.Outcomes) string {
	if o.SMS > 0 {
		return quantity(n, "email or SMS", "emails and SMS")
	}
	return quantity(n, "email", "emails")
}

// row is what one line of a table of outcomes counts.
type row struct {
	verify.Outcomes
	// unknown is how many the system lists as UNKNOWN. Each of them also has one of the outcomes.
	unknown int
	killed  bool
}

// rowOf shows the p95 of the assertions if that covers all timed tickets, so that these tickets have only one p95.
func rowOf(s summary.Scenario) row {
	r := row{s.Outcomes, s.Counts.Unknown, s.Killed()}
	if s.LimitsAllTickets() && r.Latency.N > 0 { // a row that sums up several variants has no latency
		r.Latency = verify.Latency{N: s.P95.Tickets, P95: s.P95.P95}
	}
	return r
}

func marketingRow(s summary.Scenario) row {
	r := row{Outcomes: s.Marketing, killed: s.Killed()}
	if s.Counts.Campaign != nil {
		r.unknown = s.Counts.Campaign.Unknown
	}
	return r
}

// unknownTotals adds up the UNKNOWN messages of all variants.
func unknownTotals(s summary.Run) (own, marketing int) {
	for _, sc := range s.Scenarios {
		own += rowOf(sc).unknown
		marketing += marketingRow(sc).unknown
	}
	return own, marketing
}

// layout is the columns of a table of outcomes.
type layout struct {
	outcomes []column
	unknown  bool // some row has UNKNOWN messages
}

func layoutOf(s summary.Run) layout {
	own, marketing := unknownTotals(s)
	return layout{columns(s), own+marketing > 0}
}

const (
	duplicatesHeading = "duplicates"
	unknownHeading    = "UNKNOWN"
)

// headings are those of [layout.figures]. With signs they read as an equation.
func (l layout) headings(signs bool) []string {
	head, sign := []string{"confirmed"}, "= "
	for _, c := range l.outcomes {
		if !signs {
			sign = ""
		}
		head, sign = append(head, sign+c.Name), "+ "
	}
	head = append(head, duplicatesHeading)
	if l.unknown {
		head = append(head, unknownHeading)
	}
	return append(head, "p95")
}

func (l layout) figures(r row) []string {
	cells := []string{number(r.Confirmed)}
	for _, c := range l.outcomes {
		cells = append(cells, c.Count(r.Outcomes))
	}
	cells = append(cells, duplicates(r.Outcomes))
	if l.unknown {
		cells = append(cells, number(r.unknown))
	}
	latency := p95(r.Latency)
	if r.killed && r.Latency.N > 0 {
		latency += killMark
	}
	return append(cells, latency)
}

const killMark = "†"

func withKills(s summary.Scenario) string { return summary.WithKills(s.Killed()) }

// p95Meaning is short, so that the legend fits the last screen.
func p95Meaning(s summary.Run) string {
	limit := " It has no limit: 5 s applies only to emails that no fault delays."
	if leadingP95(s) != nil {
		limit = " The p95 that has a limit stands above."
	}
	meaning := "p95: of the delivered; "
	if slices.ContainsFunc(s.Scenarios, summary.Scenario.LimitsAllTickets) {
		meaning = "p95: of the delivered, or of the timed tickets as above; "
		limit = ""
	}
	if slices.ContainsFunc(s.Scenarios, summary.Scenario.Killed) {
		return meaning + killMark + " with kills." + limit
	}
	return meaning + "no kills." + limit
}

func legend(s summary.Run) string {
	var b strings.Builder
	l := layoutOf(s)
	for _, c := range l.outcomes {
		if c.meaning != "" {
			b.WriteString(c.Name + ": " + c.meaning + ". ")
		}
	}
	if l.unknown {
		b.WriteString(unknownHeading + ": the sender cannot know whether it arrived. ")
	}
	return b.String() + p95Meaning(s)
}

func totals(s summary.Run) (own, marketing verify.Outcomes) {
	for _, sc := range s.Scenarios {
		own, marketing = own.Plus(sc.Outcomes), marketing.Plus(sc.Marketing)
	}
	return own, marketing
}

// grandTotal counts all messages of the run: those of the variants, their marketing, and those of the search.
func grandTotal(s summary.Run) verify.Outcomes {
	own, marketing := totals(withOutcomes(s))
	if s.Search != nil {
		own = own.Plus(s.Search.Outcomes)
	}
	return own.Plus(marketing)
}

func duplicates(o verify.Outcomes) string {
	switch {
	case o.Duplicates == 0:
		return "0"
	case o.Forbidden == 0 && o.Undecided > 0:
		return number(o.Undecided) + " of " + number(o.Duplicates) + " undecided"
	case o.Forbidden == 0:
		return number(o.Duplicates) + " allowed"
	case o.Forbidden == o.Duplicates:
		return number(o.Duplicates) + " forbidden"
	default:
		return number(o.Forbidden) + " of " + number(o.Duplicates) + " forbidden"
	}
}

func p95(l verify.Latency) string {
	switch {
	case l.N == 0:
		return "–"
	case l.P95 >= 0 && l.P95 < 1000:
		return fmt.Sprintf("%.0f ms", l.P95)
	default:
		return milliseconds(l.P95)
	}
}

// number groups the digits: 50,000.
func number(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", number(n/1000), n%1000)
}

func quantity(n int, one, many string) string {
	return number(n) + " " + plural.Word(n, one, many)
}

// VariantLine says what became of the variant's confirmed emails, marketing included.
func VariantLine(s summary.Scenario) string {
	sum := withOutcomes(summary.Run{Scenarios: []summary.Scenario{s}})
	o := grandTotal(sum)
	var parts []string
	for _, c := range columns(sum) {
		if c.of(o) > 0 {
			parts = append(parts, c.Count(o)+" "+c.Name)
		}
	}
	if len(parts) == 0 {
		return "no email was evaluated"
	}
	line := strings.Join(parts, ", ")
	if o.Duplicates > 0 {
		line += "; duplicates: " + duplicates(o)
	}
	if s.Counts.Unknown > 0 {
		line += "; " + unknownHeading + ": " + number(s.Counts.Unknown)
	}
	return line
}
