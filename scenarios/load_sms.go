package scenarios

import (
	"fmt"
	"math/rand/v2"

	"mailproof/fakes/script"
	"mailproof/harness/faults"
	"mailproof/harness/faults/responses"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// The scenarios of AC1, AC3, AC4 and AC5 also have customers with an SMS. The same checks read them.

// withSMS gives one in so many customers a phone, with the kinds of number in turn. The provider refuses some kinds.
func withSMS(s runner.Scenario, oneIn int, kinds ...int) runner.Scenario {
	return s.With(func(s *runner.Setup) { addSMS(s, oneIn, kinds) })
}

func addSMS(s *runner.Setup, oneIn int, kinds []int) {
	s.System.SMS, s.Checks = true, append(s.Checks, scenariocheck.SMSTakePart)
	adjust, undelivered := s.Adjust, s.Undelivered
	s.Adjust = func(p *runner.Plan, r *rand.Rand) {
		if adjust != nil {
			adjust(p, r)
		}
		for i := 0; i < len(p.DuringFaults); i += oneIn {
			p.DuringFaults[i].Phone = responses.PhoneNumber(kinds[i/oneIn%len(kinds)], i)
		}
	}
	if undelivered != nil {
		s.Undelivered = func(p runner.Plan) int {
			n := undelivered(p)
			for _, b := range p.DuringFaults {
				f, ok := responses.For(b.Phone)
				if ok && f.End() == "dead" {
					n++
				}
			}
			return n
		}
	}
	var rules []script.Rule
	for _, kind := range kinds {
		if f, _ := responses.For(responses.NumberPrefix(kind)); f.Code != 0 {
			rules = append(rules, f.Rule())
		}
	}
	others := s.Faults
	s.FaultNames = append(s.FaultNames, faults.SMSRefusedName)
	s.Minimums.Faults++
	s.Faults = func(env *runner.Env) []faults.Fault {
		return append(others(env), faults.SMSRules(faults.SMSRefusedName, env.SMS, rules))
	}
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
