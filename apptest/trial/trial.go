// Package trial runs an application once, on a fresh system, and returns the record of what it saw. It injects the
// fault, places the orders, waits for the emails and moves the clock. It decides no verdict, and repeats no run.
package trial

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
	"mailproof/fakes/ledger"
	"mailproof/harness/evidence"
)

// systems numbers them: each needs a database of its own.
var systems atomic.Int64

// Result is what a trial has seen.
type Result struct {
	Record *facts.Record
	// Programs are its processes by their names, without the containers of databases and queues.
	Programs map[string]application.Program
	// Said has what was seen at the mail server, and what each process said last.
	Said []string
	// Printed is the last output of expect.
	Printed string
	// UnknownRoutes are the requests of the first run for which the fake of the APIs has no route. They are also
	// returned with an error.
	UnknownRoutes []string
}

// Run starts a fresh system, lets it work with the fault, and waits until it has sent its emails.
func Run(ctx context.Context, t Plan, f *Fault, how pace.Manner) (res Result, err error) {
	began, dir := time.Now(), filepath.Join(t.Dir, f.Folder())
	t.Progress(Begins)
	if err := errors.Join(t.Machine.Clock.Set(0), PutAside(dir)); err != nil {
		return res, application.OfHarness(err)
	}
	jobs := t.newJobLog(f)
	system, err := t.starter(f)(joblog.With(ctx, jobs), t.File, fmt.Sprintf("run_%d", systems.Add(1)), dir, t.Seed, max(1, f.Kind.Copies))
	if how == pace.Learning && len(t.Learned.Runs) == 0 && system != nil && system.Resend != nil {
		defer func() { res.UnknownRoutes = system.Resend.UnknownRoutes() }()
	}
	if err != nil {
		return res, t.unlessPlainer(system, how, err)
	}
	defer func() { err = errors.Join(err, application.OfHarness(system.Close(context.WithoutCancel(ctx)))) }()
	t.Progress("the application runs") // or the line would go on saying what the start has waited for
	live := &trial{System: system, tester: &t, dir: dir, how: how, jobs: jobs, record: facts.Record{
		Format: record.Format, Fault: f.Name, Text: f.Text, Kills: f.Kills(), Copies: f.Kind.Copies, IfLost: f.Kind.Advice.Lost, IfAvoidable: f.Kind.Advice.Avoidable,
		Backoff: t.Backoff, Schedule: f.schedule, Contents: map[int64]record.Content{}, Followers: map[string]bool{},
	}}
	unconnected := system.FailedConnections()
	stopFollowing := live.followLogs(ctx)
	err = t.unlessPlainer(system, how, system.Explain(live.work(ctx, f)))
	outputs := stopFollowing()
	if err != nil {
		return res, err
	}
	r := live.snapshot()
	res = Result{Record: r, Printed: live.printed}
	r.Unconnected, r.Seconds, res.Said = max(0, system.FailedConnections()-unconnected), time.Since(began).Seconds(), system.Seen()
	res.Programs = programsOf(system, t.Machine.Servers())
	for _, p := range system.Processes() {
		res.Said = append(res.Said, p.Said())
	}
	r.Slept = len(r.Steps) > 0 && system.Wakeups() == live.wakeups && !r.StartedSince(r.Steps[len(r.Steps)-1].At)
	r.Unanswered, r.Statements, r.NoTimers = system.Unanswered(), system.Statements(), live.keepsNoTimers()
	r.Connections = system.Connections()
	missing := live.view().Missing
	if missing {
		r.Activities = system.Activities()
		r.Slept = r.Slept || live.schedulerSlept(r)
	}
	if missing || t.KeepsWrites {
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
	return res, err
}

// newJobLog returns nil for a run whose jobs are not followed. The first run shows that the application works
// without proxies, and the second which jobs it writes without a fault.
func (t *Plan) newJobLog(f *Fault) *joblog.Log {
	hasQueue := slices.ContainsFunc(t.File.Services, func(name string) bool { return name != application.Kafka })
	if !hasQueue || f.floods() || f.Alone > 0 || len(t.Learned.Runs) == 0 {
		return nil
	}
	return new(joblog.Log)
}

// hasControls reports whether this is the fault-free run that ends with [record.Controls].
func (t *trial) hasControls() bool {
	return t.how == pace.Learning && !slices.ContainsFunc(t.tester.Learned.Runs, func(r record.Record) bool { return r.Controls != nil })
}

// control makes the experiments that must not change what is learned from the closed record.
func (t *trial) control(ctx context.Context, closed *facts.Record) (*record.Controls, error) {
	m := facts.ModelOf(record.Learned{Settings: t.tester.Model.Settings, Runs: []record.Record{record.Record(*closed)}})
	c := new(record.Controls)
	if m.CountMissing(closed.Unswept()) == 0 {
		c.NoNewcomer = t.tryNewcomer(ctx, m)
	}
	var err error
	c.Spoiled, err = t.openSpoiled(ctx, m, closed)
	return c, cmp.Or(err, context.Cause(ctx))
}

// PutAside keeps the folder of a run that is repeated, so that the next one begins with an empty $RUN_DIR.
func PutAside(dir string) error {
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
	tester  *Plan
	dir     string // of its logs
	how     pace.Manner
	run     effect
	desk    *desk  // nil unless the fault places orders
	wakeups uint64 // at the last step
	opener  opener
	printed string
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
	return t.tester.Model.CountMissing(r)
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
	if f.Alone > 0 {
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
		if r.Skipped = t.run.skipped.Error(); judge.Awaited(t.tester.Model, r) == 0 {
			return nil
		}
	}
	if t.how == pace.Learning && t.snapshot().NothingOrdered() {
		return nil
	}
	if f.CountsCustomers {
		return t.awaitLastCustomer(ctx)
	}
	if len(f.Probes) > 0 {
		return t.probe(ctx, f.Probes)
	}
	return t.settle(ctx)
}

// programsOf has the processes of a system by their names, without the containers of its databases and queues.
func programsOf(system *application.System, servers []string) map[string]application.Program {
	programs := map[string]application.Program{}
	for _, p := range system.Processes() {
		if !slices.ContainsFunc(servers, func(server string) bool { return strings.HasPrefix(p.Name(), server+"-") }) {
			programs[p.Name()] = p.Program
		}
	}
	return programs
}

// whySkipped names what in the file may have sent an email, if none of its processes did.
func whySkipped(why string, f application.File) string {
	const stranger = "the email was not sent by one of the processes"
	if !strings.HasPrefix(why, stranger) {
		return why
	}
	for _, name := range slices.Sorted(maps.Keys(f.Processes)) {
		if run := strings.TrimSpace(f.Processes[name].Run); strings.HasSuffix(run, "&") && !strings.HasSuffix(run, `\&`) {
			return fmt.Sprintf("%s: the command of process %s ends with &, so its program runs where no fault reaches it. Remove the &", stranger, name)
		}
	}
	if f.Order != "" {
		return strings.Replace(why, "the workload", "order", 1)
	}
	return why
}
