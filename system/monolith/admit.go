package monolith

import (
	"context"
	"time"

	"mailproof/system/intake/request"
	"mailproof/system/platform/retry"
)

// admitAgainAfter is the time until the next round, if one has failed or has left a row unchecked.
const admitAgainAfter = time.Second

// wakeAdmission lets the process look for the rows that package send has written.
func (s *Service) wakeAdmission() {
	select {
	case s.unchecked <- struct{}{}:
	default: // it will look anyway
	}
}

// admit checks those rows at each wake-up, until ctx ends. It also runs without templates, because nothing else would
// say why the rows are not sent.
func (s *Service) admit(ctx context.Context) {
	admission := &request.Admission{Service: s.requests, Dead: s.dead().Publish}
	for ctx.Err() == nil {
		var left int
		err := retry.Safely(func() (err error) {
			left, err = admission.Round(ctx)
			return err
		})
		if err != nil && ctx.Err() == nil {
			s.shared().Failed(ctx, "admission", err)
		}
		var again <-chan time.Time
		if err != nil || left > 0 {
			again = time.After(admitAgainAfter)
		}
		select {
		case <-s.unchecked:
		case <-again:
		case <-ctx.Done():
		}
	}
}
