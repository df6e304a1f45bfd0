package trial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/inbox"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

const (
	// openTries is how often a copy is tried after a fault: a pool may still hold closed connections.
	openTries   = 3
	longestOpen = 30 * time.Second
	// slowOpens is the time for those of one run that is worth a notice. The first is not measured: it meets cold caches.
	slowOpens = 30 * time.Second
	// mostHung is the number of commands that hang after which a run opens nothing more.
	mostHung = 2
	// mostSaid limits the bytes of output in a record.
	mostSaid = 200
)

// opener runs the command open, which uses the link or the code of an email as its customer would.
type opener struct {
	plan   *Plan
	system *application.System
	rec    *recorder
	effect *effect

	dir string // of open.log
	off bool   // the file has no open, or the fault is one after which nothing is opened

	inbox inbox.Inbox
	seen  [2]int // the lines of expect and the stored copies, when emails were last looked for
	hung  int
	kept  []ledger.Attempt // for [opener.openSpoiled]
}

// openNew opens the emails that have arrived since the last call, and reports whether there were any. It is called
// only after the fault, so the fault breaks no step of the command.
func (op *opener) openNew(ctx context.Context) (bool, error) {
	if op.off || op.effect.silence != nil || op.effect.skipped != nil { // a silent connection still holds its process
		return false, nil
	}
	r := op.rec.snapshot()
	m := op.plan.Model
	seen := [2]int{len(r.Listed), r.Stored()}
	sweeping := op.plan.learning() && r.Swept > 0
	if seen == op.seen || sweeping {
		return false, nil
	}
	op.seen = seen
	if op.plan.learning() {
		r = r.Unswept()
		m = facts.ModelOf(record.Learned{Settings: m.Settings, Runs: []record.Record{record.Record(*r)}})
	}
	due := m.ToOpen(r, 1)
	if op.plan.hasControls() {
		due = op.keepForSpoiling(m, due)
	}
	if len(due) == 0 || op.hung >= mostHung {
		return false, nil
	}
	return true, op.openUntilSure(ctx, r, due, func(ledger.Attempt) bool { return true })
}

// openBeforeRepeat opens the emails of failed orders, as their customers may before the orders are sent again. The last
// email of another customer comes first, and shows whether the application has recovered.
func (op *opener) openBeforeRepeat(ctx context.Context, customers []string) error {
	r := op.rec.snapshot()
	m := op.plan.Model
	all := m.ToOpen(r, 1)
	ofFailed := func(a ledger.Attempt) bool { return slices.Contains(customers, facts.RecipientOf(a)) }
	due := facts.Filter(all, func(copies []ledger.Attempt) bool { return ofFailed(copies[0]) })
	if len(due) == 0 {
		return nil
	}
	control, found := facts.Find(all, func(copies []ledger.Attempt) bool { return !ofFailed(copies[0]) })
	if found {
		due = slices.Insert(due, 0, control)
	}
	return op.openUntilSure(ctx, r, due, func(a ledger.Attempt) bool { return ofFailed(a) || found && a.ID == control[0].ID })
}

// openUntilSure opens the emails that are due. After a fault, it tries those again that have failed and that are wanted:
// a few times, and for as long as nothing shows that the application has recovered.
func (op *opener) openUntilSure(ctx context.Context, r *facts.Record, due [][]ledger.Attempt, wanted func(ledger.Attempt) bool) error {
	recovering, cancel := context.WithTimeout(ctx, op.plan.File.Within)
	defer cancel()
	if !r.OpensAgain(r.Closed) {
		_ = op.system.Supervisor.AwaitReady(recovering) // the tries show it if a process has not come back
	}
	for began, tries := r.Closed, openTries; ; {
		if err := op.openEach(ctx, due); err != nil || op.plan.learning() {
			return err
		}
		now := op.rec.snapshot()
		if !now.OpensAgain(began) && recovering.Err() == nil {
			tries++
		}
		due = facts.Filter(op.plan.Model.ToOpen(now, tries), func(copies []ledger.Attempt) bool { return wanted(copies[0]) })
		if len(due) == 0 || op.hung >= mostHung || !sleep.For(ctx, time.Second) {
			return context.Cause(ctx)
		}
	}
}

// openEach tries the copies of each email until one works.
func (op *opener) openEach(ctx context.Context, emails [][]ledger.Attempt) error {
	r := op.rec.snapshot()
	for _, a := range r.Rows {
		if a.Stored && !op.inbox.Has(a.ID) {
			raw, _ := op.rawMail(a) // openCopy reports one that is gone
			op.inbox.Add(a, raw)
		}
	}
	for i, copies := range emails {
		op.plan.Progress(fmt.Sprintf("runs open for email %d of %d", i+1, len(emails)))
		for _, a := range copies {
			if op.hung >= mostHung {
				return nil
			}
			o, err := op.openCopy(ctx, a, op.customerOf(r, a), nil)
			if err != nil {
				return cmp.Or(context.Cause(ctx), application.OfHarness(err))
			}
			op.rec.update(func(r *facts.Record) { r.Opens = append(r.Opens, o) })
			if o.Hung {
				op.hung++
			}
			if took := time.Duration(o.To - o.From); i == 1 && op.plan.hasControls() && took*time.Duration(len(emails)) > slowOpens {
				op.plan.Progress(fmt.Sprintf("%sopen takes %s for one email, and each run opens all of them. A quicker command, or a lower value of orders, shortens the test", Notice, judge.About(took)))
			}
			if o.Failed == "" || o.Hung {
				break
			}
		}
	}
	return nil
}

// rawMail takes a row of [recorder.snapshot].
func (op *opener) rawMail(a ledger.Attempt) ([]byte, bool) {
	if a.ID > math.MaxUint32 {
		return op.system.Mail.Resend.Mail(a.ID & math.MaxUint32)
	}
	return op.system.Mail.SMTP.Mail(a.ID)
}

// customerOf returns the variables of the order that an email is for. A workload has only a recipient.
func (op *opener) customerOf(r *facts.Record, a ledger.Attempt) map[string]string {
	if n := application.Number(facts.RecipientOf(a)); n > 0 && len(r.Orders) > 0 {
		variables := op.plan.File.CustomerVariables(n)
		variables["N"] = strconv.Itoa(facts.NumberFor(r.Repeats, r.Opens, a))
		return variables
	}
	return map[string]string{"N": "", "EMAIL": a.Recipient, "PHONE": ""}
}

// openCopy runs the command once. What an email says reaches it only in variables and in the file.
func (op *opener) openCopy(ctx context.Context, a ledger.Attempt, variables map[string]string, wrong inbox.Spoiled) (o record.Open, err error) {
	raw, kept := op.rawMail(a)
	if !kept {
		return o, fmt.Errorf("open: the mail server no longer has %q to %s", a.Subject, a.Recipient)
	}
	file, err := os.CreateTemp(op.system.Workspace.TempDir(), "mailproof-*.eml")
	if err != nil {
		return o, err
	}
	defer func() { _ = os.Remove(file.Name()) }()
	_, err = file.Write(wrong.Email(raw))
	if err = errors.Join(err, file.Close()); err != nil {
		return o, err
	}
	o.Row = a.ID
	link, code := op.inbox.Choose(a.ID)
	o.Link, o.Code = wrong.Link(link), wrong.Code(code)
	maps.Copy(variables, op.plan.File.Extra) // the command may check the expiry itself, so it needs the application's clock
	variables["LINK"], variables["CODE"], variables["MAIL_FILE"] = o.Link, o.Code, file.Name()

	log, err := os.OpenFile(filepath.Join(op.dir, "open.log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return o, err
	}
	heading := openHeading
	if wrong != nil {
		heading += "with wrong values, which must fail: "
	}
	_, err = fmt.Fprintf(log, "\n%s%q to %q, LINK=%q CODE=%q\n", heading, a.Subject, a.Recipient, o.Link, o.Code)
	if err = errors.Join(err, log.Close()); err != nil {
		return o, err
	}
	limit := min(op.plan.File.Within, longestOpen)
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	o.From = evidence.Now()
	end, err := op.system.Shell.RunWith(limited, "open", op.plan.File.Open, variables)
	switch o.To = evidence.Now(); {
	case err != nil && (limited.Err() == nil || ctx.Err() != nil):
		return o, err
	case err != nil:
		o.Failed, o.Hung = "it had not ended after "+judge.About(limit), true
	case end.Status != 0:
		o.Failed = fmt.Sprintf("exit status %d", end.Status)
		if last := end.Said[strings.LastIndexAny(end.Said, "\r\n")+1:]; !strings.HasPrefix(last, openHeading) {
			o.Failed += ", " + strings.ToValidUTF8(last[:min(len(last), mostSaid)], "")
		}
	}
	return o, nil
}

// keepForSpoiling takes one email of each kind from those that are due, if another of that kind is left. It is never
// opened as it is: a one-time link would then fail anyway, and a check of the customer's state would succeed anyway.
func (op *opener) keepForSpoiling(m *facts.Model, due [][]ledger.Attempt) (rest [][]ledger.Attempt) {
	for i, copies := range due {
		a := copies[0]
		sameKind := func(b ledger.Attempt) bool { return m.Opened.OneKind(a.Subject, b.Subject) }
		hasTwin := slices.ContainsFunc(due[i+1:], func(other []ledger.Attempt) bool { return sameKind(other[0]) })
		if hasTwin && !slices.ContainsFunc(op.kept, sameKind) {
			op.kept = append(op.kept, a)
		}
		if !slices.ContainsFunc(op.kept, func(b ledger.Attempt) bool { return a.ID == b.ID }) {
			rest = append(rest, copies)
		}
	}
	return rest
}

// openSpoiled shows whether open can fail. It comes last in its run, so a lock-out after a wrong code harms nothing.
func (op *opener) openSpoiled(ctx context.Context, m *facts.Model, r *facts.Record) (tries []record.Open, err error) {
	for _, a := range op.kept {
		wrong := op.inbox.Spoil(a.ID)
		if len(wrong) == 0 || !m.Opened.IsUsable(a.Subject) {
			continue
		}
		op.plan.Progress("checks that open fails with a wrong link or code")
		o, err := op.openCopy(ctx, a, op.customerOf(r, a), wrong)
		if err != nil {
			return nil, cmp.Or(context.Cause(ctx), application.OfHarness(err))
		}
		tries = append(tries, o)
	}
	return tries, nil
}

// openHeading begins the output of each try in open.log.
const openHeading = "--- mailproof opens "
