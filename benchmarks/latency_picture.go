package benchmarks

import (
	"fmt"
	"html"
	"math"
	"strings"
)

// latencyPicture draws the p50 and p95 of each layout beside the limit. The scale is logarithmic, because one
// queue is thousands of times slower. Like [picture], it fits a phone and has its own background.
func latencyPicture(r *Result) []byte {
	const (
		left, width = 12.0, 396.0
		top, row    = 48, 62
		decades     = 6 // from 1 ms to 1000 s
	)
	x := func(ms float64) float64 { return left + width*min(1, math.Log10(max(ms, 1))/decades) }
	latencies := r.splitLatencies()
	axis := top + row*len(latencies) + 14
	height := axis + 28
	var lines []string
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	add(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 420 %d" width="525" height="%d" role="img" `+
		`font-family="Helvetica,Arial,sans-serif" font-size="14" fill="#1f2328">`, height, height*5/4)
	add(`<title>Latency of tickets beside the limit</title><rect width="420" height="%d" rx="6" fill="#fff"/>`, height)
	add(`<text x="12" y="22" font-size="15" font-weight="bold">CONFIRMED to SENT, no process killed</text>`)
	add(`<text x="12" y="41" fill="#59636e">One experiment, %s</text>`, behind(r.comparison(false)))
	for i, l := range latencies {
		colour := "#b42318"
		if l.withinLimit() {
			colour = "#116329"
		}
		add(`<g transform="translate(0 %d)"><text x="12" y="20">%s</text>`, top+i*row, html.EscapeString(l.what))
		add(`<path d="M12 50h396" stroke="#eaeef2" stroke-width="14"/>`)
		if l.figures() == "" {
			add(`<text x="12" y="37" fill="#59636e">not measured</text>`)
		} else {
			add(`<text x="12" y="37" font-weight="bold" fill="%s">%s</text>`, colour, l.figures())
			add(`<g stroke="%s" stroke-width="14"><path d="M12 50H%.1f"/><path d="M12 50H%.1f" opacity=".45"/></g>`,
				colour, x(l.p50), x(l.p95))
		}
		add(`<path d="M%.1f 39v22" stroke="#1f2328" stroke-width="2"/></g>`, x(ticketLimitMillis))
	}
	add(`<g font-size="12" fill="#59636e"><text x="12" y="%d">1 ms</text>`, axis)
	for _, ms := range []float64{10, 100, 100_000} {
		add(`<text x="%.1f" y="%d" text-anchor="middle">%s</text>`, x(ms), axis, millis(ms))
	}
	add(`<text x="%.1f" y="%d" text-anchor="middle" font-weight="bold" fill="#1f2328">limit: %s</text>`,
		x(ticketLimitMillis), axis, millis(ticketLimitMillis))
	add(`<text x="12" y="%d">Dark: p50. Light: p95. Logarithmic scale.</text></g></svg>`, height-10)
	return []byte(strings.Join(lines, "\n") + "\n")
}
