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
	"mailproof/apptest/pace"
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

// opener is the state of the command open in a run.
type opener struct {
	inbox inbox.Inbox
	seen  [2]int // the lines of expect and the stored copies, when emails were last looked for
	hung  int
	kept  []ledger.Attempt // for [trial.openSpoiled]
}

// openNew opens the emails that have arrived since the last call, and reports whether there were any. It is called
// only after the fault, so the fault breaks no step of the command.
func (t *trial) openNew(ctx context.Context) (bool, error) {
	if t.tester.File.Open == "" || t.record.Fault == facts.LongOutage || t.run.silence != nil || t.run.skipped != nil { // a silent connection still holds its process
		return false, nil
	}
	r, m := t.snapshot(), t.tester.Model
	seen := [2]int{len(r.Listed), r.Stored()}
	if seen == t.opener.seen || t.how == pace.Learning && r.Swept > 0 {
		return false, nil
	}
	if t.opener.seen = seen; t.how == pace.Learning {
		r = r.Unswept()
		m = facts.ModelOf(record.Learned{Settings: m.Settings, Runs: []record.Record{record.Record(*r)}})
	}
	due := m.ToOpen(r, 1)
	if t.hasControls() {
		due = t.opener.keepForSpoiling(m, due)
	}
	if len(due) == 0 || t.opener.hung >= mostHung {
		return false, nil
	}
	return true, t.openUntilSure(ctx, r, due, func(ledger.Attempt) bool { return true })
}

// openBeforeRepeat opens the emails of failed orders, as their customers may before the orders are sent again. The last
// email of another customer comes first, and shows whether the application has recovered.
func (t *trial) openBeforeRepeat(ctx context.Context, customers []string) error {
	r, m := t.snapshot(), t.tester.Model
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
	return t.openUntilSure(ctx, r, due, func(a ledger.Attempt) bool { return ofFailed(a) || found && a.ID == control[0].ID })
}

// openUntilSure opens the emails that are due. After a fault, it tries those again that have failed and that are wanted:
// a few times, and for as long as nothing shows that the application has recovered.
func (t *trial) openUntilSure(ctx context.Context, r *facts.Record, due [][]ledger.Attempt, wanted func(ledger.Attempt) bool) error {
	recovering, cancel := context.WithTimeout(ctx, t.tester.File.Within)
	defer cancel()
	if !r.OpensAgain(r.Closed) {
		_ = t.AwaitReady(recovering) // the tries show it if a process has not come back
	}
	for began, tries := r.Closed, openTries; ; {
		if err := t.openEach(ctx, due); err != nil || t.how == pace.Learning {
			return err
		}
		now := t.snapshot()
		if !now.OpensAgain(began) && recovering.Err() == nil {
			tries++
		}
		due = facts.Filter(t.tester.Model.ToOpen(now, tries), func(copies []ledger.Attempt) bool { return wanted(copies[0]) })
		if len(due) == 0 || t.opener.hung >= mostHung || !sleep.For(ctx, time.Second) {
			return context.Cause(ctx)
		}
	}
}

// openEach tries the copies of each email until one works.
func (t *trial) openEach(ctx context.Context, emails [][]ledger.Attempt) error {
	r := t.snapshot()
	for _, a := range r.Rows {
		if a.Stored && !t.opener.inbox.Has(a.ID) {
			raw, _ := t.rawMail(a) // openCopy reports one that is gone
			t.opener.inbox.Add(a, raw)
		}
	}
	for i, copies := range emails {
		t.tester.Progress(fmt.Sprintf("runs open for email %d of %d", i+1, len(emails)))
		for _, a := range copies {
			if t.opener.hung >= mostHung {
				return nil
			}
			o, err := t.openCopy(ctx, a, t.customerOf(r, a), nil)
			if err != nil {
				return cmp.Or(context.Cause(ctx), application.OfHarness(err))
			}
			t.update(func(r *facts.Record) { r.Opens = append(r.Opens, o) })
			if o.Hung {
				t.opener.hung++
			}
			if took := time.Duration(o.To - o.From); i == 1 && t.hasControls() && took*time.Duration(len(emails)) > slowOpens {
				t.tester.Progress(fmt.Sprintf("%sopen takes %s for one email, and each run opens all of them. A quicker command, or a lower value of orders, shortens the test", Notice, judge.About(took)))
			}
			if o.Failed == "" || o.Hung {
				break
			}
		}
	}
	return nil
}

// rawMail takes a row of [trial.snapshot].
func (t *trial) rawMail(a ledger.Attempt) ([]byte, bool) {
	if a.ID > math.MaxUint32 {
		return t.Resend.Mail(a.ID & math.MaxUint32)
	}
	return t.SMTP.Mail(a.ID)
}

// customerOf returns the variables of the order that an email is for. A workload has only a recipient.
func (t *trial) customerOf(r *facts.Record, a ledger.Attempt) map[string]string {
	if n := application.Number(facts.RecipientOf(a)); n > 0 && len(r.Orders) > 0 {
		variables := t.tester.File.CustomerVariables(n)
		variables["N"] = strconv.Itoa(r.NumberFor(a))
		return variables
	}
	return map[string]string{"N": "", "EMAIL": a.Recipient, "PHONE": ""}
}

// openCopy runs the command once. What an email says reaches it only in variables and in the file.
func (t *trial) openCopy(ctx context.Context, a ledger.Attempt, variables map[string]string, wrong inbox.Spoiled) (o record.Open, err error) {
	raw, kept := t.rawMail(a)
	if !kept {
		return o, fmt.Errorf("open: the mail server no longer has %q to %s", a.Subject, a.Recipient)
	}
	file, err := os.CreateTemp(t.TempDir(), "mailproof-*.eml")
	if err != nil {
		return o, err
	}
	defer func() { _ = os.Remove(file.Name()) }()
	_, err = file.Write(wrong.Email(raw))
	if err = errors.Join(err, file.Close()); err != nil {
		return o, err
	}
	o.Row = a.ID
	link, code := t.opener.inbox.Choose(a.ID)
	o.Link, o.Code = wrong.Link(link), wrong.Code(code)
	maps.Copy(variables, t.tester.File.Extra) // the command may check the expiry itself, so it needs the application's clock
	variables["LINK"], variables["CODE"], variables["MAIL_FILE"] = o.Link, o.Code, file.Name()

	log, err := os.OpenFile(filepath.Join(t.dir, "open.log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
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
	limit := min(t.tester.File.Within, longestOpen)
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	o.From = evidence.Now()
	end, err := t.RunWith(limited, "open", t.tester.File.Open, variables)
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

// openHeading begins the output of each try in open.log.
const openHeading = "--- mailproof opens "

// probe lets the emails of a run without a fault grow old, and opens one at each age.
func (t *trial) probe(ctx context.Context, probes []facts.Probe) error {
	if err := t.readExpect(ctx); err != nil {
		return err
	}
	t.await(ctx, t.tester.File.Within, func() bool { return t.missing() == 0 })
	m := t.tester.Model
	dwell, ahead := pace.DwellOf(m), time.Duration(0)
	for _, p := range probes {
		a, age, ok := m.Sample(t.snapshot(), p)
		if !ok {
			continue
		}
		t.tester.Progress("checks whether an email works after " + judge.About(p.Age) + " without a fault")
		pause := p.Real - (age - ahead)
		if p.Real < p.Age {
			pause = max(pause, dwell)
			if more := (p.Age - age - pause).Truncate(time.Second); more > 0 {
				ahead, age = ahead+more, age+more
				if err := t.step(m.Delay + ahead); err != nil {
					return err
				}
			}
		}
		if !sleep.For(ctx, max(pause, p.Age-age)) {
			break
		}
		if err := t.openEach(ctx, [][]ledger.Attempt{{a}}); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// keepForSpoiling takes one email of each kind from those that are due, if another of that kind is left. It is never
// opened as it is: a one-time link would then fail anyway, and a check of the customer's state would succeed anyway.
func (o *opener) keepForSpoiling(m *facts.Model, due [][]ledger.Attempt) (rest [][]ledger.Attempt) {
	for i, copies := range due {
		a := copies[0]
		sameKind := func(b ledger.Attempt) bool { return m.OneKind(a.Subject, b.Subject) }
		hasTwin := slices.ContainsFunc(due[i+1:], func(other []ledger.Attempt) bool { return sameKind(other[0]) })
		if hasTwin && !slices.ContainsFunc(o.kept, sameKind) {
			o.kept = append(o.kept, a)
		}
		if !slices.ContainsFunc(o.kept, func(b ledger.Attempt) bool { return a.ID == b.ID }) {
			rest = append(rest, copies)
		}
	}
	return rest
}

// openSpoiled shows whether open can fail. It comes last in its run, so a lock-out after a wrong code harms nothing.
func (t *trial) openSpoiled(ctx context.Context, m *facts.Model, r *facts.Record) (tries []record.Open, err error) {
	for _, a := range t.opener.kept {
		wrong := t.opener.inbox.Spoil(a.ID)
		if len(wrong) == 0 || !m.IsUsable(a.Subject) {
			continue
		}
		t.tester.Progress("checks that open fails with a wrong link or code")
		o, err := t.openCopy(ctx, a, t.customerOf(r, a), wrong)
		if err != nil {
			return nil, cmp.Or(context.Cause(ctx), application.OfHarness(err))
		}
		tries = append(tries, o)
	}
	return tries, nil
}
