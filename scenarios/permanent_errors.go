package scenarios

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/faults"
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
		Setup:    permanentErrorsSetup,
		Expect:   25 * time.Second,
	}
}

func permanentErrorsSetup(runner.Variant, uint64) runner.Setup {
	return runner.Setup{
		Minimums:    evidence.Minimums{Confirmed: 300, Faults: 1},
		Undelivered: func(p runner.Plan) int { return givenUp(p) },
		Checks:      append(runner.EveryEmail(), scenariocheck.DeadAtOnce, scenariocheck.StillTried),
		System:      fastRetries(),
		Quiesce:     fastRetriesQuiesce,
		Load:        runner.Load{Baseline: 20, Bookings: 320, PerSecond: 40},
		Adjust:      addressByResponse,
		// An email with a temporary error must meet the same server again.
		FaultsUntilSettled: true,
		FaultNames:         []string{"refusals"},
		Faults: func(env *runner.Env) []faults.Fault {
			return []faults.Fault{refusalsOf(env, responses.OfEmails())}
		},
	}
}

// givenUp counts the emails of a plan that no server will ever take.
func givenUp(p runner.Plan) (n int) {
	for _, b := range p.DuringFaults {
		if f, ok := responses.For(b.Recipient); ok && f.End() == "dead" {
			n++
		}
	}
	return n
}

// addressByResponse gives each booking of the faults phase a response, in the order of the seed.
func addressByResponse(p *runner.Plan, r *rand.Rand) {
	var deal []responses.Response
	for len(deal) < len(p.DuringFaults) {
		for _, f := range responses.OfEmails() {
			deal = slices.Concat(deal, slices.Repeat([]responses.Response{f}, f.Share))
		}
	}
	deal = deal[:len(p.DuringFaults)]
	r.Shuffle(len(deal), func(i, j int) { deal[i], deal[j] = deal[j], deal[i] })
	for i, f := range deal {
		local := fmt.Sprintf("%s%04d", f.Name, i+1)
		form := "%s@" + oneOfManyDomains(i)
		if f.Forms != nil {
			form = f.Forms[i%len(f.Forms)]
		}
		p.DuringFaults[i].Recipient = fmt.Sprintf(form, local)
	}
}
