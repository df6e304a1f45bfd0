package trial

import (
	"context"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// endDeferralLater lifts the 450 of one address once the other emails have arrived. That may take steps of the clock,
// so the run goes on meanwhile.
func endDeferralLater(ctx context.Context, deferred string, rec *recorder, emails *arrivals, lift func()) {
	if deferred == "" {
		return
	}
	rec.update(func(r *facts.Record) { r.Deferral = &record.Deferral{Recipient: deferred} })
	go func() {
		for emails.missingBut(deferred) > 0 {
			if !sleep.For(ctx, glance) {
				return
			}
		}
		lift()
		rec.update(func(r *facts.Record) { r.Deferral = &record.Deferral{Recipient: deferred, Until: evidence.Now()} })
	}()
}
