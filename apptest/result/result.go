// Package result is what "mailproof test" has found out about an application: the verdict, each fault's run, and the
// findings. Package judge fills it, and package testreport writes it. Its JSON is summary.json.
package result

import (
	"slices"
	"strings"
	"unicode/utf8"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
)

// Application is what "mailproof test" found out about one application.
type Application struct {
	File     string         `json:"file"` // mailproof.yaml
	Seed     uint64         `json:"seed"`
	Seconds  float64        `json:"seconds"`
	Verdict  verify.Verdict `json:"verdict"`
	Expected int            `json:"expected"` // emails of a run without faults
	Command  string         `json:"command"`
	Faults   []Fault        `json:"faults"`
	// Inapplicable are the faults that a quick test has not chosen, because they cannot happen to the application.
	Inapplicable []string `json:"inapplicable,omitempty"`
	// NotTested completes "Not tested: …", such as "a kill of the sending process (web has kill: no)".
	NotTested []string `json:"not_tested,omitempty"`
	// Unfinished names the faults that have no result, because the test ended early or is still running.
	Unfinished []string `json:"unfinished,omitempty"`
	// Notes are sentences about the whole test, such as how its emails were told apart.
	Notes []string `json:"notes,omitempty"`
	// Summary is the headline, worded from the evidence.
	Summary string `json:"summary,omitempty"`
	Jobs    int    `json:"jobs,omitempty"` // most faults that ran at the same time
	// Error ended the test early. Without Faults, the test could not start.
	Error string `json:"error,omitempty"`
	// Version is that of the program which ran the test, as "mailproof version" prints it.
	Version string `json:"version,omitempty"`
	// Steps and Services are the crash table.
	Steps    []CrashRow `json:"steps,omitempty"`
	Services []CrashRow `json:"services,omitempty"`
	// Search is set by "mailproof search". Faults then has only the schedule that failed, or one without a verdict.
	Search *summary.Search `json:"search,omitempty"`
}

// Headline says in a sentence what the verdict means.
func (a Application) Headline() string {
	if a.Summary != "" {
		return a.Summary
	}
	switch {
	case a.Search != nil && a.Verdict == verify.Pass:
		return "No schedule made the application lose an email, or send one without need, beyond what allow accepts."
	case a.Search != nil && a.Verdict != verify.Fail:
		return "Not every schedule could be evaluated."
	}
	switch a.Verdict {
	case verify.Pass:
		return "The faults that ran were survived: no email was lost, and none was duplicated without need."
	case verify.Fail:
		return "Customers of this application lose emails, or receive some twice without need."
	case verify.SkippedRun:
		return "Nothing failed, but some faults could not be injected."
	}
	return "Not every fault could be evaluated."
}

// WorstFirst lists the faults that did not pass before the others.
func (a Application) WorstFirst() []Fault {
	rank := map[verify.Verdict]int{verify.SkippedRun: 1, verify.Pass: 2}
	return slices.SortedStableFunc(slices.Values(a.Faults), func(a, b Fault) int { return rank[a.Verdict] - rank[b.Verdict] })
}

// Untested is the sentence that names what the verdict does not cover, "" if it covers all.
func (a Application) Untested() string {
	if parts := a.UntestedItems(); len(parts) > 0 {
		return "Not tested: " + strings.Join(parts, "; ") + "."
	}
	return ""
}

// UntestedItems are the parts of [Application.Untested].
func (a Application) UntestedItems() []string {
	parts := slices.Clone(a.NotTested)
	inapplicable := slices.Clone(a.Inapplicable)
	var skipped []string
	for _, f := range a.Faults {
		switch {
		case f.Verdict != verify.SkippedRun || slices.ContainsFunc(parts, func(p string) bool { return strings.Contains(p, f.Name) }):
		case f.NotApplicable:
			inapplicable = append(inapplicable, f.Name)
		default:
			skipped = append(skipped, f.Name)
		}
	}
	if len(skipped) > 0 {
		parts = append(parts, strings.Join(skipped, ", ")+" (skipped)")
	}
	if len(inapplicable) > 0 {
		parts = append(parts, strings.Join(inapplicable, ", ")+" (cannot be injected here)")
	}
	return parts
}

// Sentence gives a text a capital letter and a full stop.
func Sentence(text string) string { return strings.TrimSuffix(capital(text), ".") + "." }

func capital(text string) string {
	_, size := utf8.DecodeRuneInString(text)
	return strings.ToUpper(text[:size]) + text[size:]
}
