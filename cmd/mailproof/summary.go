//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/reports"
)

// report writes the files and the closing lines. The last line of a run that is
// not green is the command that runs it again.
func report(out io.Writer, f chaosFlags, binary, dir string, sum summary.Run) error {
	if err := save(dir, sum); err != nil {
		return err
	}
	last := lastScreen{Run: sum, files: reportLine(filepath.Join(filepath.Dir(dir), "latest")), verbose: f.verbose, warnings: f.warnings}
	if f.simulation != nil {
		last.simulation = *f.simulation
	}
	if last.simulation.failed {
		last.Verdict = verify.Fail
	}
	return last.conclude(out, f.nextSteps(binary, dir, sum)...)
}

// conclude prints the screen and returns the verdict. Only a run that is not green gets the next steps.
func (l lastScreen) conclude(out io.Writer, next ...string) (err error) {
	if l.Verdict != verify.Pass && l.Verdict != verify.SkippedRun {
		l.next, err = next, verdictError{l.Verdict}
	}
	l.print(out)
	return err
}

// nextSteps returns the commands for a run that is not green.
func (f chaosFlags) nextSteps(binary, dir string, sum summary.Run) (lines []string) {
	if resumable := f.command == nil; resumable && sum.Left > 0 {
		return []string{"resume the run: " + resumeCommand(binary, dir)}
	} else if resumable && searchLeft(sum) && len(sum.Args) > 0 {
		return []string{"the search is left; resume the run: " + resumeCommand(binary, dir)}
	}
	var variants []string
	for _, sc := range worstFirst(sum.Scenarios) {
		if sc.Verdict != verify.Pass && sc.Verdict != verify.SkippedRun {
			variants = append(variants, sc.Name+"/"+sc.Policy)
		}
		if sc.Verdict == verify.Fail && sc.Schedule != "" && len(lines) == 0 {
			schedule := searchFlags{overlay: f.overlay, env: f.env}.scheduleCommand(binary, filepath.Join(dir, sc.Dir, sc.Schedule))
			lines = append(lines, "shrink its schedule: "+schedule+" --shrink 30m")
		}
	}
	if sum.Search != nil && sum.Search.Command != "" {
		lines = append(lines, "run it again: "+sum.Search.Command)
	}
	switch {
	case len(variants) > shownFindings:
		lines = append(lines, "run it again: "+f.again(binary))
	case len(variants) > 0:
		lines = append(lines, "run it again: "+f.again(binary, variants...))
	case len(lines) == 0:
		lines = append(lines, "run it again: "+sum.Command)
	}
	return lines
}

func searchLeft(sum summary.Run) bool { return sum.Search != nil && sum.Search.Left }

func resumeCommand(binary, dir string) string { return binary + " chaos --resume " + shellWord(dir) }

// save writes every report of the run and points runs/latest at it.
func save(dir string, sum summary.Run) error {
	return errors.Join(reports.Write(dir, sum), linkLatest(dir))
}

// reportLine says where the report of a run is.
func reportLine(dir string) string { return "report: " + filepath.Join(dir, "index.html") }

// maxFindingLines of one check are printed, if they are about the whole run. One email stands for all others.
const maxFindingLines = 5

// remarks returns what the table does not say of a variant.
func remarks(sc summary.Scenario, verbose bool) (lines []string) {
	id := sc.Name + "/" + sc.Policy
	if verbose && sc.Headline != "" {
		lines = append(lines, id+": "+sc.Headline)
	}
	if sc.First != nil {
		lines = append(lines, id+" ran again alone: "+reports.FirstRun(sc))
	}
	for _, fault := range sc.Faults {
		if strings.HasPrefix(fault.Name, "lab-") && fault.Witness != "" {
			lines = append(lines, fault.Name+"  "+fault.Witness)
		}
		if fault.Witness == "" && fault.Reason != "" {
			lines = append(lines, fmt.Sprintf("%s fault %s: %s", id, fault.Name, fault.Reason))
		}
	}
	shown := map[string]int{}
	rest := sc.FindingCount()
	for _, finding := range sc.Findings {
		n := shown[finding.Invariant]
		repeatsSymptom := n > 0 && finding.Key != ""
		if repeatsSymptom || n == maxFindingLines {
			continue
		}
		shown[finding.Invariant]++
		rest--
		lines = append(lines, findingLine(sc, finding))
	}
	if rest > 0 {
		lines = append(lines, fmt.Sprintf("  … and %d more findings in %s", rest, id))
	}
	return lines
}

func findingLine(sc summary.Scenario, f verify.Finding) string {
	what := strings.TrimSpace(reports.CheckName(f.Invariant) + " " + f.Key)
	return fmt.Sprintf("%s %s %s: %s", f.Verdict, variantID(sc.Name, sc.Policy), what, f.Text)
}
