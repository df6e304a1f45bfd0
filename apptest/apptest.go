package apptest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/joblog"
	"mailproof/apptest/judge"
	"mailproof/apptest/pace"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/apptest/snapshot"
	"mailproof/fakes/ledger"
	"mailproof/harness/evidence"
)

// Config describes a test.
type Config struct {
	File application.File
	// Dir receives the logs, a folder for each run.
	Dir  string
	Seed uint64
	// Only these faults; all if empty.
	Only []string
	// Step is the only step or service that is broken, as the crash table names it; all if empty.
	Step string
	// Within is the value of --within, 0 if it was not given. File has it too; only here does it also
	// shorten the wait behind a silent connection.
	Within time.Duration
	// Baseline has the findings that are accepted. If UpdateBaseline is set, the test accepts its own findings too,
	// and calls it with the new entries, unless it ends early.
	Baseline       []record.Known
	UpdateBaseline func([]record.Known) error
	// Begin is called before each run, Progress during it, and Done with its result.
	Begin    func(name, text string)
	Progress func(text string)
	Done     func(result.Fault)
	// Again is the command that runs one fault again.
	Again func(fault string) string

	cache         snapshot.Cache       // see [WithCache]
	keepsWrites   bool                 // also in a run that loses no email
	afterFirstRun func(record.Learned) // if it is set, [Learn] leaves the single order to its caller
	quickTime     *time.Duration       // see [WithQuickTime]; nil for the whole test
	interim       func(Interim)        // see [WithInterim]
	longFault     time.Duration        // for tests: replaces the length of the faults that outlast timeouts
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

// ErrNotTestable is returned if the runs without a fault do not show what to expect.
var ErrNotTestable = errors.New("the application cannot be tested yet")

type tester struct {
	Config
	machine *application.Machine
	learned record.Learned
	model   *facts.Model
	// For the faults.
	usual    []ledger.Attempt // the customers' stored attempts of a run without a fault, by time
	workload time.Duration    // the longest
	supply   supply
	stand    time.Duration // see [pace.Pace]
	backoff  time.Duration // see [record.Record.Backoff]
	// ordersLackClock is true if order does not get the fake clock in a long outage: see [tester.runAroundClash].
	ordersLackClock bool
	gaveUpBefore    bool // see [record.Outage.GaveUpBefore]
	// For the message about a run that shows nothing.
	printed string   // by expect, the last time
	said    []string // what was seen at the mail server, and what each process said last
	// programs are those of the last run: see [programsOf].
	programs map[string]application.Program
	// unknownRoutes are the requests of the first run for which the fake of the APIs has no route.
	unknownRoutes []string
}

func newTester(c Config, machine *application.Machine, l record.Learned) *tester {
	m := facts.ModelOf(l)
	t := &tester{Config: c, machine: machine, learned: l, model: m, workload: m.Workload, supply: supplyOf(c.File, m)}
	t.File.Plain = l.Plain
	if l.Clock {
		t.File.Extra = machine.Clock.Env()
	}
	if len(l.Runs) == 0 {
		return t
	}
	t.usual = m.Arrivals(facts.Record(l.Runs[0]).Unswept())
	return t
}

// withinOrStart limits a wait during which a process may have to start.
func (t *tester) withinOrStart() time.Duration {
	if t.File.WithinWritten {
		return t.File.Within
	}
	return max(t.File.Within, t.File.StartTimeout)
}

// RunFault runs the application with one fault on a fresh system, and saves the record in the
// fault's folder below c.Dir. A machine has one clock, so it takes one run at a time.
func RunFault(ctx context.Context, c Config, m *application.Machine, l record.Learned, f Fault) (record.Record, error) {
	if why := c.unbreakable(f, l); why != "" {
		return c.withoutRun(f, why)
	}
	if services := c.servicesOf(f, l); len(services) > 0 {
		return runEachService(ctx, c, m, l, f, services)
	}
	t := newTester(c, m, l)
	r, err := t.runToVerdict(ctx, &f)
	if err == nil {
		err = t.continueAfterStops(ctx, f, r)
	}
	if err == nil {
		err = t.continueAfterStoring(ctx, f, r)
	}
	if err != nil {
		return record.Record{}, err
	}
	return record.Record(*r), c.save(l, record.Record(*r))
}

// save writes the record of a fault into its folder.
func (c Config) save(l record.Learned, r record.Record) error {
	return errors.Join(record.Save(filepath.Join(c.Dir, r.Fault, record.RecordFile), r),
		record.Save(filepath.Join(c.Dir, r.Fault, "exemptions.json"), judge.Exempted(l, r)))
}

// standMargin is added to the time that a duplicate took in the first run.
const standMargin = 10 * time.Second

// runToVerdict runs a fault, and whatever else its verdict needs.
func (t *tester) runToVerdict(ctx context.Context, f *Fault) (*facts.Record, error) {
	t.stand = 0
	run := t.runInSupply
	if f.Name == facts.LongOutage {
		run = t.runAroundClash
	}
	r, err := run(ctx, f, pace.Hurried)
	if err == nil {
		r, err = t.tryRequiredOutage(ctx, f, r)
	}
	if err != nil {
		return nil, err
	}
	after, duplicate := t.model.DuplicateAfterStep(r)
	if duplicate {
		t.stand = max(after+standMargin, min(t.File.Within, facts.RealEnd))
	}
	if r.Skipped == "" && r.LongOutage == nil && (duplicate || t.model.LateByStep(r)) {
		t.Progress("runs again, and waits before the clock is moved")
		r, err = t.repeat(ctx, f, r, pace.Patient)
	} else if judge.ClockMayHaveExpired(t.model, r) {
		t.Progress("runs again, and waits before the clock is moved")
		r, err = t.repeat(ctx, f, r, pace.Wary)
	}
	if err == nil {
		err = t.measureLifetimes(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	r.Command = t.Again(f.Name)
	return r, nil
}

// repeat runs a fault again, patiently.
func (t *tester) repeat(ctx context.Context, f *Fault, first *facts.Record, how pace.Manner) (*facts.Record, error) {
	run := func() (*facts.Record, error) { return t.runInSupply(ctx, f, how) }
	return t.runAgain(f, first, run, func(second *facts.Record) *facts.Record { return judge.Counting(t.model, first, second) })
}

// runAgain returns the one of two runs that counts, and leaves its logs in the fault's folder.
func (t *tester) runAgain(f *Fault, first *facts.Record, run func() (*facts.Record, error), counting func(second *facts.Record) *facts.Record) (*facts.Record, error) {
	dir := filepath.Join(t.Dir, f.folder())
	aside := dir + ".first"
	if err := errors.Join(putAside(aside), os.Rename(dir, aside)); err != nil {
		return nil, ofHarness(err)
	}
	second, err := run()
	if err != nil {
		return nil, err
	}
	r := counting(second)
	r.Seconds = first.Seconds + second.Seconds
	if r == first {
		err = errors.Join(putAside(dir), os.Rename(aside, dir))
	}
	return r, ofHarness(err)
}

// systems numbers them: each needs a database of its own.
var systems atomic.Int64

// run starts a fresh system, lets it work with the fault, and waits until it has sent its emails.
func (t *tester) run(ctx context.Context, f *Fault, how pace.Manner) (r *facts.Record, err error) {
	began, dir := time.Now(), filepath.Join(t.Dir, f.folder())
	t.Progress(runBegins)
	if err := errors.Join(t.machine.Clock.Set(0), putAside(dir)); err != nil {
		return nil, ofHarness(err)
	}
	jobs := t.newJobLog(f)
	system, err := t.starter(f)(joblog.With(ctx, jobs), t.File, fmt.Sprintf("run_%d", systems.Add(1)), dir, t.Seed, max(1, f.kind.Copies))
	if err != nil {
		return nil, t.unlessPlainer(system, how, err)
	}
	defer func() { err = errors.Join(err, ofHarness(system.Close(context.WithoutCancel(ctx)))) }()
	t.Progress("the application runs") // or the line would go on saying what the start has waited for
	live := &trial{System: system, tester: t, dir: dir, how: how, jobs: jobs, record: facts.Record{
		Format: record.Format, Fault: f.Name, Text: f.Text, Kills: f.kills(), Copies: f.kind.Copies, IfLost: f.kind.Advice.Lost, IfAvoidable: f.kind.Advice.Avoidable,
		Backoff: t.backoff, Schedule: f.schedule, Contents: map[int64]record.Content{}, Followers: map[string]bool{},
	}}
	unconnected := system.FailedConnections()
	stopFollowing := live.followLogs(ctx)
	err = t.unlessPlainer(system, how, system.Explain(live.work(ctx, f)))
	outputs := stopFollowing()
	if err != nil {
		return nil, err
	}
	r = live.snapshot()
	r.Unconnected, r.Seconds, t.said = max(0, system.FailedConnections()-unconnected), time.Since(began).Seconds(), system.Seen()
	t.programs = programsOf(system, t.machine.Servers())
	for _, p := range system.Processes() {
		t.said = append(t.said, p.Said())
	}
	r.Slept = len(r.Steps) > 0 && system.Wakeups() == live.wakeups && !r.StartedSince(r.Steps[len(r.Steps)-1].At)
	r.Unanswered, r.Statements, r.NoTimers = system.Unanswered(), system.Statements(), live.keepsNoTimers()
	r.Connections = system.Connections()
	missing := live.view().Missing
	if missing {
		r.Activities = system.Activities()
		r.Slept = r.Slept || live.schedulerSlept(r)
	}
	if missing || t.keepsWrites {
		r.Writes = system.Writes()
	}
	live.noteLogs(outputs, r, missing)
	if live.run.remark != "" {
		r.Notes = append(r.Notes, live.run.remark)
	}
	r.Witness, r.Excused, r.Silence = live.run.witness, live.run.excused, live.run.silence
	if why := live.run.skipped; why != nil {
		r.Skipped, r.Inapplicable = whySkipped(why.Error(), t.File), errors.As(why, new(faults.Inapplicable))
	}
	if live.hasControls() && r.Stored() > 0 {
		r.Controls, err = live.control(ctx, r)
	}
	return r, err
}

// newJobLog returns nil for a run whose jobs are not followed. The first run shows that the application works
// without proxies, and the second which jobs it writes without a fault.
func (t *tester) newJobLog(f *Fault) *joblog.Log {
	hasQueue := slices.ContainsFunc(t.File.Services, func(name string) bool { return name != application.Kafka })
	if !hasQueue || f.floods() || f.alone > 0 || len(t.learned.Runs) == 0 {
		return nil
	}
	return new(joblog.Log)
}

// hasControls reports whether this is the fault-free run that ends with [record.Controls].
func (t *trial) hasControls() bool {
	return t.how == pace.Learning && !slices.ContainsFunc(t.tester.learned.Runs, func(r record.Record) bool { return r.Controls != nil })
}

// control makes the experiments that must not change what is learned from the closed record.
func (t *trial) control(ctx context.Context, closed *facts.Record) (*record.Controls, error) {
	m := facts.ModelOf(record.Learned{Settings: t.tester.model.Settings, Runs: []record.Record{record.Record(*closed)}})
	c := new(record.Controls)
	if m.CountMissing(closed.Unswept()) == 0 {
		c.NoNewcomer = t.tryNewcomer(ctx, m)
	}
	var err error
	c.Spoiled, err = t.openSpoiled(ctx, m, closed)
	return c, cmp.Or(err, context.Cause(ctx))
}

func ofHarness(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", application.ErrHarness, err)
}

// putAside keeps the folder of a run that is repeated, so that the next one begins with an empty $RUN_DIR.
func putAside(dir string) error {
	for n := 1; ; n++ {
		switch err := os.Rename(dir, fmt.Sprintf("%s.%d", dir, n)); {
		case errors.Is(err, os.ErrNotExist):
			return nil
		case !errors.Is(err, os.ErrExist):
			return err
		}
	}
}

// trial is a run that is in progress.
type trial struct {
	*application.System
	tester  *tester
	dir     string // of its logs
	how     pace.Manner
	run     effect
	desk    *desk  // nil unless the fault places orders
	wakeups uint64 // at the last step
	opener  opener
	jobs    *joblog.Log // may be nil

	recovery recovery

	mu     sync.Mutex
	record facts.Record
	// These count the contents of the record that have their parts.
	storedWithParts, failedWithParts int
}

// effect is what a fault tells about itself. It sets all of it before it reports its end;
// witness also when it is removed.
type effect struct {
	witness  string
	remark   string // see [faults.Witness.Note]
	skipped  error  // why it was not injected: [faults.Skipped] or [faults.Inapplicable]
	excused  []string
	deferred string // see [faults.Witness.Deferred]
	silence  *record.Silence
}

// update changes the record.
func (t *trial) update(change func(r *facts.Record)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(&t.record)
}

// snapshot is the record up to this moment.
func (t *trial) snapshot() *facts.Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.record
	r.Closed, r.Rows, r.Events, r.Jobs = evidence.Now(), nil, t.Events(), t.jobs.Jobs()
	for i, server := range []interface {
		Ledger() []ledger.Attempt
		Mail(id int64) ([]byte, bool)
	}{t.SMTP, t.Resend} {
		for _, a := range server.Ledger() {
			id := a.ID
			a.ID, a.Session = a.ID+int64(i)*application.APISessions, a.Session+int64(i)*application.APISessions
			if _, read := r.Contents[a.ID]; !read && (a.Stored || !a.Open()) {
				raw, kept := t.Body(a.BodyHash)
				if !kept {
					raw, kept = server.Mail(id)
				}
				if kept {
					r.Contents[a.ID] = t.contentOf(t.Shown(a), raw)
				}
			}
			r.Rows = append(r.Rows, t.Shown(a))
		}
	}
	for _, s := range t.SMTP.Sessions() {
		if strings.EqualFold(s.Last, "QUIT") {
			r.Quit = append(r.Quit, s.ID)
		}
	}
	r.Contents, r.Followers, r.Orders = maps.Clone(r.Contents), maps.Clone(r.Followers), slices.Clone(r.Orders)
	r.Cancels, r.Repeats = slices.Clone(r.Cancels), slices.Clone(r.Repeats)
	return &r
}

// contentOf keeps the size of a record bounded. The caller holds t.mu.
func (t *trial) contentOf(a ledger.Attempt, raw []byte) record.Content {
	bulk := t.record.Flood != nil && application.Number(facts.RecipientOf(a)) == 0
	count := &t.storedWithParts
	if !a.Stored {
		count = &t.failedWithParts
	}
	if bulk || *count == record.MostParts {
		return record.OutlineOf(raw)
	}
	*count++
	return record.ContentOf(raw)
}

// missing counts the emails that have not arrived, also those that are not ordered yet, unless they wait for the fault's end.
func (t *trial) missing() int { return t.missingBut() }

// missingBut is [trial.missing] without the emails of some recipients.
func (t *trial) missingBut(recipients ...string) int {
	r := t.snapshot()
	r.Excused = slices.Concat(t.run.excused, recipients)
	if r.OrdersBy(t.recovery.heldBack) == 0 {
		r.Excused = append(r.Excused, t.recovery.heldBack)
	}
	return t.tester.model.CountMissing(r)
}

// work injects the fault, places the orders, and waits for the emails.
func (t *trial) work(ctx context.Context, f *Fault) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if f.Name == facts.LongOutage {
		return t.runOutage(ctx, f)
	}
	ended := make(chan error, 1)
	t.recovery = t.newRecovery(f)
	remove, err := f.inject(ctx, t, ended)
	if err != nil {
		return err
	}
	remove = sync.OnceFunc(remove)
	defer remove()
	if f.alone > 0 {
		return t.orderAlone(ctx, f)
	}
	if f.floods() {
		return t.flood(ctx, ended)
	}
	if err := t.order(ctx, f, ended, remove); err != nil {
		return err
	}
	if t.run.skipped != nil { // the run goes on only for an email that is already overdue
		r := t.snapshot()
		if r.Skipped = t.run.skipped.Error(); judge.Awaited(t.tester.model, r) == 0 {
			return nil
		}
	}
	if t.how == pace.Learning && t.snapshot().NothingOrdered() {
		return nil
	}
	if f.countsCustomers {
		return t.awaitLastCustomer(ctx)
	}
	if f.probes != nil {
		return t.probe(ctx, *f.probes)
	}
	return t.settle(ctx)
}
