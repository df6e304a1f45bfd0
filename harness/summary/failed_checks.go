package summary

import (
	"cmp"
	"slices"

	"mailproof/harness/verify"
)

// FailedCheck is a check that has findings.
type FailedCheck struct {
	// First is its worst finding.
	First verify.Finding `json:"first"`
	// Findings counts all of them, also those that a variant does not list.
	Findings int `json:"findings"`
	// Where names the variants, or the search. The first one has the finding First.
	Where []string `json:"-"`
}

// IsCrash reports the check that finds crashes and recovered panics.
func (c FailedCheck) IsCrash() bool { return c.First.Invariant == verify.NoCrash }

// CausesFirst compares two findings for sorting: a crash explains the others, and then the worst come first.
func CausesFirst(a, b verify.Finding) int {
	isCrash := map[string]int{verify.NoCrash: 1}
	return cmp.Or(isCrash[b.Invariant]-isCrash[a.Invariant], WorseFirst(a.Verdict, b.Verdict))
}

// FailedChecks returns the variant's checks that have findings, a crash first.
func (s Scenario) FailedChecks() (all []FailedCheck) {
	for _, f := range slices.SortedStableFunc(slices.Values(s.Findings), CausesFirst) {
		if i := indexOfCheck(all, f.Invariant); i >= 0 {
			all[i].Findings++
		} else {
			all = append(all, FailedCheck{First: f, Findings: 1, Where: []string{s.Name + "/" + s.Policy}})
		}
	}
	for _, c := range s.Invariants {
		if i := indexOfCheck(all, c.Name); i >= 0 {
			all[i].Findings = max(all[i].Findings, c.Findings)
		}
	}
	return all
}

// FindingCount counts the variant's findings, also those that it does not list.
func (s Scenario) FindingCount() (n int) {
	for _, c := range s.FailedChecks() {
		n += c.Findings
	}
	return n
}

// FailedChecks adds up those of the variants and of the search, a crash first. A skipped variant has not failed.
func (s Run) FailedChecks() (all []FailedCheck) {
	var each []FailedCheck
	for _, sc := range s.Scenarios {
		if sc.Verdict != verify.SkippedRun {
			each = append(each, sc.FailedChecks()...)
		}
	}
	if s.Search != nil {
		for _, c := range s.Search.Failed {
			c.Where = []string{"the search"}
			each = append(each, c)
		}
	}
	slices.SortStableFunc(each, func(a, b FailedCheck) int { return CausesFirst(a.First, b.First) })
	for _, c := range each {
		if i := indexOfCheck(all, c.First.Invariant); i >= 0 {
			all[i].Findings += c.Findings
			all[i].Where = append(all[i].Where, c.Where...)
		} else {
			all = append(all, c)
		}
	}
	return all
}

func indexOfCheck(all []FailedCheck, name string) int {
	return slices.IndexFunc(all, func(c FailedCheck) bool { return c.First.Invariant == name })
}

// WorseFirst compares two verdicts for sorting.
func WorseFirst(a, b verify.Verdict) int {
	switch a {
	case b:
		return 0
	case verify.Worse(a, b):
		return -1
	}
	return 1
}
