// Package failover decides which provider an email tries first: the primary or the backup.
//
// A provider is judged by the results of its attempts, not by the words of its replies. It is avoided when several
// attempts have failed and none was accepted meanwhile. After failed logins, a probe that logs in ends that. After
// failed emails, only an accepted email does, so now and then one email tries it first. Each process judges by
// itself. An operator can force either provider.
//
// It must not decide whether an email may change its provider: package delivery does.
package failover

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"mailproof/system/internal/pause"
	"mailproof/system/notify/alerts"
)

// ShortWait is how long a worker waits for the backup's rate before it asks the primary too.
const ShortWait = 100 * time.Millisecond

// Config of a router.
type Config struct {
	Probe    func(ctx context.Context, provider string) error
	Choice   func(ctx context.Context) (string, error) // see [Store.Choice]
	Incident func(ctx context.Context, problem, subject string, gap time.Duration) (firstSubject, occurrence string)
	Raise    func(context.Context, ...alerts.Alert) error
	Gauges   Gauges
	Log      *slog.Logger
	// BackupAfter is [Route.TurnWait].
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

	mu         sync.Mutex
	health     map[string]*health
	unanswered map[string]int // the attempts that wait for the reply to their dot
	choice     string
	// backupProblem is why the backup's last probe failed. nil: it passed, or an email was accepted since.
	backupProblem error
	probeDeferred bool      // the backup's last probe, and no email was accepted since
	rejection     error     // of an email by the backup, until its alert is raised
	backupAskedAt time.Time // when an email last wanted to fall back on it

	preferred string
	changed   context.Context // ends when another provider is preferred
	change    context.CancelFunc
}

// New makes a router that prefers the primary.
func New(cfg Config) *Router {
	r := &Router{cfg: cfg, choice: auto, health: map[string]*health{Primary: {}, Backup: {}}, unanswered: map[string]int{}}
	r.changed, r.change = context.WithCancel(context.Background())
	return r
}

// Route says where a worker looks for a place for its next email.
type Route struct {
	// Order has the providers that may be used, the preferred one first.
	Order []string
	// Overflow lets the worker ask the second one too, when it has waited for the first for HeadStart.
	Overflow  bool
	HeadStart time.Duration
	// TurnWait is how long an email that is not urgent waits for its turn at the primary before it may use the
	// backup. It is 0 unless the primary is preferred and goes on accepting emails.
	TurnWait time.Duration
	// Changed ends when another provider is preferred.
	Changed context.Context
}

// Route returns the present route.
func (r *Router) Route() Route {
	r.mu.Lock()
	defer r.mu.Unlock()
	route := Route{Order: r.order(), HeadStart: ShortWait, Changed: r.changed}
	if len(route.Order) == 1 {
		return route
	}
	first, second := r.health[route.Order[0]].state(), r.health[route.Order[1]].state()
	route.Overflow = second != harmful || first == harmful
	if route.Order[0] == Primary && first == healthy {
		route.HeadStart = LongWait
		if time.Since(r.health[Primary].acceptedAt) < LongWait {
			route.TurnWait = r.cfg.BackupAfter
		}
	}
	return route
}

// Order returns [Route.Order].
func (r *Router) Order() []string { return r.Route().Order }

func (r *Router) order() []string {
	switch {
	case r.choice == Label(Primary):
		return []string{Primary}
	case r.choice == Backup:
		return []string{Backup}
	case r.health[Backup].state() < r.health[Primary].state():
		return []string{Backup, Primary}
	}
	return []string{Primary, Backup}
}

// update changes the router, and tells the workers if another provider is preferred now.
func (r *Router) update(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
	if preferred := r.order()[0]; preferred != r.preferred {
		r.preferred = preferred
		r.change()
		r.changed, r.change = context.WithCancel(context.Background())
	}
}

// Observe notes the result of an attempt.
func (r *Router) Observe(provider, recipient string, result Result, cause error) {
	r.update(func() {
		switch result {
		case Nothing:
		case Rejected:
			r.rejection = cause
		case Accepted:
			*r.health[provider] = health{acceptedAt: time.Now()}
			if provider == Backup {
				r.backupProblem = nil
				r.probeDeferred = false
			}
		default:
			// A quick refusal shows that the primary replies again, so its lost replies no longer count. Otherwise
			// emails that it would accept could wait at a slow backup, behind those that it refuses.
			if provider == Primary && (result == Refused || result == Throttled) {
				r.health[provider].lost = pause.Run{}
			}
			r.health[provider].add(result, recipient, cause)
		}
	})
}

// AwaitReply notes that an attempt waits for an overdue reply, until ended is called.
func (r *Router) AwaitReply(provider string) (ended func()) {
	r.update(func() { r.unanswered[provider]++ })
	return func() { r.update(func() { r.unanswered[provider]-- }) }
}

// TakeTrial reports that an email which has a place at the backup must test the primary first. While the primary owes
// replies, that email may hang too, so it is risked only if the backup is too slow for the load.
func (r *Router) TakeTrial(backupIsBusy bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.health[Primary]
	avoided := slices.Equal(r.order(), []string{Backup, Primary})
	mayHang := h.losesReplies() && r.unanswered[Primary] > 0
	return avoided && !h.unreachable() && (!mayHang || backupIsBusy) && h.takeTrial()
}

// MayFallBackOn reports whether an email that the other provider has not accepted may try this one. A backup that
// loses replies gets only its trials, because the email may do better to wait for the primary.
func (r *Router) MayFallBackOn(provider string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if provider == Backup {
		r.backupAskedAt = time.Now()
	}
	h := r.health[provider]
	return slices.Contains(r.order(), provider) && (provider == Primary || !h.losesReplies() || h.takeTrial())
}

// Healthy reports that a provider is not avoided.
func (r *Router) Healthy(provider string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.health[provider].state() == healthy
}

// LastFailed reports that a provider has failed since it last accepted an email.
func (r *Router) LastFailed(provider string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.health[provider].since.IsZero()
}

// Reachable is false from a provider's failed logins until a probe succeeds.
func (r *Router) Reachable(provider string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.health[provider].unreachable()
}

// Failed notes a failed login, and reports whether a healthy provider is preferred.
func (r *Router) Failed(provider string, cause error) bool {
	r.Observe(provider, "", NoLogin, cause)
	return r.Healthy(r.Order()[0])
}

// Status says what an operator should know about the providers. It is "" while both work and none is forced.
func (r *Router) Status() string {
	if r == nil {
		return ""
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	order := r.order()
	failed := r.health[order[0]].state() != healthy
	switch {
	case len(order) == 1 && failed:
		return "An operator has forced the " + r.choice + " provider, which has failed"
	case len(order) == 1:
		return "An operator has forced the " + r.choice + " provider"
	case failed:
		return "Both providers have failed"
	case order[0] == Backup:
		return "The backup provider is in use, because the primary has failed"
	case r.backupFailure() != nil:
		return backupHasFailed
	}
	return ""
}

const backupHasFailed = "The backup provider has failed, and may not take over"

// backupFailure returns why the backup is not healthy, or nil. It needs r.mu.
func (r *Router) backupFailure() error {
	if h := r.health[Backup]; h.state() != healthy {
		return h.cause
	}
	return r.backupProblem
}
