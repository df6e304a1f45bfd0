package reports

import (
	"fmt"
	"io"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"

	"mailproof/harness/verify"
)

// plainWidth is the width of the output without a terminal. A CI log shows it without wrapping.
const plainWidth = 100

// Table writes the closing table: the faults of each variant, then its figures.
// Colours are for terminals; no line is wider than width, 0 means there is no
// terminal.
func Table(w io.Writer, s Summary, colours bool, width int) {
	if width <= 0 {
		width = plainWidth
	}
	faultLines(w, s, width)
	fmt.Fprintln(w, figures(s, colours, width))
}

// figures returns the widest form of the table that fits.
func figures(s Summary, colours bool, width int) string {
	whole := table.Row{"scenario", "verdict", "must", "delivered", "duplicates", "lost", "unknown", "dead", "p95", "seconds"}
	short := table.Row{"scenario", "verdict", "must", "deliv", "dup", "lost", "unkn", "dead", "p95", "s"}
	out := ""
	for _, form := range []struct {
		head table.Row
		gap  string
	}{{whole, "  "}, {short, "  "}, {short, " "}, {short[:len(short)-1], " "}} {
		out = drawFigures(s, form.head, form.gap, colours)
		if text.LongestLineLen(out) <= width {
			break
		}
	}
	return out
}

func drawFigures(s Summary, head table.Row, gap string, colours bool) string {
	style := table.StyleLight
	style.Options = table.Options{SeparateHeader: true}
	style.Format.Header = text.FormatDefault
	style.Box.PaddingLeft, style.Box.PaddingRight = "", gap
	t := table.NewWriter()
	t.SetStyle(style)
	t.SuppressTrailingSpaces()
	t.AppendHeader(head)
	var right []table.ColumnConfig
	for i := 3; i <= len(head); i++ {
		right = append(right, table.ColumnConfig{Number: i, Align: text.AlignRight, AlignHeader: text.AlignRight})
	}
	t.SetColumnConfigs(right)
	for _, sc := range s.Scenarios {
		c := sc.Counts
		row := table.Row{
			s.variant(sc), paint(sc.Verdict, colours), c.Due, c.Delivered, c.Duplicates, c.Lost,
			c.Unknown, c.Dead, p95(sc), fmt.Sprintf("%.0f", sc.Seconds),
		}
		t.AppendRow(row[:len(head)])
	}
	return t.Render()
}

// variant names a result; the policy is left out where the run has only one of the
// scenario.
func (s Summary) variant(sc Scenario) string {
	for _, other := range s.Scenarios {
		if other.Name == sc.Name && other.Policy != sc.Policy {
			return sc.Name + "/" + sc.Policy
		}
	}
	return sc.Name
}

// faultLines writes the faults of each variant, in as many lines as they need.
func faultLines(w io.Writer, s Summary, width int) {
	column := len("faults")
	for _, sc := range s.Scenarios {
		column = max(column, len(s.variant(sc)))
	}
	name := "faults"
	for _, sc := range s.Scenarios {
		words := faultWords(sc.Faults)
		if len(words) == 0 {
			continue
		}
		if name != "" {
			fmt.Fprintln(w, name)
		}
		name = s.variant(sc)
		for _, line := range lines(words, width-column-2) {
			fmt.Fprintf(w, "%-*s  %s\n", column, name, line)
			name = ""
		}
	}
	if name == "" {
		fmt.Fprintln(w)
	}
}

// lines joins words with commas into lines of a width. It never splits a word.
func lines(words []string, width int) []string {
	var all []string
	line := ""
	for i, word := range words {
		if i < len(words)-1 {
			word += ","
		}
		switch {
		case line == "":
			line = word
		case text.StringWidth(line)+1+text.StringWidth(word) <= width:
			line += " " + word
		default:
			all = append(all, line)
			line = word
		}
	}
	return append(all, line)
}

// faultWords names the faults and how often each took effect. Faults with the same first word
// ("crash worker.after-ack kill") are counted together.
func faultWords(all []FaultResult) []string {
	var order []string
	injections, unseen := map[string]int{}, map[string]int{}
	for _, f := range all {
		first, _, _ := strings.Cut(f.Name, " ")
		if _, known := injections[first]; !known {
			order = append(order, first)
		}
		injections[first] += f.Count
		if f.Witness == "" {
			injections[first] -= f.Count
			unseen[first]++
		}
	}
	words := make([]string, len(order))
	for i, first := range order {
		switch n := unseen[first]; {
		case n == 0:
			words[i] = fmt.Sprintf("%s ×%d", first, injections[first])
		case injections[first] == 0 && n == 1:
			words[i] = first + " (no witness)"
		default:
			words[i] = fmt.Sprintf("%s ×%d (%d without a witness)", first, injections[first], n)
		}
	}
	return words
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
