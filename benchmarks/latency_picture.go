package benchmarks

import (
	"bytes"
	"fmt"
	"html"
	"math"
)

// latencyPicture draws the p95 of each layout beside the limit, with enough connections and with scarce ones.
// Like [picture], it fits a phone and has its own background.
func latencyPicture(r *Result) []byte {
	var c latencyChart
	c.text(24, `font-size="15" font-weight="bold"`, "A ticket's p95 latency, with no process killed")
	c.experiment(r.splitExperiment())
	c.experiment(r.scarceExperiment())
	c.text(28, chartNote, "From the confirmation until the mail server accepts the email.")
	c.text(16, chartNote, "Logarithmic scale. Thin line: the range of the repeats.")
	height := c.y + 12
	return fmt.Appendf(nil, chartFrame, height, height*5/4, c.body.Bytes())
}

const (
	chartFrame = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 420 %[1]d" width="525" height="%[2]d" role="img"
font-family="Helvetica,Arial,sans-serif" font-size="14" fill="#1f2328">
<title>Latency of tickets before and after the split</title><rect width="420" height="%[1]d" rx="6" fill="#fff"/>
%[3]s</svg>
`
	chartNote = `font-size="12" fill="#59636e"`
)

// latencyChart is drawn from top to bottom.
type latencyChart struct {
	body bytes.Buffer
	y    int // of the last line
}

// latencyX is logarithmic, because one queue is a thousand times slower.
func latencyX(ms float64) float64 {
	const (
		left, width = 12.0, 396.0
		minMillis   = 10
		decades     = 4.5 // up to about five minutes
	)
	return left + width*min(1, math.Log10(max(ms/minMillis, 1))/decades)
}

func (c *latencyChart) add(format string, args ...any) { fmt.Fprintf(&c.body, format+"\n", args...) }

func (c *latencyChart) text(lineHeight int, attributes, text string) {
	c.y += lineHeight
	c.add(`<text x="12" y="%d" %s>%s</text>`, c.y, attributes, html.EscapeString(text))
}

func (c *latencyChart) experiment(e experiment) {
	conditions := "Tickets " + e.Backlog
	if e.EmailMillis > 0 {
		conditions += fmt.Sprintf(", at %d ms per email", e.EmailMillis)
	}
	c.text(34, `font-weight="bold"`, e.title)
	c.text(17, chartNote, conditions)
	for _, l := range e.Layouts() {
		c.bar(l, e.Finding(l))
	}
	c.axis()
	if e.MeasuredApart {
		c.text(17, chartNote, "The first bar was measured apart from the others.")
	}
}

func (c *latencyChart) bar(l ticketLatency, finding string) {
	if l.Measured() == "" {
		c.text(26, chartNote, l.What+": not measured")
		return
	}
	colour := "#54aeff"
	if l.former {
		colour = "#f0a35e"
	}
	c.y += 27
	c.add(`<text x="12" y="%d">%s: <tspan font-weight="bold">%s</tspan></text>`, c.y, l.What, millis(l.p95))
	if finding != "" {
		c.add(`<text x="408" y="%d" text-anchor="end" font-weight="bold">%s</text>`, c.y, finding)
	}
	c.y += 14
	c.add(`<path d="M12 %dh396" stroke="#eaeef2" stroke-width="14"/>`, c.y)
	c.add(`<path d="M12 %dH%.1f" stroke="%s" stroke-width="14"/>`, c.y, latencyX(l.p95), colour)
	if len(l.Tickets) > 1 {
		repeats := l.Tickets.P95()
		c.add(`<path d="M%.1f %dv8m0-4H%.1fm0-4v8" stroke="#1f2328"/>`, latencyX(repeats.Min), c.y-4, latencyX(repeats.Max))
	}
	c.add(`<path d="M%.1f %dv20" stroke="#b42318" stroke-width="2"/>`, latencyX(ticketLimitMillis), c.y-10)
}

func (c *latencyChart) axis() {
	c.text(25, chartNote, "10 ms")
	for _, ms := range []float64{100, 1000, 100_000} {
		c.add(`<text x="%.1f" y="%d" text-anchor="middle" %s>%s</text>`, latencyX(ms), c.y, chartNote, millis(ms))
	}
	c.add(`<text x="%.1f" y="%d" text-anchor="middle" font-size="12" fill="#b42318">limit: %s</text>`,
		latencyX(ticketLimitMillis), c.y, millis(ticketLimitMillis))
}
