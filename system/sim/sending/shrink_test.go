package sending

import (
	"iter"
	"slices"
	"time"

	"mailproof/system/delivery"
)

// shrink makes a schedule smaller while it still fails. rapid's shrinker needs a failure that always repeats, and here
// the Go scheduler orders the goroutines of one instant.
func shrink(s schedule, limit time.Duration, fails func(schedule) bool) schedule {
	deadline := time.Now().Add(limit)
	for shrunk := true; shrunk; {
		shrunk = false
		for smaller := range simplifications(s) {
			if time.Now().After(deadline) {
				return s
			}
			if fails(smaller) {
				s = smaller
				shrunk = true
				break
			}
		}
	}
	return s
}

// simplifications yields the schedules that differ from s by one step, the largest steps first.
func simplifications(s schedule) iter.Seq[schedule] {
	var all []schedule
	try := func(possible bool, change func(*schedule)) {
		if possible {
			smaller := s.clone()
			change(&smaller)
			all = append(all, smaller)
		}
	}
	for i := range s.Customers {
		try(len(s.Customers) > 1, func(s *schedule) { s.Customers = slices.Delete(s.Customers, i, i+1) })
	}
	for i := range s.Behaviours {
		try(true, func(s *schedule) { s.Behaviours = slices.Delete(s.Behaviours, i, i+1) })
	}
	for i := range s.Choices {
		try(true, func(s *schedule) { s.Choices = slices.Delete(s.Choices, i, i+1) })
	}
	try(s.Backup, func(s *schedule) { *s = s.withoutBackup() })
	try(s.Processes > 1 && !s.hasBrokenProcess(), func(s *schedule) { s.Processes = 1 })
	try(s.StatedRate != [2]float64{}, func(s *schedule) { s.StatedRate = [2]float64{} })
	try(s.NoSuchUser != nil, func(s *schedule) { s.NoSuchUser = nil })
	try(s.Policy != delivery.AtLeastOnce, func(s *schedule) { s.Policy = delivery.AtLeastOnce })
	for i, g := range s.Customers {
		try(g.Emails > 1, func(s *schedule) { s.Customers[i].Emails /= 2 })
		try(g.CancelAfter > 0, func(s *schedule) { s.Customers[i].CancelAfter = 0 })
	}
	return slices.Values(all)
}
