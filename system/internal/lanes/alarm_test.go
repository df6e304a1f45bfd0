package lanes

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/system/amqp"
)

func TestAnAlarmHoldsScheduledEmailsUntilTheBacklogIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		alarm := NewAlarm(backlogOf(10 * time.Second))
		go alarm.Run(t.Context())
		for _, step := range []struct {
			name     string
			state    amqp.State
			seconds  time.Duration
			released bool
		}{
			{"a start holds nothing", amqp.StateConnected, 1, true},
			{"nor does a lost connection", amqp.StateLost, 1, true},
			{"an alarm holds for as long as it lasts", amqp.StateBlocked, 600, false},
			{"and while the backlog is read", amqp.StateUnblocked, 9, false},
			{"a second alarm ends that wait", amqp.StateBlocked, 5, false},
			{"and its own wait releases", amqp.StateUnblocked, 11, true},
			{"a third alarm", amqp.StateBlocked, 1, false},
			{"ends with its broker", amqp.StateLost, 600, false},
			{"and the next connection releases", amqp.StateConnected, 11, true},
		} {
			alarm.SetState(step.state)
			ctx, cancel := context.WithTimeout(t.Context(), step.seconds*time.Second)
			require.Equal(t, step.released, alarm.AwaitRelease(ctx) == nil, step.name)
			cancel()
			require.Equal(t, step.state == amqp.StateBlocked, alarm.Blocked(), step.name)
		}
	})
}
