package scenarios

import (
	"fmt"
	"math/rand/v2"
	"time"

	"mailproof/fakes/providers"
	"mailproof/fakes/script"
	"mailproof/harness/evidence"
	"mailproof/harness/faults"
	"mailproof/harness/faults/responses"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

const (
	faultSenderRefused = "sms-sender-refused"
	// refusedPrefix begins numbers that are reserved for fiction, and refusedNumbers of them come in a row.
	refusedPrefix, refusedNumbers = "+120255501", 12
)

// refusedCountry lets Twilio refuse the sender for the first SMS, which all go to one country. The SMS to another
// country stay fast.
func refusedCountry() runner.Scenario {
	return runner.Scenario{
		Name:     "refused-country",
		Title:    "the SMS provider refuses the sender for one country",
		Proves:   []string{"AC6"},
		Variants: []runner.Variant{runner.AtMostOnce()},
		Setup:    refusedCountrySetup,
		Expect:   35 * time.Second,
	}
}

func refusedCountrySetup(runner.Variant, uint64) runner.Setup {
	s := runner.Setup{
		Minimums: evidence.Minimums{Confirmed: 300, Faults: 1},
		Checks:   append(runner.EveryEmail(), scenariocheck.SMSTakePart),
		System:   runner.FastSystem(),
		Load:     runner.Load{Baseline: 10, Bookings: 300, PerSecond: 16},
		Adjust: func(p *runner.Plan, _ *rand.Rand) {
			for i := range p.DuringFaults {
				if i < refusedNumbers {
					p.DuringFaults[i].Phone = fmt.Sprintf("%s%02d", refusedPrefix, i)
				} else if i%8 == 0 {
					p.DuringFaults[i].Phone = responses.PhoneNumber(responses.AcceptedNumber, i)
				}
			}
		},
		FaultNames: []string{faultSenderRefused},
	}
	s.System.SMS = true
	// An SMS that is refused while others pass loses its attempts.
	s.Undelivered = func(runner.Plan) int { return refusedNumbers }
	s.Faults = func(env *runner.Env) []faults.Fault {
		const numbers = refusedPrefix + "*"
		rule := script.On(providers.StageRequest, script.Reply).Error("21212").To(numbers).ID(faultSenderRefused).Rule()
		fault := faults.SMSRules(faultSenderRefused, env.SMS, []script.Rule{rule})
		fault.Only = []string{numbers}
		return []faults.Fault{fault}
	}
	return s
}
