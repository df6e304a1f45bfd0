package judge

import (
	"fmt"

	"mailproof/harness/verify"
	"mailproof/internal/apptest/facts"
)

// checkRecovery finds an application that takes no order for all of within after the fault. Earlier releases did
// not wait for one, and their records have no NoMoreOrders.
func checkRecovery(r *facts.Run) []finding {
	failing, lasted := r.StillFailing(r.Record)
	if r.NoMoreOrders == "" || lasted < r.Within || sum(checkHangs(r), of(hung, inconclusive)) > 0 {
		return nil
	}
	last := facts.FirstLine(failing[len(failing)-1].Failed)
	evidence := fmt.Sprintf("Each order failed for %s after the fault; the last one with: %s.", About(lasted), last)
	return []finding{{cause: cause{id: ordersKeepFailing}, evidence: evidence, class: inconclusive, n: len(failing)}}
}

// unshownRecovery completes "Not tested: …" for the faults that have passed, although no new order got its email afterwards.
func (t test) unshownRecovery() (text []string) {
	var reasons []string
	faults := map[string][]string{}
	for _, j := range t.runs {
		if j.FaultFree() || j.rule.verdict != verify.Pass || j.Recovered(0) {
			continue
		}
		why := j.NoMoreOrders
		switch {
		case !j.Order:
			why = NoOrder
		case j.TakesOrdersAgain(j.Record):
			why = "its email did not arrive"
		case why == "":
			why = "no order succeeded after it"
		}
		reasons, faults[why] = union(reasons, why), append(faults[why], j.Fault)
	}
	for _, why := range reasons {
		text = append(text, fmt.Sprintf("that a new order gets its email after %s (%s)", Some(faults[why]), why))
	}
	return text
}
