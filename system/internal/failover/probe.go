package failover

import (
	"context"
	"errors"
	"time"

	"mailproof/system/mail"
	"mailproof/system/retry"
)

// An idle backup is probed every idleEvery, and every rejectedEvery after a rejected login, because repeated
// logins can lock an account.
const idleEvery, rejectedEvery = 15 * time.Minute, time.Hour

// The waits between the failed probes of a provider that emails need.
var (
	afterOutage    = retry.Backoff{First: 2 * time.Second, Max: 10 * time.Second}
	afterRejection = retry.Backoff{First: 2 * time.Second, Max: 30 * time.Second}
)

// prober logs in at one provider.
type prober struct {
	*Router
	provider string

	last     time.Time // the end of the last probe
	failures int       // in a row
	rejected bool      // the last probe's login
}

func (p *prober) run(ctx context.Context) {
	for ; ctx.Err() == nil; _ = retry.Sleep(ctx, syncEvery) {
		if p.isDue() {
			p.probe(ctx)
		}
	}
}

func (p *prober) isDue() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	needed := p.provider == Primary || p.choice == Backup || p.health[Primary].state() != healthy || p.backupAskedAt.After(p.last)
	since := time.Since(p.last)
	switch inDoubt := needed && p.health[p.provider].failedLogins > 0; {
	case inDoubt && p.failures == 0:
		return true
	case inDoubt && p.rejected:
		return since >= afterRejection.Step(p.failures)
	case inDoubt:
		return since >= afterOutage.Step(p.failures)
	case p.rejected:
		return p.provider == Backup && since >= rejectedEvery
	}
	return p.provider == Backup && since >= idleEvery
}

func (p *prober) probe(ctx context.Context) {
	began := time.Now()
	err := p.cfg.Probe(ctx, p.provider)
	if ctx.Err() != nil {
		return
	}
	f, _ := mail.FailureOf(err)
	if f.About == mail.AboutRate && f.Stage != mail.StageRcpt { // it proves nothing: attempts that hang may hold all connections
		p.last = time.Now()
		p.failures++
		return
	}
	// A probe's recipient is no customer, so customers' emails may pass where it is rejected.
	loggedIn := err == nil || f.Stage == mail.StageRcpt
	_, rejected := errors.AsType[*mail.SenderRejectedError](err)
	p.last = time.Now()
	p.rejected = rejected && !loggedIn
	p.failures++
	if loggedIn {
		p.failures = 0
	}
	if err != nil {
		p.cfg.Log.Warn("probe of the provider failed", "provider", Label(p.provider), "error", err)
	}
	p.update(func() {
		h := p.health[p.provider]
		if h.acceptedAt.After(began) { // perhaps over the last connection that the provider allows
			return
		}
		if p.provider == Backup {
			p.noteBackupProbe(err)
		}
		h.failedLogins = 0
		if !loggedIn {
			h.add(NoLogin, "", err)
			h.failedLogins = failuresToAvoid
		}
	})
}

// noteBackupProbe needs r.mu. A first deferral changes nothing, because it may be greylisting.
func (r *Router) noteBackupProbe(err error) {
	deferredBefore := r.probeDeferred
	r.probeDeferred = isDeferral(err)
	if !r.probeDeferred || deferredBefore {
		r.backupProblem = err
	}
}

// isDeferral reports that a probe has logged in, and then got a temporary error or no reply for its recipient.
func isDeferral(err error) bool {
	temporary, ok := errors.AsType[*mail.TransientError](err)
	return ok && temporary.Stage == mail.StageRcpt
}
