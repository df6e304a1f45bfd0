// Package apptest finds out what the customers of an application receive when something breaks
// while it sends: which emails are lost, and which arrive twice without need.
//
// It runs the application twice without a fault, to learn which emails it sends, and then once
// with each fault, always on a fresh system. It evaluates only the mail server's ledger.
//
// Guarantees:
//
//   - A fault without evidence that it took effect never passes.
//   - A duplicate is called unavoidable only if the sender could not know that the email had
//     arrived, and the mail server removes no duplicates: see [history.unavoidable].
package apptest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/harness/targets/application"
	"mailproof/reports"
)

type Config struct {
	File application.File
	// Dir receives the logs, a folder for each run.
	Dir  string
	Seed uint64
	// Only these faults; all if empty.
	Only []string
	// Begin is called before each run, Progress during it, and Done with its result.
	Begin    func(name, text string)
	Progress func(text string)
	Done     func(reports.ApplicationFault)
	// Again is the command that runs one fault again.
	Again func(fault string) string
}

// email is one email to one recipient.
type email struct{ recipient, name string }

func (e email) String() string { return fmt.Sprintf("%s %q", e.recipient, e.name) }

type tester struct {
	Config
	machine  *application.Machine
	settings Settings
	// Learned from the runs without a fault.
	expected  map[email]bool
	transport string        // of the ledger's rows: smtp, resend
	workload  time.Duration // the longest
	scheduled int           // what pending still counts at the end, such as jobs for the next day
	// middle is the recipient in the middle of a run, "" for any. A fault at that email may also
	// affect the emails before it.
	middle string
}

// ErrNotTestable is returned if the runs without a fault do not show what to expect.
var ErrNotTestable = errors.New("the application cannot be tested yet")

// Learn runs the application twice without a fault, and saves what it has learned in c.Dir.
func Learn(ctx context.Context, c Config, m *application.Machine) (Learned, error) {
	t := &tester{Config: c, machine: m, settings: settingsOf(c.File)}
	if err := t.learn(ctx); err != nil {
		return Learned{}, err
	}
	l := Learned{
		Format: format, Seed: c.Seed, Settings: settingsOf(c.File), Transport: t.transport, Workload: t.workload, Scheduled: t.scheduled,
		Middle: t.middle, Emails: listed(t.expected),
	}
	return l, save(filepath.Join(c.Dir, learnedFile), l)
}

// RunFault runs the application with one fault on a fresh system, and saves the record in the
// fault's folder below c.Dir. Calls may overlap.
func RunFault(ctx context.Context, c Config, m *application.Machine, l Learned, f Fault) (Record, error) {
	t := l.tester()
	t.Config, t.machine = c, m
	r, err := t.run(ctx, &f)
	if err != nil {
		return Record{}, err
	}
	record := Record{
		Format: format, Fault: f.Name, Text: f.Text, Witness: r.witness, Seconds: r.seconds, Command: c.Again(f.Name),
		Expected: listed(r.expected), Rows: r.rows, Events: r.events, CutOff: r.cutOff, Pending: r.pending,
		IfLost: f.lost, IfAvoidable: f.avoidable,
	}
	if r.skipped != nil {
		record.Skipped = r.skipped.Error()
	}
	if r.workload != nil {
		record.WorkloadFailed = r.workload.Error()
	}
	return record, save(filepath.Join(c.Dir, f.Name, recordFile), record)
}

// learn runs the application twice without a fault, and compares what it sent.
func (t *tester) learn(ctx context.Context) error {
	var runs [2]map[email]bool
	var recipients []string // by arrival
	for i := range runs {
		r, err := t.run(ctx, &Fault{Name: fmt.Sprintf("no-fault-%d", i+1)})
		if err != nil {
			return fmt.Errorf("%w: %w", ErrNotTestable, err)
		}
		if r.workload != nil {
			return fmt.Errorf("%w: the workload failed without a fault: %w", ErrNotTestable, r.workload)
		}
		if runs[i], err = t.sent(r); err != nil {
			return fmt.Errorf("%w: %w", ErrNotTestable, err)
		}
		t.scheduled += r.pending
		recipients = nil
		for _, a := range r.rows {
			if a.Stored {
				recipients = append(recipients, a.Recipient)
			}
		}
	}
	first, second := missing(runs[0], runs[1]), missing(runs[1], runs[0])
	if t.File.Expect == "" && len(first)+len(second) > 0 {
		return fmt.Errorf(`%w: two runs without a fault sent different emails
  only the first:  %s
  only the second: %s
If a subject holds a number that changes, set expect to a command that prints the recipients of a run, or (SMTP only)
same-email to a header whose value stays the same, such as To. If some emails came too late, raise quiet (%s)`,
			ErrNotTestable, some(first), some(second), t.File.Quiet)
	}
	t.expected = runs[0]
	if t.File.Expect == "" {
		t.middle = recipients[len(recipients)/2]
	}
	return nil
}

// missing lists what a has and b has not.
func missing(a, b map[email]bool) []email {
	var out []email
	for e := range a {
		if !b[e] {
			out = append(out, e)
		}
	}
	slices.SortFunc(out, func(a, b email) int { return strings.Compare(a.String(), b.String()) })
	return out
}

func some(all []email) string {
	const most = 3
	if len(all) == 0 {
		return "none"
	}
	words := make([]string, 0, most)
	for _, e := range all[:min(most, len(all))] {
		words = append(words, e.String())
	}
	if more := len(all) - most; more > 0 {
		words = append(words, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(words, ", ")
}

// sent returns the emails of a run without a fault.
func (t *tester) sent(r *run) (map[email]bool, error) {
	sent := map[email]bool{}
	for e, attempts := range r.emails() {
		copies := 0
		for _, a := range attempts {
			if a.Stored {
				copies++
				t.transport = a.Transport
			}
		}
		if copies > 1 {
			return nil, fmt.Errorf(`%d emails to %s without any fault.
If they are different emails, set same-email to a header that tells them apart (SMTP only), or change the workload. If not,
the application sends emails twice`, copies, e)
		}
		if copies == 1 {
			sent[e] = true
		}
	}
	if t.File.Expect != "" && len(sent) > 0 {
		if len(r.expected) == 0 {
			return nil, fmt.Errorf("expect printed nothing, but %d emails arrived", len(sent))
		}
		if late := missing(r.expected, sent); len(late) > 0 {
			return nil, fmt.Errorf("expect printed emails that did not arrive: %s", some(late))
		}
		return r.expected, nil
	}
	if len(sent) == 0 {
		return nil, fmt.Errorf(`no email arrived within %s, neither at $SMTP_HOST:$SMTP_PORT nor at $RESEND_BASE_URL.
Check that env gives the application the address of its mail server. The logs are in %s

%s`,
			t.File.Within, t.Dir, strings.Join(r.logs, "\n\n"))
	}
	return sent, nil
}

// run is one finished run of the application.
type run struct {
	tester   *tester
	expected map[email]bool
	rows     []ledger.Attempt
	events   []application.Event
	logs     []string      // what each process said last
	workload error         // how the workload failed
	cutOff   time.Duration // after which the workload was killed; 0 if it ended
	witness  string        // of the fault
	skipped  error         // why the fault could not be injected
	pending  int           // emails that the application still has to send, as far as it says so; without the scheduled ones
	seconds  float64
	// unexpected emails arrived at recipients of expected ones.
	unexpected []email
}

// emails groups the attempts by email. One that was refused before its header was read belongs to
// the only email of its recipient, if there is only one.
func (r *run) emails() map[email][]ledger.Attempt {
	all := map[email][]ledger.Attempt{}
	of := map[string][]email{}
	for _, a := range r.rows {
		if a.DotAt == 0 {
			continue
		}
		e := r.email(a)
		if all[e] == nil {
			of[a.Recipient] = append(of[a.Recipient], e)
		}
		all[e] = append(all[e], a)
	}
	for e := range r.expected {
		if all[e] == nil {
			of[e.recipient] = append(of[e.recipient], e)
		}
	}
	for _, a := range r.rows {
		if own := of[a.Recipient]; a.DotAt == 0 && len(own) == 1 {
			all[own[0]] = append(all[own[0]], a)
		}
	}
	for _, attempts := range all {
		slices.SortFunc(attempts, func(a, b ledger.Attempt) int { return int(a.From - b.From) })
	}
	return all
}

// email names the email of an attempt. Where expect prints only a recipient, all emails to it are
// one.
func (r *run) email(a ledger.Attempt) email {
	if whole := (email{recipient: a.Recipient}); r.expected[whole] {
		return whole
	}
	if r.tester.settings.SameEmail && a.Key != "" && a.Transport == "smtp" {
		return email{a.Recipient, a.Key}
	}
	return email{a.Recipient, a.Subject}
}

// run starts a fresh system, lets it work with the fault, and waits until it has sent its emails.
func (t *tester) run(ctx context.Context, f *Fault) (r *run, err error) {
	began := time.Now()
	copies := max(1, f.copies)
	name := "run_" + strings.ReplaceAll(f.Name, "-", "_")
	system, err := t.machine.Start(ctx, t.File, name, filepath.Join(t.Dir, f.Name), t.Seed, copies)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, system.Close(context.WithoutCancel(ctx))) }()
	r = &run{tester: t, expected: t.expected}
	live := &trial{System: system, tester: t, run: r}
	if err := live.work(ctx, f); err != nil {
		return nil, err
	}
	r.rows, r.events = live.rows(), system.Events()
	for _, p := range system.Processes() {
		r.logs = append(r.logs, p.Said())
	}
	r.seconds = time.Since(began).Seconds()
	return r, nil
}

// trial is a run that is in progress.
type trial struct {
	*application.System
	tester *tester
	run    *run
}

func (t *trial) rows() []ledger.Attempt { return slices.Concat(t.SMTP.Ledger(), t.Resend.Ledger()) }

// work injects the fault, runs the workload, and waits for the emails.
func (t *trial) work(ctx context.Context, f *Fault) error {
	injected := make(chan error, 1)
	remove, err := f.inject(ctx, t, injected)
	if err != nil {
		return err
	}
	defer remove()
	t.tester.Progress("workload runs")
	t.run.workload = t.runWorkload(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if t.run.workload != nil && t.tester.expected == nil {
		return nil // without a fault it must not fail
	}
	if t.tester.File.Expect != "" {
		if err := t.readExpected(ctx); err != nil {
			return err
		}
	}
	select {
	case err := <-injected:
		if err != nil {
			return err
		}
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if t.run.skipped != nil {
		return nil
	}
	return t.settle(ctx)
}

// runWorkload kills the workload of a run with a fault after a while: it may wait for an email that is lost.
func (t *trial) runWorkload(ctx context.Context) error {
	if t.tester.expected == nil {
		began := time.Now()
		defer func() { t.tester.workload = max(t.tester.workload, time.Since(began)) }()
		return t.Run(ctx, "workload", t.tester.File.Workload)
	}
	limit := t.tester.workload + t.tester.File.Within
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := t.Run(limited, "workload", t.tester.File.Workload)
	if errors.Is(err, context.DeadlineExceeded) {
		t.run.cutOff, err = limit, nil
	}
	return err
}

// readExpected asks the application which emails it has to send: a recipient on each line, and
// behind a space what else names the email.
func (t *trial) readExpected(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, t.tester.File.Within)
	defer cancel()
	out, err := t.Output(limited, t.tester.File.Expect)
	for err != nil && t.tester.expected != nil && wait(limited, time.Second) { // the process that it asks may have been killed
		out, err = t.Output(limited, t.tester.File.Expect)
	}
	if err != nil {
		return fmt.Errorf("expect: %w", err)
	}
	t.run.expected = map[email]bool{}
	for line := range strings.Lines(out) {
		if recipient, name, _ := strings.Cut(strings.TrimSpace(line), " "); recipient != "" {
			t.run.expected[email{recipient, strings.TrimSpace(name)}] = true
		}
	}
	return nil
}

// settle returns when the emails have arrived and then nothing has happened for a while, or when
// the time is up.
func (t *trial) settle(ctx context.Context) error {
	file := t.tester.File
	watching, stop := context.WithTimeout(ctx, file.Within)
	defer stop()
	viaSMTP, viaResend := t.SMTP.Subscribe(watching), t.Resend.Subscribe(watching)
	quiet := time.NewTimer(file.Quiet)
	defer quiet.Stop()
	var failed error // how pending did the last time: the process that it asks may have been killed
	for {
		select {
		case <-viaSMTP:
			quiet.Reset(file.Quiet)
		case <-viaResend:
			quiet.Reset(file.Quiet)
		case <-quiet.C:
			if t.tester.expected == nil {
				if err := t.fails(); err != nil {
					return err
				}
			}
			done, err := t.finished(watching)
			if watching.Err() == nil {
				failed = err
			}
			if done || failed != nil && t.tester.expected == nil {
				return failed
			}
			quiet.Reset(time.Second)
		case <-watching.Done():
			return cmp.Or(context.Cause(ctx), failed)
		}
		t.tester.Progress(fmt.Sprintf("%d emails arrived", t.SMTP.Totals().Stored+t.Resend.Totals().Stored))
	}
}

// fails returns an error for a process that ends with an error again and again, although nothing
// was broken yet.
func (t *trial) fails() error {
	ends := map[string]int{}
	for _, e := range t.Events() {
		if strings.HasPrefix(e.What, application.Ended) {
			ends[e.Process]++
		}
	}
	for _, p := range t.Processes() {
		if ends[p.Name()] >= 3 {
			return fmt.Errorf("a process ends with an error again and again: %s", p.Said())
		}
	}
	return nil
}

// finished reports whether the application has nothing left to send.
func (t *trial) finished(ctx context.Context) (bool, error) {
	if t.SMTP.Totals().Open+t.Resend.Totals().Open > 0 {
		return false, nil
	}
	if t.tester.File.Pending != "" {
		out, err := t.Output(ctx, t.tester.File.Pending)
		if err != nil {
			return false, fmt.Errorf("pending: %w", err)
		}
		left, err := strconv.Atoi(out)
		if err != nil {
			return false, fmt.Errorf("pending printed %q, not a number", out)
		}
		t.run.pending = max(0, left-t.tester.scheduled)
		// Jobs may be scheduled only after an email was sent, so a missing one can hide an email.
		if t.run.pending > 0 || t.tester.scheduled == 0 {
			return t.run.pending == 0, nil
		}
	}
	return t.run.known(t.rows(), t.Events()), nil
}

// known reports whether all emails have arrived and their senders know it: others may come again.
func (r *run) known(rows []ledger.Attempt, events []application.Event) bool {
	sure := map[email]bool{}
	for _, a := range rows {
		if a.DotAt > 0 {
			sure[r.email(a)] = (a.Stored || a.Deduplicated) && a.ReplyWritten && !a.PeerGone && !interrupted(a, events)
		}
	}
	for _, is := range sure {
		if !is {
			return false
		}
	}
	return len(sure) > 0 && len(missing(r.expected, sure)) == 0
}
