package worker

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
	"mailproof/system/internal/failover"
	"mailproof/system/mail"
)

// senderFunc is a provider.
type senderFunc func(ctx context.Context, beforeCommit func() error) error

func (f senderFunc) Send(ctx context.Context, _ mail.Message, beforeCommit func() error) (string, error) {
	return "server-id", f(ctx, beforeCommit)
}

func (senderFunc) Close() error { return nil }

// pair is a worker with a primary and a backup.
type pair struct {
	*world
	router *failover.Router
	choice string
	asked  []string // the providers, in order
	bound  bool     // the row may not change its provider

	onFailOver func() // may be nil
}

func newPair(t *testing.T) *pair {
	p := &pair{world: newWorld(t), choice: "auto"}
	p.settled = settledAs(delivery.Failed, time.Second)
	p.claims = append(p.claims, delivery.Claim{Status: delivery.Sent}) // ends the repetition of a throttled email
	p.claims[0].Row.Unresolved = 1
	p.router = failover.New(failover.Config{Choice: func(context.Context) (string, error) { return p.choice, nil }})
	return p
}

func (p *pair) force(provider string) {
	p.choice = provider
	require.NoError(p.t, p.router.Load(p.t.Context()))
}

func (p *pair) avoidPrimary() {
	for _, recipient := range []string{"a", "b", "c"} {
		p.router.Observe(failover.Primary, recipient, failover.Refused, io.EOF)
	}
}

// send handles one delivery.
func (p *pair) send(primary, backup senderFunc) {
	cfg := p.worker().cfg
	cfg.Now, cfg.Router, cfg.Providers = time.Now, p.router, nil
	for name, sender := range map[string]senderFunc{failover.Primary: primary, failover.Backup: backup} {
		cfg.Providers = append(cfg.Providers, Provider{Name: name, Sender: senderFunc(func(ctx context.Context, beforeCommit func() error) error {
			p.asked = append(p.asked, failover.Label(name))
			return sender(ctx, beforeCommit)
		})})
	}
	cfg.FailOver = func(_ context.Context, _ uuid.UUID, _ int64, provider, _ string) (string, error) {
		if p.onFailOver != nil {
			p.onFailOver()
		}
		if p.bound {
			return p.row.Provider, nil
		}
		return provider, nil
	}
	p.deliver(p.t.Context(), New(cfg), body(p.t))
}

// recorded returns the attempt's transition.
func (p *pair) recorded() string {
	return p.steps[slices.IndexFunc(p.steps, func(step string) bool {
		return slices.Contains([]string{"accepted", "transient", "transient, free", "permanent", "ambiguous"}, step)
	})]
}

func answering(err error) senderFunc {
	return func(context.Context, func() error) error { return err }
}

func rejection(code int, enhanced, text string) error {
	return &mail.PermanentError{Failure: mail.Failure{Stage: mail.StageRcpt, Code: code, Enhanced: enhanced, Err: errors.New(text)}}
}

func TestWhatTwoProvidersMakeOfOneAttempt(t *testing.T) {
	t.Parallel()
	var (
		later      = &mail.TransientError{Failure: failure(mail.StageRcpt)}
		down       = &mail.TransientError{Failure: mail.Failure{Stage: mail.StageConnect, Free: true, Unavailable: true, Err: io.EOF}}
		lost       = &mail.AmbiguousError{Failure: mail.Failure{Stage: mail.StageDot, Err: io.EOF}}
		sandbox    = rejection(554, "", "Message rejected: Email address is not verified")
		noSuchUser = rejection(550, "5.1.1", "User unknown")
		suppressed = rejection(554, "", "Message rejected: Address blacklisted.")

		primary, backup = []string{"primary"}, []string{"backup"}
		both, reversed  = []string{"primary", "backup"}, []string{"backup", "primary"}

		waitedLong  = func(p *pair) { p.claims[0].Row.ChangedAt = p.claims[0].Row.CreatedAt.Add(failover.LongWait) }
		wasAtBackup = func(p *pair) { p.claims[0].Row.BackupRejected = true }
		forced      = func(provider string) func(*pair) { return func(p *pair) { p.force(provider) } }
	)
	for name, c := range map[string]struct {
		prepare         func(*pair)
		primary, backup error
		asked           []string
		recorded        string
		backupRejected  bool
	}{
		"a temporary error": {primary: later, asked: both, recorded: "accepted"},
		"a rejected sender": {primary: rejectedAt(mail.StageDot, 554), asked: both, recorded: "accepted"},
		"both refuse":       {primary: later, backup: later, asked: both, recorded: "transient"},

		"the primary refuses, the backup is down": {primary: later, backup: down, asked: both, recorded: "transient"},
		"the primary is down, the backup refuses": {primary: down, backup: later, asked: both, recorded: "transient, free"},
		"the primary refuses, the backup is busy": {primary: later, backup: tooFast, asked: both, recorded: "transient, free"},

		"a throttle":                        {primary: tooFast, asked: primary, recorded: "transient, free"},
		"a throttle after a long wait":      {prepare: waitedLong, primary: tooFast, asked: both, recorded: "accepted"},
		"a lost reply":                      {primary: lost, asked: primary, recorded: "ambiguous"},
		"the primary's verdict":             {primary: sandbox, asked: primary, recorded: "permanent"},
		"the backup's verdict":              {primary: down, backup: sandbox, asked: both, recorded: "transient, free", backupRejected: true},
		"the backup names a bad address":    {primary: down, backup: noSuchUser, asked: both, recorded: "permanent"},
		"the backup has it suppressed":      {primary: down, backup: suppressed, asked: both, recorded: "permanent"},
		"the preferred backup's verdict":    {prepare: (*pair).avoidPrimary, backup: sandbox, asked: reversed, recorded: "accepted"},
		"the preferred backup's throttle":   {prepare: (*pair).avoidPrimary, backup: tooFast, asked: reversed, recorded: "accepted"},
		"the backup has rejected it before": {prepare: wasAtBackup, primary: down, asked: primary, recorded: "transient, free"},
		"the same, and it is preferred": {
			prepare: func(p *pair) { wasAtBackup(p); p.avoidPrimary() }, primary: later, asked: primary, recorded: "transient",
		},
		"the same, and it is forced": {prepare: func(p *pair) { wasAtBackup(p); p.force("backup") }, asked: backup, recorded: "accepted"},
		"a forced primary refuses":   {prepare: forced("primary"), primary: later, asked: primary, recorded: "transient"},
		"a forced backup's verdict":  {prepare: forced("backup"), backup: sandbox, asked: backup, recorded: "transient", backupRejected: true},
		"an attempt at the primary is unresolved, and the backup is forced": {
			prepare: func(p *pair) { p.bound, p.claims[0].Row.Unresolved = true, 2; p.force("backup") },
			primary: later, asked: primary, recorded: "transient",
		},
		"it was cancelled while the primary had it": {prepare: func(p *pair) { p.bound = true }, primary: later, asked: primary, recorded: "transient"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t)
				if c.prepare != nil {
					c.prepare(p)
				}
				began := time.Now()
				p.send(answering(c.primary), answering(c.backup))
				require.Equal(t, c.asked, p.asked)
				require.Equal(t, c.recorded, p.recorded())
				require.Equal(t, c.backupRejected, p.refusal.BackupRejected)
				if slices.Equal(c.asked, both) && strings.HasPrefix(c.recorded, "transient") {
					require.Equal(t, [2]delivery.Reply{{Text: c.primary.Error()}, {Provider: "backup", Text: c.backup.Error()}}, p.refusal.Replies)
				}
				require.LessOrEqual(t, time.Since(began), time.Second)
			})
		})
	}
}

func TestAnEmailThatMayHaveArrivedDoesNotTestThePrimary(t *testing.T) {
	t.Parallel()
	for unresolved, asked := range map[int]string{1: "primary", 2: "backup"} { // the present attempt counts too
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t)
			p.claims[0].Row.Unresolved = unresolved
			p.avoidPrimary()
			time.Sleep(time.Minute) // in virtual time, until a test of the primary is due
			p.send(answering(nil), answering(nil))
			require.Equal(t, []string{asked}, p.asked)
		})
	}
}

func TestAnEmailThatTheBackupHasRejectedSaysWhyItWaits(t *testing.T) {
	t.Parallel()
	res := newWorld(t).worker().afterBoth(&claimed{}, postponeInTurn(errStopped), postponeInTurn(errNoBackup))
	require.Equal(t, errNoBackup.Error(), res.refusal.Err)
}

func TestAChangeOfProviderEndsAWaitOnlyBeforeTheDot(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		afterDot bool
		change   func(*pair)
		asked    []string
	}{
		"the primary is avoided": {false, (*pair).avoidPrimary, []string{"primary", "backup"}},
		"the backup is forced":   {false, func(p *pair) { p.force("backup") }, []string{"primary", "backup"}},
		"it is only slow":        {false, func(*pair) {}, []string{"primary"}},
		"the dot is sent":        {true, (*pair).avoidPrimary, []string{"primary"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t)
				time.AfterFunc(5*time.Second, func() { c.change(p) })
				p.send(func(ctx context.Context, beforeCommit func() error) error {
					if c.afterDot {
						require.NoError(t, beforeCommit())
					}
					select {
					case <-time.After(9 * time.Second):
						return nil
					case <-ctx.Done():
						return &mail.TransientError{Failure: mail.Failure{Stage: mail.StageRcpt, Err: ctx.Err()}}
					}
				}, answering(nil))
				require.Equal(t, c.asked, p.asked)
				require.Equal(t, "accepted", p.recorded())
			})
		})
	}
}

func TestAChangeOfProviderDuringTheClaimEndsTheWaitToo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.onFailOver = p.avoidPrimary
		p.claims[0].Row.Provider = failover.Backup
		began := time.Now()
		p.send(func(ctx context.Context, _ func() error) error {
			select {
			case <-time.After(time.Minute):
			case <-ctx.Done():
			}
			return &mail.TransientError{Failure: mail.Failure{Stage: mail.StageRcpt, Err: io.EOF}}
		}, answering(nil))
		require.Equal(t, []string{"primary", "backup"}, p.asked)
		require.LessOrEqual(t, time.Since(began), 2*slowAfter)
	})
}

// fixedOrder is a router of a program that was written for the interface [Router].
type fixedOrder struct{ failed []string }

func (*fixedOrder) Order() []string       { return []string{"first", "second"} }
func (*fixedOrder) Reachable(string) bool { return true }
func (r *fixedOrder) Failed(name string, _ error) bool {
	r.failed = append(r.failed, name)
	return true
}

func TestAnotherRouterAndSwitchProviderStillFailOver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w, router := newWorld(t), &fixedOrder{}
		w.settled = settledAs(delivery.Sent, 0)
		cfg := w.worker().cfg
		cfg.Router = router
		cfg.Providers = []Provider{{Name: "first", Sender: answering(rejectedAt(mail.StageAuth, 535))}, {Name: "second", Sender: w}}
		cfg.SwitchProvider = func(_ context.Context, _ uuid.UUID, _ int64, provider string) (string, error) {
			return provider, w.step("switch to " + provider)
		}
		w.deliver(t.Context(), New(cfg), body(t))
		require.Equal(t, []string{"claim", "switch to first", "store mail", "switch to second", sending, "accepted", "ack", "alert sender-rejected"}, w.steps)
		require.Equal(t, []string{"first"}, router.failed)
	})
}
