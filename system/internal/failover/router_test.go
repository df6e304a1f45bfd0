package failover

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/notify/alerts"
)

var errRefused = errors.New("connection refused")

// fleet is what the routers of several processes share.
type fleet struct {
	mu       sync.Mutex
	down     map[string]bool
	choice   string
	failures int64
	dbAway   bool
	probes   int
	alerts   []alerts.Alert
	gauge    map[string]bool
}

func newFleet() *fleet {
	return &fleet{down: map[string]bool{}, choice: auto, gauge: map[string]bool{}}
}

func (f *fleet) with(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *fleet) start(t *testing.T) *Router {
	r := New(Config{
		Probe: func(_ context.Context, provider string) (err error) {
			f.with(func() {
				if f.probes++; f.down[provider] {
					err = errRefused
				}
			})
			return err
		},
		Sync: func(_ context.Context, failed bool) (choice string, failures int64, err error) {
			f.with(func() {
				if f.dbAway {
					err = errRefused
				} else if failed {
					f.failures++
				}
				choice, failures = f.choice, f.failures
			})
			return choice, failures, err
		},
		Incident: func(context.Context, string, string, time.Duration) (string, string) { return Backup, "1" },
		Raise: func(_ context.Context, a ...alerts.Alert) error {
			f.with(func() { f.alerts = append(f.alerts, a...) })
			return nil
		},
		Gauge: func(provider string, inUse bool) { f.with(func() { f.gauge[provider] = inUse }) },
		Log:   slog.New(slog.DiscardHandler),
	})
	require.NoError(t, r.Load(t.Context()))
	go r.Run(t.Context())
	return r
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestOneFailureMovesAllProcessesUntilAProbeSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet()
		f.failures = 7 // before the start
		a, b := f.start(t), f.start(t)
		pass(time.Minute)
		require.Equal(t, []string{Primary, Backup}, a.Order())
		require.Empty(t, a.Status())
		f.with(func() {
			require.Zero(t, f.probes, "a healthy provider gets no probe")
			f.down[Primary] = true
		})

		require.True(t, a.Failed(Primary, errRefused))
		require.Equal(t, Backup, a.Order()[0])
		pass(2 * syncEvery)
		require.Equal(t, Backup, b.Order()[0])
		pass(time.Hour)
		require.Equal(t, Backup, a.Order()[0], "no email tests a provider whose probe fails")
		require.False(t, b.Reachable(Primary))
		f.with(func() {
			require.Less(t, f.probes, 260)
			require.Len(t, f.alerts, 2, "one of each process; the table keeps one")
			require.Contains(t, f.alerts[0].Detail+f.alerts[1].Detail, "connection refused")
			require.Equal(t, map[string]bool{"primary": false, "backup": true}, f.gauge)
			f.down[Primary] = false
		})

		pass(backoff.Max + syncEvery)
		require.Equal(t, Primary, a.Order()[0])
		require.Equal(t, Primary, b.Order()[0])
	})
}

func TestAProviderThatKeepsFailingIsAvoidedForLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFleet().start(t)
		avoided := func() time.Duration {
			began := time.Now()
			for r.Failed(Primary, errRefused); r.Order()[0] == Backup; {
				pass(time.Second)
			}
			return time.Since(began) / time.Second
		}
		for _, want := range []time.Duration{2, 4, 8, 16, 30, 30} {
			require.Equal(t, want, avoided())
		}
		pass(2 * stableAfter)
		require.EqualValues(t, 2, avoided())
	})
}

func TestABrokenBackupTakesNothingOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet()
		f.down[Backup] = true
		r := f.start(t)
		require.True(t, r.Failed(Primary, errRefused))
		require.False(t, r.Failed(Backup, errRefused), "or the email would go back and forth")
		require.Equal(t, "Both providers have failed", r.Status())
		require.Equal(t, Primary, r.Order()[0])
		pass(time.Minute)
		require.False(t, r.Failed(Primary, errRefused))
		require.Equal(t, Primary, r.Order()[0])
	})
}

func TestAForcedProviderStaysThroughFailures(t *testing.T) {
	for choice, provider := range map[string]string{"primary": Primary, "backup": Backup} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet()
			f.choice = choice
			r := f.start(t)
			require.Equal(t, []string{provider}, r.Order(), "from the first email")
			require.False(t, r.Failed(provider, errRefused))
			f.with(func() { f.dbAway, f.choice = true, auto })
			pass(time.Minute)
			require.Equal(t, []string{provider}, r.Order())
			require.Contains(t, r.Status(), "forced the "+choice)
			f.with(func() { f.dbAway = false })
			pass(syncEvery)
			require.Equal(t, []string{Primary, Backup}, r.Order())
		})
	}
}
