package reports

import (
	"fmt"
	"strings"

	"mailproof/harness/summary"
	"mailproof/internal/visible"
	"mailproof/reports/junit"
)

// junitReport has a suite per scenario and a case per policy, and one for the criteria.
func junitReport(s summary.Run) ([]byte, error) {
	var suites []junit.Suite
	var seconds []float64
	index := map[string]int{}
	for _, sc := range s.Scenarios {
		i, seen := index[sc.Name]
		if !seen {
			i = len(suites)
			index[sc.Name] = i
			suites = append(suites, junit.Suite{Name: sc.Name})
			seconds = append(seconds, 0)
		}
		suites[i].Add(junit.Case{
			Name: sc.Name + "/" + sc.Policy, Class: "mailproof." + sc.Name, Time: junit.Time(sc.Seconds), Out: visible.Text(FirstRun(sc)),
		}, sc.Verdict, junitDetail(sc))
		seconds[i] += sc.Seconds
	}
	all := junit.Suites{Name: "mailproof chaos", Counts: junit.Counts{Time: junit.Time(s.Seconds)}}
	if s.Gate != nil {
		all.Include(gateSuite(*s.Gate))
	}
	for i, suite := range suites {
		suite.Time = junit.Time(seconds[i])
		all.Include(suite)
	}
	if s.Search != nil {
		all.Include(searchSuite(s.Search))
	}
	return all.Marshal()
}

func junitDetail(sc summary.Scenario) *junit.Detail {
	d := &junit.Detail{Message: string(sc.Verdict)}
	var b strings.Builder
	for i, f := range firstFindings(sc.Findings) {
		if i == 0 {
			d.Message = fmt.Sprintf("%s: %s %s", sc.Verdict, f.Invariant, f.Key)
		}
		fmt.Fprintf(&b, "%s %s %s: %s\n", f.Verdict, f.Invariant, f.Key, f.Text)
		for _, line := range f.Timeline {
			fmt.Fprintf(&b, "    %s\n", line)
		}
	}
	fmt.Fprintf(&b, "run it again: %s\n", sc.Command)
	d.Text = visible.Text(b.String())
	d.Message = visible.Text(d.Message)
	return d
}

func gateSuite(g summary.Gate) junit.Suite {
	suite := junit.Suite{Name: "acceptance"}
	seconds := 0.0
	for _, c := range g.Criteria {
		seconds += c.Seconds
		suite.Add(junit.Case{
			Name: c.ID + ": " + visible.Text(c.Text), Class: "mailproof.gate", Time: junit.Time(c.Seconds), Out: criterionOut(c),
		}, c.Verdict, criterionDetail(c))
	}
	suite.Time = junit.Time(seconds)
	return suite
}

// criterionOut is what a passed criterion shows too.
func criterionOut(c summary.Criterion) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s\n", c.ID, c.Verdict)
	for _, text := range c.SecondTries {
		fmt.Fprintf(&b, "%s\n", text)
	}
	if c.Figure != "" {
		fmt.Fprintf(&b, "%s\n", c.Figure)
	}
	fmt.Fprintf(&b, "variants: %s\nevidence: %s\n", strings.Join(c.Variants, ", "), strings.Join(c.Evidence, ", "))
	return visible.Text(b.String())
}

func criterionDetail(c summary.Criterion) *junit.Detail {
	var b strings.Builder
	for _, f := range firstFindings(c.Findings) {
		fmt.Fprintf(&b, "%s %s %s: %s\n", f.Verdict, f.Invariant, f.Key, f.Text)
	}
	fmt.Fprintf(&b, "run it again: %s\n", c.Command)
	return &junit.Detail{
		Message: visible.Text(fmt.Sprintf("%s: %s", c.Verdict, oneLine(c.Reason))), Text: visible.Text(b.String()),
	}
}
