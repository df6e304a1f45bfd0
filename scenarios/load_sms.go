package scenarios

import (
	"fmt"

	"mailproof/harness/faults"
	"mailproof/harness/faults/responses"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// The scenarios of AC1, AC3, AC4 and AC5 also have customers with an SMS. The same checks read them.

// withSMS gives one in so many customers a phone, with the kinds of number in turn. The provider refuses some kinds,
// so the schedule must have a delivered_except, which grows by them.
func withSMS(scenario runner.Scenario, oneIn int, kinds ...int) runner.Scenario {
	return changed(scenario, func(s *runner.Schedule) {
		for i := 0; i < len(s.Customers); i += oneIn {
			phone := responses.PhoneNumber(kinds[i/oneIn%len(kinds)], i)
			s.Customers[i].Phone = phone
			if responses.IsGivenUp(phone) {
				*s.Minimums.DeliveredExcept++
			}
		}
		s.Faults = append(s.Faults, runner.Scheduled{Name: faults.SMSRefusedName})
		s.Checks = append(s.Checks, scenariocheck.SMSTakePart)
	})
}

// andSMS adds the SMS of all variants to the line of a criterion. A run of an earlier release has none.
func andSMS(figure func(results) string) func(results) string {
	return func(r results) string {
		sum := func(name string) (n float64) {
			for i := range r.list {
				n += results{list: r.list[i:]}.measured(name)
			}
			return n
		}
		if sum(scenariocheck.SMSAsked) == 0 {
			return figure(r)
		}
		text := fmt.Sprintf("%s; %.0f SMS: %.0f delivered, %.0f duplicates, %.0f DEAD, %.3g attempts each",
			figure(r), sum(scenariocheck.SMSAsked), sum(scenariocheck.SMSDelivered), sum(scenariocheck.SMSDuplicates), sum(scenariocheck.SMSDead), sum(scenariocheck.SMSAttempts)/float64(len(r.list)))
		if killed := sum(scenariocheck.SMSKilled); killed > 0 {
			text += fmt.Sprintf(", %.0f with the provider at a kill", killed)
		}
		return text
	}
}
