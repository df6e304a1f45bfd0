package scenarios

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/providers"
	"mailproof/fakes/script"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/runner"
	"mailproof/harness/verify"
)

// The scenarios of AC1, AC3, AC4 and AC5 also have customers with an SMS. The same checks read them.

const (
	smsTakePart = "sms-take-part"
	// leastSMS must be asked for, and leastKilledSMS be with the provider when their process is killed.
	leastSMS, leastKilledSMS = 20, 3

	faultSMSLate, faultSMSRefused = "sms-replies-late", "sms-refusals"
)

// Kinds of number: see [runner.PhoneNumber].
const (
	acceptedNumber = iota + 3
	invalidNumber
	optedOutNumber
	failsOnceNumber
	failsAlwaysNumber
	lateBeforeNumber
	lateAfterNumber
)

func numberPrefix(kind int) string { return strings.TrimSuffix(runner.PhoneNumber(kind, 0), "0000000") }

// smsResponses are named by the beginning of their numbers. After 408, Twilio has not read the request.
func smsResponses() []response {
	of := func(kind, code int, twilio string, times int) response {
		return response{name: numberPrefix(kind), sms: true, stage: providers.StageRequest, code: code, twilio: twilio, times: times}
	}
	return []response{
		of(acceptedNumber, 0, "", 0), of(invalidNumber, 400, "21211", 0), of(optedOutNumber, 400, "21610", 0),
		of(failsOnceNumber, 408, "", 1), of(failsAlwaysNumber, 408, "", 0),
	}
}

// withSMS gives one in so many customers a phone, with the kinds of number in turn.
func withSMS(s runner.Scenario, oneIn int, kinds ...int) runner.Scenario {
	s.System.SMS, s.Checks = true, append(s.Checks, smsTakePart)
	adjust, undelivered := s.Adjust, s.Undelivered
	s.Adjust = func(p *runner.Plan, r *rand.Rand) {
		if adjust != nil {
			adjust(p, r)
		}
		for i := 0; i < len(p.DuringFaults); i += oneIn {
			p.DuringFaults[i].Phone = runner.PhoneNumber(kinds[i/oneIn%len(kinds)], i)
		}
	}
	if undelivered != nil {
		s.Undelivered = func(v runner.Variant, p runner.Plan) int {
			n := undelivered(v, p)
			for _, b := range p.DuringFaults {
				f, ok := responseOf(b.Phone)
				n += btoi(ok && f.end() == "dead")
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
		prefix := numberPrefix(kind)
		if stage := map[int]script.Stage{lateBeforeNumber: providers.StageReserved, lateAfterNumber: providers.StageStored}[kind]; stage != "" {
			fault, rules = faultSMSLate, append(rules, script.On(stage, script.Delay).For(late).To(prefix+"*").ID(prefix).Rule())
		} else if f, _ := responseOf(prefix); f.code != 0 {
			fault, rules = faultSMSRefused, append(rules, f.rule())
		}
	}
	return fault, rules
}

// What checkSMSTakePart measures.
const (
	smsAsked      = "SMS asked for"
	smsDelivered  = "SMS delivered"
	smsDuplicates = "SMS duplicates"
	smsDead       = "SMS DEAD"
	smsAttempts   = "attempts per SMS"
	smsKilled     = "SMS with the provider at a kill"
)

var smsTakePartCheck = verify.Check{
	Name:      smsTakePart,
	Statement: fmt.Sprintf("At least %d tickets also go by SMS. Where notifyd is killed, %d of them are with the provider at that moment.", leastSMS, leastKilledSMS),
	Run:       checkSMSTakePart,
}

func checkSMSTakePart(e *verify.Evidence, r *verify.Report) {
	var asked, delivered, duplicates, dead, attempts, killed int
	for _, key := range e.Keys {
		m := e.Mails[key]
		if !m.SMS() || !m.Confirmed() {
			continue
		}
		asked, attempts, dead = asked+1, attempts+len(m.Attempts), dead+btoi(m.State() == "dead")
		delivered, duplicates = delivered+btoi(m.Delivered()), duplicates+max(0, len(m.Copies())-1)
		killed += btoi(slices.ContainsFunc(m.Attempts, func(a *evidence.Attempt) bool {
			return a.PeerGone && slices.ContainsFunc(e.Processes, func(p evidence.Process) bool { return p.Event == "killed" && p.At >= a.From && p.At <= a.To })
		}))
	}
	r.Looked(asked)
	r.Measure(smsAsked, float64(asked), "", "")
	r.Measure(smsDelivered, float64(delivered), "", "")
	r.Measure(smsDuplicates, float64(duplicates), "", "")
	r.Measure(smsDead, float64(dead), "", "")
	r.Measure(smsAttempts, float64(attempts)/float64(max(asked, 1)), "", "")
	if asked < leastSMS {
		r.Find(verify.Invalid, "", "%d SMS were asked for, the minimum is %d", asked, leastSMS)
	}
	if !slices.ContainsFunc(e.Faults, func(f evidence.Fault) bool { return f.Name == faultSMSLate }) {
		return
	}
	if r.Measure(smsKilled, float64(killed), "", ""); killed < leastKilledSMS {
		r.Find(verify.Invalid, "", "%d SMS were with the provider when their process was killed, the minimum is %d", killed, leastKilledSMS)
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
		if sum(smsAsked) == 0 {
			return figure(r)
		}
		text := fmt.Sprintf("%s; %.0f SMS: %.0f delivered, %.0f duplicates, %.0f DEAD, %.3g attempts each",
			figure(r), sum(smsAsked), sum(smsDelivered), sum(smsDuplicates), sum(smsDead), sum(smsAttempts)/float64(len(r.list)))
		if killed := sum(smsKilled); killed > 0 {
			text += fmt.Sprintf(", %.0f with the provider at a kill", killed)
		}
		return text
	}
}
