package lanelate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"mailproof/system/contract"
	"mailproof/system/delivery/alerts"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
)

const (
	// every is the time between two looks, and the limit of one.
	every = 5 * time.Second
	// urgentGap is how long no urgent email must be late before the next one raises another alert.
	urgentGap = 10 * time.Minute
)

// Watch exports the waits, and raises one alert for each incident of a lane.
type Watch struct {
	LongestWaits func(context.Context) (Waits, error)
	// Incident names the present incident of a problem, alike in all processes, until the problem has been absent for gap.
	Incident func(ctx context.Context, problem, subject string, gap time.Duration) (occurrence string, err error)
	Raise    func(context.Context, ...alerts.Alert) error
	Metrics  *metrics.Set
	Log      *slog.Logger
}

// Run looks until ctx ends. A failed look says nothing about the waits: the gauge disappears, and the next look is
// compared with the last one that succeeded.
func (w Watch) Run(ctx context.Context) {
	var before Waits
	retry.Rounds(ctx, every, func(ctx context.Context) error {
		waits, err := w.look(ctx)
		if err != nil {
			return err
		}
		err = w.raiseLate(ctx, before, waits)
		before = waits
		return err
	}, func(err error) {
		w.Log.Warn("check for late messages failed, the next one continues", "error", err)
	})
}

func (w Watch) look(ctx context.Context) (Waits, error) {
	ctx, cancel := context.WithTimeout(ctx, every)
	defer cancel()
	waits, err := w.LongestWaits(ctx)
	if err != nil {
		w.Metrics.SampleFailed("database", metrics.LongestWait)
		return nil, err
	}
	for _, lane := range Lanes() {
		w.Metrics.Sample(metrics.LongestWait, waits[lane.Type].Seconds(), lane.Type.Lane())
	}
	return waits, nil
}

// raiseLate needs two looks in a row, because an old message is due for a moment when a cancellation no longer holds
// it, and after a start.
func (w Watch) raiseLate(ctx context.Context, before, waits Waits) error {
	ctx, cancel := context.WithTimeout(ctx, every)
	defer cancel()
	var errs []error
	for _, lane := range Lanes() {
		wasAlmostLate := before[lane.Type] >= lane.Limit-2*every
		if wasAlmostLate && lane.IsLate(waits) {
			errs = append(errs, w.raise(ctx, lane, waits[lane.Type].Round(time.Second)))
		}
	}
	return errors.Join(errs...)
}

func (w Watch) raise(ctx context.Context, lane Lane, wait time.Duration) (err error) {
	name := lane.Type.Lane()
	alert := alerts.Alert{Kind: alerts.LaneLate, Subject: name, Detail: fmt.Sprintf("A message in lane %s has waited for %s", name, wait)}
	problem := string(alert.Kind) + " " + name
	gap := lane.Limit // a message that is requested after the end of an incident cannot be late any sooner
	if lane.Type == contract.Urgent {
		alert.Kind = alerts.UrgentWaiting
		alert.Detail = fmt.Sprintf("An urgent email has waited for %s", wait)
		problem = string(alert.Kind)
		gap = urgentGap
	}
	alert.Occurrence, err = w.Incident(ctx, problem, name, gap)
	if err != nil {
		return fmt.Errorf("note that lane %s is late: %w", name, err)
	}
	return w.Raise(ctx, alert)
}
