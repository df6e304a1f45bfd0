package failover

import (
	"context"
	"sync"
	"time"

	"mailproof/system/delivery/alerts"
	"mailproof/system/dispatch/budget"
	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/retry"
)

const (
	syncEvery   = time.Second
	syncTimeout = 5 * time.Second
)

// incidentGap is how long a problem must be absent before it raises another alert.
var incidentGap = failpoint.Value("failover.incident-gap", 10*time.Minute)

// Load reads the operator's choice. Call it before the first email.
func (r *Router) Load(ctx context.Context) error {
	if r == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	choice, err := r.cfg.Choice(ctx)
	if err != nil {
		return err
	}
	r.Follow(permitted(choice), r.cfg.BackupAfter)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.choice = choice
	return nil
}

// Run probes, follows the operator's choice and reports, until ctx ends. Without the database, it goes on with
// what it knows.
func (r *Router) Run(ctx context.Context) {
	if r == nil {
		return
	}
	var probes sync.WaitGroup
	defer probes.Wait()
	probes.Go(func() { r.probeBackup(ctx) })
	inUse := Primary
	raised := map[alerts.Kind]string{}
	for ; ctx.Err() == nil; _ = retry.Sleep(ctx, syncEvery) {
		_ = r.Load(ctx) // the workers report an unavailable database
		if provider := r.Order()[0]; provider != inUse {
			inUse = provider
			r.cfg.Log.Warn("provider changed", "provider", Label(inUse))
		}
		r.cfg.Gauges.ProviderInUse(Label(Primary), inUse == Primary)
		r.cfg.Gauges.ProviderInUse(Backup, inUse == Backup)
		for _, p := range r.problems() {
			r.raise(ctx, p, raised)
		}
	}
}

// problem is an alert that holds now. Those of one name share an incident.
type problem struct {
	alerts.Alert
	name string
}

// problems also sets the backup's gauge.
func (r *Router) problems() (found []problem) {
	status := r.Status()
	r.mu.Lock()
	defer r.mu.Unlock()
	add := func(kind alerts.Kind, provider, detail string, cause error) {
		if cause != nil {
			detail += budget.ReplyPrefix + cause.Error()
		}
		name := string(kind)
		if kind == alerts.ProviderFailover && r.choice == Backup {
			name += " forced" // so that a test of the backup does not hide the next outage
		}
		found = append(found, problem{alerts.Alert{Kind: kind, Subject: Label(provider), Detail: detail}, name})
	}
	switch {
	case r.choice == Label(Primary):
		add(alerts.ProviderForced, Primary, status+`, so the backup cannot take over until "provider use auto"`, nil)
	case r.choice == Backup:
		add(alerts.ProviderFailover, Backup, status, nil)
	case r.order()[0] == Backup:
		add(alerts.ProviderFailover, Backup, status, r.failures[Primary])
	}
	failure := r.backupProblem
	r.cfg.Gauges.BackupHealthy(failure == nil)
	switch {
	case failure != nil:
		add(alerts.BackupFailed, Backup, backupHasFailed, failure)
	case r.rejection != nil:
		add(alerts.BackupFailed, Backup, "The backup provider has rejected an email for good, which waits for the primary", r.rejection)
	}
	r.rejection = nil
	return found
}

// raise raises one alert for each incident. raised has the last occurrence of each kind that this process has stored.
func (r *Router) raise(ctx context.Context, p problem, raised map[alerts.Kind]string) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	a := p.Alert
	a.Subject, a.Occurrence = r.cfg.Incident(ctx, p.name, a.Subject, incidentGap)
	if a.Occurrence != raised[a.Kind] && r.cfg.Raise(ctx, a) == nil {
		raised[a.Kind] = a.Occurrence
	}
}
