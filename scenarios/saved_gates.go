package scenarios

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/harness/runner"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/harness/verify/scenariocheck"
)

// firstCriterion is what decided a criterion in the first release: the variants of one scenario,
// in each of which some faults had to take effect a number of times.
type firstCriterion struct {
	scenario string
	faults   []string
	times    int
}

var firstCriteria = map[string]firstCriterion{
	"AC1": {"t6.1", []string{"duplicate-records", "foreign-duplicate"}, 500},
	"AC2": {scenario: "t6.1"},
	"AC3": {"t6.2", []string{"kill-while-held"}, 22},
	"AC4": {scenario: "t6.3"},
	"AC5": {scenario: "t6.4"},
	"AC6": {scenario: "t6.6"},
	"AC7": {scenario: "t6.8"},
	"AC8": {scenario: "t6.3"},
}

// firstGate returns the decision of a gate of the first release, or nil if the run was no gate.
// It is quoted from gate.json, but no criterion is better than its variants in sum.
func firstGate(dir string, sum summary.Run) (*summary.Gate, error) {
	asked := askedCriteria(sum.Command)
	g, err := summary.ReadFirstGate(dir)
	switch {
	case err != nil, g == nil && asked == nil:
		return nil, err
	case g == nil:
		return nil, fmt.Errorf("%s: gate.json is missing, and only it holds the decision of this gate (%q)", dir, sum.Command)
	}
	for _, id := range asked {
		if !slices.ContainsFunc(g.Criteria, func(c summary.Criterion) bool { return strings.EqualFold(c.ID, id) }) {
			return nil, fmt.Errorf("%s: gate.json lacks the criterion %q of this gate (%q)", dir, id, sum.Command)
		}
	}
	for i := range g.Criteria {
		c := &g.Criteria[i]
		firstCriteria[c.ID].bound(c, sum.Scenarios)
		g.Verdict = verify.Worse(g.Verdict, c.Verdict)
	}
	return g, nil
}

// askedCriteria returns the criteria of a command line of the first release, or nil if it is no gate.
func askedCriteria(command string) []string {
	program, _, _ := strings.Cut(command, " --")
	if !strings.HasSuffix(program, " gate") {
		return nil
	}
	if _, rest, ok := strings.Cut(command, " --only "); ok {
		only, _, _ := strings.Cut(rest, " ")
		return strings.Split(only, ",")
	}
	return slices.Sorted(maps.Keys(firstCriteria))
}

// bound makes c as bad as the worst of its variants.
func (first firstCriterion) bound(c *summary.Criterion, variants []summary.Scenario) {
	worsen := func(v verify.Verdict, findings []verify.Finding, why string) {
		if verify.Worse(c.Verdict, v) != c.Verdict {
			c.Verdict, c.Findings, c.Reason = v, findings, "evaluated again, "+why
		}
	}
	var seen []string
	for _, s := range variants {
		name := s.Name + "/" + s.Policy
		if s.Name != first.scenario && !slices.Contains(c.Variants, name) {
			continue
		}
		seen = append(seen, name)
		worsen(s.Verdict, s.Findings, fmt.Sprintf("%s is %s", name, s.Verdict))
		for _, fault := range first.faults {
			if n := timesInjected(s, fault); n < first.times {
				worsen(verify.Invalid, nil, fmt.Sprintf("%s: %s took effect %d times, and %d are needed", name, fault, n, first.times))
			}
		}
	}
	if len(seen) == 0 || slices.ContainsFunc(c.Variants, func(name string) bool { return !slices.Contains(seen, name) }) {
		worsen(verify.Invalid, nil, "the run lacks a variant that decides it")
	}
}

func timesInjected(s summary.Scenario, fault string) (n int) {
	for _, f := range s.Faults {
		if f.Name == fault {
			n += f.Count
		}
	}
	return n
}

// formerCombined is the combined test of the gates that 34a8cde4 to 2d12db98 saved.
func formerCombined() Criterion {
	return Criterion{
		ID: combinedID, Text: "kills, lost replies and cancellations that arrive before their confirmation, behind 50k marketing emails: nothing lost, nothing twice",
		Scenario: floodName, variants: policies(runner.Scenario{Variants: floodFaultVariants()}),
		By: []string{
			"nothing-lost", "duplicates-explained", "cancel-is-honoured", "backlog-present", scenariocheck.FaultsMeetFlood, scenariocheck.UntouchedStayFast, scenariocheck.TicketsGoFirst,
		},
		Figure: results.combined,
	}
}

func savedWithFormerCombined(saved *summary.Gate) bool {
	ofFormerFlood := func(variant string) bool { return strings.HasPrefix(variant, floodName+"/") }
	return saved != nil && slices.ContainsFunc(saved.Criteria, func(c summary.Criterion) bool {
		return c.ID == combinedID && slices.ContainsFunc(c.Variants, ofFormerFlood)
	})
}
