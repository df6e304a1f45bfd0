package trial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/pace"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
	"mailproof/internal/textfile"
)

const (
	// turn is the least time for which an order may hold up the next one.
	turn = 2 * time.Second
	// breather follows an order that failed, so that a short outage does not use up all orders.
	breather = 500 * time.Millisecond
)

var errCutOff = errors.New("cut off")

// order returns when the fault has ended, and no customer will order any more.
func (t *trial) order(ctx context.Context, f *Fault, ended <-chan error, lift func()) error {
	var err error
	if occasions[f.Name] != nil {
		err = t.orderTwice(ctx, f, ended)
	} else {
		err = t.orderWhile(ctx, ended)
	}
	if err != nil || f.Kind.Make == nil {
		return err
	}
	if t.recover(ctx, lift); occasions[f.Name] != nil {
		return context.Cause(ctx)
	}
	t.endDeferralLater(ctx, lift)
	if err := t.retryFailed(ctx); err != nil {
		return err
	}
	if err := t.returnAfterSteps(ctx); err != nil {
		return err
	}
	if err := t.hitLastEmail(ctx, f); err != nil {
		return err
	}
	if err := t.probeRetry(ctx); err != nil {
		return err
	}
	if err := t.addDeadAddresses(ctx, f); err != nil {
		return err
	}
	return context.Cause(ctx)
}

// orderWhile places the orders, or runs the workload, and returns when that and the fault have ended.
// Some time after the fault it ends them: they may wait for an email that is lost.
func (t *trial) orderWhile(ctx context.Context, fault <-chan error) error {
	ordering, cut := context.WithCancelCause(ctx)
	defer cut(nil)
	limit := t.tester.Model.Workload + t.tester.withinOrStart()
	if t.tester.File.Order != "" {
		limit += time.Duration(t.tester.File.Orders) * t.turn()
	}
	orders := make(chan error, 1)
	t.update(func(r *facts.Record) { r.Began = evidence.Now() })
	go func() { orders <- t.place(ordering) }()
	var err error
	for orders != nil || fault != nil {
		select {
		case failed := <-fault:
			fault, err = nil, cmp.Or(err, failed)
			t.update(func(r *facts.Record) { r.Repaired = evidence.Now() })
			close(t.recovery.repaired)
			if failed != nil || t.run.skipped != nil {
				cut(errCutOff)
			} else if t.how != pace.Learning {
				go func() {
					if sleep.For(ordering, limit) && sleep.For(ordering, t.untilHangsShow()) {
						cut(errCutOff)
					}
				}()
			}
		case failed := <-orders:
			if orders, err = nil, cmp.Or(err, failed); fault != nil {
				t.tester.Progress(awaitsFault)
			}
			if context.Cause(ordering) == errCutOff && t.tester.File.Order == "" {
				t.update(func(r *facts.Record) { r.WorkloadFailed, r.CutOff = "", limit })
			}
			if err == nil && t.tester.Model.Delay > 0 {
				err = t.makeDue(ordering)
			}
		}
	}
	return cmp.Or(context.Cause(ctx), err)
}

// untilHangsShow is how much longer the running orders need until each has had within since its last attempt.
func (t *trial) untilHangsShow() (left time.Duration) {
	if t.run.silence != nil {
		return 0
	}
	for _, h := range t.tester.Model.Read(t.snapshot()).Hangs() {
		if !h.Hung && !h.Waiting {
			left = max(left, t.tester.File.Within-h.Lasted()+glance)
		}
	}
	return left
}

// makeDue moves the clock for an application that sends nothing before that: the fault waits for its emails.
func (t *trial) makeDue(ctx context.Context) error {
	if !sleep.For(ctx, t.tester.File.Quiet) || slices.ContainsFunc(t.snapshot().Rows, func(a ledger.Attempt) bool { return t.tester.Model.IsCustomer(facts.RecipientOf(a)) }) {
		return nil
	}
	if err := t.readExpect(ctx); err != nil {
		return err
	}
	return t.step(t.tester.Model.Delay)
}

func (t *trial) place(ctx context.Context) error {
	defer t.update(func(r *facts.Record) { r.Ordered = evidence.Now() })
	if t.tester.File.Order != "" {
		return t.placeOrders(ctx)
	}
	t.tester.Progress("workload runs")
	if err := t.Run(ctx, "workload", t.tester.File.Workload); err != nil {
		t.update(func(r *facts.Record) { r.WorkloadFailed = err.Error() })
	}
	return nil
}

func (t *trial) turn() time.Duration { return max(turn, 3*t.tester.Model.LongestOrder) }

// placeOrders places one after the other. One that takes unusually long goes on beside the next.
func (t *trial) placeOrders(ctx context.Context) error {
	var open sync.WaitGroup
	defer open.Wait()
	if t.desk != nil {
		<-t.recovery.repaired
	}
	placed, ended := t.desk.takeOver(ctx)
	defer ended()
	t.keepOrdersForReturns(placed)
	t.recovery.next = max(placed, t.recovery.usual) + 1
	for n, failed := placed+1, false; n <= t.recovery.usual; n++ {
		if t.tester.File.Address(n) == t.recovery.heldBack {
			t.awaitFault(ctx)
			if failed && n == t.tester.Supply.Max && closed(t.recovery.repaired) {
				t.recovery.next = n // it must not fail like the one before
				break
			}
		}
		if t.awaitReady(ctx, failed); ctx.Err() != nil {
			t.recovery.next = n
			break
		}
		failed = false
		t.announceOrder(n)
		done := make(chan record.Order, 1)
		open.Go(func() { done <- t.placeOrder(ctx, n) })
		var slow <-chan time.Time
		if t.how != pace.Learning {
			slow = time.After(t.turn())
		}
		select {
		case <-slow:
		case o := <-done:
			if o.Hung && t.how == pace.Learning && ctx.Err() == nil {
				return fmt.Errorf("order %d had not ended after %s, without a fault: %s", n, t.tester.withinOrStart(), o.Failed)
			}
			if failed = o.Failed != ""; failed {
				if t.givesUpOrders() {
					return nil
				}
				sleep.For(ctx, breather)
			}
		}
	}
	return nil
}

func (t *trial) placeOrder(ctx context.Context, n int) record.Order {
	if t.how == pace.Learning {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, t.tester.withinOrStart())
		defer cancel()
	}
	o, at := record.Order{Email: t.tester.File.Address(n), From: evidence.Now()}, 0
	t.update(func(r *facts.Record) { at, r.Orders = len(r.Orders), append(r.Orders, o) })
	variables := t.tester.File.CustomerVariables(n)
	if t.record.Fault == facts.LongOutage && !t.tester.OrdersLackClock { // or the order would be hours old at once
		maps.Copy(variables, t.tester.File.Extra)
	}
	o = t.runOrder(ctx, o, variables)
	t.update(func(r *facts.Record) { r.Orders[at] = o })
	return o
}

// runOrder runs the command, and adds to o how it ended.
func (t *trial) runOrder(ctx context.Context, o record.Order, variables map[string]string) record.Order {
	end, err := t.RunWith(ctx, "order", t.tester.File.Order, variables)
	switch o.To = evidence.Now(); {
	case err != nil:
		o.Failed, o.Hung = strings.TrimSpace(err.Error()+"\n"+end.Said), ctx.Err() != nil
	case end.Status != 0:
		o.Failed = cmp.Or(end.Said, "failed")
	}
	return o
}

// readExpect asks the application which emails it has to send. After the clock was moved, orders may
// have expired, so the answer only adds emails that may arrive.
func (t *trial) readExpect(ctx context.Context) error {
	if t.tester.File.Expect == "" {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, t.tester.File.Within)
	defer cancel()
	out, err := t.LoggedOutput(limited, "expect", t.tester.File.Expect)
	first := t.snapshot().Listed == nil
	for err != nil && first && t.how != pace.Learning && sleep.For(limited, time.Second) { // the process that it asks may have been killed
		out, err = t.LoggedOutput(limited, "expect", t.tester.File.Expect)
	}
	switch {
	case err == nil:
		t.update(func(r *facts.Record) { t.printed = out; r.List(ofCustomers(linesOf(out), t.tester.File)) })
	case first:
		return fmt.Errorf("expect: %w", err)
	}
	return nil
}

// linesOf reads a recipient on each line, and behind it what else names the email. Database clients
// put a tab or a bar between the two.
func linesOf(out string) []record.Line {
	lines := []record.Line{}
	for line := range strings.Lines(string(textfile.Decode([]byte(out)))) {
		recipient, name := strings.TrimSpace(line), ""
		if at := strings.IndexAny(recipient, " \t|"); at >= 0 {
			recipient, name = recipient[:at], strings.TrimPrefix(strings.TrimSpace(recipient[at:]), "|")
		}
		if strings.Contains(recipient, "@") || phoneNumber.MatchString(recipient) { // not a heading, or a line that a framework logs
			lines = append(lines, record.Line{Recipient: strings.ToLower(strings.Trim(recipient, "<>")), Name: strings.TrimSpace(name)})
		}
	}
	return lines
}

// phoneNumber is a recipient that expect may print.
var phoneNumber = regexp.MustCompile(`^(whatsapp:)?\+[1-9]\d{6,14}$`)

// ofCustomers names the text messages that expect lists as the ledger does.
func ofCustomers(lines []record.Line, f application.File) []record.Line {
	for i, line := range lines {
		if phoneNumber.MatchString(line.Recipient) {
			lines[i] = record.Line{Recipient: f.Customer(line.Recipient), Name: application.SMS + line.Name}
		}
	}
	return lines
}

// orderAlone ends as soon as the customer's usual emails have arrived. If they take longer than the first run did,
// they are awaited like those of a fault, unless this run is only compared, or is made beside the second one and will be repeated.
func (t *trial) orderAlone(ctx context.Context, f *Fault) (err error) {
	first, m := t.tester.Learned.Runs[0], t.tester.Model
	if i := slices.IndexFunc(first.Orders, func(o record.Order) bool { return o.Failed == "" }); i > 0 {
		sleep.For(ctx, 2*facts.Since(first.Orders[i].From, first.Began)) // the application takes orders only after a while
	}
	limited, cancel := context.WithTimeout(ctx, t.tester.withinOrStart())
	defer cancel()
	t.tester.Progress("waits for the email of a single order")
	o := t.placeOrder(limited, f.Alone)
	if m.Delay > 0 {
		err = t.makeDue(ctx)
	}
	t.await(ctx, facts.Since(first.Closed, first.Began)+m.Again, func() bool { return o.Failed != "" || m.Served(t.rows(), o.Email) != 0 })
	err = cmp.Or(context.Cause(ctx), err)
	if err != nil || f.OnlyCompared || len(t.tester.Learned.Runs) < 2 || !m.LacksEmails(t.snapshot()) {
		return err
	}
	t.update(func(r *facts.Record) { r.Ordered = o.To })
	return t.settle(ctx)
}
