//go:build linux

package main

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jedib0t/go-pretty/v6/text"

	"mailproof/apptest/result"
	"mailproof/apptest/testreport"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
)

// testScreen prints a line for each fault as it ends, with the findings that are new, and under it where the
// test is. The last screen has all findings.
type testScreen struct {
	testStatus
	name   string
	plan   string           // is said when the first fault begins
	headed bool             // the table has its head
	noted  []string         // the notes that were printed, without their numbers
	told   []result.Finding // the findings that were printed before the last screen
}

func newTestScreen(out io.Writer) *testScreen {
	return &testScreen{testStatus: testStatus{out: out, screen: terminal(out), began: time.Now(), printed: time.Now()}}
}

const testLine = "%-21s %-9s %8s %7s %4s %10s %9s %11s %5s"

// indented prints text that may come from the application.
func (s *testScreen) indented(by int, text string) {
	for line := range strings.SplitSeq(visible.Text(text), "\n") {
		s.line(strings.Repeat(" ", by) + line)
	}
}

func (s *testScreen) say(text string) { s.indented(0, text) }

func (s *testScreen) begin(name, text string) {
	s.name = name
	if name == "no fault" {
		s.say(text)
	} else if s.plan != "" {
		s.say(s.plan)
		s.plan = ""
	}
}

func (s *testScreen) progress(text string) { s.await(s.name + ": " + text) }

func (s *testScreen) done(f result.Fault) {
	if !s.headed {
		s.line("\n" + fmt.Sprintf(testLine, "fault", "verdict", "arrived", "missing", "late", "unexpected", "avoidable", "unavoidable", "time"))
		s.headed = true
	}
	// The colour codes of a verdict would break the column.
	verdict := s.screen.paint(f.Verdict) + strings.Repeat(" ", max(0, 9-len(f.Verdict)))
	if outcome := f.Outcome(); outcome != string(f.Verdict) {
		verdict = strings.ToUpper(outcome)
	}
	if f.Verdict == verify.SkippedRun {
		s.line(fmt.Sprintf("%-21s %s %s", f.Name, verdict, visible.Text(f.Reason)))
		return
	}
	failed := ""
	if f.OrdersFailed > 0 {
		failed = fmt.Sprintf("  failed orders: %d", f.OrdersFailed)
	}
	if f.OrdersHung > 0 {
		failed += fmt.Sprintf("  hung orders: %d", f.OrdersHung)
	}
	if f.HandedOver > 0 {
		failed += fmt.Sprintf("  handed over: %d", f.HandedOver)
	}
	if f.Unusable > 0 {
		failed += fmt.Sprintf("  unusable: %d", f.Unusable)
	}
	if f.Unconfirmed != "" {
		failed += "  not confirmed"
	}
	s.line(fmt.Sprintf(testLine, f.Name, verdict, fmt.Sprintf("%d of %d", f.Arrived, f.Expected), fmt.Sprint(f.Lost), fmt.Sprint(f.Late),
		fmt.Sprint(f.Unexpected), fmt.Sprint(f.Avoidable), fmt.Sprint(f.Unavoidable), fmt.Sprintf("%.0f s", f.Seconds)) + failed)
	for _, remark := range f.Remarks() {
		s.note(2, remark)
	}
}

// news prints the findings of a test in progress that it has not printed yet.
func (s *testScreen) news(sofar result.Application) {
	for _, found := range sofar.Distinct() {
		if found.ID == "" || !s.isNews(found) { // a run that could not be evaluated is no finding
			continue
		}
		s.line(fmt.Sprintf("\n%s  %s", s.screen.paint(found.Verdict), visible.Text(found.Text)))
		s.indented(3, found.ShownBy())
		s.explain(found)
		s.headed = false
	}
}

// isNews is true once for each defect, and once more if an undecided one turns out to be a failure.
func (s *testScreen) isNews(found result.Finding) bool {
	for i, told := range s.told {
		samePlace := told.Place == found.Place || told.Place == "" // a later fault may show the place
		if told.ID == found.ID && samePlace && verify.Worse(told.Verdict, found.Verdict) == told.Verdict {
			s.told[i].Place = found.Place
			return false
		}
	}
	s.told = append(s.told, found)
	return true
}

var noteNumbers = regexp.MustCompile(`\d+( emails?| s\b| min\b| h\b)?`)

// note prints a note unless one like it was printed. The report has each.
func (s *testScreen) note(indent int, text string) {
	if key := noteNumbers.ReplaceAllString(text, "#"); !slices.Contains(s.noted, key) {
		s.noted = append(s.noted, key)
		s.indented(indent, text)
	}
}

// These limits keep the last screen for one finding within 40 lines.
const mostTableRows, mostTimelineLines = 8, 9

// table leaves out rows of a long one, first those in which nothing went wrong.
func (s *testScreen) table(t result.CrashTable) {
	all := len(t.Rows)
	t.Rows = slices.Clone(t.Rows)
	for i := all - 1; i >= 0 && len(t.Rows) > mostTableRows; i-- {
		if !slices.ContainsFunc(t.Rows[i].Cells, func(c result.Case) bool { return c.Tone() == "fail" || c.Tone() == "undecided" }) {
			t.Rows = slices.Delete(t.Rows, i, i+1)
		}
	}
	t.Rows = t.Rows[:min(len(t.Rows), mostTableRows)]
	s.line("\n" + t.String())
	if len(t.Rows) < all {
		s.line(fmt.Sprintf("… the report has all %d rows", all))
	}
}

// end prints the findings, what was not tested, where the report is, and last the verdict.
func (s *testScreen) end(res result.Application, files string) {
	for _, table := range res.CrashTables() {
		s.table(table)
	}
	for i, found := range res.Distinct() {
		number := "" // a run that could not be evaluated is no finding
		if found.ID != "" || found.Verdict == verify.Fail {
			number = fmt.Sprintf("%d. ", i+1)
		}
		s.line(fmt.Sprintf("\n%s%s  %s", number, s.screen.paint(found.Verdict), visible.Text(found.Text)))
		s.indented(3, found.ShownBy())
		s.explain(found)
		for _, other := range found.More {
			s.line("")
			s.indented(3, "Another example, "+other.ShownBy())
			if other.Text != found.Text {
				s.indented(3, other.Text)
			}
			s.explain(other)
		}
	}
	for _, found := range res.Known() {
		s.say("\nKNOWN  " + found.Text)
		s.indented(3, found.ShownBy())
		if found.Reason != "" {
			s.indented(3, "reason: "+strings.TrimSpace(found.Reason))
		}
	}
	s.line("")
	for _, note := range testreport.Remarks(res) {
		s.say(note)
	}
	if untested := res.UntestedItems(); len(untested) > 0 {
		s.say("Not tested:\n  " + strings.Join(untested, "\n  "))
	}
	last := lastLine(res, cmp.Or(s.screen.width, defaultWidth)-len(res.Verdict)-2)
	if res.Summary != "" && last != res.Summary {
		s.say(res.Summary)
	}
	s.say(files)
	s.say("run it again: " + res.Command)
	s.line(s.screen.paint(res.Verdict) + "  " + last)
}

// defaultWidth is that of the last line in a log.
const defaultWidth = 80

// lastLine is the headline if that fits, and otherwise the worst finding, cut to the width.
func lastLine(res result.Application, width int) string {
	line := res.Headline()
	found := res.Distinct()
	switch {
	case res.Verdict == verify.Pass && res.Summary == "" && res.Untested() != "":
		line = `No finding. "Not tested" above says what this does not cover.`
	case utf8.RuneCountInString(line) <= width:
	case res.Verdict == verify.Pass && res.Summary == "":
		line = "No email was lost, and none was duplicated without need."
	case res.Verdict == verify.Pass:
		line = "No new finding, but see the summary above."
	case len(found) > 0 && found[0].Verdict == res.Verdict:
		line = found[0].Text
	}
	return text.Snip(strings.Join(strings.Fields(visible.Text(line)), " "), width, "…")
}

// abridge leaves out the middle of a long timeline. If that has the first copy, it leaves out the beginning instead:
// what follows a copy explains the next one.
func abridge(g result.MailGroup) []string {
	const (
		gap  = "  …"
		head = mostTimelineLines - 3
		tail = 2
	)
	lines := g.Lines()
	steps := g.Steps()
	end := len(lines) - len(g.Next)
	if end <= mostTimelineLines {
		return lines
	}
	start := end - len(steps)
	firstCopy := start + slices.IndexFunc(steps, func(s result.Step) bool { return s.Kind == result.MomentStored })
	if firstCopy >= head && firstCopy < end-tail {
		lines = slices.Replace(lines, start, firstCopy, gap)
		end = len(lines) - len(g.Next)
	}
	if end > mostTimelineLines {
		lines = slices.Replace(lines, head, end-tail, gap)
	}
	return lines
}

// explain shows one timeline of a finding, and its advice. The report has all timelines.
func (s *testScreen) explain(found result.Finding) {
	f := found.Example
	s.indented(3, f.Circumstances())
	if f.Reason != "" && !strings.EqualFold(f.Reason, found.Text) {
		s.indented(3, f.Reason)
	}
	if len(found.Pattern) > 0 {
		s.indented(3, strings.Join(found.Pattern, " "))
	}
	if groups := f.Groups(); len(groups) > 0 {
		s.indented(3, strings.Join(abridge(groups[0]), "\n"))
	}
	if rest := found.Rest(); rest != "" {
		s.indented(3, rest)
	}
	for _, line := range f.AdviceLines() {
		s.indented(3, line)
	}
	if f.Command != "" {
		s.indented(3, "repeat it: "+f.Command)
	}
	if f.LongerCommand != "" {
		s.indented(3, "wait longer: "+f.LongerCommand)
	}
}
