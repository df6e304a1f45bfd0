package reports

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"mailproof/harness/verify"
	"mailproof/internal/visible"
)

// Search is what a search did. Only schedules that failed or had no verdict keep their evidence.
type Search struct {
	Verdict verify.Verdict `json:"verdict"`
	// Reason says why it neither passed nor found a failure.
	Reason string `json:"reason,omitempty"`
	// Left says that it has not run to its end.
	Left    bool    `json:"left,omitempty"`
	Seconds float64 `json:"seconds"`
	Dir     string  `json:"dir,omitempty"` // from the run's folder
	// Schedules that were run. Of these, Idle had a fault that met no email, and Undecided could not be
	// decided for another reason.
	Schedules int `json:"schedules"`
	Idle      int `json:"idle"`
	Undecided int `json:"undecided"`
	Emails    int `json:"emails"`
	Faults    int `json:"faults"`
	// Outcomes are of the schedules that passed or failed, marketing included. Runs up to 2f55f719 have none.
	Outcomes verify.Outcomes `json:"outcomes,omitzero"`
	// Tried are the kinds of fault that took effect in this search, NotTried all others.
	Tried    []string `json:"tried"`
	NotTried []string `json:"not_tried"`
	// Coverage is the table of faults and states, with what earlier searches have visited.
	Coverage string `json:"coverage,omitempty"`
	// Code is nil unless the services were built with counters.
	Code *Code `json:"code,omitempty"`
	// Runs are those of the schedules, in the order in which they ended. Runs up to 2f55f719 have none.
	Runs []SearchRun `json:"runs,omitempty"`
	// Repeated are the schedules that ran again alone.
	Repeated []Repeated `json:"repeated,omitempty"`
	// Story tells of the schedule that failed, and Command runs it again.
	Story   string `json:"story,omitempty"`
	Command string `json:"command,omitempty"`
	// Failed are the checks that this schedule failed before it was shrunk. Evidence is the folder of that run, below Dir.
	Failed   []FailedCheck `json:"failed_checks,omitempty"`
	Evidence string        `json:"evidence,omitempty"`
}

// EvidenceDir leads from the run's folder to the history and the logs of the schedule that failed; "" if none did.
func (s *Search) EvidenceDir() string {
	if s.Evidence == "" {
		return ""
	}
	return path.Join(s.Dir, s.Evidence)
}

// The values of [SearchRun.Target].
const (
	OnPipeline = "the pipeline"
	OnMonolith = "monolithd"
)

// SearchRun is one run of a schedule.
type SearchRun struct {
	Schedule  string         `json:"schedule"`
	Target    string         `json:"target"`
	Variant   string         `json:"variant"`
	LogReader bool           `json:"log_reader"`
	Faults    []string       `json:"faults"`
	Verdict   verify.Verdict `json:"verdict"`
}

// targets says how many runs each target had, if monolithd had any.
func (s *Search) targets() []string {
	runs := map[string]int{}
	for _, r := range s.Runs {
		runs[r.Target]++
	}
	switch {
	case runs[OnMonolith] == 0:
		return nil
	case runs[OnPipeline] == 0:
		return []string{"all ran on monolithd"}
	}
	return []string{fmt.Sprintf("%d ran on the pipeline and %d on monolithd", runs[OnPipeline], runs[OnMonolith])}
}

// Repeated is a schedule that had no verdict at first.
type Repeated struct {
	Schedule string         `json:"schedule"`
	First    verify.Finding `json:"first"`
	Alone    verify.Verdict `json:"alone"`
}

// Worse returns the verdict of a run whose scenarios have the verdict v. s may be nil.
func (s *Search) Worse(v verify.Verdict) verify.Verdict {
	if s == nil {
		return v
	}
	return verify.Worse(v, s.Verdict)
}

// Add adds a search that came after s, whose schedules are in the folder dir.
func (s *Search) Add(next *Search, dir string) {
	if verify.Worse(s.Verdict, next.Verdict) != s.Verdict {
		s.Verdict, s.Reason, s.Story, s.Command = next.Verdict, next.Reason, next.Story, next.Command
		if next.Evidence != "" {
			s.Failed = next.Failed
			s.Evidence = path.Join(dir, next.Evidence)
		}
	}
	s.Outcomes = s.Outcomes.Plus(next.Outcomes)
	s.Left, s.Seconds = s.Left || next.Left, s.Seconds+next.Seconds
	s.Schedules, s.Idle, s.Undecided = s.Schedules+next.Schedules, s.Idle+next.Idle, s.Undecided+next.Undecided
	s.Emails, s.Faults = s.Emails+next.Emails, s.Faults+next.Faults
	s.Tried = union(s.Tried, next.Tried)
	s.NotTried = slices.DeleteFunc(union(s.NotTried, next.NotTried), func(name string) bool { return slices.Contains(s.Tried, name) })
	s.Coverage += "\n" + dir + "\n" + next.Coverage
	for _, r := range next.Runs {
		r.Schedule = dir + "/" + r.Schedule
		s.Runs = append(s.Runs, r)
	}
	for _, r := range next.Repeated {
		r.Schedule = dir + "/" + r.Schedule
		s.Repeated = append(s.Repeated, r)
	}
}

func union(a, b []string) []string {
	return append(a, slices.DeleteFunc(slices.Clone(b), func(name string) bool { return slices.Contains(a, name) })...)
}

// Line says what the search did, without its verdict.
func (s *Search) Line() string {
	if s.Schedules == 0 {
		return oneLine(s.Reason)
	}
	words := []string{
		fmt.Sprintf("%s with %s and %s", quantity(s.Schedules, "schedule", "schedules"), messages(s.Emails, s.Outcomes), quantity(s.Faults, "fault", "faults")),
		fmt.Sprintf("%d of %d kinds of fault were tried", len(s.Tried), len(s.Tried)+len(s.NotTried)),
	}
	words = append(words, s.targets()...)
	if n := len(s.Repeated); n > 0 {
		words = append(words, fmt.Sprintf("%d ran again alone", n))
	}
	if s.Reason != "" {
		words = append(words, oneLine(s.Reason))
	}
	return strings.Join(words, "; ")
}

// OutcomeSentences say what became of the search's messages, if it has counted them.
func (s *Search) OutcomeSentences() []string {
	if s.Outcomes.Confirmed == 0 {
		return nil
	}
	return []string{"The " + messages(s.Outcomes.Confirmed, s.Outcomes) + " of its decided schedules " + endedAs(s.Outcomes) + "."}
}

// maxNamed is how many kinds of fault a conclusion names.
const maxNamed = 12

// notTried is a sentence about the kinds of fault that took no effect, if there are any. A search that has failed ends early.
func (s *Search) notTried() []string {
	switch {
	case len(s.NotTried) == 0 || s.Verdict == verify.Fail:
		return nil
	case len(s.NotTried) > maxNamed:
		return []string{"The report names the kinds that were not tried."}
	}
	return []string{"Not tried: " + strings.Join(s.NotTried, ", ") + "."}
}

func markdownSearch(b *strings.Builder, s *Search) {
	fmt.Fprintf(b, "\n## Search: %s\n\n%s.\n\n", s.Verdict, Markdown(capital(s.Line())))
	for _, sentence := range s.OutcomeSentences() {
		b.WriteString(sentence + "\n\n")
	}
	if len(s.NotTried) > 0 {
		fmt.Fprintf(b, "- not tried: %s\n", strings.Join(s.NotTried, ", "))
	}
	for _, r := range s.Repeated {
		fmt.Fprintf(b, "- schedule %s: **%s** alone; at first %s, %s: %s\n", r.Schedule, r.Alone, r.First.Verdict, r.First.Invariant, Markdown(oneLine(r.First.Text)))
	}
	if s.Code != nil {
		markdownCode(b, s.Code)
	}
	if s.Story != "" {
		fmt.Fprintf(b, "\nThe schedule that fails:\n\n    %s\n\nRun it again: `%s`\n", strings.ReplaceAll(strings.TrimSpace(s.Story), "\n", "\n    "), s.Command)
	}
}

func searchSuite(s *Search) junitSuite {
	suite := junitSuite{Name: "search", junitCounts: junitCounts{Time: junitTime(s.Seconds)}}
	detail := &junitFault{Message: visible.Text(string(s.Verdict) + ": " + s.Line()), Text: visible.Text(s.Story + s.Command)}
	suite.add(junitCase{Name: "search", Class: "mailproof.search", Time: suite.Time, Out: visible.Text(s.Line())}, s.Verdict, detail)
	return suite
}
