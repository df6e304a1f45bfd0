package runner

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"mailproof/harness/faults"
	"mailproof/harness/faults/responses"
)

// Baseline is [Schedule.Baseline].
type Baseline struct {
	Count     int     `json:"count"`
	PerSecond float64 `json:"per_second"`
}

// maxBaseline is few enough customers for [baselineBound].
const maxBaseline = 1000

func (s Schedule) loadProblem() error {
	b := s.Baseline
	hasBaseline := b != Baseline{}
	switch {
	case hasBaseline && (b.Count < 1 || b.Count > maxBaseline):
		return fmt.Errorf("baseline: count is %d, and must be from 1 to %d", b.Count, maxBaseline)
	case hasBaseline && (b.PerSecond < minCustomerRate || b.PerSecond > maxCustomerRate):
		return fmt.Errorf("baseline: per_second is %g, and must be from %g to %d", b.PerSecond, minCustomerRate, maxCustomerRate)
	case s.SMSEvery < 0:
		return fmt.Errorf("sms_every is %d, and must be at least 1", s.SMSEvery)
	case s.SMSEvery > 0 && s.Monolith:
		return errors.New("a schedule of monolithd has no SMS, so it takes no sms_every")
	case s.QuiesceLimit < 0:
		return fmt.Errorf("quiesce_limit is %s, and must be positive", s.QuiesceLimit.D())
	}
	return nil
}

// withLoad gives a setup the baseline, the customers without a count, and the phones that the schedule asks for.
func (s Schedule) withLoad(setup *Setup) {
	if s.Baseline.Count > 0 {
		setup.Load.Baseline = s.Baseline.Count
		setup.Load.PerSecond = s.Baseline.PerSecond
	}
	if s.openEnded() {
		setup.Load.UntilFaultsEnd = true
		setup.Undelivered = func(p Plan) int { return len(p.DuringFaults) }
	}
	if undelivered := setup.Undelivered; s.SMSEvery > 0 {
		setup.Undelivered = func(p Plan) int { return undelivered(p) + len(p.DuringFaults) }
	}
}

// plan is the schedule's [Setup.Adjust].
func (s Schedule) plan(p *Plan, _ *rand.Rand) {
	p.Notifications = s.Notifications
	p.DuringFaults = slices.Clone(s.Customers)
	if s.openEnded() {
		p.DuringFaults = s.drawOpenEnded()
	}
	if s.SMSEvery == 0 {
		return
	}
	kinds := []int{responses.AcceptedNumber}
	if s.has(faults.SMSLateName) {
		kinds = []int{responses.LateBeforeNumber, responses.LateAfterNumber}
	}
	for i := 0; i < len(p.DuringFaults); i += s.SMSEvery {
		b := &p.DuringFaults[i]
		b.Phone = cmp.Or(b.Phone, responses.PhoneNumber(kinds[i/s.SMSEvery%len(kinds)], i))
	}
}
