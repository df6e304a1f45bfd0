package testreport

import (
	"fmt"
	"strings"

	"mailproof/apptest/result"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
	"mailproof/reports"
)

// These limits keep summary.md far below the 1 MiB that GitHub shows of a job's summary.
const (
	longestText = 500 // characters of a line or a cell
	mostLines   = 30  // of a finding, and of the remarks
	mostRows    = 100
	maxFindings = 25
	maxExamples = 4 // of a finding, after the first
)

// markdownOf is the result for the page of a CI job.
//
// Whatever may come from the application stands in code. Escaping is not enough: GitHub makes links
// of addresses, @names and #numbers after it has read the Markdown.
func markdownOf(a result.Application) ([]byte, error) {
	var b strings.Builder
	fmt.Fprintf(&b, "## mailproof: %s\n\n%s\n\n%s, seed %d, %.0f s\n\n", shout(a.Verdict), reports.Markdown(a.Headline()), inline(a.File), a.Seed, a.Seconds)
	if a.Error != "" {
		b.WriteString(block(strings.Split(a.Error, "\n")) + "\n")
	}
	if len(a.Faults) > 0 {
		b.WriteString("| fault | verdict | arrived | missing | late | unexpected | avoidable duplicates | unavoidable duplicates |\n|---|---|--:|--:|--:|--:|--:|--:|\n")
	}
	for _, f := range a.WorstFirst() {
		if f.Verdict == verify.SkippedRun {
			fmt.Fprintf(&b, "| %s | %s | | | | | | |\n", cellCode(f.Name), shout(f.Verdict))
			continue
		}
		arrived := fmt.Sprintf("%d of %d", f.Arrived, f.Expected)
		if f.HandedOver > 0 {
			arrived += fmt.Sprintf(", %d handed over", f.HandedOver)
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %d | %d | %d | %d | %d |\n",
			cellCode(f.Name), strong(strings.ToUpper(f.Outcome()), f.Verdict != verify.Pass), arrived, f.Lost, f.Late, f.Unexpected, f.Avoidable, f.Unavoidable)
	}
	for _, table := range a.CrashTables() {
		writeCrashTable(&b, table)
	}
	found := a.Distinct()
	for i, finding := range found[:min(len(found), maxFindings)] {
		fmt.Fprintf(&b, "\n### Finding %d: %s\n\n%s", i+1, shout(finding.Verdict), block(linesOf(finding)))
		for _, other := range finding.More[:min(len(finding.More), maxExamples)] {
			fmt.Fprintf(&b, "\nAnother example:\n\n%s", block(linesOf(other)))
		}
	}
	if more := len(found) - maxFindings; more > 0 {
		fmt.Fprintf(&b, "\nThe report has %d more findings.\n", more)
	}
	accepted := a.Known()
	for _, finding := range accepted[:min(len(accepted), mostRows)] {
		fmt.Fprintf(&b, "\n### Known finding\n\n%s", block([]string{finding.Text, finding.ShownBy(), finding.Reason}))
	}
	var remarks []string
	for _, item := range a.UntestedItems() {
		remarks = append(remarks, "Not tested: "+item)
	}
	remarks = append(remarks, Remarks(a)...)
	fmt.Fprintf(&b, "\n### About this test\n\n%s", block(append([]string{"run it again: " + a.Command, a.Version}, remarks...)))
	return []byte(b.String()), nil
}

func writeCrashTable(b *strings.Builder, t result.CrashTable) {
	fmt.Fprintf(b, "\n| %s |\n%s|\n", strings.Join(t.Head, " | "), strings.Repeat("|---", len(t.Head)))
	for _, row := range t.Rows[:min(len(t.Rows), mostRows)] {
		fmt.Fprintf(b, "| %s |", cellCode(row.Label()))
		for _, c := range row.Cells {
			fmt.Fprintf(b, " %s |", strong(c.Result, c.Tone() == "fail"))
		}
		b.WriteString("\n")
	}
	if more := len(t.Rows) - mostRows; more > 0 {
		fmt.Fprintf(b, "\nThe report has %d more rows.\n", more)
	}
}

// linesOf is a finding with its advice, and the timeline of one email.
func linesOf(found result.Finding) []string {
	f := found.Example
	lines := []string{result.Sentence(found.Text), found.ShownBy(), f.Circumstances(), f.Reason}
	lines = append(lines, found.Pattern...)
	lines = append(lines, f.AdviceLines()...)
	if f.Command != "" {
		lines = append(lines, "repeat it: "+f.Command)
	}
	if groups := f.Groups(); len(groups) > 0 {
		lines = append(lines, groups[0].Lines()...)
	}
	return lines
}

func shout(v verify.Verdict) string { return strings.ToUpper(string(v)) }

func strong(word string, is bool) string {
	if is {
		return "**" + word + "**"
	}
	return word
}

// clipped is the beginning of a text, without what a reader cannot see.
func clipped(text string) string {
	if runes := []rune(text); len(runes) > longestText {
		text = string(runes[:longestText]) + "…"
	}
	return visible.Text(text)
}

// inline is a text as code, on one line. Its delimiter is longer than any that the text holds.
func inline(text string) string {
	text, ticks := strings.Join(strings.Fields(clipped(text)), " "), "`"
	for strings.Contains(text, ticks) {
		ticks += "`"
	}
	return ticks + " " + text + " " + ticks
}

// cellCode is [inline] for a table. A bar ends a cell even in code, and parsers disagree about one
// behind backslashes, so it is replaced by a sign that looks like it.
func cellCode(text string) string { return strings.ReplaceAll(inline(text), "|", "¦") }

// block is an indented block of code, which no text can end. It leaves out empty lines.
func block(texts []string) string {
	var lines []string
	for _, text := range texts {
		for line := range strings.SplitSeq(clipped(text), "\n") {
			if strings.TrimSpace(line) != "" {
				lines = append(lines, "    "+strings.TrimRight(line, " ")+"\n")
			}
		}
	}
	if len(lines) > mostLines {
		lines = append(lines[:mostLines], "    … the report has more\n")
	}
	return strings.Join(lines, "")
}
