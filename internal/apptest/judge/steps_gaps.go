package judge

import (
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/faults"
)

// gap is a step that a fault has not met.
type gap struct{ fault, label, why string }

// uncancelled returns the steps at which nobody cancelled.
func (r *Run) uncancelled() (gaps []gap) {
	if r.Breaks == nil {
		return nil
	}
	for _, text := range r.Breaks.Uncancelled {
		process, rest, _ := strings.Cut(text, ": ")
		step, why, _ := strings.Cut(rest, ": ")
		gaps = append(gaps, gap{r.Fault, process + ": " + step, why})
	}
	return gaps
}

// sayGaps says each reason once for the faults that have missed the same steps. A job queue can have twenty steps.
func sayGaps(gaps []gap, records []Record) (said []string) {
	var (
		order  []gap // without labels
		labels = map[gap][]string{}
		orders int
	)
	for _, g := range gaps {
		key := gap{fault: g.fault, why: g.why}
		if labels[key] == nil {
			order = append(order, key)
		}
		labels[key] = append(labels[key], g.label)
	}
	for _, r := range records {
		if left := labels[gap{fault: r.Fault, why: faults.NoCustomerLeft}]; left != nil {
			needed := len(r.Orders) + len(left)
			if r.Fault == faults.CancelledAtStep {
				needed++ // the customer who is rejected, and does not cancel
			}
			orders = max(orders, needed)
		}
	}
	for len(order) > 0 {
		first := order[0]
		var names []string
		order = slices.DeleteFunc(order, func(g gap) bool {
			same := g.why == first.why && slices.Equal(labels[g], labels[first])
			if same {
				names = append(names, g.fault)
			}
			return same
		})
		why := first.why
		if why == faults.NoCustomerLeft {
			why += fmt.Sprintf(" to at least %d", orders)
		}
		said = append(said, fmt.Sprintf("%s at %s (%s)", strings.Join(names, ", "), Some(labels[first]), why))
	}
	return said
}
