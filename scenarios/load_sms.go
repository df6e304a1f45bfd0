package scenarios

import (
	"fmt"
	"math/rand/v2"
	"time"

	"mailproof/fakes/providers"
	"mailproof/fakes/script"
	"mailproof/harness/faults"
	"mailproof/harness/faults/responses"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// The scenarios of AC1, AC3, AC4 and AC5 also have customers with an SMS. The same checks read them.

// withSMS gives one in so many customers a phone, with the kinds of number in turn.
func withSMS(s runner.Scenario, oneIn int, kinds ...int) runner.Scenario {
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
		s.Undelivered = func(v runner.Variant, p runner.Plan) int {
			n := undelivered(v, p)
			for _, b := range p.DuringFaults {
				f, ok := responses.For(b.Phone)
				if ok && f.End() == "dead" {
					n++
				}
			}
			return n
		}
	}
	if name, rules := smsRules(kinds); len(rules) > 0 {
		others := s.Faults
		s.FaultNames, s.Minimums.Faults = append(s.FaultNames, name), s.Minimums.Faults+1
		s.Faults = func(env *runner.Env) []faults.Fault {
			return append(others(env), faults.SMSRules(name, env.SMS, rules))
		}
	}
	return s
}

// smsRules returns the fault that treats these kinds of number as their names say.
func smsRules(kinds []int) (fault string, rules []script.Rule) {
	const late = 300 * time.Millisecond // so that a kill meets some
	for _, kind := range kinds {
		prefix := responses.NumberPrefix(kind)
		if stage := map[int]script.Stage{responses.LateBeforeNumber: providers.StageReserved, responses.LateAfterNumber: providers.StageStored}[kind]; stage != "" {
			fault, rules = faults.SMSLateName, append(rules, script.On(stage, script.Delay).For(late).To(prefix+"*").ID(prefix).Rule())
		} else if f, _ := responses.For(prefix); f.Code != 0 {
			fault, rules = faults.SMSRefusedName, append(rules, f.Rule())
		}
	}
	return fault, rules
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
