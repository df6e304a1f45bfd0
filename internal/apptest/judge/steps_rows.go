package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/faults"
	"mailproof/harness/verify"
	"mailproof/reports"
)

// stepRow is one step in all runs. Each run learns its own steps, so one may lack it, or count it as #2.
type stepRow struct {
	faults.Step
	id     string
	labels map[string]string // by fault
}

// stepRows merges the steps of the runs: one that only a later run has seen stands behind the one that it
// followed there. runs counts those that have learned steps.
func stepRows(records []Record) (rows []stepRow, runs int) {
	for _, r := range records {
		if r.Breaks == nil || len(r.Breaks.Steps) == 0 {
			continue
		}
		at, before := -1, map[string]int{}
		runs++
		for _, s := range r.Breaks.Steps {
			id, _, _ := strings.Cut(s.Label(), " #")
			if len(r.Orders) > 0 { // with a workload, steps with the same name are one
				id += "\n" + s.Detail
			}
			before[id]++
			id += fmt.Sprint("\n", before[id])
			if i := slices.IndexFunc(rows, func(known stepRow) bool { return known.id == id }); i >= 0 {
				at = i
			} else {
				at++
				rows = slices.Insert(rows, at, stepRow{s, id, map[string]string{}})
			}
			rows[at].labels[r.Fault] = s.Label()
		}
	}
	return rows, runs
}

// addStepRows returns what was not tested of them. A step that most runs do not have, such as the write of a
// timer, is shown only if breaking it did harm.
func addStepRows(result *reports.Application, records []Record) []string {
	rows, runs := stepRows(records)
	var untested []gap
	for _, s := range rows {
		row := reports.ApplicationCrashRow{Process: s.Process, Service: s.Service, Name: s.Name, Detail: s.Detail}
		var gaps []gap
		for i, fault := range StepFaults {
			label, seen := s.labels[fault]
			c := cell(result.Faults, fault, label)
			switch {
			case s.Service == faults.TheMailServer:
				c = wholeRun(result.Faults, atFinalDot[i], s.Label())
			case !seen:
				if c.Label = s.Label(); slices.ContainsFunc(rows, func(other stepRow) bool { return other.labels[fault] != "" }) {
					gaps = append(gaps, gap{fault, s.Label(), "that run did not see this step"})
				}
			case c.Result == reports.CaseUntried && c.Why != "":
				gaps = append(gaps, gap{fault, label, c.Why})
			}
			row.Cells = append(row.Cells, c)
		}
		if 2*len(s.labels) >= runs || slices.ContainsFunc(row.Cells, harmed) {
			result.Steps, untested = append(result.Steps, row), append(untested, gaps...)
		}
	}
	for _, r := range records {
		untested = append(untested, (*Run)(&r).uncancelled()...)
	}
	return sayGaps(untested, records)
}

func harmed(c reports.ApplicationCase) bool {
	return !slices.Contains([]string{reports.CaseSafe, reports.CaseTwice, reports.CaseUntried}, c.Result)
}

// atFinalDot has the faults that break the hand-over of an email, in the order of stepFaults.
var atFinalDot = []string{"killed-before-storing", "killed-after-storing", "reply-lost", "rejected-after-dot", "slow-reply"}

// addCrashTable puts together the cases of all runs, and says what they have not tested.
func addCrashTable(result *reports.Application, records []Record) {
	var steps []faults.Step
	var services, untested []string
	for _, r := range records {
		if Watched(r.Fault) && r.Inapplicable && r.Breaks == nil {
			untested = append(untested, "the gap between an order and its email ("+r.Skipped+")")
		}
		if r.Breaks == nil {
			continue
		}
		if len(r.Orders) == 0 && r.Skipped == "" && r.Schedule == nil {
			untested = append(untested, "the gap between an order and its email ("+NoOrder+")")
		}
		steps = append(steps, r.Breaks.Steps...)
		for _, why := range r.Breaks.Unseen {
			untested = append(untested, "steps that the proxy could not read ("+why+")")
		}
		for _, c := range r.Breaks.Cases {
			if c.Untried != "" && (len(r.Breaks.Steps) == 0 || r.Skipped != "") { // the others are in the rows
				untested = append(untested, fmt.Sprintf("%s at %s (%s)", r.Fault, c.Label, c.Untried))
			}
			if slices.Contains(ServiceFaults, r.Fault) && !slices.Contains(services, c.Label) {
				services = append(services, c.Label)
			}
		}
	}
	if len(steps) > 0 && slices.ContainsFunc(records, func(r Record) bool { return len(r.Orders) > 0 }) && !slices.ContainsFunc(steps, faults.Step.InDatabase) {
		untested = append(untested, "writes to a database (none was seen; SQLite has no connection)")
	}
	for _, text := range append(untested, addStepRows(result, records)...) {
		if !slices.Contains(result.NotTested, text) {
			result.NotTested = append(result.NotTested, text)
		}
	}
	for _, name := range services {
		row := reports.ApplicationCrashRow{Name: name}
		for _, fault := range ServiceFaults {
			row.Cells = append(row.Cells, cell(result.Faults, fault, name))
		}
		result.Services = append(result.Services, row)
	}
}

func cell(all []reports.ApplicationFault, fault, label string) reports.ApplicationCase {
	for _, f := range all {
		if i := slices.IndexFunc(f.Cases, func(c reports.ApplicationCase) bool { return c.Label == label }); f.Name == fault && i >= 0 {
			c := f.Cases[i]
			c.Fault = fault
			return c
		}
	}
	return reports.ApplicationCase{Label: label, Result: reports.CaseUntried}
}

// wholeRun is the cell of a step that a fault of the mail server breaks.
func wholeRun(all []reports.ApplicationFault, fault, label string) reports.ApplicationCase {
	c := reports.ApplicationCase{Label: label, Result: reports.CaseUntried}
	i := slices.IndexFunc(all, func(f reports.ApplicationFault) bool { return f.Name == fault })
	if i < 0 || all[i].Verdict == verify.SkippedRun || all[i].Verdict == verify.Invalid {
		return c
	}
	f := all[i]
	when := func(so bool, result string) string { return map[bool]string{true: result}[so] }
	c.Fault, c.Why = fault, f.Text
	c.Result = cmp.Or(when(f.Unexpected > 0, reports.CaseUnexpected), when(f.Lost > 0 && f.Verdict != verify.Undecided, reports.CaseMissing),
		when(f.Unusable > 0, reports.CaseUnusable),
		when(f.Avoidable+f.Again > 0, reports.CaseAvoidable), when(f.Verdict == verify.Undecided, reports.CaseUndecided),
		when(f.Unavoidable > 0, reports.CaseTwice), reports.CaseSafe)
	return c
}
