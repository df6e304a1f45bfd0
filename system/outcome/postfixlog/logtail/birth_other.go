//go:build !linux

package logtail

import "time"

// birth is known only on Linux.
func (*handle) birth() (at time.Time, ok bool) { return time.Time{}, false }
