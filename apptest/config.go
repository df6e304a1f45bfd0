package apptest

import (
	"time"

	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/apptest/snapshot"
	"mailproof/apptest/trial"
)

// Config describes a test.
type Config struct {
	// Config is what each of its runs needs.
	trial.Config
	// Only these faults; all if empty.
	Only []string
	// UpdateBaseline, if it is set, makes the test accept its own findings beside those of Baseline. It is called with
	// the new entries, unless the test ends early.
	UpdateBaseline func([]record.Known) error
	// Begin is called before each run, and Done with its result.
	Begin func(name, text string)
	Done  func(result.Fault)

	cache     snapshot.Cache // see [WithCache]
	quickTime time.Duration  // see [WithQuickTime]
	interim   func(Interim)  // see [WithInterim]
}

// Interim is the result of a test that is in progress.
type Interim struct {
	// Result is what the test would report if it were interrupted now.
	Result result.Application
	// Last is true if no further fault will run.
	Last bool
}

// WithInterim returns a Config whose test calls report after the fault-free runs, and after each fault.
func WithInterim(c Config, report func(Interim)) Config {
	c.interim = report
	return c
}

// WithCache returns a Config whose test keeps the snapshot of prepare for the next one.
func WithCache(c Config, cache snapshot.Cache) Config {
	c.cache = cache
	return c
}
