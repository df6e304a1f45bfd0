// Package failover connects the choice between the primary and the backup with an operator: it follows a forced
// provider, probes an idle backup, and reports what package scheduler has found out about both.
//
// It must not decide where an email goes: package scheduler does, and package delivery says whether it may.
package failover

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"mailproof/system/delivery/alerts"
)

// MinBackupAfter is how long an urgent email waits for its turn at the primary. No email waits less.
const MinBackupAfter = 5 * time.Second

// Config of a router.
type Config struct {
	Probe    func(ctx context.Context) error           // logs in at the backup
	Choice   func(ctx context.Context) (string, error) // see [Store.Choice]
	Incident func(ctx context.Context, problem, subject string, gap time.Duration) (firstSubject, occurrence string)
	Raise    func(context.Context, ...alerts.Alert) error
	Gauges   Gauges
	Log      *slog.Logger
	// BackupAfter is how long an email waits for its turn at a primary that goes on accepting.
	BackupAfter time.Duration
}

// Gauges are the router's metrics.
type Gauges interface {
	ProviderInUse(provider string, inUse bool)
	BackupHealthy(healthy bool)
}

// Router is one process's view of the two providers. Load, Run and Status do nothing on a nil router.
type Router struct {
	cfg Config

	// Follow hears at each Load which providers the operator permits, the preferred one first.
	Follow func(permitted []string, backupAfter time.Duration)

	mu       sync.Mutex
	choice   string
	failures map[string]error // as the scheduler reports them
	// backupProblem is why the backup's last probe failed. nil: it passed, or an email was accepted since.
	backupProblem    error
	probeDeferred    bool // the backup's last probe, and no email was accepted since
	backupAcceptedAt time.Time
	rejection        error // of an email by the backup, until its alert is raised
}

// New makes a router that forces no provider.
func New(cfg Config) *Router {
	return &Router{cfg: cfg, choice: auto, failures: map[string]error{}, Follow: func([]string, time.Duration) {}}
}

func permitted(choice string) []string {
	switch choice {
	case Label(Primary):
		return []string{Primary}
	case Backup:
		return []string{Backup}
	}
	return []string{Primary, Backup}
}

// Order returns the providers that may be used, first the one that gets most new emails.
func (r *Router) Order() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.order()
}

func (r *Router) order() []string {
	order := permitted(r.choice)
	if r.failures[Primary] != nil && r.failures[Backup] == nil {
		slices.Reverse(order)
	}
	return order
}

// Reachable reports that a provider has not failed.
func (r *Router) Reachable(provider string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failures[provider] == nil
}

// Failed notes that a provider is shut for most new emails, or with a nil cause that this has ended. It reports whether
// new emails go to a provider that works.
func (r *Router) Failed(provider string, cause error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failures[provider] = cause
	if provider == Backup && cause != nil { // the scheduler's verdict ages, so the next probe or email decides
		r.backupProblem = cause
	}
	return r.failures[r.order()[0]] == nil
}

// BackupAccepted notes an email that the backup has accepted.
func (r *Router) BackupAccepted() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.backupAcceptedAt = time.Now()
	r.backupProblem = nil
	r.probeDeferred = false
}

// BackupRejected notes an email that the backup has rejected for good, and that the primary may still accept.
func (r *Router) BackupRejected(cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rejection = cause
}

// Status says what an operator should know about the providers. It is "" while both work and none is forced.
func (r *Router) Status() string {
	if r == nil {
		return ""
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	order := r.order()
	failed := r.failures[order[0]] != nil
	switch {
	case len(order) == 1 && failed:
		return "An operator has forced the " + r.choice + " provider, which has failed"
	case len(order) == 1:
		return "An operator has forced the " + r.choice + " provider"
	case failed:
		return "Both providers have failed"
	case order[0] == Backup:
		return "The backup provider is in use, because the primary has failed"
	case r.backupProblem != nil:
		return backupHasFailed
	}
	return ""
}

const backupHasFailed = "The backup provider has failed, and may not take over"
