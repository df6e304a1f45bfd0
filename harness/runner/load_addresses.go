package runner

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// reachable returns an address that the variant's provider takes. Resend refuses one that is not ASCII, so there each
// other character is replaced by its number.
func reachable(v Variant, address string) string {
	if !v.HTTP {
		return address
	}
	var ascii strings.Builder
	for _, r := range address {
		if r <= unicode.MaxASCII {
			ascii.WriteRune(r)
		} else {
			fmt.Fprintf(&ascii, "u%x", r)
		}
	}
	return ascii.String()
}

// planFor draws the workload of a variant, in which each address is [reachable].
func (s Setup) planFor(scenario string, v Variant, seed uint64) (Plan, error) {
	p, err := DrawPlan(seed, scenario, s.Load)
	if err != nil {
		return Plan{}, err
	}
	if s.Adjust != nil {
		s.Adjust(&p, NewRand(seed, scenario, "adjust"))
	}
	for i, b := range p.DuringFaults {
		p.DuringFaults[i].Recipient = reachable(v, b.Recipient)
	}
	p.Notifications = slices.Clone(p.Notifications) // those of a schedule are its own
	for i, n := range p.Notifications {
		p.Notifications[i].To = reachable(v, n.To)
	}
	return p, nil
}
