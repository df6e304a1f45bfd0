package reports

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// The scenarios that the ordered experiment has beside the combined test.
const (
	idempotentScenario = "idempotent-api"
	racesScenario      = "cancel-races"
	duplicatesScenario = "duplicate-events"
)

// IsOrdered reports whether a scenario belongs to the ordered experiment, which is what the requirements ask for.
func IsOrdered(scenario string) bool {
	return slices.Contains([]string{combinedScenario, idempotentScenario, racesScenario, duplicatesScenario}, scenario)
}

// Clause is one demand of the ordered experiment, with what was done and what the customers got.
type Clause struct {
	Name   string
	Faults string // how many there were
	Copies string // of the emails that they hit
	Met    bool
}

// String is one line of a terminal. The lines of all clauses align.
func (c Clause) String() string {
	return fmt.Sprintf("%s %-23s  %s: %s", tickOrCross(c.Met), c.Name, c.Faults, c.Copies)
}

// Clauses has those whose variant has a result. A run has none unless its combined test over SMTP has one.
func Clauses(s summary.Run) []Clause {
	i := CombinedTest(s)
	if i < 0 || s.Scenarios[i].Hits == (verify.Hits{}) || s.Scenarios[i].PostfixLog == nil {
		return nil
	}
	combined := s.Scenarios[i]
	all := []Clause{
		oneCopyEach("workers killed", quantity(combined.Kills, "kill", "kills"), combined.Hits.Kill),
		oneCopyEach("the 250 dropped", lostReplies(combined.Hits.LostReply), combined.Hits.LostReply),
	}
	if api, ok := evaluated(s, idempotentScenario); ok {
		faults := quantity(api.Kills, "kill", "kills") + ", " + lostReplies(api.Hits.LostReply)
		all = append(all, oneCopyEach("the idempotent API", faults, api.Outcomes))
	}
	races, _ := evaluated(s, racesScenario)
	all = append(all, cancellationsClause(combined, races), floodClause(combined))
	if sc, ok := evaluated(s, duplicatesScenario); ok && len(sc.Faults) > 0 {
		all = append(all, oneCopyEach("events duplicated", quantity(sc.Faults[0].Count, "repeated event", "repeated events"), sc.Outcomes))
	}
	return all
}

func evaluated(s summary.Run, scenario string) (summary.Scenario, bool) {
	for _, sc := range s.Scenarios {
		if sc.Name == scenario && sc.Outcomes.Confirmed > 0 {
			return sc, true
		}
	}
	return summary.Scenario{}, false
}

func lostReplies(o verify.Outcomes) string {
	return quantity(o.LostReplies, "lost reply", "lost replies")
}

// oneCopyEach is met if there are emails, and each arrived once or was cancelled.
func oneCopyEach(name, faults string, o verify.Outcomes) Clause {
	return Clause{
		Name: name, Faults: faults, Copies: copies(o) + " of " + messages(o.Confirmed, o) + exceptions(o),
		Met: o.Confirmed > 0 && hasOneCopyEach(o),
	}
}

func hasOneCopyEach(o verify.Outcomes) bool {
	return o.Delivered+o.Cancelled == o.Confirmed && o.Duplicates == 0
}

func copies(o verify.Outcomes) string { return quantity(o.Delivered+o.Duplicates, "copy", "copies") }

// exceptions says why the copies are not as many as the emails, or is "".
func exceptions(o verify.Outcomes) string {
	var parts []string
	for _, c := range columnsOf(o)[1:] { // the first has the delivered
		if c.of(o) > 0 {
			parts = append(parts, c.Count(o)+" "+c.Name)
		}
	}
	if o.Duplicates > 0 {
		parts = append(parts, quantity(o.Duplicates, "duplicate", "duplicates"))
	}
	if len(parts) == 0 {
		return ""
	}
	return " (" + strings.Join(parts, ", ") + ")"
}

func cancellationsClause(variants ...summary.Scenario) Clause {
	var overtaken, all verify.Outcomes
	for _, sc := range variants {
		overtaken = overtaken.Plus(sc.Hits.Overtaking)
		all = all.Plus(sc.Outcomes).Plus(sc.Marketing)
	}
	return Clause{
		Name: "cancellations reordered", Faults: number(overtaken.Confirmed) + " before the confirmation",
		Copies: copies(overtaken) + "; " + number(all.CancelledButSent) + " sent although cancelled in time",
		Met:    overtaken.Confirmed > 0 && overtaken.Delivered == 0 && all.CancelledButSent == 0,
	}
}

func floodClause(combined summary.Scenario) Clause {
	marketing := combined.Marketing
	c := Clause{
		Name: "the flood", Faults: quantity(marketing.Confirmed, "marketing email", "marketing emails"),
		Copies: copies(marketing) + exceptions(marketing),
	}
	if p := combined.P95; p != nil {
		c.Copies += "; tickets' p95 " + milliseconds(p.P95) + ", limit " + milliseconds(p.Limit)
		c.Met = hasOneCopyEach(marketing) && shareOfLimit(*p) < 1
	}
	return c
}

// BelowClauses says in sentences what the [Clauses] of a run do not: the totals of the ordered experiment, those of all
// other faults, and the duplicates that these have provoked.
func BelowClauses(s summary.Run) []string {
	ordered := only(s, IsOrdered)
	others := only(s, func(name string) bool { return !IsOrdered(name) })
	others.Left = s.Left
	others.Search = s.Search
	// The combined test allows no duplicate, whatever its policy does.
	combined := grandTotal(only(s, func(name string) bool { return name == combinedScenario }))
	orderedTotal := grandTotal(ordered)
	orderedTotal.Forbidden += provoked(combined)
	sentences := []string{"The ordered experiment: " + verdicts(ordered, "variant") + outcomesSentence(orderedTotal)}
	if len(others.Scenarios) > 0 || others.Left > 0 {
		sentences = append(sentences, "Further faults: "+verdicts(others, "variant"))
	}
	if s.Search != nil {
		sentences = append(sentences, searchSentence(s.Search))
	}
	if s.Search != nil && !s.Search.Left {
		sentences = append(sentences, notTried(s.Search)...)
	}
	if total := grandTotal(others); total.Confirmed > 0 {
		sentences = append(sentences, "In the further variants and the decided schedules, some of which reject emails for good:"+outcomesSentence(total))
	}
	if n := provoked(grandTotal(s)) - provoked(combined); n > 0 {
		sentences = append(sentences, "Provoked on purpose: "+quantity(n, "duplicate", "duplicates")+
			" under at-least-once without evidence of the first copy, which sends an email again if its outcome is unknown.")
	}
	return append(sentences, UserTemplatesNote(s)...)
}

// only returns the chosen scenarios as a run of their own.
func only(s summary.Run, isChosen func(scenario string) bool) (part summary.Run) {
	for _, sc := range s.Scenarios {
		if isChosen(sc.Name) {
			part.Scenarios = append(part.Scenarios, sc)
		}
	}
	return part
}

func provoked(o verify.Outcomes) int { return o.Duplicates - o.Forbidden - o.Undecided }

// outcomesSentence begins with a space, and gives each confirmed message one outcome.
func outcomesSentence(o verify.Outcomes) string {
	var parts []string
	for _, c := range columnsOf(o) {
		parts = append(parts, c.Count(o)+" "+c.Name)
	}
	text := fmt.Sprintf(" %s ended as %s; %s", messages(o.Confirmed, o), strings.Join(parts, ", "), quantity(o.Forbidden, "forbidden duplicate", "forbidden duplicates"))
	if o.Undecided > 0 {
		text += ", and " + number(o.Undecided) + " undecided"
	}
	return text + "."
}
