package postfixlog

import (
	"context"
	"fmt"
	"time"

	"mailproof/system/delivery"
)

// sighting is what the reader has seen of a claim whose worker may be alive. The worker measures [delivery.DotWindow] by
// its own clock, and that of the database can be set forward. So the reader waits for that window by its monotonic clock.
type sighting struct {
	first time.Time // by the reader's clock
	// windowOver is a time of the database that was read at least the window after first; zero until then.
	windowOver time.Time
}

// watchClaims sets windowOver in the emails whose worker has recorded no outcome.
func (r *resolver) watchClaims(ctx context.Context, emails []email) error {
	// Running attempts count from their start, and not only once they are unresolved.
	askedAt := r.now()
	claims, databaseNow, err := r.database.running(ctx)
	if err != nil {
		return fmt.Errorf("read the running attempts: %w", err)
	}
	isFirstRound := r.sightings == nil
	known := r.sightings
	r.sightings = map[attempt]sighting{}
	for _, e := range emails {
		claim := attempt{e.id, e.token}
		switch {
		case !e.mayHaveWorker:
		case isFirstRound && e.status == delivery.Unknown: // its lease had ended before the reader began
			r.sightings[claim] = sighting{windowOver: e.changed}
		default:
			claims = append(claims, claim)
		}
	}
	for _, claim := range claims {
		seen, isKnown := known[claim]
		if !isKnown {
			seen.first = r.now()
		}
		if seen.windowOver.IsZero() && askedAt.Sub(seen.first) >= delivery.DotWindow {
			seen.windowOver = databaseNow
		}
		r.sightings[claim] = seen
	}
	for i, e := range emails {
		emails[i].windowOver = r.sightings[attempt{e.id, e.token}].windowOver
	}
	return nil
}
