package benchmarks

import (
	"context"
	"fmt"
	"time"
)

// ticketBound limits the wait for tickets behind a flood. With one queue they wait for the
// whole flood, at 250 emails per second on a slow machine.
func ticketBound(flood int) time.Duration {
	return 30*time.Second + time.Duration(flood/250)*time.Second
}

// queueFlood submits marketing emails until n of them wait. The system sends meanwhile.
func (s *system) queueFlood(ctx context.Context, n int) error {
	const calls = 6
	more := n
	for range calls {
		if err := s.campaign(ctx, more); err != nil {
			return err
		}
		s.readLedger()
		short := n - (s.submitted - s.marketing)
		if short <= 0 {
			return nil
		}
		more = 2*short + 100
	}
	return fmt.Errorf("after %d calls, only %d of %d marketing emails wait", calls, s.submitted-s.marketing, n)
}

// marketingRate returns a function that gives the marketing emails per second accepted since now.
func (s *system) marketingRate() func() float64 {
	s.readLedger()
	began, before := time.Now(), s.marketing
	return func() float64 {
		s.readLedger()
		return float64(s.marketing-before) / time.Since(began).Seconds()
	}
}
