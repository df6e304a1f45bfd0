package judge

import (
	"cmp"
	"fmt"

	"mailproof/apptest/facts"
	"mailproof/harness/verify"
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
func (t test) unshownRecovery() []string {
	return t.untestedAfter("that a new order gets its email", func(j *judgement) string {
		switch {
		case j.FaultFree(), j.rule.verdict != verify.Pass, j.Recovered(0):
			return ""
		case !j.Order:
			return NoOrder
		case j.TakesOrdersAgain(j.Record):
			return "its email did not arrive"
		}
		return cmp.Or(j.NoMoreOrders, "no order succeeded after it")
	})
}

// untestedAfter says each reason once, with its faults. whyNot is "" for a run that leaves nothing open.
func (t test) untestedAfter(what string, whyNot func(*judgement) string) (text []string) {
	var reasons []string
	faults := map[string][]string{}
	for _, j := range t.runs {
		why := whyNot(j)
		reasons = union(reasons, why)
		faults[why] = union(faults[why], j.Fault)
	}
	for _, why := range reasons {
		text = append(text, fmt.Sprintf("%s after %s (%s)", what, Some(faults[why]), why))
	}
	return text
}
