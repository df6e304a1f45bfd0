package verify

import (
	"fmt"
	"time"
)

// sameInstant is how far two timestamps of one event may differ. The ledger records a reply
// after writing it, and the harness a kill after the process is gone. Two busy cores were seen
// to need 100 ms.
const sameInstant = int64(100 * time.Millisecond)

// runClock is the time base of a run. All times of the checks are nanoseconds of its monotonic clock.
type runClock struct {
	start, end int64 // of the first and the last record
	// monotonic converts a time of the wall clock, such as the database's.
	monotonic func(time.Time) int64
}

// ms is a monotonic time in milliseconds since the start of the history, for
// people.
func (clock runClock) ms(t int64) string { return fmt.Sprintf("%+.1f ms", float64(t-clock.start)/1e6) }

// dueFrom returns the later of at and the time from which the message may be sent.
func (clock runClock) dueFrom(m *Mail, at int64) int64 {
	if m.SendAfter.IsZero() {
		return at
	}
	return max(at, clock.monotonic(m.SendAfter))
}
