//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"

	"mailproof/harness/mutants"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
	"mailproof/reports"
	"mailproof/scenarios"
)

// summaryName is the file in the folder of the mutants' runs.
const summaryName = "summary.md"

// reportWidth is the number of columns that a terminal or a CI log shows without wrapping.
const reportWidth = 100

// mutantResult is what became of one defect.
type mutantResult struct {
	mutant  mutants.Mutant
	result  string
	verdict verify.Verdict // Pass: caught as it must be
	found   []string       // invariants that failed
	first   verify.Finding // by the named invariant, if it failed
	line    string         // of the gate, for the criterion that the defect names
	err     error          // why there was no run
	seconds float64

	parallel bool // other defects ran at the same time
}

// runsAgain reports whether the other defects may be why this one has no verdict.
func (k mutantResult) runsAgain() bool {
	return k.parallel && (k.verdict == verify.Invalid || k.verdict == verify.Undecided)
}

func (k mutantResult) status() string {
	if k.runsAgain() {
		return k.result + "; it runs again alone at the end"
	}
	return k.result
}

const (
	caught          = "caught"
	caughtByAnother = "found by another"
	gateGreen       = "criterion green"
	survived        = "SURVIVED"
	notPlanted      = "not injected"
)

// evaluateMutant compares a run with what its defect must do to it.
func evaluateMutant(m mutants.Mutant, sum summary.Run, err error) mutantResult {
	k := mutantResult{mutant: m, err: err, seconds: sum.Seconds}
	if err != nil {
		k.result, k.verdict = notPlanted, verify.HarnessError
		return k
	}
	k.first, k.found = findings(sum, m.Invariant)
	gate := verify.Fail
	if m.Criterion != "" {
		k.line, gate = criterionOf(m.Criterion, sum)
	}
	switch {
	case sum.Verdict == verify.Fail && k.first.Invariant == m.Invariant && gate != verify.Fail:
		k.result, k.verdict = gateGreen, verify.Fail
	case sum.Verdict == verify.Fail && k.first.Invariant == m.Invariant:
		k.result, k.verdict = caught, verify.Pass
	case slices.ContainsFunc(sum.Scenarios, func(s summary.Scenario) bool {
		return slices.ContainsFunc(s.Findings, func(f verify.Finding) bool { return f.Invariant == m.Invariant && f.Verdict == verify.Invalid })
	}): // the named check could not decide, for example on a busy machine
		k.result, k.verdict = "run is invalid", verify.Invalid
	case sum.Verdict == verify.Fail:
		k.result, k.verdict = caughtByAnother, verify.Fail
	case sum.Verdict == verify.Pass:
		k.result, k.verdict = survived, verify.Fail
	default:
		// Neither caught nor survived: the run says nothing.
		k.result, k.verdict = "run is "+string(sum.Verdict), sum.Verdict
	}
	return k
}

// criterionOf returns the gate's line for one criterion, from the variants of this run alone.
// One failed variant fails the criterion.
func criterionOf(id string, sum summary.Run) (line string, v verify.Verdict) {
	criteria, err := scenarios.ChooseCriteria(scenarios.Criteria(), []string{id})
	if err != nil {
		return err.Error(), verify.HarnessError
	}
	g := scenarios.DecideGate(sum, criteria, func(string) string { return "" })
	return reports.GateLine(g.Criteria[0]), g.Verdict
}

// finding returns the first finding in one line, or why there is none.
func (k mutantResult) finding() string {
	switch {
	case k.err != nil:
		return visible.Text(k.err.Error())
	case k.first.Invariant == "":
		return "no invariant failed"
	}
	return visible.Text(k.first.Invariant + ": " + strings.TrimSpace(k.first.Key+" "+k.first.Text))
}

// others are the invariants that failed beside the one of the finding.
func (k mutantResult) others() string {
	var names []string
	for _, n := range k.found {
		if n != k.first.Invariant {
			names = append(names, n)
		}
	}
	return strings.Join(names, ", ")
}

type mutantReport []mutantResult

// verdict of all: Pass when each defect was caught by its invariant.
func (x mutantReport) verdict() verify.Verdict {
	worst := verify.Pass
	for _, k := range x {
		worst = verify.Worse(worst, k.verdict)
	}
	return worst
}

func (x mutantReport) conclusion() string {
	var seconds []float64 // of each that was caught
	for _, k := range x {
		if k.verdict == verify.Pass {
			seconds = append(seconds, k.seconds)
		}
	}
	text := fmt.Sprintf("%d of %d defects were caught", len(seconds), len(x))
	if len(seconds) > 0 {
		slices.Sort(seconds)
		text += fmt.Sprintf(", the median after %.0f s", seconds[len(seconds)/2])
	}
	return text
}

// text returns the report for a terminal, at most reportWidth wide.
func (x mutantReport) text() string {
	t := table.NewWriter()
	t.SetStyle(table.StyleRounded)
	t.Style().Format.Header = text.FormatDefault
	t.AppendHeader(table.Row{"defect", "must be found by", "result"})
	for _, k := range x {
		t.AppendRow(table.Row{k.mutant.Name, k.mutant.Invariant, k.result})
	}
	var b strings.Builder
	b.WriteString(t.Render() + "\n")
	for _, k := range x {
		b.WriteString(indent(k.mutant.Name, k.finding()))
		if k.line != "" {
			b.WriteString(indent("", "gate: "+k.line))
		}
		if others := k.others(); others != "" {
			b.WriteString(indent("", "also: "+others))
		}
	}
	b.WriteString(x.conclusion() + "\n")
	return b.String()
}

// indent writes a name, and beside it a text in as many lines as it needs.
func indent(name, said string) string {
	const column = 26
	var b strings.Builder
	if len(name) >= column {
		b.WriteString(name + "\n")
		name = ""
	}
	for paragraph := range strings.SplitSeq(strings.TrimSpace(said), "\n") {
		for line := range strings.SplitSeq(text.WrapSoft(paragraph, reportWidth-column), "\n") {
			fmt.Fprintf(&b, "%-*s %s\n", column-1, name, strings.TrimRight(line, " "))
			name = ""
		}
	}
	return b.String()
}

// markdown returns the report for summary.md.
func (x mutantReport) markdown(seed uint64) string {
	t := table.NewWriter()
	t.AppendHeader(table.Row{"defect", "what is wrong", "trap", "scenario", "must be found by", "result", "s"})
	for _, k := range x {
		m := k.mutant
		t.AppendRow(table.Row{m.Name, m.Title, m.Trap, m.Scenario, m.Invariant, k.status(), fmt.Sprintf("%.0f", k.seconds)})
	}
	var b strings.Builder
	fmt.Fprintf(&b, "# Mutants, seed %d\n\n%s. Run by %s.\n\n%s\n\n## What was found\n\n", seed, x.conclusion(), version(), t.RenderMarkdown())
	for _, k := range x {
		fmt.Fprintf(&b, "- **%s**: %s\n", k.mutant.Name, reports.Markdown(k.finding()))
		if k.line != "" {
			fmt.Fprintf(&b, "  - gate: %s\n", k.line)
		}
		if others := k.others(); others != "" {
			fmt.Fprintf(&b, "  - also failed: %s\n", others)
		}
	}
	return b.String()
}

func (x mutantReport) save(dir string, seed uint64) error {
	return saveMutantSummary(dir, x.markdown(seed))
}

func saveMutantSummary(dir, markdown string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("the folder of the mutants' runs: %w", err)
	}
	if err := os.WriteFile(filepath.Join(dir, summaryName), []byte(markdown), 0o644); err != nil {
		return fmt.Errorf("the mutants' summary: %w", err)
	}
	return nil
}
