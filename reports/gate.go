package reports

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"mailproof/harness/summary"
	"mailproof/internal/visible"
)

// ShortNote is said by every output of a run with shortened delays.
const ShortNote = "Shortened retry delays: AC4 and AC8 need 10 s, 1 min and 5 min, so this run does not decide them."

// AppendJobSummary adds the criteria to the page of a GitHub job, which
// $GITHUB_STEP_SUMMARY names; it does nothing where there is none.
func AppendJobSummary(s summary.Run) error {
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
func GateLines(w io.Writer, dir string, g summary.Gate, colours bool) {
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
		fmt.Fprintf(w, "%s %s  %s  %s\n", c.ID, verdict, Said(c), evidence)
	}
}

// GateLine is a criterion's line without its evidence.
func GateLine(c summary.Criterion) string { return fmt.Sprintf("%s %s  %s", c.ID, c.Verdict, Said(c)) }

// Said is reason, second tries and figure in one line.
func Said(c summary.Criterion) string {
	var words []string
	for _, s := range slices.Concat([]string{c.Reason}, c.SecondTries, []string{c.Figure}) {
		if s != "" {
			words = append(words, visible.Text(oneLine(s)))
		}
	}
	return strings.Join(words, "; ")
}

func markdownGate(b *strings.Builder, s summary.Run) {
	g := s.Gate
	fmt.Fprintf(b, "## Acceptance gate: %s\n\n%d of %d criteria passed. %s\n\n", g.Verdict, g.Passed(), len(g.Criteria), origin(s))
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
		fmt.Fprintf(b, "| %s | %s | **%s** | %s | %s |\n", c.ID, Markdown(c.Text), c.Verdict, Markdown(Said(c)), Markdown(strings.Join(c.Evidence, " ")))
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
