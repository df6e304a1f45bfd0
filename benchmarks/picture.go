package benchmarks

import (
	"fmt"
	"html"
	"strings"
)

// picture draws each goal on a linear scale from 0 to twice its limit, so that all limits are in line.
// It is narrow enough for a phone, and has its own background for dark pages.
func picture(r *Result) []byte {
	const left, width, row = 12.0, 396.0, 68
	goals := r.mainGoals()
	height := row*len(goals) + 48
	var lines []string
	var footnote string
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	add(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 420 %d" width="525" height="%d" role="img" font-family="Helvetica,Arial,sans-serif" font-size="14" fill="#1f2328">`, height, height*5/4)
	add(`<title>Benchmark results against their goals</title><rect width="420" height="%d" rx="6" fill="#fff"/>`, height)
	for i, g := range goals {
		x := func(v float64) float64 {
			if v < 2*g.limit {
				return left + width*v/(2*g.limit)
			}
			return left + width
		}
		colour, good, what := "#b42318", left, g.What
		if g.Met {
			colour = "#116329"
		}
		if g.sign == atLeast {
			good = x(g.limit)
		}
		if r.origin(g.Section) != nil {
			what, footnote = what+" *", " * From another run."
		}
		add(`<g transform="translate(0 %d)"><text x="12" y="22" font-weight="bold">%s</text>`, i*row, html.EscapeString(what))
		add(`<text x="12" y="40" fill="%s">%s</text><text x="408" y="40" text-anchor="end">goal %s</text>`, colour, html.EscapeString(g.outcome()), html.EscapeString(g.Limit))
		add(`<path d="M12 54h396" stroke="#eaeef2" stroke-width="14"/><path d="M%.0f 54h198" stroke="#b7e4c2" stroke-width="14"/><path d="M210 44v20" stroke="#1f2328"/>`, good)
		if g.Measured != "" {
			add(`<path d="M%.1f 54H%.1f" stroke="%s" stroke-width="3"/>`, x(g.value.Min), x(g.value.Max), colour)
			if g.value.Median > 2*g.limit {
				add(`<path d="M402 47l13 7l-13 7z" fill="%s"/>`, colour)
			} else {
				add(`<circle cx="%.1f" cy="54" r="5" fill="%s"/>`, x(g.value.Median), colour)
			}
		}
		add(`</g>`)
	}
	add(`<g font-size="12" fill="#59636e"><text x="12" y="%d">No process killed. Line: range. Green: goal met.%s</text>`, height-28, footnote)
	add(`<text x="12" y="%d">Each scale runs from 0 to twice the goal; an arrow is beyond it.</text></g></svg>`, height-12)
	return []byte(strings.Join(lines, "\n") + "\n")
}
