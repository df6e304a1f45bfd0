package scenarios

import (
	"fmt"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/faults/responses"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// refusedNumbers come in a row.
const refusedNumbers = 12

// refusedCountry lets Twilio refuse the sender for the first SMS, which all go to one country. The SMS to another
// country stay fast.
func refusedCountry() runner.Scenario {
	return runner.Scenario{
		Name:     "refused-country",
		Title:    "the SMS provider refuses the sender for one country",
		Proves:   []string{"AC6"},
		Variants: []runner.Variant{runner.AtMostOnce()},
		Schedule: refusedCountrySchedule,
		Expect:   35 * time.Second,
	}
}

func refusedCountrySchedule(v runner.Variant, seed uint64) runner.Schedule {
	const perSecond = 16
	customers := drawCustomers(seed, "refused-country", 300, perSecond)
	for i := range customers {
		if i < refusedNumbers {
			customers[i].Phone = fmt.Sprintf("%s%02d", faults.RefusedCountry, i)
		} else if i%8 == 0 {
			customers[i].Phone = responses.PhoneNumber(responses.AcceptedNumber, i)
		}
	}
	return runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true,
		Baseline:  runner.Baseline{Count: 10, PerSecond: perSecond},
		Customers: customers,
		Faults:    []runner.Scheduled{{Name: "sms-sender-refused"}},
		// An SMS that is refused while others pass loses its attempts.
		Minimums: runner.Minimums{Confirmed: 300, DeliveredExcept: new(refusedNumbers)},
		Checks:   []string{scenariocheck.SMSTakePart},
	}
}
