// Package apptest finds out what the customers of an application receive when something breaks while it sends.
// It keeps the names that were released; the code and its documentation are in internal/apptest.
package apptest

import (
	"context"

	"mailproof/harness/targets/application"
	"mailproof/internal/apptest"
	"mailproof/internal/apptest/judge"
	"mailproof/internal/apptest/record"
	"mailproof/reports"
)

// What describes and runs a test.
type (
	Config  = apptest.Config
	Fault   = apptest.Fault
	Jobs    = apptest.Jobs
	Menu    = apptest.Menu
	Session = apptest.Session
	Tried   = apptest.Tried
)

// The evidence of a test.
type (
	Breaks   = record.Breaks
	Cancel   = record.Cancel
	Content  = record.Content
	Flood    = record.Flood
	Learned  = record.Learned
	Line     = record.Line
	Order    = record.Order
	Record   = record.Record
	Schedule = record.Schedule
	Settings = record.Settings
	Silence  = record.Silence
	Step     = record.Step
)

// ScheduleFormat is the format of a [Schedule].
const ScheduleFormat = record.ScheduleFormat

// ErrNotTestable is returned if the runs without a fault do not show what to expect.
var ErrNotTestable = apptest.ErrNotTestable

// RunFault runs the application with one fault on a fresh system, and saves the record in the
// fault's folder below c.Dir. A machine has one clock, so it takes one run at a time.
func RunFault(ctx context.Context, c Config, m *application.Machine, l Learned, f Fault) (Record, error) {
	return apptest.RunFault(ctx, c, m, l, f)
}

// FaultsOf lists those of [Faults] for which a file has the fields.
func FaultsOf(file application.File) []Fault {
	return apptest.FaultsOf(file)
}

// CheckFields returns an error if one of the named faults needs a field that the file does not have.
func CheckFields(file application.File, names []string) error {
	return apptest.CheckFields(file, names)
}

// Conclude judges a whole test. What is wrong without any fault comes first, as the fault
// "no-fault". It reads nothing but its arguments.
func Conclude(l Learned, records []Record) reports.Application {
	return judge.Conclude(l, records)
}

// Judge says what the customers received in a run. It reads nothing but its arguments.
func Judge(l Learned, record Record) reports.ApplicationFault {
	return judge.Judge(l, record)
}

// Faults lists all of them, in the order in which they are reported.
func Faults() (all []Fault) {
	return apptest.Faults()
}

// Run runs the whole test in this process, one fault at a time. After an error, the result holds
// the faults that were evaluated.
func Run(ctx context.Context, c Config) (reports.Application, error) {
	return apptest.Run(ctx, c)
}

// RunJobs is [Run] with faults side by side. Each job is a copy of this program with the same
// arguments, and has a network and services of its own: see [IsJob].
func RunJobs(ctx context.Context, c Config, jobs Jobs) (reports.Application, error) {
	return apptest.RunJobs(ctx, c, jobs)
}

// IsJob reports whether [RunJobs] has started this process. It must then call [ServeJob].
func IsJob() bool {
	return apptest.IsJob()
}

// ServeJob runs the tasks of the process that started this one, until there are no more. configure
// returns the [Config] that that process has.
func ServeJob(ctx context.Context, configure func(dir string, seed uint64) (Config, error)) {
	apptest.ServeJob(ctx, configure)
}

// Learn runs the application twice without a fault, and saves what it has learned in c.Dir.
func Learn(ctx context.Context, c Config, m *application.Machine) (Learned, error) {
	return apptest.Learn(ctx, c, m)
}

// Check repeats the verdict of the test that was saved in dir. The error wraps [os.ErrNotExist]
// if dir holds no records.
func Check(dir string) (reports.Application, error) {
	return apptest.Check(dir)
}

// ReadLearned reads what [Learn] has saved.
func ReadLearned(dir string) (l Learned, err error) {
	return record.ReadLearned(dir)
}

// ReadRecord reads what [RunFault] has saved.
func ReadRecord(dir, fault string) (r Record, err error) {
	return record.ReadRecord(dir, fault)
}

// LoadSchedule reads one that a search has saved, or that somebody has written.
func LoadSchedule(path string) (s Schedule, err error) {
	return record.LoadSchedule(path)
}

// Open learns which emails the application sends. With jobs, each run has a network of its own, as in
// [RunJobs]; with nil they run in this process, one at a time. The session must be closed after an error too.
func Open(ctx context.Context, c Config, jobs *Jobs) (*Session, error) {
	return apptest.Open(ctx, c, jobs)
}
