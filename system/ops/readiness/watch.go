package readiness

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"mailproof/system/delivery"
	"mailproof/system/delivery/alerts"
	"mailproof/system/platform/metrics"
	"mailproof/system/platform/retry"
)

const (
	// every is the time between two looks.
	every = 5 * time.Second
	// timeout limits each check, and the storing of each alert.
	timeout = 3 * time.Second
)

// Alerts is [alerts.Raiser].
type Alerts interface {
	Raise(context.Context, ...alerts.Alert) error
	PostUnstored(ctx context.Context, a alerts.Alert, raisedAt time.Time) error
}

// Watch asks the checks of one process.
type Watch struct {
	Instance string
	Checks   []Check
	Share    func(context.Context, Failure) (occurrence string, err error) // see [Store.Share]
	Alerts   Alerts
	Metrics  *metrics.Set
	Log      *slog.Logger

	mu       sync.Mutex
	failures []Failure // of the last look
}

// incident is the alert about one subject, as far as this process has got with it.
type incident struct {
	last     Failure
	raisedAt time.Time
	// posted: the webhook has got the alert without a row. Once it is stored, its row sees to that.
	posted bool
	stored bool
	// failedPosts counts the posts without a row, and postAfter is when the next one is due.
	failedPosts int
	postAfter   time.Time
}

// Run looks until ctx ends. End it before the process begins to stop, because its checks fail from then on.
func (w *Watch) Run(ctx context.Context) {
	failing := streaks{}
	incidents := map[Subject]*incident{}
	retry.Rounds(ctx, every, func(ctx context.Context) error {
		results := w.ask(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		failures := failing.note(time.Now(), w.Instance, w.Checks, results)
		w.show(failures)
		return w.report(ctx, incidents, failures)
	}, func(err error) {
		w.Log.Warn("readiness failure not stored, the next check continues", "error", err)
	})
}

// ask runs the checks at the same time, so that one that hangs does not make the others fail.
func (w *Watch) ask(ctx context.Context) []error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	results := make([]error, len(w.Checks))
	var asking sync.WaitGroup
	for i, c := range w.Checks {
		asking.Go(func() { results[i] = retry.Safely(func() error { return c.Ask(ctx) }) })
	}
	asking.Wait()
	return results
}

func (w *Watch) show(failures []Failure) {
	w.mu.Lock()
	w.failures = failures
	w.mu.Unlock()
	for _, c := range w.Checks {
		value := 0.0
		if hasSubject(failures, c.Subject) {
			value = 1
		}
		w.Metrics.Sample(metrics.NotReady, value, string(c.Subject))
	}
}

// report keeps an incident that has ended until its alert is stored.
func (w *Watch) report(ctx context.Context, incidents map[Subject]*incident, failures []Failure) error {
	var errs []error
	for _, f := range failures {
		if incidents[f.Subject] == nil {
			incidents[f.Subject] = &incident{raisedAt: time.Now()}
		}
		in := incidents[f.Subject]
		in.last = f
		errs = append(errs, w.raise(ctx, in, f))
	}
	for subject, in := range incidents {
		if hasSubject(failures, subject) {
			continue
		}
		if !in.stored {
			errs = append(errs, w.store(ctx, in, Failure{Subject: subject}))
		}
		if in.stored {
			delete(incidents, subject)
		}
	}
	return errors.Join(errs...)
}

// raise posts the alert once, whether or not it can be stored.
func (w *Watch) raise(ctx context.Context, in *incident, f Failure) error {
	err := w.store(ctx, in, f)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return errors.Join(err, w.postUnlessStored(ctx, in))
}

func (w *Watch) postUnlessStored(ctx context.Context, in *incident) error {
	if in.stored || in.posted || time.Now().Before(in.postAfter) {
		return nil
	}
	if err := w.Alerts.PostUnstored(ctx, in.alert(), in.raisedAt); err != nil {
		in.failedPosts++
		in.postAfter = time.Now().Add(alerts.RepostBackoff.Step(in.failedPosts))
		return fmt.Errorf("alert webhook: %w", err)
	}
	in.posted = true
	return nil
}

// store tells the other processes what fails now, and stores the incident's alert unless that is done.
func (w *Watch) store(ctx context.Context, in *incident, present Failure) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	occurrence, err := w.Share(ctx, present)
	if err != nil || in.stored {
		return err
	}
	alert := in.alert()
	alert.Occurrence = occurrence
	alert.Quiet = in.posted
	err = w.Alerts.Raise(ctx, alert)
	in.stored = err == nil
	return err
}

func (in *incident) alert() alerts.Alert {
	return alerts.Alert{Kind: alerts.NotReady, Subject: string(in.last.Subject), Detail: in.last.detail()}
}

// Current returns the failures of this process. It adds from db those of the other processes about further subjects,
// because a load balancer leads only to processes that are ready.
func (w *Watch) Current(ctx context.Context, db delivery.DB) ([]Failure, error) {
	w.mu.Lock()
	failures := slices.Clone(w.failures)
	w.mu.Unlock()
	others, err := Store{DB: db}.ofOthers(ctx, w.Instance)
	for _, f := range others {
		if !hasSubject(failures, f.Subject) {
			failures = append(failures, f)
		}
	}
	return failures, err
}

func hasSubject(failures []Failure, subject Subject) bool {
	return slices.ContainsFunc(failures, func(f Failure) bool { return f.Subject == subject })
}
