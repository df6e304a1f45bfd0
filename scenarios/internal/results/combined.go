package main

import (
	"slices"

	"mailproof/harness/summary"
	"mailproof/reports"
)

// The combined test's line in the gate, and its scenario.
const (
	combinedID   = "COMBINED"
	combinedName = "whole-flood"
)

func (r row) isCombined() bool { return r.Result.Name == combinedName }

// combined has a row for each time that a variant of the combined test ran, in a gate or not.
func (s section) combined() []row {
	return slices.DeleteFunc(s.variants(), func(r row) bool { return !r.isCombined() })
}

// combinedOutsideGates has the results of the combined test that no gate has judged, as results of its criterion.
func (s section) combinedOutsideGates() (rows []row) {
	for _, r := range s.combined() {
		judges := func(c summary.Criterion) bool { return c.ID == combinedID && slices.Contains(c.Variants, r.What) }
		if r.Run.Gate == nil || !slices.ContainsFunc(r.Run.Gate.Criteria, judges) {
			rows = append(rows, row{ID: combinedID, Verdict: r.Verdict, Figure: r.What + ": " + reports.VariantLine(r.Result), Run: r.Run})
		}
	}
	return rows
}

// Combined has the rows of the page's first table.
func (p page) Combined() []row { return p.rows(section.combined) }

// Assertions cover all runs of the combined test.
func (p page) Assertions() []reports.Assertion {
	var sum summary.Run
	for _, r := range p.Combined() {
		sum.Scenarios = append(sum.Scenarios, r.Result)
	}
	return reports.Assertions(sum)
}
