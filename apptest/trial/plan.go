package trial

import (
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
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

// Plan is what is known before a trial begins. No trial changes it.
type Plan struct {
	Config
	Machine *application.Machine
	Learned record.Learned
	Model   *facts.Model
	Supply  Supply
	Stand   time.Duration // see [pace.History.Stand]
	Backoff time.Duration // see [record.Record.Backoff]
	// OrdersLackClock is true if order does not get the fake clock in a long outage, because it has had [ErrClash].
	OrdersLackClock bool
	GaveUpBefore    bool // see [record.Outage.GaveUpBefore]
	// KeepsWrites is true if the record gets the statements that changed rows, even if no email is lost.
	KeepsWrites bool

	usual []ledger.Attempt // the customers' stored attempts of a run without a fault, by time
}

// NewPlan is for an application of which l is known so far.
func NewPlan(c Config, machine *application.Machine, l record.Learned) Plan {
	m := facts.ModelOf(l)
	p := Plan{Config: c, Machine: machine, Learned: l, Model: m, Supply: supplyOf(c.File, m)}
	p.File.Plain = l.Plain
	if l.Clock {
		p.File.Extra = machine.Clock.Env()
	}
	if len(l.Runs) > 0 {
		p.usual = m.Arrivals(facts.Record(l.Runs[0]).Unswept())
	}
	return p
}

// withinOrStart limits a wait during which a process may have to start.
func (t *Plan) withinOrStart() time.Duration {
	if t.File.WithinWritten {
		return t.File.Within
	}
	return max(t.File.Within, t.File.StartTimeout)
}
