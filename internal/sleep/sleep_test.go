package sleep_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/internal/sleep"
)

func TestASleepEndsWithItsTimeOrItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
		defer cancel()
		began := time.Now()

		require.True(t, sleep.For(ctx, time.Minute))
		require.Equal(t, time.Minute, time.Since(began))

		require.False(t, sleep.For(ctx, time.Minute))
		require.Equal(t, 90*time.Second, time.Since(began))

		require.False(t, sleep.For(ctx, 0), "an ended context counts even if there is nothing to wait for")
	})
}
