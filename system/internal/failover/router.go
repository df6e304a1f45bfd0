// Package failover decides whether a process sends through the primary provider or the backup.
//
// One failure makes the process avoid a provider, and one of the primary does so in all processes. No email
// tests a provider that may be silent: a probe logs in first. An operator can force either provider.
//
// It must not decide whether an email may change its provider: package delivery does.
package failover

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"mailproof/system/internal/budget"
	"mailproof/system/notify/alerts"
	"mailproof/system/retry"
)

const (
	// syncEvery is also the shortest time between two probes.
	syncEvery = time.Second
	// stableAfter is how long a provider must work before its earlier failures are forgotten.
	stableAfter = time.Minute
	// incidentGap is how long the backup must be unused before its use raises another alert.
	incidentGap = 10 * time.Minute
	syncTimeout = 5 * time.Second
)

// backoff is the time between failed probes, and that for which a provider is avoided after a failure.
var backoff = retry.Backoff{First: 2 * time.Second, Max: 30 * time.Second}

// Config of a router.
type Config struct {
	Probe    func(ctx context.Context, provider string) error
	Sync     func(ctx context.Context, failed bool) (choice string, failures int64, err error) // see [Store.Sync]
	Incident func(ctx context.Context, problem, subject string, gap time.Duration) (firstSubject, occurrence string)
	Raise    func(context.Context, ...alerts.Alert) error
	Gauge    func(provider string, inUse bool)
	Log      *slog.Logger
}

// Router is one process's view of the two providers. Load, Run and Status do nothing on a nil router.
type Router struct {
	cfg Config

	mu       sync.Mutex
	health   map[string]*health
	choice   string // "" until Load
	failures int64  // of the primary in all processes
	unshared bool   // the primary has failed here, and the others do not know it
}

type health struct {
	unreachable bool
	failures    int // since it was last stable
	avoidUntil  time.Time
	cause       error
}

func (h *health) healthy() bool { return !h.unreachable && !time.Now().Before(h.avoidUntil) }

// fail reports whether the provider was healthy.
func (h *health) fail(cause error) (isNews bool) {
	if isNews = h.healthy(); isNews {
		if time.Since(h.avoidUntil) > stableAfter {
			h.failures = 0
		}
		h.failures++
		h.avoidUntil, h.cause = time.Now().Add(backoff.Step(h.failures)), cause
	}
	h.unreachable = true
	return isNews
}

// New makes a router that prefers the primary.
func New(cfg Config) *Router {
	return &Router{cfg: cfg, health: map[string]*health{Primary: {}, Backup: {}}}
}

// Order returns the providers that may be used, the preferred one first.
func (r *Router) Order() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.order()
}

func (r *Router) order() []string {
	switch {
	case r.choice == Label(Primary):
		return []string{Primary}
	case r.choice == Backup:
		return []string{Backup}
	case !r.health[Primary].healthy() && r.health[Backup].healthy():
		return []string{Backup, Primary}
	case r.health[Primary].unreachable && !r.health[Backup].unreachable:
		return []string{Backup, Primary}
	}
	return []string{Primary, Backup}
}

// Reachable is false from a provider's failure until a probe succeeds.
func (r *Router) Reachable(provider string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.health[provider].unreachable
}

// Failed notes a failure, and reports whether a healthy provider takes over.
func (r *Router) Failed(provider string, cause error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.health[provider].fail(cause) && provider == Primary {
		r.unshared = true
	}
	return r.health[r.order()[0]].healthy()
}

// Status says which provider is in use, and why. It is "" while that is the primary and nobody has forced it.
func (r *Router) Status() string {
	if r == nil {
		return ""
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch order := r.order(); {
	case len(order) == 1 && r.health[order[0]].unreachable:
		return "An operator has forced the " + r.choice + " provider, which has failed"
	case len(order) == 1:
		return "An operator has forced the " + r.choice + " provider"
	case r.health[order[0]].unreachable:
		return "Both providers have failed"
	case order[0] == Backup:
		return "The backup provider is in use, because the primary has failed"
	}
	return ""
}

// Load reads the operator's choice, and exchanges failures with the other processes. Call it before the first email.
func (r *Router) Load(ctx context.Context) error {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	share := r.unshared
	r.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	choice, failures, err := r.cfg.Sync(ctx, share)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.unshared = r.unshared && !share; err != nil { // a report that comes later would be out of date
		return err
	}
	if r.choice != "" && failures > r.failures && !share {
		r.health[Primary].fail(nil)
	}
	r.choice, r.failures = choice, failures
	return nil
}

// Run probes, synchronises and reports, until ctx ends. Without the database, it goes on with what it knows.
func (r *Router) Run(ctx context.Context) {
	if r == nil {
		return
	}
	var probes sync.WaitGroup
	defer probes.Wait()
	for provider := range r.health {
		probes.Go(func() { r.probe(ctx, provider) })
	}
	inUse, raised := Primary, ""
	for ; ctx.Err() == nil; _ = retry.Sleep(ctx, syncEvery) {
		_ = r.Load(ctx) // the workers report an unavailable database
		if provider := r.Order()[0]; provider != inUse {
			inUse = provider
			r.cfg.Log.Warn("provider changed", "provider", Label(inUse))
		}
		r.cfg.Gauge(Label(Primary), inUse == Primary)
		r.cfg.Gauge(Backup, inUse == Backup)
		if inUse == Backup {
			raised = r.alert(ctx, raised)
		}
	}
}

// alert raises one alert for each incident, and returns the last occurrence that it has raised.
func (r *Router) alert(ctx context.Context, raised string) string {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	a := alerts.Alert{Kind: alerts.ProviderFailover, Detail: r.Status()}
	r.mu.Lock()
	if cause := r.health[Primary].cause; r.choice != Backup && cause != nil {
		a.Detail += budget.ReplyPrefix + cause.Error()
	}
	r.mu.Unlock()
	a.Subject, a.Occurrence = r.cfg.Incident(ctx, string(a.Kind), Backup, incidentGap)
	if a.Occurrence != raised && r.cfg.Raise(ctx, a) != nil {
		return raised
	}
	return a.Occurrence
}

func (r *Router) probe(ctx context.Context, provider string) {
	failed := 0
	for wait := syncEvery; retry.Sleep(ctx, wait) == nil; {
		if wait = syncEvery; r.Reachable(provider) {
			continue
		}
		if err := r.cfg.Probe(ctx, provider); err != nil {
			failed++
			wait = backoff.Step(failed)
			r.cfg.Log.Warn("probe of the provider failed", "provider", Label(provider), "error", err)
			continue
		}
		failed = 0
		r.mu.Lock()
		r.health[provider].unreachable = false
		r.mu.Unlock()
	}
}
