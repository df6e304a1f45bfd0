package verify

import (
	"fmt"
	"time"
)

// sameInstant is how far two timestamps of one event may differ. The ledger records a reply
// after writing it, and the harness a kill after the process is gone. Two busy cores were seen
// to need 100 ms.
const sameInstant = int64(100 * time.Millisecond)

// ms is a monotonic time in milliseconds since the start of the history, for
// people.
func (e *Evidence) ms(t int64) string { return fmt.Sprintf("%+.1f ms", float64(t-e.Start)/1e6) }

// dueFrom returns the later of at and the time from which the message may be sent.
func (e *Evidence) dueFrom(m *Mail, at int64) int64 {
	if m.SendAfter.IsZero() {
		return at
	}
	return max(at, e.Monotonic(m.SendAfter))
}
