// Package record defines, saves and reads the evidence of "mailproof test". Each later release must read what
// it saves, and its types are public through apptest/cases: add only optional fields.
package record

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/faults"
	"mailproof/apptest/joblog"
	"mailproof/fakes/ledger"
)

const (
	Format      = 1 // of both files
	LearnedFile = "learned.json"
	RecordFile  = "record.json"
	mostSaved   = 256 << 20 // bytes of each
)

// AfterStoringFolder is below the folder of a fault that has a second run, for the moment when an email is stored.
const AfterStoringFolder = "after-storing"

// Settings are the parts of mailproof.yaml on which a verdict depends.
type Settings struct {
	Allow  application.Allow `json:"allow"`
	Quiet  time.Duration     `json:"quiet"`
	Within time.Duration     `json:"within"`
	// WithinWritten is false for the default: then an email may take as long as it wants.
	WithinWritten bool `json:"within_written,omitempty"`
	// Which fields the file has.
	Order     bool `json:"order,omitempty"`
	Expect    bool `json:"expect,omitempty"`
	Pending   bool `json:"pending,omitempty"`
	Open      bool `json:"open,omitempty"`
	SameEmail bool `json:"same_email,omitempty"`
	Processes bool `json:"processes,omitempty"` // or compose
	Serves    bool `json:"serves,omitempty"`    // a process has ready
	// OnlyDatabases is true if the file names services, and none is a broker. No finding uses it.
	OnlyDatabases bool `json:"only_databases,omitempty"`
	// FailedOrderIsVoid says that what a failed order has stored is owed no email.
	FailedOrderIsVoid bool `json:"failed_order_is_void,omitempty"`
	// Again is the longest pause before a process is started again.
	Again time.Duration `json:"again,omitempty"`
	// Grace is for how long after a cancellation an attempt may begin.
	Grace  time.Duration `json:"grace,omitempty"`
	Outage time.Duration `json:"outage,omitempty"` // 0 if the file does not say
	// LimitsQueuedTwice is false in the records of releases that counted an email queued twice as unavoidable.
	LimitsQueuedTwice bool `json:"limits_queued_twice,omitempty"`
}

// Learned is what the runs without a fault have shown.
type Learned struct {
	Format   int      `json:"format"`
	Seed     uint64   `json:"seed"`
	Settings Settings `json:"settings"`
	// Runs without a fault: two, or one that already has a finding.
	Runs []Record `json:"runs"`
	// Alone is the run with a single order. If there was none, its Skipped says why. Older records lack it.
	Alone *Record `json:"alone,omitempty"`
	// OthersAlone has such a run for each further kind of email. They are only compared, and not judged.
	OthersAlone []Record `json:"others_alone,omitempty"`
	// Plain is what the application does not work with; each run leaves it out.
	Plain application.Plain `json:"plain"`
	// Clock is true if the processes get a clock that can be moved.
	Clock bool     `json:"clock"`
	Notes []string `json:"notes,omitempty"`
	// Servers are the databases and queues among the services of a compose file.
	Servers []string `json:"servers,omitempty"`
	// Equal has the processes whose steps are named after another one. Older records lack it.
	Equal faults.Equal `json:"equal,omitempty"`
	// Inapplicable says for each fault that a quick test has not chosen why it cannot happen to the application.
	Inapplicable map[string]string `json:"inapplicable,omitempty"`
	// Baseline is the one with which the test was judged. OnlyStep is the value of --step.
	Baseline []Known `json:"baseline,omitempty"`
	OnlyStep string  `json:"only_step,omitempty"`
}

// KnownFindings is the baseline with the places that this test gives its findings: an entry may name any of several
// equal processes.
func (l Learned) KnownFindings() []Known {
	all := slices.Clone(l.Baseline)
	for i, k := range all {
		all[i].Place = l.Equal.Name(k.Place)
	}
	return all
}

// Known is an entry of a baseline: a finding that is accepted under some faults.
type Known struct {
	ID     string   `json:"id" yaml:"id"`
	Place  string   `json:"place,omitempty" yaml:"place,omitempty"`
	Faults []string `json:"faults" yaml:"faults,flow"`
	// Steps are those at which a fault of the steps has shown it; without any, all fit.
	Steps []string `json:"steps,omitempty" yaml:"steps,omitempty"`
	// Finding and Reason are for people.
	Finding string `json:"finding,omitempty" yaml:"finding,omitempty"`
	Reason  string `json:"reason,omitempty" yaml:"reason"`
}

// Record is what was observed in one run. Its instants are those of the ledger.
type Record struct {
	Format  int     `json:"format"`
	Fault   string  `json:"fault"`
	Text    string  `json:"text,omitempty"`
	Command string  `json:"command,omitempty"`
	Seconds float64 `json:"seconds"`
	// MissedBefore counts the emails that had not arrived in a run which this one replaces.
	MissedBefore int `json:"missed_before,omitempty"`
	// DoubtedBecause says why the other runs may have caused the result of one that was not repeated.
	DoubtedBecause string `json:"doubted_because,omitempty"`
	// Notes say what mailproof had to repeat or to leave out, as far as no other field shows it.
	Notes []string `json:"notes,omitempty"`
	// Continued are the runs of the same fault on fresh copies of the application, each after the one before had
	// stopped sending, one for each further service of a long fault, or the one in [AfterStoringFolder].
	Continued []Record `json:"continued,omitempty"`

	// Witness is the evidence that the fault took effect.
	Witness string `json:"witness,omitempty"`
	// Skipped says why the fault was not injected; if Inapplicable, it cannot happen to this application.
	Skipped      string `json:"skipped,omitempty"`
	Inapplicable bool   `json:"inapplicable,omitempty"`
	// Kills is true for a fault that ends or pauses the sending process.
	Kills bool `json:"kills,omitempty"`
	// Copies is how many there were of each worker, 0 for one.
	Copies int `json:"copies,omitempty"`
	// Excused recipients are refused permanently, so they need not get their emails.
	Excused []string `json:"excused,omitempty"`
	Silence *Silence `json:"silence,omitempty"`
	Breaks  *Breaks  `json:"breaks,omitempty"`
	// Schedule is set for a run of a search.
	Schedule *Schedule `json:"schedule,omitempty"`
	// The fault's own advice. No finding uses it.
	IfLost      string `json:"if_lost,omitempty"`
	IfAvoidable string `json:"if_avoidable,omitempty"`

	Orders     []Order        `json:"orders,omitempty"`
	Repeats    []Repeat       `json:"repeats,omitempty"`
	Cancels    []Cancel       `json:"cancels,omitempty"`
	Flood      *Flood         `json:"flood,omitempty"`
	LongOutage *Outage        `json:"long_outage,omitempty"`
	Dead       *DeadAddresses `json:"dead,omitempty"`
	Deferral   *Deferral      `json:"deferral,omitempty"`
	NoTimers   bool           `json:"no_timers,omitempty"` // each worker is a cron job, and there is no broker
	// Backoff is the length of a long fault of a service. A client may stay away for as long again, so it is added to
	// within, and to the time for reconnecting.
	Backoff    time.Duration `json:"backoff,omitempty"`
	RetryProbe *RetryProbe   `json:"retry_probe,omitempty"`
	// NoMoreOrders says why no further order was placed, if the run needed one.
	NoMoreOrders string `json:"no_more_orders,omitempty"`
	// Controls is set in one of the fault-free runs.
	Controls *Controls `json:"controls,omitempty"`
	// Committed are the customers whose address a service stored during their order, if that was looked for.
	Committed []string `json:"committed,omitempty"`
	// WorkloadFailed is the error of the workload. CutOff is the time after which it was killed.
	WorkloadFailed string        `json:"workload_failed,omitempty"`
	CutOff         time.Duration `json:"cut_off,omitempty"`
	// Listed is what expect printed last, nil before it was asked. Unlisted is what it printed only
	// at another time: such an email may arrive or not.
	Listed   []Line `json:"listed"`
	Unlisted []Line `json:"unlisted,omitempty"`
	// HandedOver is what handed-over printed last.
	HandedOver []Line `json:"handed_over,omitempty"`
	// Pending is what pending printed last, nil if it was not asked.
	Pending *int `json:"pending,omitempty"`

	Rows []ledger.Attempt `json:"rows"`
	// Contents of the rows whose email was read, by their ID. Older records have only those of the stored rows.
	Contents map[int64]Content   `json:"contents,omitempty"`
	Events   []application.Event `json:"events,omitempty"`
	// Connections say who made each attempt, and what was said. Older records lack them.
	Connections []application.Connection `json:"connections,omitempty"`
	// Activities say what each process did while a missing email was awaited.
	Activities []application.Activity `json:"activities,omitempty"`
	// Quit lists the sessions that their sender has ended with QUIT.
	Quit []int64 `json:"quit,omitempty"`
	// Unanswered names the requests that the fake of the APIs could not serve, and what the test's folder refused.
	Unanswered []string `json:"unanswered,omitempty"`
	// Unconnected counts the connections that the application could not open.
	Unconnected int `json:"unconnected,omitempty"`

	// Statements are those that failed or deleted rows, if the database stood behind a proxy.
	Statements []application.Statement `json:"statements,omitempty"`
	// Writes are those that changed rows. They are kept only if an email is missing.
	Writes []application.Statement `json:"writes,omitempty"`
	// WritesOfRepeat has one of each kind from a second fault-free run, if only this one has lost an email, and had no proxy.
	WritesOfRepeat []application.Statement `json:"writes_of_repeat,omitempty"`
	// LogShapes are the lines that a fault-free run has logged, hashed. NewLogLine is the most frequent other line.
	LogShapes  []string `json:"log_shapes,omitempty"`
	NewLogLine *LogLine `json:"new_log_line,omitempty"`
	// Logged are the lines that no earlier fault-free run has logged, by time. They are kept only if an email is
	// missing or may have come twice. Older records lack them.
	Logged []Logged `json:"logged,omitempty"`

	Opens []Open `json:"opens,omitempty"`
	// Lifetimes were measured in another run, without a fault, because an email of this one did not work.
	Lifetimes []Lifetime `json:"lifetimes,omitempty"`

	// Jobs are those that the application wrote to its queues, if these stood behind proxies.
	Jobs []joblog.Job `json:"jobs,omitempty"`

	Steps []Step `json:"steps,omitempty"`
	// DuplicatesUnconfirmed is true if the run was repeated with a standing clock, and no duplicate has failed there.
	DuplicatesUnconfirmed bool `json:"duplicates_unconfirmed,omitempty"`
	// Followers says for each program of the application whether its clock follows the steps.
	Followers map[string]bool `json:"followers,omitempty"`
	// Slept is true if no program has woken up after the last step, or if one that may be a scheduler has not.
	Slept bool `json:"slept,omitempty"`

	// Began is when the first order was placed, Ordered when the last one had ended. Repaired is when
	// the fault said that it had ended. Swept is when the clock was moved although nothing was awaited.
	Began    int64 `json:"began"`
	Ordered  int64 `json:"ordered"`
	Repaired int64 `json:"repaired"`
	Swept    int64 `json:"swept,omitempty"`
	Closed   int64 `json:"closed"`
}

// Controls are experiments at the end of a fault-free run. What they cause is not in its record.
type Controls struct {
	// NoNewcomer says why no further customer can order, "" if one can or if that was not tried.
	NoNewcomer string `json:"no_newcomer,omitempty"`
	// Spoiled are runs of open with a wrong link and code, one for each kind of email.
	Spoiled []Open `json:"spoiled,omitempty"`
}

// Silence is a connection that never got an answer, and that was still open when its fault ended.
type Silence = faults.Silence

// Order is one run of the command order.
type Order struct {
	Email string `json:"email"`
	From  int64  `json:"from"`
	To    int64  `json:"to"` // 0 while it runs
	// Failed says how it ended, "" for exit status 0: the promise.
	Failed string `json:"failed,omitempty"`
	Hung   bool   `json:"hung,omitempty"` // mailproof ended it
}

// Line is one that expect or handed-over has printed.
type Line struct {
	Recipient string `json:"recipient"`
	Name      string `json:"name,omitempty"` // the subject, or the value of same-email
}

// Step put the application's clock Ahead of the real one.
type Step struct {
	At    int64         `json:"at"`
	Ahead time.Duration `json:"ahead"`
}

// ReadLearned reads what a test has saved.
func ReadLearned(dir string) (l Learned, err error) {
	path := filepath.Join(dir, LearnedFile)
	if err = read(path, &l, &l.Format); err == nil && len(l.Runs) == 0 {
		err = fmt.Errorf("%s holds no fault-free run", path)
	}
	return l, err
}

// ReadRecord reads what a test has saved.
func ReadRecord(dir, fault string) (r Record, err error) {
	err = read(filepath.Join(dir, fault, RecordFile), &r, &r.Format)
	return r, err
}

func read(path string, into any, version *int) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	if info, err := file.Stat(); err == nil && info.Size() > mostSaved {
		return fmt.Errorf("%s is larger than %d MiB", path, mostSaved>>20)
	}
	if err := json.NewDecoder(io.LimitReader(file, mostSaved)).Decode(into); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if *version < 1 || *version > Format {
		return fmt.Errorf("%s has format %d; this mailproof reads up to format %d", path, *version, Format)
	}
	return nil
}

func Save(path string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	if err := os.WriteFile(path+".next", data, 0o644); err != nil {
		return err
	}
	return os.Rename(path+".next", path)
}

// Cancel is one run of the command cancel.
type Cancel struct {
	Email string `json:"email"`
	// Step is set if a step was held meanwhile: "before worker: COMMIT".
	Step string `json:"step,omitempty"`
	From int64  `json:"from"`
	To   int64  `json:"to"` // 0 while it runs
	// Failed says how it ended, "" for exit status 0: the application has acknowledged the cancellation.
	Failed string `json:"failed,omitempty"`
	// Broken is true if the command could not be run, or did not end.
	Broken bool `json:"broken,omitempty"`
}

// Flood is what was observed of the command flood. The orders before From were placed while the
// application was idle.
type Flood struct {
	From int64 `json:"from"` // 0 if it was not started
	// Failed says how it ended, "" for exit status 0 and for one that still ran at the end.
	Failed string `json:"failed,omitempty"`
	// FreeCPU is the mean number of cores that were unused while the orders waited behind it.
	FreeCPU float64 `json:"free_cpu"`
}

// Outage is a time of Length on the fake clock in which the mail server was away, with the attempts from First to Last.
type Outage struct {
	Length       time.Duration `json:"length"`
	Attempts     int           `json:"attempts"`
	Rounds       int           `json:"rounds,omitempty"` // Attempts that followed each other at once are one round
	First        int64         `json:"first"`
	Last         int64         `json:"last"`
	MaxDelay     time.Duration `json:"max_delay"`               // between two attempts, in real time
	FollowsClock bool          `json:"follows_clock,omitempty"` // steps have brought retries sooner than a standing clock
	Reminded     string        `json:"reminded,omitempty"`      // the customer whose reminders fell due in it
	// Required is true if all emails must survive it.
	Required bool `json:"required,omitempty"`
	// GaveUpBefore is true if a longer outage has proved that the application gives up.
	GaveUpBefore bool `json:"gave_up_before,omitempty"`
}

// Deferral is the time in which the mail server has answered each attempt to one recipient with 450.
type Deferral struct {
	Recipient string `json:"recipient"`
	Until     int64  `json:"until,omitempty"` // the other emails had arrived; 0 if they never did
}

// DeadAddresses are Count customers in a row who were rejected permanently, and the Good one who ordered next.
type DeadAddresses struct {
	Count   int    `json:"count"`
	Good    string `json:"good,omitempty"`
	Untried string `json:"untried,omitempty"` // the reason, if so
}

// Breaks is what a fault that breaks steps or services has seen and done.
type Breaks = faults.Breaks

// BrokeService tells the case of a service from that of a step or a process. Older records show it only in the label.
func BrokeService(c faults.Case) bool { return c.OfService || !strings.Contains(c.Label, ":") }
