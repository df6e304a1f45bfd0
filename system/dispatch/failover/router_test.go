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

	"mailproof/system/delivery/alerts"
	"mailproof/system/provider"
)

var (
	errRefused     = errors.New("connection refused")
	errWrongLogin  = &provider.SenderRejectedError{Failure: provider.Failure{Stage: provider.StageAuth, Code: 535, Err: errors.New("wrong password")}}
	errRelayDenied = &provider.SenderRejectedError{Failure: provider.Failure{Stage: provider.StageRcpt, Code: 554, Err: errors.New("relay access denied")}}
	errDown        = &provider.TransientError{Failure: provider.Failure{Stage: provider.StageConnect, Unavailable: true, Err: errRefused}}
)

// surroundings are the providers, the database and the metrics of one router.
type surroundings struct {
	mu            sync.Mutex
	probeErr      error
	probes        int
	permitted     []string
	choice        string
	dbAway        bool
	alerts        []alerts.Alert
	inUse         map[string]bool
	backupHealthy bool
}

func (s *surroundings) with(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *surroundings) ProviderInUse(provider string, inUse bool) {
	s.with(func() { s.inUse[provider] = inUse })
}

func (s *surroundings) BackupHealthy(healthy bool) { s.with(func() { s.backupHealthy = healthy }) }

func (s *surroundings) kinds() (kinds []alerts.Kind) {
	s.with(func() {
		for _, a := range s.alerts {
			kinds = append(kinds, a.Kind)
		}
	})
	return kinds
}

// withRouter runs a router in virtual time. prepare changes its surroundings before the start.
func withRouter(t *testing.T, prepare func(*surroundings), test func(*testing.T, *Router, *surroundings)) {
	synctest.Test(t, func(t *testing.T) {
		s := &surroundings{choice: auto, inUse: map[string]bool{}}
		prepare(s)
		r := New(Config{
			Probe: func(context.Context) (err error) {
				s.with(func() {
					s.probes++
					err = s.probeErr
				})
				return err
			},
			Choice: func(context.Context) (choice string, err error) {
				s.with(func() {
					choice = s.choice
					if s.dbAway {
						err = errRefused
					}
				})
				return choice, err
			},
			Incident: func(_ context.Context, problem, subject string, _ time.Duration) (string, string) {
				return subject, problem
			},
			Raise: func(_ context.Context, a ...alerts.Alert) error {
				s.with(func() { s.alerts = append(s.alerts, a...) })
				return nil
			},
			Gauges: s, Log: slog.New(slog.DiscardHandler),
		})
		r.Follow = func(permitted []string, _ time.Duration) { s.with(func() { s.permitted = permitted }) }
		require.NoError(t, r.Load(t.Context()))
		go r.Run(t.Context())
		synctest.Wait()
		test(t, r, s)
	})
}

func asUsual(*surroundings) {}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestAFailedPrimaryRaisesOneAlertWithItsFailure(t *testing.T) {
	withRouter(t, asUsual, func(t *testing.T, r *Router, s *surroundings) {
		require.True(t, r.Failed(Primary, errRefused))
		pass(time.Hour)
		require.Equal(t, []string{Backup, Primary}, r.Order())
		require.Equal(t, []alerts.Kind{alerts.ProviderFailover}, s.kinds())
		s.with(func() {
			require.Contains(t, s.alerts[0].Detail, "connection refused")
			require.Equal(t, map[string]bool{"primary": false, "backup": true}, s.inUse)
			require.Equal(t, []string{Primary, Backup}, s.permitted, "the scheduler goes on testing the primary")
		})
		require.False(t, r.Failed(Backup, errRefused))
		require.Equal(t, "Both providers have failed", r.Status())
	})
}

func TestAFailedBackupRecoversByAProbeOrAnEmail(t *testing.T) {
	for name, recovers := range map[string]func(*Router){
		"a probe":  func(*Router) { pass(idleEvery) },
		"an email": (*Router).BackupAccepted,
	} {
		withRouter(t, asUsual, func(t *testing.T, r *Router, _ *surroundings) {
			r.Failed(Backup, errRefused)
			r.Failed(Backup, nil)
			require.Equal(t, backupHasFailed, r.Status(), "the verdict has only aged")
			recovers(r)
			require.Empty(t, r.Status(), name)
		})
	}
}

func TestOneRefusedConnectionDoesNotFailTheBackup(t *testing.T) {
	withRouter(t, func(s *surroundings) { s.probeErr = errDown }, func(t *testing.T, _ *Router, s *surroundings) {
		s.with(func() { s.probeErr = nil })
		pass(time.Minute)
		require.Empty(t, s.kinds())
	})
}

func TestAnIdleBackupIsProbed(t *testing.T) {
	for name, c := range map[string]struct {
		err    error
		probes int
	}{
		"it works":                {nil, 9},
		"it is down":              {errDown, 18},
		"it rejects the login":    {errWrongLogin, 3},
		"it denies relay at RCPT": {errRelayDenied, 9},
	} {
		t.Run(name, func(t *testing.T) {
			withRouter(t, func(s *surroundings) { s.probeErr = c.err }, func(t *testing.T, r *Router, s *surroundings) {
				pass(2*time.Hour + time.Minute)
				works := c.err == nil
				s.with(func() {
					require.Equal(t, c.probes, s.probes)
					require.Equal(t, works, s.backupHealthy)
				})
				require.Equal(t, works, r.Status() == "")
				if !works {
					require.Equal(t, []alerts.Kind{alerts.BackupFailed}, s.kinds())
				}
			})
		})
	}
}

func TestADeferredProbeFailsTheBackupOnlyIfItLasts(t *testing.T) {
	for _, about := range []provider.About{provider.AboutEmail, provider.AboutRate} {
		deferral := &provider.TransientError{Failure: provider.Failure{Stage: provider.StageRcpt, Code: 451, About: about, Err: errors.New("later")}}
		withRouter(t, func(s *surroundings) { s.probeErr = deferral }, func(t *testing.T, r *Router, s *surroundings) {
			nextProbe := func(err error, wantHealthy bool) {
				t.Helper()
				s.with(func() { s.probeErr = err })
				pass(idleEvery + 5*time.Second)
				s.with(func() { require.Equal(t, wantHealthy, s.backupHealthy) })
				require.True(t, r.Reachable(Backup), "emails still go there")
			}
			nextProbe(nil, true) // it was greylisting
			nextProbe(deferral, true)
			require.Empty(t, s.kinds())
			nextProbe(deferral, false)
			require.Equal(t, []alerts.Kind{alerts.BackupFailed}, s.kinds())
			s.with(func() { require.Contains(t, s.alerts[0].Detail, "451") })
			nextProbe(nil, true)
		})
	}
}

func TestTheBackupsRejectionRaisesAnAlertAndMovesNobody(t *testing.T) {
	withRouter(t, asUsual, func(t *testing.T, r *Router, s *surroundings) {
		r.BackupRejected(errRelayDenied)
		pass(2 * syncEvery)
		require.Equal(t, []alerts.Kind{alerts.BackupFailed}, s.kinds())
		require.True(t, r.Reachable(Backup))
	})
}

func TestAFailoverAfterAForcedBackupIsAnotherIncident(t *testing.T) {
	withRouter(t, func(s *surroundings) { s.choice = Backup }, func(t *testing.T, r *Router, s *surroundings) {
		s.with(func() { s.choice = auto })
		pass(syncEvery)
		r.Failed(Primary, errRefused)
		pass(time.Minute)
		require.Equal(t, []alerts.Kind{alerts.ProviderFailover, alerts.ProviderFailover}, s.kinds())
	})
}

func TestAForcedProviderStaysThroughFailures(t *testing.T) {
	for provider, kind := range map[string]alerts.Kind{Primary: alerts.ProviderForced, Backup: alerts.ProviderFailover} {
		withRouter(t, func(s *surroundings) { s.choice = Label(provider) }, func(t *testing.T, r *Router, s *surroundings) {
			require.Equal(t, []string{provider}, r.Order(), "from the first email")
			require.Equal(t, []alerts.Kind{kind}, s.kinds())
			r.Failed(provider, errRefused)
			s.with(func() { s.dbAway, s.choice = true, auto })
			pass(time.Minute)
			require.Equal(t, []string{provider}, r.Order())
			s.with(func() { require.Equal(t, []string{provider}, s.permitted) })
			require.Contains(t, r.Status(), "forced the "+Label(provider))
			s.with(func() { s.dbAway = false })
			pass(syncEvery)
			require.Len(t, r.Order(), 2)
		})
	}
}
