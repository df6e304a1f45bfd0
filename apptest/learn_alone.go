package apptest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/pace"
	"mailproof/apptest/record"
	"mailproof/internal/sleep"
)

const (
	aloneRun   = facts.SingleOrder
	aloneIsDue = "alone: " // a progress after the first run, followed by the task of that run as JSON
)

// runAlone lets the first of the single orders be placed on a fresh system. Skipped says why if that shows nothing.
func runAlone(ctx context.Context, c Config, m *application.Machine, l record.Learned) record.Record {
	if c.File.Order == "" {
		return record.Record{Skipped: "write order instead of workload"}
	}
	// Others often get the values of the first or the last customer. Data from a short list differs between 1 and 18.
	t, n := newTester(c, m, l), max(c.File.Orders-2, min(c.File.Orders, facts.Several))
	for n > 1 && !t.model.IsCustomer(c.File.Address(n)) {
		n--
	}
	return t.runSingleOrder(ctx, &Fault{Name: aloneRun, alone: n})
}

// otherKinds has the $N of the customers who order alone after the first one.
func otherKinds(l record.Learned) []int {
	customers := facts.ModelOf(l).UnsampledKinds()
	return customers[:min(len(customers), facts.MaxSingleOrders-1)]
}

// runOtherAlone is [runAlone] for one of [otherKinds].
func runOtherAlone(ctx context.Context, c Config, m *application.Machine, l record.Learned, n int) record.Record {
	f := &Fault{Name: aloneRun, alone: n, onlyCompared: true, dir: fmt.Sprintf("%s-%d", aloneRun, n)}
	return newTester(c, m, l).runSingleOrder(ctx, f)
}

func (t *tester) runSingleOrder(ctx context.Context, f *Fault) record.Record {
	r, err := t.run(ctx, f, pace.Hurried)
	if err != nil {
		return record.Record{Skipped: "the run with a single order failed: " + firstLine(err)}
	}
	if o := r.Orders[0]; o.Failed != "" {
		r.Skipped = "a single order, by " + o.Email + ", failed"
	}
	return record.Record(*r)
}

// orderAlone ends as soon as the customer's usual emails have arrived. If they take longer than the first run did,
// they are awaited like those of a fault, unless this run is only compared, or is made beside the second one and will be repeated.
func (t *trial) orderAlone(ctx context.Context, f *Fault) (err error) {
	first, m := t.tester.learned.Runs[0], t.tester.model
	if i := slices.IndexFunc(first.Orders, func(o record.Order) bool { return o.Failed == "" }); i > 0 {
		sleep.For(ctx, 2*facts.Since(first.Orders[i].From, first.Began)) // the application takes orders only after a while
	}
	limited, cancel := context.WithTimeout(ctx, t.tester.withinOrStart())
	defer cancel()
	t.tester.Progress("waits for the email of a single order")
	o := t.placeOrder(limited, f.alone)
	if m.Delay > 0 {
		err = t.makeDue(ctx)
	}
	t.await(ctx, facts.Since(first.Closed, first.Began)+m.Again, func() bool { return o.Failed != "" || m.Served(t.rows(), o.Email) != 0 })
	err = cmp.Or(context.Cause(ctx), err)
	if err != nil || f.onlyCompared || len(t.tester.learned.Runs) < 2 || !m.LacksEmails(t.snapshot()) {
		return err
	}
	t.update(func(r *facts.Record) { r.Ordered = o.To })
	return t.settle(ctx)
}

// startAlone begins that run beside the second one, if the application can run twice and its services start quickly.
func (s *schedule) startAlone(ctx context.Context, encoded string, needed cost, inspected bool) {
	var t task
	fit, _ := needed.jobs(2, runtime.GOMAXPROCS(0), freeMemory())
	parallel := s.load != nil && (inspected || s.Most > 1) && fit > 1 && needed.services < 1
	if !parallel || json.Unmarshal([]byte(encoded), &t) != nil {
		return
	}
	s.copies, t.Snapshots.Since = t.Snapshots, time.Time{} // only the first job saves a snapshot
	s.single.Go(func() {
		if beside, err := s.newRunner(filepath.Join("services", aloneRun), true); err == nil {
			s.singleRun = new(beside.do(ctx, t, func(string) {}).Record)
			_ = beside.close() // its guardian cleans up
		}
	})
}

// finishAlone makes that run now, unless it has got its emails beside the others, and then those of [otherKinds].
func (s *schedule) finishAlone(ctx context.Context) (err error) {
	s.learned.Alone = s.singleRun
	m := facts.ModelOf(s.learned)
	served := len(m.AloneEmails) > 0 && !m.LacksEmails((*facts.Record)(s.singleRun))
	if !served && len(s.learned.Runs) > 1 {
		o := s.first.do(ctx, task{Fault: aloneRun, Learned: s.learned, Snapshots: s.copies}, func(text string) { s.report(text, s.Progress) })
		s.learned.Alone, err = &o.Record, o.err
	}
	if err := cmp.Or(context.Cause(ctx), err); err != nil {
		return err
	}
	for _, n := range otherKinds(s.learned) {
		t := task{Fault: aloneRun, Customer: n, Learned: s.learned, Snapshots: s.copies}
		o := s.first.do(ctx, t, func(text string) { s.report(text, s.Progress) })
		if err := cmp.Or(context.Cause(ctx), o.err); err != nil {
			return err
		}
		s.learned.OthersAlone = append(s.learned.OthersAlone, o.Record)
	}
	return record.Save(filepath.Join(s.Dir, record.LearnedFile), s.learned)
}
