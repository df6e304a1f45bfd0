package lanes

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/platform/amqp"
)

func TestAnAlarmHoldsScheduledEmailsUntilTheBacklogIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alarm := NewAlarm(func(context.Context) error { return nil }, backlogOf(10*time.Second))
		go alarm.Run(t.Context())
		for _, step := range []struct {
			name     string
			state    amqp.State
			seconds  time.Duration
			released bool
		}{
			{"a start does not wait for the backlog", amqp.StateConnected, 1, true},
			{"a lost connection holds", amqp.StateLost, 1, false},
			{"until the next one", amqp.StateConnected, 1, true},
			{"an alarm holds for as long as it lasts", amqp.StateBlocked, 600, false},
			{"and while the backlog is read", amqp.StateUnblocked, 9, false},
			{"a second alarm ends that wait", amqp.StateBlocked, 5, false},
			{"and its own wait releases", amqp.StateUnblocked, 11, true},
			{"a third alarm", amqp.StateBlocked, 1, false},
			{"ends with its broker", amqp.StateLost, 600, false},
			{"and the next connection releases", amqp.StateConnected, 11, true},
			{"an alarm that is over leaves no wait behind", amqp.StateLost, 1, false},
			{"for a later connection", amqp.StateConnected, 1, true},
		} {
			alarm.SetState(step.state)
			ctx, cancel := context.WithTimeout(t.Context(), step.seconds*time.Second)
			require.Equal(t, step.released, alarm.AwaitRelease(ctx) == nil, step.name)
			cancel()
			require.Equal(t, step.state == amqp.StateBlocked, alarm.Blocked(), step.name)
		}
	})
}

func TestAConnectionThatBeginsInAnAlarmReleasesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var alarm *Alarm
		var inAlarm atomic.Bool
		probes := 0
		probe := func(ctx context.Context) error {
			if probes++; probes == 1 {
				return amqp.ErrRefused
			}
			if inAlarm.Load() {
				alarm.SetState(amqp.StateBlocked)
				<-ctx.Done()
			}
			return ctx.Err()
		}
		alarm = NewAlarm(probe, backlogOf(10*time.Second))
		go alarm.Run(t.Context())
		releasesWithin := func(timeout time.Duration) bool {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			return alarm.AwaitRelease(ctx) == nil
		}
		for _, connection := range []string{"the first", "the next"} {
			inAlarm.Store(true)
			require.False(t, releasesWithin(time.Minute), connection)
			alarm.SetState(amqp.StateConnected)
			require.False(t, releasesWithin(time.Hour), connection)
			require.True(t, alarm.Blocked(), connection)

			inAlarm.Store(false)
			alarm.SetState(amqp.StateUnblocked)
			require.False(t, releasesWithin(9*time.Second), connection)
			require.True(t, releasesWithin(2*time.Second), connection)
			alarm.SetState(amqp.StateLost)
		}
	})
}
