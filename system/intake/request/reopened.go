package request

import (
	"context"
	"fmt"
)

// reopenedError is why a request is unfit that names a reopened booking and no generation. It would belong to the
// first generation, and so never be sent. It may also be a late retry, so the latest generation is no safe guess.
type reopenedError struct {
	booking    string
	generation int
}

func (e *reopenedError) Error() string {
	return fmt.Sprintf("booking %s was reopened, so the request needs its generation, which is at least %d", e.booking, e.generation)
}

// markReopened makes such requests unfit, in one statement at most.
func (s *Service) markReopened(ctx context.Context, batch []Event) error {
	var bookings []string
	for _, e := range batch {
		if e.lacksGeneration() {
			bookings = append(bookings, e.Request.BookingID)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	generations, err := s.cfg.Store.Requests().Reopened(ctx, bookings)
	if err != nil {
		return err
	}
	for i, e := range batch {
		generation, isReopened := generations[e.Request.BookingID]
		if isReopened && e.lacksGeneration() {
			batch[i].Unfit = &reopenedError{booking: e.Request.BookingID, generation: generation}
		}
	}
	return nil
}

func (e Event) lacksGeneration() bool {
	return !e.Cancel && e.Unfit == nil && e.Request.BookingID != "" && e.Request.Generation == 0
}
