package main

import (
	"cmp"
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"text/template"

	"mailproof/fakes/visible"
	"mailproof/harness/verify"
	"mailproof/internal/plainwords"
	"mailproof/reports"
)

//go:embed page.md.tmpl
var pageText string

// page is what the template shows. The sets of servers share its tables, with a column for each.
type page struct {
	Sections []section
}

// line is one variant. It has a cell for each set of servers, with a row for each run.
type line struct {
	ID, What string
	Cells    [][]row
}

func (p page) Specified() []line { return p.lines(section.Specified) }
func (p page) Others() []line    { return p.lines(section.Others) }

func (p page) lines(rowsOf func(section) []row) (lines []line) {
	for column, s := range p.Sections {
		for _, r := range rowsOf(s) {
			i := slices.IndexFunc(lines, func(l line) bool { return l.ID == r.ID && l.What == r.What })
			if i < 0 {
				i = len(lines)
				lines = append(lines, line{ID: r.ID, What: r.What, Cells: make([][]row, len(p.Sections))})
			}
			lines[i].Cells[column] = append(lines[i].Cells[column], r)
		}
	}
	return lines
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

// figure says what became of a variant's emails.
func figure(sc reports.Scenario) string {
	parts := []string{sc.Line()}
	if sc.Outcomes.Confirmed > 0 && sc.Outcomes.Lost == 0 {
		parts = append(parts, "none lost")
	}
	if sc.Kills > 0 {
		parts = append(parts, fmt.Sprintf("kills: %d", sc.Kills))
	}
	if sc.Marketing.Confirmed > 0 {
		parts = append(parts, fmt.Sprintf("marketing: %d of %d delivered", sc.Marketing.Delivered, sc.Marketing.Confirmed))
	}
	if assertions := (reports.Summary{Scenarios: []reports.Scenario{sc}}).Assertions(); sc.P95 != nil && len(assertions) > 0 {
		p95 := assertions[len(assertions)-1]
		parts = append(parts, fmt.Sprintf("%s: %s (%s)", p95.Name, p95.Value, p95.Limit))
	} else if f := sc.Flood; f != nil {
		latency := fmt.Sprintf("delivered tickets' p95 behind %d marketing emails: %.0f ms", f.Waiting, f.Tickets.P95)
		if sc.Kills > 0 {
			latency += " (it has no limit with kills)"
		}
		parts = append(parts, latency)
	}
	return strings.Join(parts, "; ")
}

// note says why a variant did not pass, and why it was repeated. mark stands for the note in a table's cell.
func note(sc reports.Scenario) (mark, text string) {
	var marks, parts []string
	if len(sc.Findings) > 0 {
		marks = append(marks, "finding")
		first := sc.Findings[0]
		parts = append(parts, plainwords.Check(first.Invariant)+": "+first.Text)
	}
	if sc.First != nil {
		marks = append(marks, "repeated alone")
		parts = append(parts, sc.FirstRun())
	}
	return strings.Join(marks, ", "), strings.Join(parts, "; ")
}
