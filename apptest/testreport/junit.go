package testreport

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/apptest/result"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
	"mailproof/reports"
	"mailproof/reports/junit"
)

func junitOf(a result.Application) ([]byte, error) {
	suite := junit.Suite{Name: a.File, Counts: junit.Counts{Time: junit.Time(a.Seconds)}}
	for _, f := range a.Faults {
		verdict := f.Verdict
		if f.Outcome() == result.OutcomeKnown { // as test runners report an expected failure
			verdict = verify.SkippedRun
		}
		suite.Add(junit.Case{Name: f.Name, Class: "mailproof.test", Time: junit.Time(f.Seconds)}, verdict, &junit.Detail{
			Message: visible.Text(fmt.Sprintf("%s: %s", f.Outcome(), f.Said())), Text: visible.Text(details(f)),
		})
	}
	for _, name := range a.Unfinished {
		suite.Add(junit.Case{Name: name, Class: "mailproof.test", Time: junit.Time(0)}, verify.SkippedRun, &junit.Detail{Message: "not tested: the test ended early"})
	}
	if a.Search != nil && len(a.Faults) == 0 {
		suite.Add(junit.Case{Name: "search", Class: "mailproof.test", Time: junit.Time(a.Seconds)}, a.Verdict, &junit.Detail{Message: visible.Text(reports.SearchLine(a.Search))})
	}
	if a.Error != "" {
		first, _, _ := strings.Cut(a.Error, "\n")
		suite.Add(junit.Case{Name: "test", Class: "mailproof.test", Time: junit.Time(0)}, verify.HarnessError, &junit.Detail{
			Message: visible.Text(first), Text: visible.Text(a.Error + "\nrun it again: " + a.Command + "\n"),
		})
	}
	if a.Verdict.ExitCode() != 0 && suite.Failures+suite.Errors == 0 { // it ended early
		suite.Add(junit.Case{Name: "test", Class: "mailproof.test", Time: junit.Time(0)}, a.Verdict, &junit.Detail{Message: visible.Text(a.Headline())})
	}
	all := junit.Suites{Name: "mailproof test", Counts: junit.Counts{Time: junit.Time(a.Seconds)}}
	all.Include(suite)
	return all.Marshal()
}

func details(f result.Fault) string {
	lines := slices.Clone(f.Findings)
	for _, c := range f.Causes {
		lines = append(lines, c.Pattern...)
	}
	for _, c := range f.Known() {
		lines = append(lines, strings.TrimSpace("known: "+c.Finding+" "+c.Reason))
	}
	lines = slices.Concat(lines, f.Remarks(), f.AdviceLines())
	for _, g := range f.Groups() {
		lines = append(lines, g.Lines()...)
	}
	if f.LongerCommand != "" {
		lines = append(lines, "wait longer: "+f.LongerCommand)
	}
	return strings.Join(append(lines, "run it again: "+f.Command), "\n") + "\n"
}
