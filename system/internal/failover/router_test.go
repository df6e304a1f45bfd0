package failover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/internal/pause"
	"mailproof/system/mail"
	"mailproof/system/notify/alerts"
)

var (
	errRefused      = errors.New("connection refused")
	errWrongLogin   = &mail.SenderRejectedError{Failure: mail.Failure{Stage: mail.StageAuth, Code: 535, Err: errors.New("wrong password")}}
	errRelayDenied  = &mail.SenderRejectedError{Failure: mail.Failure{Stage: mail.StageRcpt, Code: 554, Err: errors.New("relay access denied")}}
	errProbeTooFast = &mail.TransientError{Failure: mail.Failure{Stage: mail.StageMail, Code: 454, About: mail.AboutRate}}
)

// surroundings are the providers, the database and the metrics of one router.
type surroundings struct {
	mu            sync.Mutex
	probeErr      map[string]error
	probes        map[string]int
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
		s := &surroundings{probeErr: map[string]error{}, probes: map[string]int{}, choice: auto, inUse: map[string]bool{}}
		prepare(s)
		r := New(Config{
			Probe: func(_ context.Context, provider string) (err error) {
				s.with(func() {
					s.probes[provider]++
					err = s.probeErr[provider]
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

// fail reports the same result for n recipients.
func fail(r *Router, provider string, result Result, n int) {
	for i := range n {
		r.Observe(provider, fmt.Sprintf("c%d@example.test", i), result, errRefused)
	}
}

func TestWhatMakesAProviderAvoided(t *testing.T) {
	for name, c := range map[string]struct {
		happens func(*Router)
		avoided bool
	}{
		"three recipients are refused":  {func(r *Router) { fail(r, Primary, Refused, 3) }, true},
		"three replies are lost":        {func(r *Router) { fail(r, Primary, Lost, 3) }, true},
		"three logins fail":             {func(r *Router) { fail(r, Primary, NoLogin, 3) }, true},
		"two recipients are refused":    {func(r *Router) { fail(r, Primary, Refused, 2) }, false},
		"many get a permanent verdict":  {func(r *Router) { fail(r, Primary, Nothing, 50) }, false},
		"many are throttled, just now":  {func(r *Router) { fail(r, Primary, Throttled, 50) }, false},
		"one login fails, and no probe": {func(r *Router) { fail(r, Primary, NoLogin, 1); pass(time.Minute) }, false},
		"throttles last": {func(r *Router) {
			fail(r, Primary, Throttled, 1)
			pass(LongWait)
			fail(r, Primary, Throttled, 3)
		}, true},
		"one recipient is refused again and again": {func(r *Router) {
			for range 50 {
				fail(r, Primary, Refused, 1)
			}
		}, false},
		"an email is accepted between the refusals": {func(r *Router) {
			fail(r, Primary, Refused, 2)
			r.Observe(Primary, "other@example.test", Accepted, nil)
			r.Observe(Primary, "third@example.test", Refused, errRefused)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			withRouter(t, asUsual, func(t *testing.T, r *Router, _ *surroundings) {
				changed := r.Route().Changed
				c.happens(r)
				require.Equal(t, c.avoided, r.Order()[0] == Backup)
				require.Equal(t, c.avoided, changed.Err() != nil, "waiting workers are told")
			})
		})
	}
}

func TestAfterFailedLoginsAProbeDecides(t *testing.T) {
	down := func(s *surroundings) { s.probeErr[Primary] = errRefused }
	withRouter(t, down, func(t *testing.T, r *Router, s *surroundings) {
		fail(r, Primary, NoLogin, 1)
		pass(time.Hour)
		require.Equal(t, Backup, r.Order()[0])
		require.False(t, r.TakeTrial(true), "no email tests a provider whose probe fails")
		require.False(t, r.Route().Overflow)
		require.Equal(t, []alerts.Kind{alerts.ProviderFailover}, s.kinds())
		s.with(func() {
			require.InDelta(t, time.Hour/afterOutage.Max, s.probes[Primary], 5)
			require.Contains(t, s.alerts[0].Detail, "connection refused")
			require.Equal(t, map[string]bool{"primary": false, "backup": true}, s.inUse)
			s.probeErr[Primary] = errProbeTooFast
		})
		pass(afterOutage.Max + syncEvery)
		require.Equal(t, Backup, r.Order()[0], "a throttled probe proves nothing")
		s.with(func() { s.probeErr[Primary] = nil })
		pass(afterOutage.Max + syncEvery)
		require.Equal(t, Primary, r.Order()[0])
	})
}

func TestAfterRefusedEmailsOnlyAnAcceptedOneDecides(t *testing.T) {
	withRouter(t, asUsual, func(t *testing.T, r *Router, _ *surroundings) {
		fail(r, Primary, Refused, 3)
		fail(r, Primary, NoLogin, 1)
		require.False(t, r.TakeTrial(false))
		require.True(t, r.Route().Overflow, "asking it costs nothing")
		pass(time.Hour)
		require.Equal(t, Backup, r.Order()[0], "although its probe has passed")
		require.True(t, r.TakeTrial(false))
		require.False(t, r.TakeTrial(false))
		pass(pause.MaxProbeGap)
		require.True(t, r.TakeTrial(false))
		r.Observe(Primary, "c@example.test", Accepted, nil)
		require.Equal(t, Primary, r.Order()[0])
	})
}

func TestOnlyThePrimaryMakesUpForLostRepliesByARefusal(t *testing.T) {
	for provider, overflows := range map[string]bool{Primary: true, Backup: false} {
		withRouter(t, asUsual, func(t *testing.T, r *Router, _ *surroundings) {
			fail(r, provider, Lost, 3)
			fail(r, provider, Refused, 1)
			require.False(t, r.Healthy(provider))
			require.Equal(t, overflows, r.Route().Overflow, "provider %q", provider)
		})
	}
}

func TestAProviderThatOwesRepliesGetsNoEmailWithoutNeed(t *testing.T) {
	withRouter(t, asUsual, func(t *testing.T, r *Router, _ *surroundings) {
		ended := r.AwaitReply(Primary)
		fail(r, Primary, Lost, 3)
		pass(time.Minute)
		require.False(t, r.Route().Overflow)
		require.False(t, r.TakeTrial(false))
		require.True(t, r.TakeTrial(true))
		ended()
		pass(time.Minute)
		require.True(t, r.TakeTrial(false))

		fail(r, Backup, Lost, 3)
		require.Equal(t, "Both providers have failed", r.Status())
		require.Equal(t, Primary, r.Order()[0])
		require.False(t, r.MayFallBackOn(Backup))
		require.True(t, r.MayFallBackOn(Primary))
	})
}

func TestAnIdleBackupIsProbed(t *testing.T) {
	for name, c := range map[string]struct {
		err       error
		probes    int
		reachable bool
	}{
		"it works":                {nil, 9, true},
		"it is down":              {errRefused, 9, false},
		"it rejects the login":    {errWrongLogin, 3, false},
		"it denies relay at RCPT": {errRelayDenied, 9, true},
	} {
		t.Run(name, func(t *testing.T) {
			withRouter(t, func(s *surroundings) { s.probeErr[Backup] = c.err }, func(t *testing.T, r *Router, s *surroundings) {
				pass(2*time.Hour + time.Minute)
				works := c.err == nil
				s.with(func() {
					require.Equal(t, map[string]int{Backup: c.probes}, s.probes)
					require.Equal(t, works, s.backupHealthy)
				})
				require.Equal(t, works, r.Status() == "")
				require.Equal(t, c.reachable, r.Reachable(Backup))
				if !works {
					require.Equal(t, []alerts.Kind{alerts.BackupFailed}, s.kinds())
				}
			})
		})
	}
}

func TestADeferredProbeFailsTheBackupOnlyIfItLasts(t *testing.T) {
	for _, about := range []mail.About{mail.AboutEmail, mail.AboutRate} {
		deferral := &mail.TransientError{Failure: mail.Failure{Stage: mail.StageRcpt, Code: 451, About: about, Err: errors.New("later")}}
		withRouter(t, func(s *surroundings) { s.probeErr[Backup] = deferral }, func(t *testing.T, r *Router, s *surroundings) {
			nextProbe := func(err error, wantHealthy bool) {
				t.Helper()
				s.with(func() { s.probeErr[Backup] = err })
				pass(idleEvery + 5*time.Second)
				s.with(func() { require.Equal(t, wantHealthy, s.backupHealthy) })
				require.True(t, r.Healthy(Backup) && r.Route().Overflow && r.MayFallBackOn(Backup), "emails still go there")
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
		fail(r, Backup, Rejected, 10)
		pass(2 * syncEvery)
		require.Equal(t, []alerts.Kind{alerts.BackupFailed}, s.kinds())
		require.True(t, r.Healthy(Backup))
	})
}

func TestAFailoverAfterAForcedBackupIsAnotherIncident(t *testing.T) {
	withRouter(t, func(s *surroundings) { s.choice = Backup }, func(t *testing.T, r *Router, s *surroundings) {
		s.with(func() { s.choice = auto })
		pass(syncEvery)
		fail(r, Primary, Refused, 3)
		pass(time.Minute)
		require.Equal(t, []alerts.Kind{alerts.ProviderFailover, alerts.ProviderFailover}, s.kinds())
	})
}

func TestAForcedProviderStaysThroughFailures(t *testing.T) {
	for provider, kind := range map[string]alerts.Kind{Primary: alerts.ProviderForced, Backup: alerts.ProviderFailover} {
		withRouter(t, func(s *surroundings) { s.choice = Label(provider) }, func(t *testing.T, r *Router, s *surroundings) {
			require.Equal(t, []string{provider}, r.Order(), "from the first email")
			require.Equal(t, []alerts.Kind{kind}, s.kinds())
			fail(r, provider, Refused, 3)
			s.with(func() { s.dbAway, s.choice = true, auto })
			pass(time.Minute)
			require.Equal(t, []string{provider}, r.Order())
			require.NotEqual(t, r.MayFallBackOn(Primary), r.MayFallBackOn(Backup))
			require.False(t, r.TakeTrial(true))
			require.Contains(t, r.Status(), "forced the "+Label(provider))
			s.with(func() { s.dbAway = false })
			pass(syncEvery)
			require.Len(t, r.Order(), 2)
		})
	}
}
