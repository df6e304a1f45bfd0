//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"mailproof/fakes/visible"
	"mailproof/harness/verify"
	"mailproof/reports"
)

// report writes the files and the closing lines. The last line of a run that is
// not green is the command that runs it again.
func report(out io.Writer, f chaosFlags, binary, dir string, sum reports.Summary) error {
	if err := save(dir, sum); err != nil {
		return err
	}
	printSummary(out, sum, reportLine(filepath.Join(filepath.Dir(dir), "latest")))
	if sum.Verdict == verify.Pass || sum.Verdict == verify.SkippedRun {
		return nil
	}
	for _, line := range f.nextSteps(binary, dir, sum) {
		_, _ = fmt.Fprintln(out, line)
	}
	return verdictError{sum.Verdict}
}

// nextSteps returns the commands for a run that is not green.
func (f chaosFlags) nextSteps(binary, dir string, sum reports.Summary) (lines []string) {
	if resumable := f.command == nil; resumable && sum.Left > 0 {
		return []string{fmt.Sprintf("%d variants are left; resume the run: %s", sum.Left, resumeCommand(binary, dir))}
	} else if resumable && searchLeft(sum) && len(sum.Args) > 0 {
		return []string{"the search is left; resume the run: " + resumeCommand(binary, dir)}
	}
	var variants []string
	for _, sc := range sum.Scenarios {
		if sc.Verdict != verify.Pass && sc.Verdict != verify.SkippedRun {
			variants = append(variants, sc.Name+"/"+sc.Policy)
		}
		if sc.Verdict == verify.Fail && sc.Schedule != "" {
			schedule := searchFlags{overlay: f.overlay, env: f.env}.scheduleCommand(binary, filepath.Join(dir, sc.Dir, sc.Schedule))
			lines = append(lines, "make its schedule smaller: "+schedule+" --shrink 30m")
		}
	}
	if sum.Search != nil && sum.Search.Command != "" {
		lines = append(lines, "run it again: "+sum.Search.Command)
	}
	switch {
	case len(variants) > 0:
		lines = append(lines, "run it again: "+f.again(binary, variants...))
	case len(lines) == 0:
		lines = append(lines, "run it again: "+sum.Command)
	}
	return lines
}

func searchLeft(sum reports.Summary) bool { return sum.Search != nil && sum.Search.Left }

func resumeCommand(binary, dir string) string { return binary + " chaos --resume " + shellWord(dir) }

// save writes every report of the run and points runs/latest at it.
func save(dir string, sum reports.Summary) error {
	return errors.Join(reports.Write(dir, sum), linkLatest(dir))
}

// reportLine says where the report of a run is.
func reportLine(dir string) string { return "report: " + filepath.Join(dir, "index.html") }

// printSummary prints the table, the first findings, the search, the verdict, and a line about the files.
func printSummary(out io.Writer, sum reports.Summary, files string) {
	t := terminal(out)
	say := func(line string) { _, _ = fmt.Fprintln(out, line) }
	if len(sum.Scenarios) > 0 {
		say("")
		reports.Table(out, sum, t.colours, t.width)
	}
	for _, sc := range sum.Scenarios {
		for _, line := range remarks(sc) {
			say(t.fit(visible.Text(line)))
		}
	}
	if s := sum.Search; s != nil {
		say("\n" + visible.Text(s.Story) + t.fit("search  "+t.paint(s.Verdict)+"  "+visible.Text(s.Line())))
		if s.Code != nil {
			say(t.fit("code    " + s.Code.Line()))
			say(t.fit(visible.Text("        not run: " + s.Code.Largest() + "; every branch is in " + notRunName + " and in the report")))
		}
	}
	say("\n" + t.fit(fmt.Sprintf("%s  seed %d, %.0f s, %s", t.paint(sum.Verdict), sum.Seed, sum.Seconds, reports.Infrastructure(sum.Versions))))
	if sum.NotRun != "" {
		say(t.fit(visible.Text("no variant was run: " + sum.NotRun)))
	}
	say(files)
}

// maxFindingLines of one variant are printed; the report has them all.
const maxFindingLines = 5

// remarks returns what the table does not say of a variant.
func remarks(sc reports.Scenario) (lines []string) {
	id := sc.Name + "/" + sc.Policy
	if sc.Headline != "" {
		lines = append(lines, id+": "+sc.Headline)
	}
	if sc.First != nil {
		lines = append(lines, id+" ran again alone: "+sc.FirstRun())
	}
	for _, fault := range sc.Faults {
		if strings.HasPrefix(fault.Name, "lab-") && fault.Witness != "" {
			lines = append(lines, fault.Name+"  "+fault.Witness)
		}
		if fault.Witness == "" && fault.Reason != "" {
			lines = append(lines, fmt.Sprintf("%s fault %s: %s", id, fault.Name, fault.Reason))
		}
	}
	for i, finding := range sc.Findings {
		if i == maxFindingLines {
			return append(lines, fmt.Sprintf("  … and %d more findings in %s", len(sc.Findings)-i, id))
		}
		lines = append(lines, fmt.Sprintf("%s %s %s: %s", finding.Verdict, id, strings.TrimSpace(finding.Invariant+" "+finding.Key), finding.Text))
	}
	return lines
}
