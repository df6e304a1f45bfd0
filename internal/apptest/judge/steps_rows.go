package judge

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/faults"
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
