//go:build linux

package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/plural"
	"mailproof/internal/visible"
	"mailproof/reports"
)

const (
	screenLines, screenWidth = 34, 100
	// shownFindings are on the last screen, each in findingLines at most.
	shownFindings, findingLines = 3, 2
	// searchLines is the room for the finding of the search, whose figures come at its end.
	searchLines = 7
)

// lastScreen is what a run prints at its end.
type lastScreen struct {
	summary.Run
	files      string   // a line about the report
	next       []string // "what for: command"
	verbose    bool     // every variant and its remarks, however long that is
	warnings   []string // repeated from the start of the run
	simulation simulation
}

func (l lastScreen) print(out io.Writer) {
	t := terminal(out)
	t.width = min(cmp.Or(t.width, screenWidth), screenWidth)
	room := screenLines
	if l.Verdict != verify.Pass {
		room-- // for the error message of make
	}
	if t.width < screenWidth { // wrapped lines are no reason to show less
		room += screenLines / 3
	}
	head := t.causes(l.Run) + cmp.Or(t.clauses(l.Run), t.assertions(l.Run))
	if l.simulation.failed {
		head = visible.Text(l.simulation.text) + "\n\n" + head
	}
	room -= strings.Count(head, "\n")
	var whole string
	for n := shownFindings; n > 0; n-- {
		below := strings.Join(slices.Concat(l.findings(t, n), l.closing(t)), "\n") + "\n"
		if whole = l.table(t, room-strings.Count(below, "\n")) + below; strings.Count(whole, "\n") <= room {
			break
		}
	}
	_, _ = io.WriteString(out, "\n"+head+whole)
}

// causes returns the lines that a failure begins with: a crash, and then one line for each check that has findings.
func (s screen) causes(sum summary.Run) (lines string) {
	failed := sum.FailedChecks()
	if len(failed) == 0 {
		return ""
	}
	if first := failed[0]; first.IsCrash() {
		lines = s.fit(visible.Text("crash: "+first.First.Text)) + "\n"
	}
	for _, c := range failed {
		lines += s.fit(visible.Text(fmt.Sprintf("%s %s", c.First.Verdict, reports.FailedCheckLine(c)))) + "\n"
	}
	return lines + "\n"
}

// assertions returns the promises of the system, each beside its limit.
func (s screen) assertions(sum summary.Run) (lines string) {
	for _, a := range reports.Assertions(sum) {
		line := visible.Text(a.String())
		if s.width > 0 && s.width < screenWidth { // no room to align them
			line = strings.Join(strings.Fields(line), " ")
		}
		lines += s.fit(line) + "\n"
	}
	return lines
}

// clauses returns the lines of the ordered experiment, or "" for a run without it.
func (s screen) clauses(sum summary.Run) (lines string) {
	for _, c := range reports.Clauses(sum) {
		lines += s.fit(c.String()) + "\n"
	}
	return lines
}

// hasClauses reports a screen whose first lines and last sentences have all figures.
func (l lastScreen) hasClauses() bool { return len(reports.Clauses(l.Run)) > 0 }

// table returns the most detailed table that has room.
func (l lastScreen) table(t screen, room int) (table string) {
	if l.hasClauses() && !l.verbose {
		return "\n"
	}
	if len(l.Scenarios) == 0 {
		return ""
	}
	forms := foldings(l.Scenarios)
	for i, rows := range forms {
		if len(rows) > room && !l.verbose && i < len(forms)-1 {
			continue
		}
		var b strings.Builder
		reports.Table(&b, summary.Run{Scenarios: rows}, t.colours, t.width)
		table = b.String()
		lines := strings.Count(table, "\n")
		if l.verbose || lines < room {
			return table + "\n"
		}
		if lines == room { // a row for each variant is worth more than the empty line
			break
		}
	}
	return table
}

// foldings returns ever shorter lists of rows with the same sums. First the variants that passed share a
// row for each policy, then one row, and then all but the worst variants do. The combined test keeps its row.
func foldings(all []summary.Scenario) [][]summary.Scenario {
	if i := reports.CombinedTest(summary.Run{Scenarios: all}); i >= 0 {
		var forms [][]summary.Scenario
		for _, others := range foldings(slices.Delete(slices.Clone(all), i, i+1)) {
			forms = append(forms, slices.Concat(all[i:i+1], others))
		}
		return forms
	}
	sorted, red := worstFirst(all), 0
	byPolicy, policies := map[string][]summary.Scenario{}, []string{"idempotent", "at-least-once", "at-most-once", ""}
	for i, sc := range sorted {
		if sorted[i].Name, sorted[i].Policy = variantID(sc.Name, sc.Policy), ""; sc.Verdict != verify.Pass {
			red++
			continue
		}
		policy := policies[slices.IndexFunc(policies, func(p string) bool { return strings.HasPrefix(sc.Policy, p) })]
		byPolicy[policy] = append(byPolicy[policy], sorted[i])
	}
	rows := slices.Clone(sorted[:red])
	for _, policy := range policies {
		// A single variant is counted too, because its name would take the room of the column p95.
		if variants := byPolicy[policy]; len(variants) > 0 {
			rows = append(rows, sumOf(variants, cmp.Or(policy, "other")))
		}
	}
	forms := [][]summary.Scenario{all, rows}
	for n := red; n >= 0; n-- {
		forms = append(forms, slices.Concat(sorted[:n], fold(sorted[n:red], "more"), fold(sorted[red:], "other")))
	}
	return forms
}

// fold replaces several variants by their sum.
func fold(variants []summary.Scenario, kind string) []summary.Scenario {
	if len(variants) < 2 {
		return variants
	}
	return []summary.Scenario{sumOf(variants, kind)}
}

// sumOf returns one row for the variants, with the verdict of the first.
func sumOf(variants []summary.Scenario, kind string) summary.Scenario {
	row := summary.Scenario{Name: plural.Count(len(variants), kind+" variant"), Verdict: variants[0].Verdict}
	row.Counts.Campaign = &verify.Counts{}
	for _, sc := range variants {
		row.Outcomes, row.Marketing = row.Outcomes.Plus(sc.Outcomes), row.Marketing.Plus(sc.Marketing)
		row.Kills += sc.Kills
		row.P95 = cmp.Or(row.P95, sc.P95) // the legend says whether a p95 has a limit
		row.Counts.Unknown += sc.Counts.Unknown
		if sc.Counts.Campaign != nil {
			row.Counts.Campaign.Unknown += sc.Counts.Campaign.Unknown
		}
	}
	return row
}

func worstFirst(all []summary.Scenario) []summary.Scenario {
	return slices.SortedStableFunc(slices.Values(all), func(a, b summary.Scenario) int {
		switch a.Verdict {
		case b.Verdict:
			return 0
		case verify.Worse(a.Verdict, b.Verdict):
			return -1
		}
		return 1
	})
}

// findings returns the first finding of the n worst variants. A run of one variant, or of a search alone, has
// room for its details.
func (l lastScreen) findings(t screen, n int) (lines []string) {
	if l.verbose || len(l.Scenarios) <= 1 {
		return l.details(t)
	}
	var first []string
	all := 0
	for _, sc := range worstFirst(l.Scenarios) {
		all += sc.FindingCount()
		if len(sc.Findings) > 0 && len(first) < n {
			first = append(first, findingLine(sc, sc.Findings[0]))
		}
	}
	for _, text := range first {
		lines = append(lines, t.excerpt(text, findingLines))
	}
	if l.Search != nil && l.Search.Story != "" {
		heads := slices.DeleteFunc(strings.Split(l.Search.Story, "\n"), func(line string) bool { return line == "" || line[0] == ' ' })
		lines = append(lines, t.excerpt(fmt.Sprintf("%s search: %s", l.Search.Verdict, strings.Join(heads, ": ")), searchLines))
	}
	if all > len(first) {
		lines = append(lines, fmt.Sprintf("… and %d more in the report", all-len(first)))
	}
	return lines
}

func (l lastScreen) details(t screen) (lines []string) {
	for _, sc := range l.Scenarios {
		for _, line := range remarks(sc, l.verbose) {
			lines = append(lines, t.fit(visible.Text(line)))
		}
	}
	if l.Search == nil {
		return lines
	}
	if story := l.Search.Story; story != "" {
		lines = append(lines, visible.Text(story))
	}
	if code := l.Search.Code; code != nil {
		lines = append(lines, t.fit("code: "+reports.CodeLine(code)),
			t.fit(visible.Text("not run: "+reports.LargestCodeGaps(code)+"; every branch is in "+notRunName+" and in the report")))
	}
	return lines
}

func (l lastScreen) closing(t screen) []string {
	verdict := []string{l.files, t.fit(t.paint(l.Verdict) + "  " + circumstances(l.Run))}
	lines := append(verdict, l.conclusion(t)...)
	if l.hasClauses() {
		lines = slices.Concat(l.conclusion(t), []string{""}, verdict)
	}
	warnings := slices.Clone(l.warnings)
	for _, sc := range l.Scenarios {
		warnings = append(warnings, sc.Warnings...)
	}
	for _, warning := range warnings {
		lines = append(lines, t.fit("warning: "+visible.Text(warning)))
	}
	for _, step := range l.next {
		lines = append(lines, commandLines(visible.Text(step)))
	}
	return lines
}

func (l lastScreen) conclusion(t screen) (lines []string) {
	sentences := reports.Conclusion(l.Run)
	if l.hasClauses() {
		sentences = reports.BelowClauses(l.Run)
	}
	if l.simulation.text != "" && !l.simulation.failed {
		sentences = append(sentences, strings.Join(strings.Fields(l.simulation.text), " "))
	}
	for _, sentence := range sentences {
		if l.verbose || len(l.Scenarios) == 0 || l.hasClauses() {
			lines = append(lines, t.fit(visible.Text(sentence)))
		} else {
			lines = append(lines, t.excerpt(sentence, findingLines))
		}
	}
	return lines
}

// circumstances names the seed, the time and, if they became ready, the servers.
func circumstances(sum summary.Run) string {
	text := fmt.Sprintf("seed %d, %.0f s", sum.Seed, sum.Seconds)
	if sum.Versions.Postgres != "" {
		text += ", " + visible.Text(reports.Infrastructure(sum.Versions))
	}
	return text
}

// excerpt wraps untrusted text, and cuts it after n lines.
func (s screen) excerpt(text string, n int) string {
	const more = " …"
	text = strings.Join(strings.Fields(visible.Text(text)), " ")
	if whole := s.fit(text); strings.Count(whole, "\n") < n {
		return whole
	}
	s.width -= len([]rune(more))
	lines := strings.Split(s.fit(text), "\n")
	return strings.Join(lines[:min(n, len(lines))], "\n") + more
}

// commandLines breaks "what for: command" where a shell still reads it as one command.
func commandLines(step string) string {
	purpose, command, _ := strings.Cut(step, ": ")
	if len(step) <= screenWidth || strings.Contains(command, "'") {
		return step
	}
	parts := strings.Split(command, " --")
	text, line := purpose+":\n", "  "+parts[0]
	for i, part := range parts[1:] {
		if len(line+" --"+part+` \`) > screenWidth && (i > 0 || len(parts) > 2) {
			text, line = text+line+" \\\n", "   "
		}
		line += " --" + part
	}
	return text + line
}
