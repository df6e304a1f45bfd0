package benchmarks

import (
	"fmt"
	"slices"
	"strings"
)

// planningRates names the lowest rate that each sender sustained with its default settings, whether the
// mail server was instant or slow. It is "" if no burst was measured.
func (r *Result) planningRates() string {
	var senders []string
	lowest := map[string]float64{}
	fellBehind := map[string]bool{}
	for _, c := range slices.Concat(r.Burst, r.SlowBurst) {
		if len(c.System) == 0 || c.Consumers != 0 {
			continue
		}
		rate := c.System.rate().Median
		before, seen := lowest[c.name()]
		if seen {
			rate = min(rate, before)
		} else {
			senders = append(senders, c.name())
		}
		lowest[c.name()] = rate
		if c.backlog() != "" {
			fellBehind[c.name()] = true
		}
	}
	var rates []string
	for _, sender := range senders {
		rate := fmt.Sprintf("%s tickets/s for %s", number(lowest[sender]), sender)
		if !fellBehind[sender] {
			rate = "at least " + rate
		}
		rates = append(rates, rate)
	}
	return strings.Join(rates, ", ")
}
