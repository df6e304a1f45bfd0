package faults

import (
	"context"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/wire"
	"mailproof/harness/evidence"
	"mailproof/internal/sleep"
)

// While [StepSlow] holds a step, a second customer orders. A sender that keeps a position instead of marking each row
// then moves past the row of the first one, which is not committed yet.

const (
	// headStart lets the two orders differ even in a timestamp that has only seconds.
	headStart = time.Second
	// afterRead is the time that a sender gets from reading a row until its email has arrived.
	afterRead = time.Second
	// longestHold limits the hold of an order's commit, which also waits for a slow second order or a rare reader.
	longestHold = 10 * time.Second
)

// NotInQuickTest is why a [Case] was not tried if [Application.Quick] has left it out.
const NotInQuickTest = "--quick holds only the order's COMMIT"

// commitsOrder reports whether a step is a write to a database with which the application takes an order.
func (w *stepWatch) commitsOrder(t target) bool {
	steps := w.breaks.Steps
	followsEmail := slices.ContainsFunc(steps[:t.index], func(s Step) bool { return s.Service == TheMailServer })
	return t.InDatabase() && t.Process == steps[0].Process && !t.polled && !t.idle && !followsEmail
}

// keepCommits returns the steps that a quick test holds, and a case for each other one. An order without a commit
// has its first step held.
func (w *stepWatch) keepCommits(all []target) (kept []target, leftOut []Case) {
	all = slices.DeleteFunc(all, func(t target) bool { return !w.breakable(t.Step, StepSlow) })
	hasCommit := slices.ContainsFunc(all, w.commitsOrder)
	for i, t := range all {
		if w.commitsOrder(t) || (!hasCommit && i == 0) {
			kept = append(kept, t)
		} else {
			leftOut = append(leftOut, Case{Label: t.Label(), Untried: NotInQuickTest})
		}
	}
	return kept, leftOut
}

// planOvertaking decides whether a second customer orders during a trap. A commit takes any customer. Another step takes
// none that the steps which are left, or the order after the fault, would lack.
func (w *stepWatch) planOvertaking(t *trap, left int) {
	if !w.commitsOrder(t.target) {
		t.overtakes = w.customersLeft() > left+2
		return
	}
	t.overtakes = w.customersLeft() > 1
	if t.overtakes {
		t.overtaken = make(chan struct{})
	}
}

// holdSlowStep returns when the step may go on.
func (t *trap) holdSlowStep(ctx context.Context) {
	if !sleep.For(ctx, slowStep) || t.overtaken == nil {
		return
	}
	select {
	case <-t.overtaken:
	case <-time.After(longestHold - slowStep):
	case <-ctx.Done():
	}
}

// overtake places the second order, and returns when the step has gone on. The first order has needed reached to get
// to that step. missed says why the second one has not overtaken it, "" if it has.
//
// It never waits for an email that the application holds back on purpose, as behind a gap in its ids: only for an order
// that is as slow as the first one, and for a reader that has not looked yet.
func (w *stepWatch) overtake(ctx context.Context, t *trap, first Placed, reached time.Duration) (second Placed, missed string) {
	limit := time.Now().Add(max(slowStep, headStart+2*reached))
	await := func(so func() bool) {
		w.within(ctx, longestHold, func() bool { return so() || closed(first.Done) || closed(t.sprung) })
	}
	sleep.For(ctx, headStart)
	second = w.Order(ctx)
	await(func() bool { return closed(second.Done) || time.Now().After(limit) })
	if _, succeeded := w.Customers.Order(second.Email); succeeded {
		w.awaitReader(t, second.Email, await)
	}
	if t.overtaken != nil {
		close(t.overtaken)
	}
	<-t.sprung
	switch ended, succeeded := w.Customers.Order(second.Email); {
	case !ended:
		missed = "that order did not end while the step was held"
	case !succeeded:
		missed = "that order failed"
	case w.got(second.Email) == 0:
		missed = "its email did not come while the step was held"
	}
	return second, missed
}

// awaitReader waits for the email of a customer whose order has just ended, until a reader has had its chance to send it.
func (w *stepWatch) awaitReader(t *trap, customer string, await func(so func() bool)) {
	t.overtakerEnded = evidence.Now()
	served := func() bool { return w.Served(customer) }
	if w.readerOf(t.Step, 0) != "" {
		await(func() bool { return served() || w.readerOf(t.Step, t.overtakerEnded) != "" })
	}
	limit := time.Now().Add(afterRead)
	await(func() bool { return served() || time.Now().After(limit) })
}

// reader is a query that asks for the rows beyond a position.
type reader struct {
	process, shape string
	sql            string
	tables         []string
	last           int64 // when it ran
}

// noteReader is the hook for the statements of a run with slow steps.
func (w *stepWatch) noteReader(_ context.Context, s wire.Step) wire.Action {
	if len(s.ReadsBeyond) == 0 {
		return wire.Pass
	}
	seen := reader{process: w.Equal.nameOf(w.owner(s.Conn)), shape: s.Shape, sql: s.SQL, tables: s.ReadsBeyond, last: evidence.Now()}
	w.locked(func() {
		at := slices.IndexFunc(w.readers, func(r reader) bool { return r.process == seen.process && r.shape == seen.shape })
		if at >= 0 {
			w.readers[at] = seen
		} else if len(w.readers) < mostKept {
			w.readers = append(w.readers, seen)
		}
	})
	return wire.Pass
}

// readerOf returns a query, behind its process, that has read a table of a step from a position since some instant.
// It is "" if there is none among the processes that an email passes.
func (w *stepWatch) readerOf(step Step, since int64) (text string) {
	writes := append(strings.Split(step.call.writes, ", "), step.call.name)
	isWritten := func(table string) bool {
		return slices.ContainsFunc(writes, func(write string) bool { return strings.HasSuffix(write, " "+table) })
	}
	w.locked(func() {
		for _, r := range w.readers {
			hasStep := slices.ContainsFunc(w.breaks.Steps, func(s Step) bool { return s.Process == r.process })
			if r.last > since && r.process != OrderCommand && hasStep && slices.ContainsFunc(r.tables, isWritten) {
				text = r.process + ": " + r.sql
				return
			}
		}
	})
	return text
}
