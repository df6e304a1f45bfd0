package evidence

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// readings has one reading of both clocks in each second from 1 to 9. off is the error of the wall clock.
func readings(off func(second int) time.Duration) *History {
	var records []Record
	for second := 1; second < 10; second++ {
		at := time.Duration(second) * time.Second
		records = append(records, Record{T: int64(at), Kind: KindPhase, Phase: &Phase{Name: "clock", Wall: time.Unix(1e9, 0).Add(at + off(second))}})
	}
	return FromRecords(records)
}

func TestOneLateReadingOfTheClockShiftsNothing(t *testing.T) {
	t.Parallel()
	for late := 1; late < 10; late++ {
		h := readings(func(second int) time.Duration {
			if second == late {
				return 244 * time.Millisecond
			}
			return 0
		})
		for at := time.Second; at < 10*time.Second; at += 300 * time.Millisecond {
			require.EqualValues(t, at, h.Monotonic(time.Unix(1e9, 0).Add(at)), "reading %d is late", late)
		}
	}
}

func TestDriftOfTheClocksIsFollowed(t *testing.T) {
	t.Parallel()
	const drift = 500 * time.Microsecond // in each second
	h := readings(func(second int) time.Duration { return time.Duration(second) * drift })
	require.EqualValues(t, 8*time.Second, h.Monotonic(time.Unix(1e9, 0).Add(8*(time.Second+drift))))
}
