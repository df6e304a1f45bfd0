package scenarios

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"mailproof/harness/faults/responses"
	"mailproof/harness/runner"
	"mailproof/harness/verify/scenariocheck"
)

// permanentErrors is T6.4: malformed addresses, unknown users and domains, and contents that are
// rejected after the dot, beside emails that the server accepts later or never. A permanent error is
// tried once and is DEAD immediately, with a dead letter and an alert (AC5). A temporary error keeps
// its attempts (AC4).
func permanentErrors() runner.Scenario {
	return runner.Scenario{
		Name:     "permanent-errors",
		Title:    "malformed addresses and permanent errors, alongside temporary ones",
		Proves:   []string{"AC5", "M6-04", "M6-10", "TRAP-M6-8"},
		Variants: []runner.Variant{runner.AtLeastOnce()},
		Schedule: permanentErrorsSchedule,
		Expect:   25 * time.Second,
	}
}

func permanentErrorsSchedule(v runner.Variant, seed uint64) runner.Schedule {
	const name, perSecond = "permanent-errors", 40
	s := runner.Schedule{
		Seed: seed, Variant: v.Name(), OneSender: true,
		SendDeadline: shippedDeadline(),
		Baseline:     runner.Baseline{Count: 20, PerSecond: perSecond},
		Customers:    drawCustomers(seed, name, 320, perSecond),
		Faults:       []runner.Scheduled{{Name: "refusals"}},
		Minimums:     runner.Minimums{Confirmed: 300, DeliveredExcept: new(0)},
		Checks:       []string{scenariocheck.DeadAtOnce, scenariocheck.StillTried},
	}
	addressByResponse(s.Customers, runner.NewRand(seed, name, "responses"))
	for _, b := range s.Customers {
		if responses.IsGivenUp(b.Recipient) {
			*s.Minimums.DeliveredExcept++
		}
	}
	return s
}

// addressByResponse gives each customer a response, in the order of the seed.
func addressByResponse(customers []runner.Booking, r *rand.Rand) {
	var deal []responses.Response
	for len(deal) < len(customers) {
		for _, f := range responses.OfEmails() {
			deal = slices.Concat(deal, slices.Repeat([]responses.Response{f}, f.Share))
		}
	}
	deal = deal[:len(customers)]
	r.Shuffle(len(deal), func(i, j int) { deal[i], deal[j] = deal[j], deal[i] })
	for i, f := range deal {
		local := fmt.Sprintf("%s%04d", f.Name, i+1)
		form := "%s@" + oneOfManyDomains(i)
		if f.Forms != nil {
			form = f.Forms[i%len(f.Forms)]
		}
		customers[i].Recipient = fmt.Sprintf(form, local)
	}
}
