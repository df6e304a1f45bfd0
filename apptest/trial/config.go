package trial

import (
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/record"
)

// Config is what all trials of a test have in common.
type Config struct {
	File application.File
	// Dir receives the logs, a folder for each run.
	Dir  string
	Seed uint64
	// Step is the only step or service that is broken, as the crash table names it; all if empty.
	Step string
	// Within is the value of --within, 0 if it was not given. File has it too; only here does it also
	// shorten the wait behind a silent connection.
	Within time.Duration
	// Quick is true in a quick test: see [faults.Application.Quick].
	Quick bool
	// LongFault replaces the length of the faults that outlast timeouts. It is for tests.
	LongFault time.Duration
	// Baseline has the findings that are accepted.
	Baseline []record.Known
	// Progress gets what a run is doing, and each [Notice].
	Progress func(text string)
	// Again is the command that runs one fault again.
	Again func(fault string) string
}

// Progress that means more than it shows.
const (
	// Begins is the first progress of each trial.
	Begins = "starts the application"
	// Notice is the prefix of a sentence that stays on the screen.
	Notice = "notice: "
)
