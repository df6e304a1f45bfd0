package reports

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"mailproof/harness/summary"
)

// shareThatRan is the share of the statements that ran, as text. It is rounded down, so that 100 % means all.
func shareThatRan(p summary.CodePackage) string {
	return fmt.Sprintf("%.1f %%", float64(1000*p.Ran/max(p.Statements, 1))/10)
}

// orderedPackages returns the packages on an email's path first, and of these the one with most statements that did not run.
func orderedPackages(c *summary.Code) []summary.CodePackage {
	later := map[bool]int{false: 1}
	return slices.SortedStableFunc(slices.Values(c.Packages), func(a, b summary.CodePackage) int {
		return cmp.Or(later[a.OnPath]-later[b.OnPath], (b.Statements-b.Ran)-(a.Statements-a.Ran))
	})
}

// CodeLine gives the shares of statements that ran.
func CodeLine(c *summary.Code) string {
	var onPath, all summary.CodePackage
	for _, p := range c.Packages {
		all.Statements, all.Ran = all.Statements+p.Statements, all.Ran+p.Ran
		if p.OnPath {
			onPath.Statements, onPath.Ran = onPath.Statements+p.Statements, onPath.Ran+p.Ran
		}
	}
	return fmt.Sprintf("%s of the statements on an email's path ran (%d of %d), and %s of all", shareThatRan(onPath), onPath.Ran, onPath.Statements, shareThatRan(all))
}

// LargestCodeGaps names the three packages on an email's path with most statements that did not run.
func LargestCodeGaps(c *summary.Code) string {
	var words []string
	for _, p := range orderedPackages(c) {
		if p.OnPath && p.Ran < p.Statements && len(words) < 3 {
			words = append(words, fmt.Sprintf("%d in %s", p.Statements-p.Ran, path.Base(p.Name)))
		}
	}
	return cmp.Or(strings.Join(words, ", "), "none")
}

// CodeText lists every branch that did not run.
func CodeText(c *summary.Code) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s.\nEach line is a function or a branch that no schedule ran, with the number of its statements.\n", CodeLine(c))
	for _, p := range orderedPackages(c) {
		where := "on an email's path"
		if !p.OnPath {
			where = "not " + where
		}
		fmt.Fprintf(&b, "\n%s, %s: %s ran (%d of %d)\n%s", p.Name, where, shareThatRan(p), p.Ran, p.Statements, branchLines(p))
	}
	return b.String()
}

// branchLines has a line for each branch that did not run.
func branchLines(p summary.CodePackage) string {
	var b strings.Builder
	for _, k := range p.NotRun {
		text := k.Text
		if strings.HasPrefix(text, "func ") {
			text = "never called"
		}
		fmt.Fprintf(&b, "%3d  %s:%d  %s: %s\n", k.Statements, k.File, k.Line, k.Func, text)
	}
	return b.String()
}

func markdownCode(b *strings.Builder, c *summary.Code) {
	fmt.Fprintf(b, "\n%s.\n\n| on an email's path | statements | ran |\n|---|--:|--:|\n", CodeLine(c))
	for _, p := range orderedPackages(c) {
		if p.OnPath {
			fmt.Fprintf(b, "| %s | %d | %s |\n", Markdown(p.Name), p.Statements, shareThatRan(p))
		}
	}
}
