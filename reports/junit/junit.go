// Package junit is the format of junit.xml, which CI systems show as the results of tests.
package junit

import (
	"encoding/xml"
	"fmt"
	"strings"

	"mailproof/harness/verify"
)

// Suites is the whole file.
type Suites struct {
	XMLName xml.Name `xml:"testsuites"`
	Name    string   `xml:"name,attr"`
	Counts
	Suites []Suite `xml:"testsuite"`
}

// Suite is a group of cases.
type Suite struct {
	Name string `xml:"name,attr"`
	Counts
	Cases []Case `xml:"testcase"`
}

// Counts are the totals of a suite, or of the file.
type Counts struct {
	Tests    int    `xml:"tests,attr"`
	Failures int    `xml:"failures,attr"`
	Errors   int    `xml:"errors,attr"`
	Skipped  int    `xml:"skipped,attr"`
	Time     string `xml:"time,attr"`
}

// Case is one result.
type Case struct {
	Name    string  `xml:"name,attr"`
	Class   string  `xml:"classname,attr"`
	Time    string  `xml:"time,attr"`
	Failure *Detail `xml:"failure,omitempty"`
	Error   *Detail `xml:"error,omitempty"`
	Skipped *Detail `xml:"skipped,omitempty"`
	Out     string  `xml:"system-out,omitempty"`
}

// Detail says why a case did not pass.
type Detail struct {
	Message string `xml:"message,attr"`
	Text    string `xml:",chardata"`
}

// Add puts a case into the suite. Only fail is a failure. Invalid, undecided and harness-error
// are errors, so that a dashboard keeps them apart.
func (s *Suite) Add(c Case, v verify.Verdict, detail *Detail) {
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

// Include adds a suite and its counts.
func (all *Suites) Include(s Suite) {
	all.Suites = append(all.Suites, s)
	all.Tests += s.Tests
	all.Failures += s.Failures
	all.Errors += s.Errors
	all.Skipped += s.Skipped
}

// Marshal returns the file.
func (all *Suites) Marshal() ([]byte, error) {
	body, err := xml.MarshalIndent(all, "", "  ")
	return append([]byte(xml.Header), append(body, '\n')...), err
}

// Time formats a duration for an attribute.
func Time(seconds float64) string { return fmt.Sprintf("%.3f", seconds) }
