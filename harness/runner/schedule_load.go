package runner

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"mailproof/harness/faults"
	"mailproof/harness/faults/responses"
)

// Workload is the part of a [Schedule] that says who books or asks for a message, and when.
type Workload struct {
	Customers []Booking `json:"customers"`
	// Notifications are what other services ask for meanwhile.
	Notifications []Notification `json:"notifications,omitempty"`
	// SharedAddresses allows several customers the same email address. Of generated customers, some then share one.
	SharedAddresses bool `json:"shared_addresses,omitempty"`
	// Baseline are customers whose emails must have arrived before the others come, and before the first fault.
	Baseline Baseline `json:"baseline,omitzero"`
	// SMSEvery gives one in so many customers a phone, which gets the ticket too.
	SMSEvery  int                 `json:"sms_every,omitempty"`
	Generated *GeneratedCustomers `json:"-"` // in place of Customers
}

// Baseline is [Workload.Baseline].
type Baseline struct {
	Count     int     `json:"count"`
	PerSecond float64 `json:"per_second"`
}

// maxBaseline is few enough customers for [baselineBound].
const maxBaseline = 1000

func (w Workload) loadProblem(monolith bool) error {
	b := w.Baseline
	hasBaseline := b != Baseline{}
	switch {
	case hasBaseline && (b.Count < 1 || b.Count > maxBaseline):
		return fmt.Errorf("baseline: count is %d, and must be from 1 to %d", b.Count, maxBaseline)
	case hasBaseline && (b.PerSecond < minCustomerRate || b.PerSecond > maxCustomerRate):
		return fmt.Errorf("baseline: per_second is %g, and must be from %g to %d", b.PerSecond, minCustomerRate, maxCustomerRate)
	case w.SMSEvery < 0:
		return fmt.Errorf("sms_every is %d, and must be at least 1", w.SMSEvery)
	case w.SMSEvery > 0 && monolith:
		return errors.New("a schedule of monolithd has no SMS, so it takes no sms_every")
	}
	return nil
}

// withLoad gives a setup the baseline, the customers without a count, and the phones that the schedule asks for.
func (w Workload) withLoad(setup *Setup) {
	if w.Baseline.Count > 0 {
		setup.Load.Baseline = w.Baseline.Count
		setup.Load.PerSecond = w.Baseline.PerSecond
	}
	if w.openEnded() {
		setup.Load.UntilFaultsEnd = true
		setup.Undelivered = func(p Plan) int { return len(p.DuringFaults) }
	}
	if undelivered := setup.Undelivered; w.SMSEvery > 0 {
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
	if s.Faults.has(faults.SMSLateName) {
		kinds = []int{responses.LateBeforeNumber, responses.LateAfterNumber}
	}
	for i := 0; i < len(p.DuringFaults); i += s.SMSEvery {
		b := &p.DuringFaults[i]
		b.Phone = cmp.Or(b.Phone, responses.PhoneNumber(kinds[i/s.SMSEvery%len(kinds)], i))
	}
}

func (w Workload) stepsProblem(monolith bool) error {
	for _, b := range w.Customers {
		if monolith && b.Overtaken {
			return fmt.Errorf("customer %q: monolithd has no field overtaken", b.ID)
		}
		for _, step := range b.Then {
			if deeds := []Deed{Confirm, Cancel, Reopen, Ask, ConfirmAgain, CancelAgain, ConfirmElsewhere}; !slices.Contains(deeds, step.Do) {
				return fmt.Errorf("customer %q: no step is called %q; there are %v", b.ID, step.Do, deeds)
			}
			if step.Transaction != (Transaction{}) || step.Replacement.isSet() {
				return fmt.Errorf("customer %q: open, rollback, send_after and data are for the steps of a notification", b.ID)
			}
			if monolith && step.Generation > 0 {
				return fmt.Errorf("customer %q: monolithd has no field generation", b.ID)
			}
			if monolith && !slices.Contains([]Deed{Confirm, Cancel, Ask}, step.Do) {
				return fmt.Errorf("customer %q: monolithd has no step %s; it has %s, %s and %s", b.ID, step.Do, Confirm, Cancel, Ask)
			}
		}
		if err := b.raceProblem(); err != nil {
			return fmt.Errorf("customer %q: %w", b.ID, err)
		}
	}
	return nil
}

// sharingProblem finds an id or a recipient that is used twice. The checks would take its second message for a duplicate.
func (w Workload) sharingProblem() (err error) {
	ids, owners := map[string]int{}, map[string]string{}
	separators := strings.NewReplacer(" ", "", "(", "", ")", "", "-", "", ".", "")
	gets := func(who, at string) {
		key := strings.ToLower(strings.TrimSpace(at))
		if !strings.Contains(key, "@") { // a phone number
			key = separators.Replace(key)
		}
		if first := owners[key]; first != "" && at != "" && err == nil {
			err = fmt.Errorf("%s and %s both get their messages at %q; each needs its own", first, who, at)
		}
		owners[key] = who
	}
	for i, b := range w.Customers {
		if first := ids[b.ID]; first > 0 {
			return fmt.Errorf("customers %d and %d have the id %q; to repeat a confirmation, use a step in then", first, i+1, b.ID)
		}
		ids[b.ID] = i + 1
		if w.SharedAddresses {
			delete(owners, strings.ToLower(strings.TrimSpace(b.Recipient)))
		}
		gets(fmt.Sprint("customer ", i+1), b.Recipient)
		gets(fmt.Sprint("customer ", i+1), b.Phone)
	}
	for i, n := range w.Notifications {
		gets(fmt.Sprint("notification ", i+1), n.To)
	}
	return err
}

// ShareAddresses gives one customer in four the address of another. Half of them take that of the customer before,
// so that both emails are on their way together. The others take that of any earlier customer.
func (w *Workload) ShareAddresses(r *rand.Rand) {
	w.SharedAddresses = true
	for i := 1; i < len(w.Customers); i += 4 {
		other := i - 1
		if r.IntN(2) == 0 {
			other = r.IntN(i)
		}
		w.Customers[i].Recipient = w.Customers[other].Recipient
	}
}

// hasRecipientWith reports a listed customer whose address or number has this prefix.
func (w Workload) hasRecipientWith(prefix string) bool {
	return slices.ContainsFunc(w.Customers, func(b Booking) bool {
		return strings.HasPrefix(b.Recipient, prefix) || strings.HasPrefix(b.Phone, prefix)
	})
}
