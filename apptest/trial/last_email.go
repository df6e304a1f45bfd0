package trial

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/judge"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
	"mailproof/harness/evidence"
)

// Kills and outages hit twice: with a backlog behind the email, and on the last email. The first shows what becomes of
// the emails that a sender has claimed. The second shows a sender that recovers only when a new order wakes it.

const (
	// minForBacklog customers are a blocker, one ahead, the one who is hit, one behind, and one after the kill.
	minForBacklog = 5
	// minResumeWait is how long a sender gets to send again before the last email is given up.
	minResumeWait = 15 * time.Second
	// stragglerWait is how long the next of the other emails is awaited once it does.
	stragglerWait = 2 * time.Second
)

// whyNoQueue says why orders cannot decide which emails wait, "" if they can.
func (t *trial) whyNoQueue() string {
	switch m := t.tester.Model; {
	case t.tester.File.Order == "":
		return judge.NoOrder
	case m.InRequest && !workerSends(t.tester.File, t.tester.Learned):
		return "without a fault, each email was sent before its order had ended"
	case m.Delay > 0:
		return "the application sends only when its clock is moved"
	case len(shoppers{t}.Addresses()) == 0:
		return "no order emails its $EMAIL"
	}
	return ""
}

// workerSends reports whether a process that serves no port has connected without a fault. It has a queue, even if it
// was quicker than the end of each order.
func workerSends(file application.File, l record.Learned) bool {
	for _, r := range l.Runs {
		for _, c := range r.Connections {
			if p, known := file.Processes[c.Process]; known && p.Ready == "" {
				return true
			}
		}
	}
	return false
}

// whyNoBacklog says why a fault that wants one cannot even try, "" if it can.
func (t *trial) whyNoBacklog(f *Fault) string {
	switch why := t.whyNoQueue(); {
	case why != "", f.breaksServices():
		return why
	case len(t.onMainChannel()) < len(t.tester.usual):
		return "the application sends in more than one way"
	case len(shoppers{t}.Addresses()) < minForBacklog:
		return "too few customers order; raise orders"
	}
	return ""
}

func (t *trial) onMainChannel() []ledger.Attempt {
	main := mainChannel(t.tester.usual).Transport
	return facts.Filter(t.tester.usual, func(a ledger.Attempt) bool { return a.Transport == main })
}

// customersForLastEmail is how many of the usual ones order only for the second hit, or for [trial.probeRetry].
func (t *trial) customersForLastEmail(f *Fault) int {
	if t.tester.Backoff > 0 && t.whyNoProbe() == "" && len(shoppers{t}.Addresses()) >= minToHoldBack {
		return 1
	}
	if !f.wantsLastEmail() || t.whyNoQueue() != "" {
		return 0
	}
	needed := 1
	if f.breaksServices() {
		needed = 2 * len(t.Services()) // the last email waits behind the one that is being sent
	}
	return max(0, min(needed, len(shoppers{t}.Addresses())-minToHoldBack))
}

// hitLastEmail injects the fault again, if the application has recovered. It notes what the run has left out.
func (t *trial) hitLastEmail(ctx context.Context, f *Fault) (err error) {
	if t.run.skipped != nil || t.run.witness == "" {
		return nil
	}
	var noBacklog, noLast string
	if f.wantsBacklog() {
		noBacklog = t.whyNoBacklog(f)
	}
	if f.wantsLastEmail() {
		noLast, err = t.tryLastEmail(ctx, f)
	}
	t.run.addRemark(leftOut(noBacklog, noLast))
	return err
}

// leftOut is the note for the two reasons, each of which may be "".
func leftOut(noBacklog, noLast string) string {
	if noBacklog != "" && noBacklog == noLast {
		return "No backlog was made, and the last email was not hit (" + noBacklog + ")."
	}
	var sentences []string
	if noBacklog != "" {
		sentences = append(sentences, "No backlog was made ("+noBacklog+").")
	}
	if noLast != "" {
		sentences = append(sentences, "The last email was not hit ("+noLast+").")
	}
	return strings.Join(sentences, " ")
}

func (e *effect) addRemark(text string) { e.remark = strings.TrimSpace(e.remark + " " + text) }

// tryLastEmail hits only if all emails so far have arrived, so that none meets the fault twice. One that still waits,
// as for a lease, already is an email after which no order follows: a further order might be what brings it.
func (t *trial) tryLastEmail(ctx context.Context, f *Fault) (whyNot string, err error) {
	if why := t.whyNoQueue(); why != "" {
		return why, nil
	}
	t.tester.Progress("waits for the emails so far, before the last one is ordered")
	// Within counts anew from the second hit, so that must not follow an email which was late after the first.
	timely, cancel := context.WithTimeout(ctx, t.tester.File.Within)
	defer cancel()
	if !t.awaitResumption(timely) {
		return "no later order had got its email yet", nil
	}
	if !t.awaitStragglers(timely) {
		return "", nil
	}
	if t.recovery.next > t.tester.Supply.Max {
		return "no customer was left: " + t.tester.Supply.Why, nil
	}
	if _, err := t.openNew(ctx); err != nil { // a link is judged only if an order has shown the recovery
		return "", err
	}
	failedBefore := t.snapshot().OrdersFailed()
	w, err := t.injectAgain(ctx, f)
	switch {
	case errors.As(err, new(faults.Skipped)), errors.As(err, new(faults.Inapplicable)), errors.Is(err, faults.ErrNoMoment):
		whyNot = err.Error()
		t.update(func(r *facts.Record) { r.Ordered = max(r.Ordered, r.Orders[len(r.Orders)-1].To) })
	case err != nil:
		return "", err
	default:
		t.run.witness += "; at the last email, " + w.Text
		t.run.addRemark(w.Note)
		if f.Kills() { // within begins when the process is started again
			t.await(ctx, t.tester.Model.Again, func() bool { return t.missing() == 0 })
		}
		t.update(func(r *facts.Record) { r.Ordered = evidence.Now() })
	}
	if t.snapshot().OrdersFailed() > failedBefore {
		return whyNot, t.retryFailed(ctx)
	}
	return whyNot, nil
}

// awaitResumption reports whether an order after the fault has got its emails.
func (t *trial) awaitResumption(ctx context.Context) bool {
	m := t.tester.Model
	r := t.snapshot()
	if !m.TakesOrdersAgain(r) {
		return false
	}
	later := facts.Filter(r.Orders, func(o record.Order) bool { return o.From > r.Repaired && o.Failed == "" && m.IsCustomer(o.Email) })
	limit := m.Again + max(minResumeWait, 3*m.Latency)
	return len(later) > 0 && t.await(ctx, limit, func() bool { return shoppers{t}.Served(later[len(later)-1].Email) })
}

// awaitStragglers waits as long as the missing emails keep coming, and reports whether all have.
func (t *trial) awaitStragglers(ctx context.Context) bool {
	for left := t.missing(); left > 0; left = t.missing() {
		if !t.await(ctx, stragglerWait, func() bool { return t.missing() < left }) {
			return false
		}
	}
	return true
}

// injectAgain returns when the fault and its orders have ended.
func (t *trial) injectAgain(ctx context.Context, f *Fault) (faults.Witness, error) {
	a := t.site()
	t.openDesk(a, t.recovery.next-1)
	t.desk.purpose = "hits the last email, "
	a.LastEmail = true
	a.Usual = addressed(t.onMainChannel())
	a.Settled = f.Settled
	a.Broken = func(again record.Breaks) {
		t.update(func(r *facts.Record) {
			all := *r.Breaks
			all.Cases = slices.Concat(all.Cases, facts.Filter(again.Cases, func(c faults.Case) bool { return c.Untried == "" }))
			r.Breaks = &all
		})
	}
	if a.NextCustomer() == "" {
		return faults.Witness{}, faults.Skipped(faults.NoCustomerLeft)
	}
	o := f.Kind.Make(a, faults.Params{ID: f.Name + "-last", Wait: t.tester.withinOrStart()})
	if err := o.Prepare(ctx); err != nil {
		return faults.Witness{}, err
	}
	if !f.wantsBacklog() { // the others place their orders themselves
		a.Order(ctx)
	}
	w, err := o.Inject(ctx)
	limited, cancel := context.WithTimeout(ctx, t.tester.File.Within+t.turn())
	defer cancel()
	_, ended := t.desk.takeOver(limited)
	ended()
	if cleanupErr := o.Cleanup(ctx); cleanupErr != nil {
		return w, cleanupErr
	}
	return w, err
}
