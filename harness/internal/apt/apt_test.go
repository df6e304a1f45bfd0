package apt

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const locked = `Reading package lists...
E: Could not get lock /var/lib/apt/lists/lock. It is held by process 812 (apt-get)
N: Be aware that removing the lock file is not a solution and may break your system.
E: Unable to lock directory /var/lib/apt/lists/
`

var errExit = errors.New("exit status 100")

// fails prints text byte by byte, because a pipe may split it anywhere.
func fails(text string) func(io.Writer) error {
	return func(out io.Writer) error {
		_, err := io.Copy(out, iotest.OneByteReader(strings.NewReader(text)))
		return errors.Join(err, errExit)
	}
}

func TestWaitingEndsAfterFiveMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		start := time.Now()
		err := WaitForLocks(t.Context(), &out, fails(locked))
		require.ErrorIs(t, err, errExit)
		require.ErrorContains(t, err, "process 812")
		require.Equal(t, 5*time.Minute, time.Since(start))
		require.Equal(t, "Waiting up to 300 s for the lock /var/lib/apt/lists/lock. It is held by process 812 (apt-get)\n", out.String())
	})
}

func TestWaitingCanBeInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, WaitForLocks(ctx, io.Discard, fails(locked)), context.DeadlineExceeded)
	})
}

func TestOtherErrorsAreShownAndNotRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const denied = "E: Could not open lock file /var/lib/dpkg/lock-frontend - open (13: Permission denied)"
		var out strings.Builder
		start := time.Now()
		require.ErrorIs(t, WaitForLocks(t.Context(), &out, fails(denied)), errExit)
		require.Zero(t, time.Since(start))
		require.Equal(t, denied, out.String())
	})
}
