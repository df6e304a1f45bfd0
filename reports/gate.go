package reports

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/harness/verify"
	"mailproof/internal/visible"
)

// Gate is the decision on the acceptance criteria. It is part of the summary of a run
// that was made for them.
type Gate struct {
	Verdict verify.Verdict `json:"verdict"`
	// Short says that the retry delays were shortened: criteria about the real
	// ones were not decided.
	Short bool `json:"short"`
	// Only lists the criteria that were asked for; empty means all.
	Only     []string    `json:"only,omitempty"`
	Criteria []Criterion `json:"criteria"`
	// Busy lists the criteria to repeat on a quiet machine. It is empty unless a busy machine
	// is the only reason why the gate has not passed.
	Busy []string `json:"busy,omitempty"`
}

// Criterion is one acceptance criterion and what decided it.
type Criterion struct {
	ID      string         `json:"id"`   // AC1
	Text    string         `json:"text"` // what must hold
	Verdict verify.Verdict `json:"verdict"`
	// Figure is what was measured, one line.
	Figure string `json:"figure"`
	// Reason says why it is not a pass; empty for one.
	Reason string `json:"reason,omitempty"`
	// SecondTries has a sentence for each variant that passed only when it ran again alone, with the first reason.
	SecondTries []string `json:"second_tries,omitempty"`
	// Variants that decide it, and the files below the run's folder that hold the
	// evidence. The file of the variant that gave the reason comes first.
	Variants []string         `json:"variants,omitempty"`
	Evidence []string         `json:"evidence,omitempty"`
	Findings []verify.Finding `json:"findings,omitempty"`
	Seconds  float64          `json:"seconds"` // of its variants
	Command  string           `json:"command"` // runs this one again
}

// Red lists the criteria that are neither passed nor skipped.
func (g Gate) Red() []Criterion {
	var red []Criterion
	for _, c := range g.Criteria {
		if c.Verdict != verify.Pass && c.Verdict != verify.SkippedRun {
			red = append(red, c)
		}
	}
	return red
}

func (g Gate) Passed() int {
	n := 0
	for _, c := range g.Criteria {
		if c.Verdict == verify.Pass {
			n++
		}
	}
	return n
}

// ShortNote is said by every output of a run with shortened delays.
const ShortNote = "Shortened retry delays: AC4 and AC8 need 10 s, 1 min and 5 min, so this run does not decide them."

// AppendJobSummary adds the criteria to the page of a GitHub job, which
// $GITHUB_STEP_SUMMARY names; it does nothing where there is none.
func AppendJobSummary(s Summary) error {
	path := os.Getenv("GITHUB_STEP_SUMMARY")
	if path == "" || s.Gate == nil {
		return nil
	}
	var b strings.Builder
	markdownGate(&b, s)
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("the job's summary: %w", err)
	}
	_, err = f.WriteString(visible.Text(b.String()))
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("the job's summary: %w", err)
	}
	return nil
}

// GateLines writes one line per criterion: verdict, figure, and where the
// evidence is, below dir.
func GateLines(w io.Writer, dir string, g Gate, colours bool) {
	if g.Short {
		fmt.Fprintln(w, ShortNote)
	}
	for _, c := range g.Criteria {
		// Padded before it is painted: colours have no width.
		verdict := strings.Replace(fmt.Sprintf("%-7s", c.Verdict), string(c.Verdict), paint(c.Verdict, colours), 1)
		evidence := "(no evidence)"
		if len(c.Evidence) > 0 {
			evidence = filepath.Join(dir, c.Evidence[0])
		}
		if more := len(c.Evidence) - 1; more > 0 {
			evidence += fmt.Sprintf(" (+%d)", more)
		}
		fmt.Fprintf(w, "%s %s  %s  %s\n", c.ID, verdict, c.Said(), evidence)
	}
}

// GateLine is a criterion's line without its evidence.
func GateLine(c Criterion) string { return fmt.Sprintf("%s %s  %s", c.ID, c.Verdict, c.Said()) }

// Said is reason, second tries and figure in one line.
func (c Criterion) Said() string {
	var words []string
	for _, s := range slices.Concat([]string{c.Reason}, c.SecondTries, []string{c.Figure}) {
		if s != "" {
			words = append(words, visible.Text(oneLine(s)))
		}
	}
	return strings.Join(words, "; ")
}

func markdownGate(b *strings.Builder, s Summary) {
	g := s.Gate
	fmt.Fprintf(b, "## Acceptance gate: %s\n\n%d of %d criteria passed. %s\n\n", g.Verdict, g.Passed(), len(g.Criteria), s.origin())
	if g.Short {
		fmt.Fprintf(b, "> **Note.** %s\n\n", ShortNote)
	}
	if len(g.Only) > 0 {
		fmt.Fprintf(b, "> **Note.** Only %s; the other criteria were not decided.\n\n", strings.Join(g.Only, ", "))
	}
	if s.NotRun != "" {
		fmt.Fprintf(b, "No criterion was evaluated: %s\n\n", Markdown(oneLine(s.NotRun)))
		return
	}
	b.WriteString("| | criterion | verdict | figure | evidence |\n|---|---|---|---|---|\n")
	for _, c := range g.Criteria {
		fmt.Fprintf(b, "| %s | %s | **%s** | %s | %s |\n", c.ID, Markdown(c.Text), c.Verdict, Markdown(c.Said()), Markdown(strings.Join(c.Evidence, " ")))
	}
	for _, c := range g.Red() {
		fmt.Fprintf(b, "\n### %s %s\n\n%s\n\n", c.ID, c.Verdict, Markdown(oneLine(c.Reason)))
		for _, f := range firstFindings(c.Findings) {
			fmt.Fprintf(b, "- **%s** %s %s: %s\n", f.Verdict, f.Invariant, Markdown(f.Key), Markdown(oneLine(f.Text)))
		}
		fmt.Fprintf(b, "\nRun it again: `%s`\n", c.Command)
	}
	b.WriteString("\n")
}
