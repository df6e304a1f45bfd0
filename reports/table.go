package reports

import (
	"io"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"

	"mailproof/harness/summary"
	"mailproof/harness/verify"
	"mailproof/internal/visible"
)

// plainWidth is the width of the output without a terminal. A CI log shows it without wrapping.
const plainWidth = 100

// Table writes the closing table: what became of the emails of each variant, and of all marketing.
// Colours are for terminals. It fits a width of 80 or more; 0 means there is no terminal.
func Table(w io.Writer, s summary.Run, colours bool, width int) {
	if width <= 0 {
		width = plainWidth
	}
	s = withOutcomes(s)
	shown := layoutOf(s)
	rows := []tableRow{{"     variant", shown.headings(true)}}
	rest, restLabel := s, "     marketing emails"
	for i, sc := range s.Scenarios {
		rows = append(rows, tableRow{paint(sc.Verdict, colours) + " " + visible.Text(variantName(s, sc)), shown.figures(rowOf(sc))})
		if i == CombinedTest(s) && sc.Marketing.Confirmed > 0 {
			rows = append(rows, tableRow{"       its marketing", shown.figures(marketingRow(sc))})
			rest = withoutVariant(s, i)
			restLabel = "     others' marketing"
		}
	}
	if _, marketing := totals(rest); marketing.Confirmed > 0 {
		_, unknown := unknownTotals(rest)
		rows = append(rows, tableRow{restLabel, shown.figures(row{Outcomes: marketing, unknown: unknown})})
	}
	all, key := len(rows[0].cells), legend(s)
	table, fits := layOut(rows, all, width)
	if !fits {
		rows[0].cells = shown.headings(false)
		table, fits = layOut(rows, all, width)
	}
	if !fits {
		table, _ = layOut(rows, all-1, width)
		key = strings.TrimSuffix(key, p95Meaning(s))
	}
	for line := range strings.Lines(text.WrapSoft(key, width)) {
		table += strings.TrimSpace(line) + "\n"
	}
	_, _ = io.WriteString(w, table)
}

type tableRow struct {
	name  string
	cells []string
}

// layOut aligns the first n cells of each row. Names and first cells share their room, which a table
// library cannot do. A name that does not fit gets a line of its own.
func layOut(rows []tableRow, n, width int) (table string, fits bool) {
	size := text.StringWidthWithoutEscSequences
	widths := make([]int, n)
	for _, r := range rows {
		widths[0] = max(widths[0], size(r.name+" "+r.cells[0]))
		for i := 1; i < n; i++ {
			widths[i] = max(widths[i], 1+size(r.cells[i]))
		}
	}
	spare := width
	for _, w := range widths {
		spare -= w
	}
	widths[0] += min(spare, 0)
	for _, i := range []int{n - 1, n - 2, 0}[:min(max(spare, 0), 3)] {
		widths[i]++
	}
	var b strings.Builder
	for _, r := range rows {
		b.WriteString(r.name)
		used := size(r.name)
		if used+size(r.cells[0]) >= widths[0] {
			b.WriteString("\n")
			used = 0
		}
		for i, w := range widths {
			b.WriteString(strings.Repeat(" ", max(0, w-used-size(r.cells[i]))) + r.cells[i])
			used = 0
		}
		b.WriteString("\n")
	}
	return b.String(), spare >= 0
}

// variantName names a result; the policy is left out where the run has only one of the
// scenario.
func variantName(s summary.Run, sc summary.Scenario) string {
	if sc.Name == combinedScenario && CombinedTest(s) >= 0 {
		return "the " + combinedLabel
	}
	for _, other := range s.Scenarios {
		if other.Name == sc.Name && other.Policy != sc.Policy {
			return sc.Name + "/" + sc.Policy
		}
	}
	return sc.Name
}

func paint(v verify.Verdict, colours bool) string {
	if !colours {
		return string(v)
	}
	switch v {
	case verify.Pass:
		return text.Colors{text.FgGreen, text.Bold}.Sprint(v)
	case verify.Fail, verify.HarnessError:
		return text.Colors{text.FgRed, text.Bold}.Sprint(v)
	default:
		return text.Colors{text.FgYellow, text.Bold}.Sprint(v)
	}
}
