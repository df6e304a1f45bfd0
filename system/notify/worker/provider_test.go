package worker

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/mail"
)

// twoProviders prefers the backup while the primary is down.
type twoProviders struct{ primaryDown, backupDown atomic.Bool }

func (r *twoProviders) Order() []string {
	if r.primaryDown.Load() {
		return []string{"backup", ""}
	}
	return []string{"", "backup"}
}

func (r *twoProviders) Reachable(name string) bool {
	return name == "" && !r.primaryDown.Load() || name != "" && !r.backupDown.Load()
}

func (*twoProviders) Failed(string, error) bool { return false }

// stalling waits a minute before the final dot, or after it.
type stalling struct{ afterDot bool }

func (stalling) Close() error { return nil }

func (s stalling) Send(ctx context.Context, _ mail.Message, beforeCommit func() error) (string, error) {
	if s.afterDot {
		if err := beforeCommit(); err != nil {
			return "", err
		}
	}
	select {
	case <-time.After(time.Minute):
		return "id", nil
	case <-ctx.Done():
	}
	if s.afterDot {
		return "", &mail.AmbiguousError{Failure: mail.Failure{Err: ctx.Err()}}
	}
	return "", &mail.TransientError{Failure: mail.Failure{Stage: mail.StageRcpt, Err: ctx.Err()}}
}

func TestASlowAttemptIsAbandonedOnlyBeforeItsDot(t *testing.T) {
	for name, c := range map[string]struct{ afterDot, primaryDown, backupDown, abandoned bool }{
		"the primary has failed": {primaryDown: true, abandoned: true},
		"it is only slow":        {},
		"the dot is sent":        {afterDot: true, primaryDown: true},
		"nobody takes over":      {primaryDown: true, backupDown: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			router := &twoProviders{}
			router.backupDown.Store(c.backupDown)
			time.AfterFunc(5*time.Second, func() { router.primaryDown.Store(c.primaryDown) })
			w := New(Config{Router: router, Providers: []Provider{{Sender: stalling{c.afterDot}}, {Name: "backup"}}})
			began := time.Now()
			res := classify(w.abandonable(w.providers[0])(t.Context(), mail.Message{}, func() error { return nil }))
			w.failOver(w.providers[0], &res)
			require.Equal(t, !c.abandoned, res.outcome == accepted, name)
			require.Equal(t, c.abandoned, res.keep && res.refusal.Free && time.Since(began) < 6*time.Second, name)
		})
	}
}
