package script

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSharedEnginesForgetOnlyTheSubjectsThatAreNoLongerTried(t *testing.T) {
	e := NewEngine(1, Vocabulary{}).Share("smtp", small)
	e.attempts.maxBytes = 1000
	for i := range 1000 {
		e.CountAttempt(strconv.Itoa(i))
		require.Equal(t, i+1, e.CountAttempt("often"))
	}
	require.Less(t, len(e.attempts.recent)+len(e.attempts.old), 40)
	require.Equal(t, 2, e.CountAttempt("995"))
}

func TestTheSharedClockWakesEveryServer(t *testing.T) {
	all, woken := NewEngine(1, Vocabulary{}), 0
	a, b := all.Share("a", small), all.Share("b", small)
	a.OnAdvance, b.OnAdvance = func() { woken++ }, func() { woken++ }
	all.Advance(time.Hour)
	require.Equal(t, 2, woken)
	require.GreaterOrEqual(t, b.Now(), time.Hour)
}
