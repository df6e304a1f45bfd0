package search

import (
	"math/rand/v2"
	"slices"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/runner"
)

// aimStream is the stream of a schedule's seed that chooses the customers at whom faults are aimed.
const aimStream = 0x61696d

// condition is something about a customer that takes a failed email on another path.
type condition func(runner.Booking) bool

func conditionsOf(s runner.Schedule) []condition {
	uses := map[string]int{}
	for _, b := range s.Customers {
		uses[b.Recipient]++
	}
	does := func(deeds ...runner.Deed) condition {
		return func(b runner.Booking) bool {
			return slices.ContainsFunc(b.Then, func(step runner.Step) bool { return slices.Contains(deeds, step.Do) })
		}
	}
	return []condition{
		cancelsBeforeRetry,
		does(runner.Reopen),
		does(runner.ConfirmAgain, runner.ConfirmElsewhere),
		func(b runner.Booking) bool { return uses[b.Recipient] > 1 },
		func(b runner.Booking) bool { return b.Phone != "" && !b.NoEmail },
		func(b runner.Booking) bool { return b.Reminder > 0 },
	}
}

// cancelsBeforeRetry reports a cancellation that comes after the first attempt has begun, and before the first retry.
func cancelsBeforeRetry(b runner.Booking) bool {
	const firstAttempt, firstRetry = 200 * time.Millisecond, time.Second
	if len(b.Then) == 0 || b.Overtaken {
		return false
	}
	first := b.Then[0]
	return first.Do == runner.Cancel && first.After.D() > firstAttempt && first.After.D() < firstRetry
}

// aimFaults aims each fault that hits only a share of the emails at one customer of each [condition] too. By chance, a
// fault that hits one email in eight would miss most rare conditions. No customer is chosen twice.
func aimFaults(s *runner.Schedule) {
	const margin = runner.Duration(500 * time.Millisecond)
	order := rand.New(rand.NewPCG(s.Seed, aimStream)).Perm(len(s.Customers))
	conditions := conditionsOf(*s)
	chosen := map[string]bool{}
	for i := range s.Faults {
		f := &s.Faults[i]
		if f.Share == 0 || !runner.FaultNeeds(f.Name, faults.NeedsRecipients) {
			continue
		}
		for _, has := range conditions {
			for _, n := range order {
				b := s.Customers[n]
				booksMeanwhile := b.At > f.After+margin && b.At < f.After+f.Lasts-margin
				if booksMeanwhile && has(b) && !chosen[b.Recipient] {
					chosen[b.Recipient] = true
					f.AimedAt = append(f.AimedAt, b.Recipient)
					break
				}
			}
		}
	}
}
