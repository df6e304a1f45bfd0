package main

import (
	"cmp"
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"text/template"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
	"mailproof/reports"
)

//go:embed page.md.tmpl
var pageText string

// page is what the template shows. The sets of servers share its tables.
type page struct {
	Sections []section
}

func (p page) Specified() []row { return p.rows(section.Specified) }
func (p page) Others() []row    { return p.rows(section.Others) }

// rows puts the results of each variant together, in the order in which the variants first appear.
func (p page) rows(rowsOf func(section) []row) (rows []row) {
	var variants []string
	for _, s := range p.Sections {
		for _, r := range rowsOf(s) {
			variants = appendNew(variants, r.What)
			rows = append(rows, r)
		}
	}
	slices.SortStableFunc(rows, func(a, b row) int { return slices.Index(variants, a.What) - slices.Index(variants, b.What) })
	return rows
}

// Noted are the results of variants that have a note.
func (p page) Noted() (rows []row) {
	for _, s := range p.Sections {
		rows = append(rows, s.variants()...)
	}
	return slices.DeleteFunc(rows, func(r row) bool { return r.Note == "" })
}

// FailedCriteria are the results of criteria that were run, and have not passed.
func (p page) FailedCriteria() (rows []row) {
	for _, s := range p.Sections {
		rows = append(rows, s.Criteria()...)
	}
	return slices.DeleteFunc(rows, func(r row) bool { return r.Run == nil || r.Verdict == verify.Pass })
}

// Runs are in the order of their numbers.
func (p page) Runs() (runs []*run) {
	for _, s := range p.Sections {
		runs = append(runs, s.Runs...)
	}
	return runs
}

func render(sections []section) (string, error) {
	t, err := template.New("page").Funcs(template.FuncMap{
		"text": reports.Markdown, "tally": tally, "scenarioID": scenarioID, "specified": specifiedScenarios,
		"number": number, "p95": p95,
	}).Parse(pageText)
	if err != nil {
		return "", err
	}
	p := page{sections}
	for i, r := range p.Runs() {
		r.Number = i + 1
	}
	var text strings.Builder
	err = t.Execute(&text, p)
	return visible.Text(strings.TrimSpace(text.String())) + "\n", err
}

// tally counts the criteria or scenarios whose rows have all passed, and names the others.
func tally(rows []row) string {
	if len(rows) == 0 {
		return "–"
	}
	var all, red, remarks []string
	for _, r := range rows {
		id := cmp.Or(r.ID, r.What)
		all = appendNew(all, id)
		if r.Verdict != verify.Pass {
			red = appendNew(red, id)
			remarks = appendNew(remarks, fmt.Sprintf("**%s %s**", reports.Markdown(id), r.Verdict))
		}
	}
	count := fmt.Sprintf("%d of %d passed", len(all)-len(red), len(all))
	return strings.Join(append([]string{count}, remarks...), "; ")
}

func appendNew(list []string, s string) []string {
	if slices.Contains(list, s) {
		return list
	}
	return append(list, s)
}

// note says why a variant did not pass, and why it was repeated. mark stands for the note in a table's cell.
func note(sc summary.Scenario) (mark, text string) {
	var marks, parts []string
	if len(sc.Findings) > 0 {
		marks = append(marks, "finding")
		first := sc.Findings[0]
		parts = append(parts, reports.CheckName(first.Invariant)+": "+first.Text)
	}
	if sc.First != nil {
		marks = append(marks, "repeated alone")
		parts = append(parts, reports.FirstRun(sc))
	}
	return strings.Join(marks, ", "), strings.Join(parts, "; ")
}
