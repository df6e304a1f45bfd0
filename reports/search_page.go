package reports

import (
	"bytes"
	"cmp"
	"html/template"
	"slices"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
)

// searchView is what the template of search.html sees.
type searchView struct {
	summary.Run
	Line string
	// Totals are of the schedules that passed or failed. Headings are those of the figures of each schedule.
	Totals    []figureCell
	Headings  []string
	Schedules []scheduleRow
}

// Span is the number of columns, with the schedule's name and its verdict.
func (v searchView) Span() int { return len(v.Headings) + 2 }

// scheduleRow is one run of a schedule.
type scheduleRow struct {
	summary.SearchRun
	Figures    []figureCell
	FaultCount string // such as "6 faults"
	Kinds      []faultKind
}

// faultKind is all faults of one name in a schedule.
type faultKind struct {
	Name, Text      string
	Times, NoEffect int
}

// searchPage has the outcomes of the search in all and for each schedule, and its table of faults and states.
func searchPage(s summary.Run) ([]byte, error) {
	t, err := template.New("search.html.tmpl").Funcs(template.FuncMap{"capital": capital}).
		ParseFS(templates, "search.html.tmpl", "style.html.tmpl")
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	if err := t.Execute(&b, searchViewOf(s)); err != nil {
		return nil, err
	}
	return []byte(visible.Text(b.String())), nil
}

// searchViewOf puts the worst schedules first, and then orders them by their number.
func searchViewOf(s summary.Run) searchView {
	view := searchView{Run: s, Line: SearchLine(s.Search)}
	if s.Search.Outcomes.Confirmed > 0 {
		view.Totals = outcomeCells(columnsOf(s.Search.Outcomes), s.Search.Outcomes)
	}
	var all verify.Outcomes
	for _, run := range s.Search.Runs {
		all = all.Plus(run.Outcomes)
	}
	for _, run := range s.Search.Runs {
		row := scheduleRow{SearchRun: run, Kinds: faultKinds(run, s.Search.FaultTexts)}
		if hasOnlyKindsOfFaults(s.Search) {
			row.FaultCount = quantity(len(run.Faults), "kind of fault", "kinds of fault")
		} else {
			row.FaultCount = quantity(len(run.Faults), "fault", "faults")
			row.Figures = append(outcomeCells(columnsOf(all), run.Outcomes), figureCell{Heading: "time", Text: wholeSeconds(run.Seconds)})
		}
		view.Schedules = append(view.Schedules, row)
	}
	slices.SortFunc(view.Schedules, func(a, b scheduleRow) int {
		return cmp.Or(summary.WorseFirst(a.Verdict, b.Verdict), cmp.Compare(a.Schedule, b.Schedule))
	})
	if len(view.Schedules) > 0 {
		view.Headings = headingsOf(view.Schedules[0].Figures)
	}
	return view
}

func outcomeCells(shown []column, o verify.Outcomes) []figureCell {
	cells := []figureCell{{Heading: "confirmed", Text: number(o.Confirmed)}}
	for _, c := range shown {
		cells = append(cells, figureCell{Heading: c.Name, Text: c.Count(o), Bad: c.Name == "lost" && o.Lost > 0})
	}
	return append(cells, figureCell{Heading: duplicatesHeading, Text: duplicates(o), Bad: o.Forbidden > 0})
}

func headingsOf(cells []figureCell) (headings []string) {
	for _, c := range cells {
		headings = append(headings, c.Heading)
	}
	return headings
}

func faultKinds(run summary.SearchRun, texts map[string]string) (kinds []faultKind) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(run.Faults))) {
		kinds = append(kinds, faultKind{Name: name, Text: texts[name], Times: occurrences(run.Faults, name), NoEffect: occurrences(run.NoEffect, name)})
	}
	return kinds
}

func occurrences(names []string, name string) (n int) {
	for _, other := range names {
		if other == name {
			n++
		}
	}
	return n
}
