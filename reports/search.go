package reports

import (
	"fmt"
	"strings"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
	"mailproof/reports/junit"
)

// searchTargets says how many runs each target had, if monolithd had any.
func searchTargets(s *summary.Search) []string {
	runs := map[string]int{}
	for _, r := range s.Runs {
		runs[r.Target]++
	}
	switch {
	case runs[summary.OnMonolith] == 0:
		return nil
	case runs[summary.OnPipeline] == 0:
		return []string{"all ran on monolithd"}
	}
	return []string{fmt.Sprintf("%d ran on the pipeline and %d on monolithd", runs[summary.OnPipeline], runs[summary.OnMonolith])}
}

// lightServers says how many runs had less durability and fewer replicas than the scenarios, if any had.
func lightServers(s *summary.Search) []string {
	n := 0
	for _, r := range s.Runs {
		if r.LightServers {
			n++
		}
	}
	if n == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%d had light servers: one RabbitMQ node, and Postgres without fsync", n)}
}

// SearchLine says what the search did, without its verdict.
func SearchLine(s *summary.Search) string {
	if s.Schedules == 0 {
		return oneLine(s.Reason)
	}
	words := []string{
		fmt.Sprintf("%s with %s and %s", quantity(s.Schedules, "schedule", "schedules"), messages(s.Emails, s.Outcomes), quantity(s.Faults, "fault", "faults")),
		fmt.Sprintf("%d of %d kinds of fault were tried", len(s.Tried), len(s.Tried)+len(s.NotTried)),
	}
	words = append(words, searchTargets(s)...)
	words = append(words, lightServers(s)...)
	if n := len(s.Repeated); n > 0 {
		words = append(words, fmt.Sprintf("%d ran again alone", n))
	}
	if s.Idle > 0 {
		words = append(words, fmt.Sprintf("in %d, a fault met no email", s.Idle))
	}
	if s.Reason != "" {
		words = append(words, oneLine(s.Reason))
	}
	return strings.Join(words, "; ")
}

// searchOutcomes say what became of the search's messages, if it has counted them.
func searchOutcomes(s *summary.Search) []string {
	if s.Outcomes.Confirmed == 0 {
		return nil
	}
	decided := quantity(s.Schedules-s.Idle-s.Undecided, "decided schedule", "decided schedules")
	return []string{"The " + messages(s.Outcomes.Confirmed, s.Outcomes) + " of its " + decided + " " + endedAs(s.Outcomes) + "."}
}

// maxNamed is how many kinds of fault a conclusion names.
const maxNamed = 12

// notTried is a sentence about the kinds of fault that took no effect, if there are any. A search that has failed ends early.
func notTried(s *summary.Search) []string {
	switch {
	case len(s.NotTried) == 0 || s.Verdict == verify.Fail:
		return nil
	case len(s.NotTried) > maxNamed:
		return []string{"The report names the kinds that were not tried."}
	}
	return []string{"Not tried: " + strings.Join(s.NotTried, ", ") + "."}
}

func markdownSearch(b *strings.Builder, s *summary.Search) {
	fmt.Fprintf(b, "\n## Search: %s\n\n%s.\n\n", s.Verdict, Markdown(capital(SearchLine(s))))
	for _, sentence := range searchOutcomes(s) {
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

func searchSuite(s *summary.Search) junit.Suite {
	suite := junit.Suite{Name: "search", Counts: junit.Counts{Time: junit.Time(s.Seconds)}}
	detail := &junit.Detail{Message: visible.Text(string(s.Verdict) + ": " + SearchLine(s)), Text: visible.Text(s.Story + s.Command)}
	suite.Add(junit.Case{Name: "search", Class: "mailproof.search", Time: suite.Time, Out: visible.Text(SearchLine(s))}, s.Verdict, detail)
	return suite
}
