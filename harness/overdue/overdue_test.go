package overdue

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAnErrorIsMarkedOnlyIfItsWaitRanOutOfTime(t *testing.T) {
	for name, c := range map[string]struct {
		limit, waited     time.Duration
		cancelled, marked bool
	}{
		"the deadline has passed":     {limit: time.Second, waited: 2 * time.Second, marked: true},
		"it failed early":             {limit: time.Hour, waited: 2 * longWait},
		"no time was left for it":     {limit: -time.Second},
		"cancelled soon":              {limit: time.Hour, waited: time.Second, cancelled: true},
		"cancelled after a long wait": {limit: time.Hour, waited: longWait, cancelled: true, marked: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.limit)
			defer cancel()
			wait := Begin(Response)
			time.Sleep(c.waited)
			if c.cancelled {
				cancel()
			}
			err := wait.Ended(ctx, io.EOF)
			require.ErrorIs(t, err, io.EOF, name)
			require.Equal(t, c.marked, In(err) != nil, name)
			require.NoError(t, wait.Ended(ctx, nil), name)
		})
	}
}

func TestRestKeepsTheOtherErrors(t *testing.T) {
	missed := fmt.Errorf("stop: %w", Begin(Response).Missed(errors.New("no exit")))
	require.NoError(t, Rest(errors.Join(missed, missed)))
	require.EqualError(t, Rest(fmt.Errorf("close: %w", errors.Join(missed, io.EOF))), "EOF")
}
