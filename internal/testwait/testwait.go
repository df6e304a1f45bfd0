// Package testwait lets a test wait for a condition without choosing a timeout, so that a busy
// machine makes the test slower and not red.
//
// A wait may use half of the time that is left until the test binary's deadline (go test -timeout).
// The other half is for cleanup and for the remaining tests. To see a failure sooner, pass a
// shorter -timeout; with -timeout 0, a wait has no limit.
//
// A wait is no proof of speed. To show that a step does not wait for some timer, set that timer to hours.
//
// The condition runs on the test's goroutine, so it may use require, and it must not block. In a
// testing/synctest bubble, use synctest.Wait instead.
//
// Tests in any folder may import this package. It imports nothing of this module.
package testwait

import (
	"errors"
	"fmt"
	"time"
)

const (
	minInterval = time.Millisecond
	maxInterval = 25 * time.Millisecond
)

// T is the part of *testing.T that a wait needs.
type T interface {
	Helper()
	Deadline() (time.Time, bool)
	Fatalf(format string, args ...any)
}

var errFalse = errors.New("the condition is false")

// Until polls condition until it is true. If time runs out, the test fails with the description
// in format and args. They are formatted only then, so a fmt.Stringer shows its last state.
func Until(t T, condition func() bool, format string, args ...any) {
	t.Helper()
	UntilNoError(t, func() error {
		if condition() {
			return nil
		}
		return errFalse
	}, format, args...)
}

// UntilNoError is [Until] for a check that can explain itself. A failure shows its last error.
func UntilNoError(t T, check func() error, format string, args ...any) {
	t.Helper()
	start := time.Now()
	deadline, limited := t.Deadline()
	timeout := deadline.Sub(start) / 2
	for interval := minInterval; ; interval = min(2*interval, maxInterval) {
		err := check()
		if err == nil {
			return
		}
		if waited := time.Since(start); limited && waited >= timeout {
			t.Fatalf("timed out after %s waiting for: %s\nlast result: %v", waited.Round(time.Millisecond), fmt.Sprintf(format, args...), err)
			return
		}
		time.Sleep(interval)
	}
}
