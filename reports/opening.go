package reports

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// opening is the first finding of one check in one variant. A report that is not green begins with these.
type opening struct {
	verify.Finding
	Where, Anchor, Command string
	More                   int    // findings of the same check
	Dir                    string // of the evidence and the logs
}

// openings returns a crash first, and then the worst.
func openings(s summary.Run) (all []opening) {
	for _, sc := range s.Scenarios {
		for _, c := range sc.FailedChecks() {
			all = append(all, opening{Finding: c.First, More: c.Findings - 1, Where: c.Where[0], Anchor: anchor(sc), Command: sc.Command, Dir: sc.Dir})
		}
	}
	if s.Search != nil && s.Search.Verdict != verify.Pass {
		text := SearchLine(s.Search)
		var story []string
		if s.Search.Story != "" {
			story = strings.Split(strings.TrimSpace(s.Search.Story), "\n")
			text, story = story[0], story[1:]
		}
		all = append(all, opening{Finding: verify.Finding{Verdict: s.Search.Verdict, Text: text, Timeline: story}, Where: "search", Anchor: "search", Command: s.Search.Command})
		for _, c := range s.Search.Failed {
			all = append(all, opening{Finding: plainFinding(c.First), More: c.Findings - 1, Where: "search", Anchor: "search", Dir: s.Search.EvidenceDir()})
		}
	}
	slices.SortStableFunc(all, func(a, b opening) int { return summary.CausesFirst(a.Finding, b.Finding) })
	return all[:min(len(all), maxFindings)]
}

func anchor(s summary.Scenario) string { return s.Name + "-" + s.Policy }

func markdownOpenings(b *strings.Builder, s summary.Run) {
	all := openings(s)
	for _, o := range all {
		fmt.Fprintf(b, "- **%s** %s: %s", o.Verdict, Markdown(strings.TrimSpace(o.Where+" "+o.Invariant+" "+o.Key)), Markdown(oneLine(o.Text)))
		if o.More > 0 {
			fmt.Fprintf(b, " (and %s more of this check)", number(o.More))
		}
		b.WriteString("\n")
	}
	if len(all) > 0 {
		b.WriteString("\n")
	}
}

// FirstRun says in one line why a variant ran again alone; "" if it did not.
func FirstRun(s summary.Scenario) string {
	if s.First == nil {
		return ""
	}
	text := fmt.Sprintf("run in parallel with other variants, it was %s", s.First.Verdict)
	if len(s.First.Findings) > 0 {
		text += fmt.Sprintf(" (%s: %s)", s.First.Findings[0].Invariant, oneLine(s.First.Findings[0].Text))
	}
	return text
}
