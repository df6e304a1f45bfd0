package failover

import (
	"context"
	"errors"
	"time"

	"mailproof/system/platform/failpoint"
	"mailproof/system/platform/retry"
	"mailproof/system/provider"
)

// An idle backup is probed every idleEvery, and every rejectedEvery after a rejected login, because repeated
// logins can lock an account.
var (
	idleEvery     = failpoint.Value("failover.probe-interval", 15*time.Minute)
	rejectedEvery = failpoint.Value("failover.rejected-probe-interval", time.Hour)
)

// againAfter is when a probe is repeated that found the backup unavailable. Processes that start together may have
// taken each other's connection.
var againAfter = retry.Backoff{First: 2 * time.Second, Max: 2 * time.Second}

func (r *Router) probeBackup(ctx context.Context) {
	for ctx.Err() == nil {
		_ = retry.Sleep(ctx, r.probe(ctx)) // the loop sees the end of ctx
	}
}

// probe returns the time until the next one.
func (r *Router) probe(ctx context.Context) time.Duration {
	began := time.Now()
	err := r.cfg.Probe(ctx)
	f, _ := provider.FailureOf(err)
	if f.Unavailable && retry.Sleep(ctx, againAfter.After(1)) == nil {
		err = r.cfg.Probe(ctx)
		f, _ = provider.FailureOf(err)
	}
	// A throttle proves nothing: attempts that hang may hold all connections.
	if ctx.Err() != nil || (f.About == provider.AboutRate && f.Stage != provider.StageRcpt) {
		return idleEvery
	}
	if err != nil {
		r.cfg.Log.Warn("probe of the provider failed", "provider", Backup, "error", err)
	}
	r.noteProbe(began, err)
	if _, rejected := errors.AsType[*provider.SenderRejectedError](err); rejected && f.Stage != provider.StageRcpt {
		return rejectedEvery
	}
	return idleEvery
}

// noteProbe lets a first deferral change nothing, because it may be greylisting.
func (r *Router) noteProbe(began time.Time, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.backupAcceptedAt.After(began) { // perhaps over the last connection that the provider allows
		return
	}
	deferredBefore := r.probeDeferred
	r.probeDeferred = isDeferral(err)
	if !r.probeDeferred || deferredBefore {
		r.backupProblem = err
	}
}

// isDeferral reports that a probe has logged in, and then got a temporary error or no reply for its recipient.
func isDeferral(err error) bool {
	temporary, ok := errors.AsType[*provider.TransientError](err)
	return ok && temporary.Stage == provider.StageRcpt
}
