package reports

import (
	"encoding/xml"
	"fmt"
	"strings"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
)

type junitSuites struct {
	XMLName xml.Name `xml:"testsuites"`
	Name    string   `xml:"name,attr"`
	junitCounts
	Suites []junitSuite `xml:"testsuite"`
}

type junitSuite struct {
	Name string `xml:"name,attr"`
	junitCounts
	Cases []junitCase `xml:"testcase"`
}

type junitCounts struct {
	Tests    int    `xml:"tests,attr"`
	Failures int    `xml:"failures,attr"`
	Errors   int    `xml:"errors,attr"`
	Skipped  int    `xml:"skipped,attr"`
	Time     string `xml:"time,attr"`
}

type junitCase struct {
	Name    string      `xml:"name,attr"`
	Class   string      `xml:"classname,attr"`
	Time    string      `xml:"time,attr"`
	Failure *junitFault `xml:"failure,omitempty"`
	Error   *junitFault `xml:"error,omitempty"`
	Skipped *junitFault `xml:"skipped,omitempty"`
	Out     string      `xml:"system-out,omitempty"`
}

type junitFault struct {
	Message string `xml:"message,attr"`
	Text    string `xml:",chardata"`
}

// add puts a case into the suite. Only fail is a failure. Invalid, undecided and harness-error
// are errors, so that a dashboard keeps them apart.
func (s *junitSuite) add(c junitCase, v verify.Verdict, detail *junitFault) {
	if !strings.HasPrefix(detail.Text, detail.Message) { // GitLab shows only the text
		detail.Text = detail.Message + "\n" + detail.Text
	}
	switch v {
	case verify.Pass:
	case verify.SkippedRun:
		c.Skipped = detail
		s.Skipped++
	case verify.Fail:
		c.Failure = detail
		s.Failures++
	default:
		c.Error = detail
		s.Errors++
	}
	s.Tests++
	s.Cases = append(s.Cases, c)
}

func (all *junitSuites) include(s junitSuite) {
	all.Suites = append(all.Suites, s)
	all.Tests += s.Tests
	all.Failures += s.Failures
	all.Errors += s.Errors
	all.Skipped += s.Skipped
}

func (all *junitSuites) marshal() ([]byte, error) {
	body, err := xml.MarshalIndent(all, "", "  ")
	return append([]byte(xml.Header), append(body, '\n')...), err
}

func junitTime(seconds float64) string { return fmt.Sprintf("%.3f", seconds) }

// junitReport has a suite per scenario and a case per policy, and one for the criteria.
func junitReport(s summary.Run) ([]byte, error) {
	var suites []junitSuite
	var seconds []float64
	index := map[string]int{}
	for _, sc := range s.Scenarios {
		i, seen := index[sc.Name]
		if !seen {
			i = len(suites)
			index[sc.Name] = i
			suites, seconds = append(suites, junitSuite{Name: sc.Name}), append(seconds, 0)
		}
		suites[i].add(junitCase{
			Name: sc.Name + "/" + sc.Policy, Class: "mailproof." + sc.Name, Time: junitTime(sc.Seconds), Out: visible.Text(FirstRun(sc)),
		}, sc.Verdict, junitDetail(sc))
		seconds[i] += sc.Seconds
	}
	all := junitSuites{Name: "mailproof chaos", junitCounts: junitCounts{Time: junitTime(s.Seconds)}}
	if s.Gate != nil {
		all.include(gateSuite(*s.Gate))
	}
	for i, suite := range suites {
		suite.Time = junitTime(seconds[i])
		all.include(suite)
	}
	if s.Search != nil {
		all.include(searchSuite(s.Search))
	}
	return all.marshal()
}

func junitDetail(sc summary.Scenario) *junitFault {
	d := &junitFault{Message: string(sc.Verdict)}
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

func gateSuite(g summary.Gate) junitSuite {
	suite := junitSuite{Name: "acceptance"}
	seconds := 0.0
	for _, c := range g.Criteria {
		seconds += c.Seconds
		suite.add(junitCase{
			Name: c.ID + ": " + visible.Text(c.Text), Class: "mailproof.gate", Time: junitTime(c.Seconds), Out: criterionOut(c),
		}, c.Verdict, criterionDetail(c))
	}
	suite.Time = junitTime(seconds)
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

func criterionDetail(c summary.Criterion) *junitFault {
	var b strings.Builder
	for _, f := range firstFindings(c.Findings) {
		fmt.Fprintf(&b, "%s %s %s: %s\n", f.Verdict, f.Invariant, f.Key, f.Text)
	}
	fmt.Fprintf(&b, "run it again: %s\n", c.Command)
	return &junitFault{
		Message: visible.Text(fmt.Sprintf("%s: %s", c.Verdict, oneLine(c.Reason))), Text: visible.Text(b.String()),
	}
}
