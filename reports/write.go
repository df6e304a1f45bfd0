// Package reports writes what a run found, for machines (summary.json,
// junit.xml) and for people (summary.md, index.html, the closing table).
package reports

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"mailproof/harness/evidence"
	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
)

// Write puts summary.json, summary.md, junit.xml, index.html and, after a search, search.html into
// the run's folder, each whole or not at all.
func Write(dir string, s summary.Run) error {
	type file struct {
		name string
		make func(summary.Run) ([]byte, error)
	}
	files := []file{
		{"summary.json", jsonReport},
		{"summary.md", markdownReport},
		{"junit.xml", junitReport},
		{"index.html", func(s summary.Run) ([]byte, error) { return htmlReport(dir, s) }},
	}
	if s.Search != nil && s.Search.Coverage != "" {
		files = append(files, file{"search.html", searchPage})
	}
	for _, f := range files {
		body, err := f.make(s)
		if err == nil {
			err = ReplaceFile(filepath.Join(dir, f.name), body)
		}
		if err != nil {
			return fmt.Errorf("report %s: %w", f.name, err)
		}
	}
	return writeGateFile(dir, s)
}

func jsonReport(s summary.Run) ([]byte, error) { return IndentedJSON(whole(s)) }

// whole replaces nil lists by empty ones, so that the JSON has no null.
func whole(s summary.Run) summary.Run {
	list := make([]summary.Scenario, len(s.Scenarios))
	for i, sc := range s.Scenarios {
		if sc.Findings == nil {
			sc.Findings = []verify.Finding{}
		}
		if sc.Faults == nil {
			sc.Faults = []summary.FaultResult{}
		}
		if sc.Invariants == nil {
			sc.Invariants = []verify.Checked{}
		}
		list[i] = sc
	}
	s.Scenarios = list
	return s
}

func markdownReport(s summary.Run) ([]byte, error) {
	s = readable(s)
	var b strings.Builder
	fmt.Fprintf(&b, "# mailproof: %s\n\n", s.Verdict)
	markdownAssertions(&b, s)
	for _, sentence := range append(Conclusion(s), warnings(s)...) {
		b.WriteString(Markdown(oneLine(sentence)) + "\n")
	}
	b.WriteString("\n" + origin(s) + "\n")
	fmt.Fprintf(&b, "Run it again: `%s`\n\n", s.Command)
	markdownOpenings(&b, s)
	if s.Gate != nil {
		markdownGate(&b, s)
	}
	if len(s.Scenarios) > 0 {
		markdownTable(&b, s)
	}
	for _, sc := range s.Scenarios {
		markdownScenario(&b, sc)
	}
	if s.Search != nil {
		markdownSearch(&b, s.Search)
	}
	return []byte(visible.Text(b.String())), nil
}

func markdownTable(b *strings.Builder, s summary.Run) {
	row := func(cells ...[]string) { b.WriteString("| " + strings.Join(slices.Concat(cells...), " | ") + " |\n") }
	shown := layoutOf(s)
	head := shown.headings(true)
	row([]string{"scenario", "policy", "verdict"}, head, []string{"seconds", "what it does"})
	b.WriteString("|---|---|---|" + strings.Repeat("--:|", len(head)+1) + "---|\n")
	for _, sc := range s.Scenarios {
		row([]string{variantLabel(sc), sc.Policy, "**" + string(sc.Verdict) + "**"}, shown.figures(rowOf(sc)),
			[]string{fmt.Sprintf("%.0f", sc.Seconds), Markdown(oneLine(sc.Title))})
		if sc.Marketing.Confirmed > 0 {
			row([]string{"↳ its marketing", "", ""}, shown.figures(marketingRow(sc)), []string{"", ""})
		}
	}
	b.WriteString("\n" + legend(s) + "\n")
	b.WriteString("A row counts all emails and SMS of its variant; other figures name the part that they cover. " +
		"Stopping a flood cancels the emails that still wait.\n")
}

func markdownScenario(b *strings.Builder, sc summary.Scenario) {
	fmt.Fprintf(b, "\n## %s (%s): %s\n\n%s.", variantHeading(sc), sc.Policy, sc.Verdict, capital(sc.Title))
	if sc.Guarantee != "" {
		fmt.Fprintf(b, " Guarantee: %s", sc.Guarantee)
	}
	b.WriteString("\n\n")
	if sc.First != nil {
		fmt.Fprintf(b, "- ran again alone: %s\n", Markdown(FirstRun(sc)))
	}
	if sc.PostfixLog != nil {
		fmt.Fprintf(b, "- %s\n", logReaderSentence(*sc.PostfixLog))
	}
	if note := machineSentence(sc); note != "" {
		fmt.Fprintf(b, "- %s\n", Markdown(note))
	}
	for _, f := range sc.Faults {
		fmt.Fprintf(b, "- fault %s ×%d, %s: %s\n", f.Name, f.Count, faultOutcome(f), Markdown(witness(f)))
	}
	if note := lostRepliesSentence(sc); note != "" {
		fmt.Fprintf(b, "- %s\n", note)
	}
	for _, setting := range sc.Settings {
		fmt.Fprintf(b, "- setting %s (default: %s)\n", Markdown(setting.Name+"="+setting.Value), Markdown(cmp.Or(setting.Default, "not set")))
	}
	for _, m := range sc.Measured {
		fmt.Fprintf(b, "- %s: %s\n", measurementName(m), Markdown(measured(sc, m)))
	}
	for _, f := range firstFindings(sc.Findings) {
		fmt.Fprintf(b, "- **%s** %s %s: %s\n", f.Verdict, f.Invariant, Markdown(f.Key), Markdown(oneLine(f.Text)))
	}
	if rest := findingsNotShown(sc); rest > 0 {
		fmt.Fprintf(b, "- and %s more findings; summary.json lists up to %d of each check\n", number(rest), verify.MaxFindings)
	}
	if sc.Verdict != verify.Pass {
		fmt.Fprintf(b, "\nRun it again: `%s`\n", sc.Command)
	}
}

// markup escapes what untrusted text could use to write links, HTML or another table cell.
var markup = strings.NewReplacer("\n", " ", `\`, `\\`, "|", `\|`, "`", "\\`", "*", `\*`, "[", `\[`, "]", `\]`, "<", `\<`, ">", `\>`)

// Markdown escapes a text for one line or table cell of Markdown.
func Markdown(s string) string { return markup.Replace(s) }

// maxFindings of one scenario are shown to people.
const maxFindings = 25

func firstFindings(all []verify.Finding) []verify.Finding { return all[:min(len(all), maxFindings)] }

func findingsNotShown(s summary.Scenario) int {
	return s.FindingCount() - len(firstFindings(s.Findings))
}

func oneLine(s string) string {
	first, _, cut := strings.Cut(strings.TrimSpace(s), "\n")
	if cut {
		first += " …"
	}
	return first
}

func capital(s string) string {
	r, n := utf8.DecodeRuneInString(s)
	if n == 0 {
		return s
	}
	return strings.ToUpper(string(r)) + s[n:]
}

func witness(f summary.FaultResult) string {
	switch {
	case f.Witness != "":
		return f.Witness
	case f.Reason != "":
		return "no effect was seen: " + oneLine(f.Reason)
	default:
		return "no effect was seen"
	}
}

// faultOutcome and measurementName replace the words that summary.json keeps for programs.
func faultOutcome(f summary.FaultResult) string {
	if f.Outcome == evidence.Installed {
		return "injected"
	}
	return string(f.Outcome)
}

func measurementName(m verify.Measurement) string {
	switch m.Name {
	case "arrivals not made":
		return "skipped customers"
	case "UNKNOWN emails sent again":
		return "of the emails that the log reader had sent again, those that were already UNKNOWN"
	}
	return m.Name
}

func measured(sc summary.Scenario, m verify.Measurement) string {
	text := fmt.Sprintf("%.4g", m.Value)
	if m.Value >= 1000 { // that format would round a count, and give it an exponent
		text = number(int(math.Round(m.Value)))
	}
	if m.Unit != "" {
		text += " " + m.Unit
	}
	if m.Unit == "ms" || m.Unit == "s" {
		text += ", " + withKills(sc)
	}
	if m.Note != "" {
		text += " (" + m.Note + ")"
	}
	return text
}
