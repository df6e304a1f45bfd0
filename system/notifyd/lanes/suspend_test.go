package lanes

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/contract"
	"mailproof/system/platform/retry"
)

// fakeLane is the consumer and the workers of a lane.
type fakeLane struct {
	t                 *testing.T
	paused, suspended atomic.Bool
}

func (l *fakeLane) Pause(context.Context) error { l.paused.Store(true); return nil }
func (l *fakeLane) TakeOne()                    { l.Resume() }

func (l *fakeLane) Resume() {
	assert.False(l.t, l.suspended.Load(), "what the workers return would come back")
	l.paused.Store(false)
}

func (l *fakeLane) SetSuspended(suspended bool) {
	assert.True(l.t, l.paused.Load(), "what the workers return would come back")
	l.suspended.Store(suspended)
}

func (l *fakeLane) asLane() Lane { return Lane{worker: l, intakes: []*sharedIntake{{consumer: l}}} }

func backlogOf(lasts time.Duration) func(context.Context) {
	return func(ctx context.Context) { _ = retry.Sleep(ctx, lasts) }
}

func errorUnless(works *atomic.Bool) error {
	if works.Load() {
		return nil
	}
	return errors.New("down")
}

func TestUrgentLanesFollowTheirServersAndWaitForTheBridge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var postgres, bridge atomic.Bool
		lane := &fakeLane{t: t}
		log := slog.New(slog.DiscardHandler)
		s := &Supervisor{
			Lanes:        map[contract.MailType]Lane{contract.Urgent: lane.asLane()},
			AwaitBacklog: backlogOf(time.Minute),
			Probe:        func(context.Context) error { return errorUnless(&postgres) },
			BridgeHealth: func() error { return errorUnless(&bridge) },
			Retry:        retry.Retrier{Backoff: retry.Default(), Log: log}, Log: log,
		}
		s.Suspend(t.Context())
		go s.Run(t.Context())
		for _, step := range []struct {
			name             string
			postgres, bridge bool
			seconds          time.Duration
			active           bool
		}{
			{"a start waits for the bridge", true, false, 3, false},
			{"but not for a Kafka that is down", true, false, 2, true},
			{"a short outage changes nothing", false, false, 29, true},
			{"a long one suspends", false, false, 4, false},
			{"for as long as it lasts", false, false, 600, false},
			{"its end waits for the bridge", true, false, 2, false},
			{"and no longer", true, true, 1, true},
			{"a second outage", false, false, 33, false},
			{"ends within 5 s without the bridge", true, false, 5, true},
		} {
			postgres.Store(step.postgres)
			bridge.Store(step.bridge)
			time.Sleep(step.seconds * time.Second)
			synctest.Wait()
			require.Equal(t, step.active, !lane.paused.Load(), step.name)
			require.Equal(t, step.active, !lane.suspended.Load(), step.name)
		}
	})
}

func TestOnlyCampaignsAndUrgentLanesResumeBeforeTheBacklogIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var postgres atomic.Bool
		log := slog.New(slog.DiscardHandler)
		s := &Supervisor{
			Lanes:        map[contract.MailType]Lane{},
			Probe:        func(context.Context) error { return errorUnless(&postgres) },
			BridgeHealth: func() error { return errors.New("joining") },
			AwaitBacklog: backlogOf(50 * time.Second),
			Retry:        retry.Retrier{Backoff: retry.Default(), Log: log}, Log: log,
		}
		all := contract.MailTypes()
		fakes := map[contract.MailType]*fakeLane{}
		for _, mailType := range all {
			fakes[mailType] = &fakeLane{t: t}
			s.Lanes[mailType] = fakes[mailType].asLane()
		}
		early := []contract.MailType{contract.Marketing, contract.Urgent, contract.UrgentTextMessage}
		s.Suspend(t.Context())
		go s.Run(t.Context())
		for _, step := range []struct {
			name     string
			postgres bool
			seconds  time.Duration
			want     []contract.MailType
		}{
			{"campaigns do not wait", true, 1, early[:1]},
			{"urgent lanes wait 4 s", true, 4, early},
			{"an outage during the wait suspends", false, 35, nil},
			{"and ends that wait", false, 60, nil},
			{"the next one starts anew", true, 49, early},
			{"the backlog is read", true, 2, all},
		} {
			postgres.Store(step.postgres)
			time.Sleep(step.seconds * time.Second)
			synctest.Wait()
			var resumed []contract.MailType
			for mailType, lane := range fakes {
				if !lane.paused.Load() {
					resumed = append(resumed, mailType)
				}
			}
			require.ElementsMatch(t, step.want, resumed, step.name)
			require.Equal(t, len(resumed) == len(all), s.Active(), step.name)
		}
	})
}

func TestWithdrawalAndSuspensionDoNotEndEachOther(t *testing.T) {
	lane := &fakeLane{t: t}
	in := &sharedIntake{consumer: lane}
	require.NoError(t, in.suspend(t.Context()))
	in.TakeOne()
	in.Resume()
	require.True(t, lane.paused.Load(), "suspended")
	require.NoError(t, in.Pause(t.Context()))
	in.endSuspension()
	require.True(t, lane.paused.Load(), "withdrawn")
	in.Resume()
	require.False(t, lane.paused.Load())
}
