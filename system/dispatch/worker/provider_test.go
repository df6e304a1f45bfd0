package worker

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
	"mailproof/system/dispatch/failover"
	"mailproof/system/platform/retry"
	"mailproof/system/provider"
)

// senderFunc is a provider.
type senderFunc func(ctx context.Context, beforeCommit func() error) error

func (f senderFunc) Send(ctx context.Context, _ provider.Message, beforeCommit func() error) (string, error) {
	return "server-id", f(ctx, beforeCommit)
}

func (senderFunc) Close() error { return nil }

// pair is a worker with a primary and a backup.
type pair struct {
	*world
	router *failover.Router
	choice string
	lasts  time.Duration // until the worker stops
	asked  []string      // the providers, in order
	bound  bool          // the row may not change its provider

	refusals []delivery.Refusal
	logged   strings.Builder
}

func newPair(t *testing.T) *pair {
	p := &pair{world: newWorld(t), choice: "auto", lasts: 10 * time.Millisecond}
	p.settled = settledAs(delivery.Failed, 0)
	p.claims[0].Row.Unresolved = 1
	p.router = failover.New(failover.Config{Choice: func(context.Context) (string, error) { return p.choice, nil }})
	return p
}

func (p *pair) force(provider string) {
	p.choice = provider
	require.NoError(p.t, p.router.Load(p.t.Context()))
}

// send handles one delivery.
func (p *pair) send(primary, backup senderFunc) {
	p.deliver(p.t.Context(), p.start(primary, backup), body(p.t))
}

func (p *pair) start(primary, backup senderFunc) *Worker {
	cfg := p.worker().cfg
	cfg.Now, cfg.Router, cfg.Providers = time.Now, p.router, nil
	for name, sender := range map[string]senderFunc{failover.Primary: primary, failover.Backup: backup} {
		cfg.Providers = append(cfg.Providers, Provider{Name: name, Sender: senderFunc(func(ctx context.Context, beforeCommit func() error) error {
			p.asked = append(p.asked, failover.Label(name))
			return sender(ctx, beforeCommit)
		})})
	}
	cfg.FailOver = func(_ context.Context, _ uuid.UUID, _ int64, provider, _ string) (string, error) {
		if p.bound {
			return p.row.Provider, nil
		}
		return provider, nil
	}
	slices.SortFunc(cfg.Providers, func(a, b Provider) int { return strings.Compare(a.Name, b.Name) })
	cfg.Store = p
	cfg.Log = slog.New(slog.NewTextHandler(&p.logged, nil))
	worker := New(cfg)
	p.force(p.choice)
	time.AfterFunc(p.lasts, worker.Stop)
	return worker
}

func (p *pair) Transient(ctx context.Context, id uuid.UUID, token int64, r delivery.Refusal) (delivery.Outcome, error) {
	p.refusals = append(p.refusals, r)
	p.claims[0].Row.BackupRejected = p.claims[0].Row.BackupRejected || r.BackupRejected
	out, err := p.world.Transient(ctx, id, token, r)
	out.Wait = r.RetryAfter
	return out, err
}

// recorded returns the transitions of the claims.
func (p *pair) recorded() string {
	return strings.Join(slices.DeleteFunc(slices.Clone(p.steps), func(step string) bool {
		return !slices.Contains([]string{"accepted", "transient", "transient, free", "permanent", "ambiguous"}, step)
	}), "; ")
}

func answering(err error) senderFunc {
	return func(context.Context, func() error) error { return err }
}

func rejection(code int, enhanced, text string) error {
	return &provider.PermanentError{Failure: provider.Failure{Stage: provider.StageRcpt, Code: code, Enhanced: enhanced, Err: errors.New(text)}}
}

func TestWhatTwoProvidersMakeOfOneEmail(t *testing.T) {
	t.Parallel()
	var (
		later      = &provider.TransientError{Failure: failure(provider.StageRcpt)}
		down       = &provider.TransientError{Failure: provider.Failure{Stage: provider.StageConnect, Free: true, Unavailable: true, Err: io.EOF}}
		lost       = &provider.AmbiguousError{Failure: provider.Failure{Stage: provider.StageDot, Err: io.EOF}}
		sandbox    = rejection(554, "", "Message rejected: Email address is not verified")
		noSuchUser = rejection(550, "5.1.1", "User unknown")
		suppressed = rejection(554, "", "Message rejected: Address blacklisted.")

		primary, backup, both = []string{"primary"}, []string{"backup"}, []string{"primary", "backup"}

		wasAtBackup = func(p *pair) { p.claims[0].Row.BackupRejected = true }
		forced      = func(provider string) func(*pair) { return func(p *pair) { p.choice = provider } }
	)
	const free = "transient, free"
	for name, c := range map[string]struct {
		prepare         func(*pair)
		primary, backup error
		asked           []string
		recorded        string
		backupRejected  bool
	}{
		"a temporary error": {primary: later, asked: both, recorded: free + "; accepted"},
		"a rejected sender": {primary: rejectedAt(provider.StageDot, 554), asked: both, recorded: free + "; accepted"},
		"both refuse":       {primary: later, backup: later, asked: both, recorded: free + "; transient"},

		"the primary refuses, the backup is down": {primary: later, backup: down, asked: both, recorded: free + "; transient"},
		"the primary is down, the backup refuses": {primary: down, backup: later, asked: both, recorded: free + "; " + free},
		"the primary refuses, the backup is busy": {primary: later, backup: tooFast, asked: both, recorded: free + "; " + free},

		"a throttle":                        {primary: tooFast, asked: primary, recorded: free},
		"a lost reply":                      {primary: lost, asked: primary, recorded: "ambiguous"},
		"the primary's verdict":             {primary: sandbox, asked: primary, recorded: "permanent"},
		"the backup's verdict":              {primary: down, backup: sandbox, asked: both, recorded: free + "; " + free, backupRejected: true},
		"the backup names a bad address":    {primary: down, backup: noSuchUser, asked: both, recorded: free + "; permanent"},
		"the backup has it suppressed":      {primary: down, backup: suppressed, asked: both, recorded: free + "; permanent"},
		"the backup has rejected it before": {prepare: wasAtBackup, primary: later, asked: primary, recorded: "transient"},
		"the same, and it is forced":        {prepare: func(p *pair) { wasAtBackup(p); p.choice = "backup" }, asked: backup, recorded: "accepted"},
		"a forced primary refuses":          {prepare: forced("primary"), primary: later, asked: primary, recorded: "transient"},
		"a forced backup's verdict":         {prepare: forced("backup"), backup: sandbox, asked: backup, recorded: "transient", backupRejected: true},
		"an attempt at the primary is unresolved, and the backup is forced": {
			prepare: func(p *pair) { p.bound, p.claims[0].Row.Unresolved, p.choice = true, 2, "backup" },
			primary: later, asked: primary, recorded: free + "; transient",
		},
		"it is cancelled before the backup gets it": {prepare: func(p *pair) { p.bound = true }, primary: later, asked: primary, recorded: free + "; " + free},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t)
				if c.prepare != nil {
					c.prepare(p)
				}
				p.send(answering(c.primary), answering(c.backup))
				require.Equal(t, c.asked, p.asked)
				require.Equal(t, c.recorded, p.recorded())
				require.Equal(t, c.backupRejected, p.refusal.BackupRejected)
				if len(p.refusals) == 2 && len(p.asked) == 2 {
					require.Equal(t, delivery.Reply{Text: c.primary.Error()}, p.refusals[0].Replies[0])
					require.Equal(t, delivery.Reply{Provider: "backup", Text: c.backup.Error()}, p.refusals[1].Replies[0])
					require.Equal(t, c.primary.Error()+"; at the backup: "+c.backup.Error(), p.refusals[1].Err)
				}
			})
		})
	}
}

func TestAnAttemptIsAbortedOnlyBeforeTheDotAndItsRowSaysWhy(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		afterDot, forced bool
		takes            time.Duration
		stored           string // "": the primary accepts it
	}{
		"the backup is forced":  {false, true, 9 * time.Second, "transient at rcpt: no reply until the other provider took over"},
		"the primary is silent": {false, false, 11 * time.Second, "transient at rcpt: no reply within 10 s"},
		"it is only slow":       {false, false, 9 * time.Second, ""},
		"the dot is sent":       {true, true, 9 * time.Second, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t)
				p.lasts = time.Minute
				if c.forced {
					time.AfterFunc(5*time.Second, func() { p.force("backup") })
				}
				p.send(func(ctx context.Context, beforeCommit func() error) error {
					if c.afterDot {
						require.NoError(t, beforeCommit())
					}
					if retry.Sleep(ctx, c.takes) != nil {
						return &provider.TransientError{Failure: provider.Failure{Stage: provider.StageRcpt, Err: ctx.Err()}}
					}
					return nil
				}, answering(nil))
				require.Equal(t, c.stored, p.refusal.Err)
				if c.stored == "" {
					require.Equal(t, []string{"primary"}, p.asked)
					return
				}
				require.Equal(t, []string{"primary", "backup"}, p.asked)
				require.Equal(t, "transient, free; accepted", p.recorded())
			})
		})
	}
}

func TestAnEmailThatMayHaveArrivedDoesNotProbeThePrimary(t *testing.T) {
	t.Parallel()
	for unresolved, asked := range map[int]string{1: "primary", 2: "backup"} { // the present attempt counts too
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t)
			p.lasts = 2 * time.Minute
			reply := error(rejectedAt(provider.StageAuth, 535))
			worker := p.start(func(context.Context, func() error) error { return reply }, answering(nil))
			defer worker.Stop()
			p.deliver(t.Context(), worker, body(t))
			time.Sleep(time.Minute) // in virtual time, until a probe of the primary is due
			reply = nil
			p.asked = nil
			p.claims[0].Row.Unresolved = unresolved
			p.deliver(t.Context(), worker, body(t))
			require.Equal(t, []string{asked}, p.asked)
		})
	}
}

func TestTheLogSaysWhyAnEmailWentToTheBackup(t *testing.T) {
	t.Parallel()
	for choice, reason := range map[string]string{"auto": "refused", "backup": "forced"} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t)
			p.choice = choice
			p.send(answering(&provider.TransientError{Failure: failure(provider.StageRcpt)}), answering(nil))
			require.Regexp(t, `msg=sent .*backup_reason=".*`+reason, p.logged.String())
			require.Equal(t, 1, strings.Count(p.logged.String(), "backup_reason"))
		})
	}
}
