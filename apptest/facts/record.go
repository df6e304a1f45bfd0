// Package facts turns the record of a run of "mailproof test" into typed values: who was promised which emails,
// which attempts belong to each, what was broken when, and what a sender could know. It decides no verdict.
//
// A [Model] is learned from the runs without a fault. [Model.Read] gives the [Run] that the checks of package judge
// read. A question about one subject, such as a flood or a queued retry, is a function or a type in that subject's file.
// Only this package parses labels, commands and the formats of older records. It reads no file, no network
// and no clock.
package facts

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/faults"
	"mailproof/apptest/joblog"
	"mailproof/apptest/record"
)

// Record adds methods to a [record.Record]. That type is public, and so would its methods be.
type Record record.Record

func RecordsOf(records []record.Record) (all []*Record) {
	for i := range records {
		all = append(all, (*Record)(&records[i]))
	}
	return all
}

// Filter returns the values that have a property.
func Filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !keep(v) })
}

// Map returns the result of a function for each value.
func Map[T, U any](all []T, of func(T) U) (results []U) {
	for _, v := range all {
		results = append(results, of(v))
	}
	return results
}

// Find returns the first value that has a property.
func Find[T any](all []T, is func(T) bool) (first T, ok bool) {
	if i := slices.IndexFunc(all, is); i >= 0 {
		return all[i], true
	}
	return first, false
}

func distinct[T cmp.Ordered](all []T) []T { return slices.Compact(slices.Sorted(slices.Values(all))) }

// Shape replaces the numbers, codes, addresses and dates of a text by #.
func Shape(text string) string { return record.Shape(text) }

// ClockAhead is the distance between the two clocks at an instant.
func (r *Record) ClockAhead(at int64) (d time.Duration) {
	for _, s := range r.Steps {
		if s.At <= at {
			d = s.Ahead
		}
	}
	return d
}

// Elapsed is the time between two instants on the application's clock.
func (r *Record) Elapsed(from, to int64) time.Duration {
	return time.Duration(to-from) + r.ClockAhead(to) - r.ClockAhead(from)
}

// NothingOrdered reports whether the workload has failed, or each order.
func (r *Record) NothingOrdered() bool {
	return r.WorkloadFailed != "" || len(r.Orders) > 0 && r.OrdersFailed() == len(r.Orders)
}

func (r *Record) OrdersFailed() int { return len(Filter(r.Orders, failed)) }

func failed(o record.Order) bool { return o.Failed != "" }

// Refuses reports whether the fault refuses a recipient permanently.
func (r *Record) Refuses(recipient string) bool { return met(r.Excused, recipient) }

// Acknowledged reports whether the application has confirmed a cancellation.
func Acknowledged(c record.Cancel) bool { return c.To != 0 && c.Failed == "" }

// CancelOf returns a customer's cancellation.
func (r *Record) CancelOf(address string) (record.Cancel, bool) {
	return Find(r.Cancels, func(c record.Cancel) bool { return c.Email == address })
}

// CommandAtStep repeats the run for one step or service only; "" if there is none, or the run was already that.
func CommandAtStep(command string, label string) string {
	if label == "" || command == "" || strings.Contains(command, " --step ") {
		return ""
	}
	return command + " --step '" + strings.ReplaceAll(label, "'", `'\''`) + "'"
}

// CommandWithin repeats the run with another within; "" if its command is not known.
func CommandWithin(line string, within time.Duration) string {
	if line == "" {
		return ""
	}
	command, _, _ := strings.Cut(line, " --within ")
	return fmt.Sprintf("%s --within %.0fm", command, within.Minutes())
}

// CancelStepOf is the label of the step at which a customer cancelled, "" if there is none.
func CancelStepOf(r *Record, customer string) string {
	c, _ := r.CancelOf(customer)
	_, label, _ := strings.Cut(c.Step, " ") // before or after
	return label
}

// Healthy is the time between two instants in which nothing of the application was broken. The mail
// server is no part of it.
func Healthy(events []application.Event, from, to int64) (sum time.Duration) {
	broken := map[string]bool{}
	for _, e := range events {
		if at := min(e.At, to); at > from {
			if len(broken) == 0 {
				sum += Since(at, from)
			}
			from = at
		}
		switch {
		case EventKind(e.What) == started, e.What == application.Resumed, e.What == application.Reachable, e.What == faults.StepGoesOn:
			delete(broken, e.Process)
		case slices.Contains([]string{application.Killed, application.Paused, application.Terminated, application.KeptDown, application.Unreachable, application.Frozen, faults.StepHeld}, e.What), strings.HasPrefix(e.What, application.Ended):
			broken[e.Process] = true
		}
	}
	if len(broken) == 0 && to > from {
		sum += Since(to, from)
	}
	return sum
}

// HealthyTime is [Healthy] for this run.
func (r *Record) HealthyTime(from, to int64) time.Duration { return Healthy(r.Events, from, to) }

// NoFault names what is found without any fault.
const NoFault = "no-fault"

// SingleOrder names the run without a fault in which only one customer orders.
const SingleOrder = NoFault + "-alone"

// CustomerNumber is the $N of an address, 0 if it has none.
func CustomerNumber(address string) int { return application.Number(address) }

// Stored counts the copies of all emails.
func (r *Record) Stored() int { return len(Filter(r.Rows, stored)) }

func stored(a Attempt) bool { return a.Stored }

// List notes what expect has printed. Lines that it printed only at another time become Unlisted.
func (r *Record) List(lines []record.Line) {
	other := lines
	if r.Listed == nil || len(r.Steps)+len(r.Opens) == 0 && len(lines) > 0 {
		r.Listed, other = lines, r.Listed
	}
	listed := map[record.Line]bool{}
	for _, line := range r.Listed {
		listed[line] = true
	}
	r.Unlisted = slices.DeleteFunc(slices.Concat(r.Unlisted, other), func(line record.Line) bool {
		defer func() { listed[line] = true }()
		return listed[line]
	})
}

// ClockMayFollow is false if programs were seen, and none of them has the moved clock.
func (r *Record) ClockMayFollow() bool {
	return len(r.Followers) == 0 || slices.Contains(slices.Collect(maps.Values(r.Followers)), true)
}

// ClockMoved reports whether each program that was seen has the moved clock, and one has been awake at the horizon.
func (r *Record) ClockMoved() bool {
	allFollow := len(r.Followers) > 0 && !slices.Contains(slices.Collect(maps.Values(r.Followers)), false)
	return r.ClockAhead(r.Closed) >= Horizon && allFollow && !r.Slept
}

// Recipients lists those who got an email.
func (r *Record) Recipients() []string { return slices.Sorted(maps.Keys(new(Model).EmailsOf(r))) }

// StartedSince reports whether a process was started after an instant.
func (r *Record) StartedSince(at int64) bool {
	return newHistory(nil, r.Events).Happened(at, r.Closed, started)
}

// FaultFree reports whether it is one of the runs without a fault.
func (r *Record) FaultFree() bool { return strings.HasPrefix(r.Fault, NoFault) }

// FaultName is that of its fault, [SingleOrder] or [NoFault].
func (r *Record) FaultName() string {
	if r.FaultFree() && r.Fault != SingleOrder {
		return NoFault
	}
	return r.Fault
}

// OrderOf returns a customer's first order.
func (r *Record) OrderOf(customer string) (record.Order, bool) {
	return Find(r.Orders, func(o record.Order) bool { return o.Email == customer })
}

func (r *Record) OrderFailed(customer string) bool {
	return slices.ContainsFunc(r.Orders, func(o record.Order) bool { return o.Email == customer && o.Failed != "" })
}

// OrdersBy counts the orders of a customer.
func (r *Record) OrdersBy(customer string) int {
	return len(Filter(r.Orders, func(o record.Order) bool { return o.Email == customer }))
}

// ExpectLists reports whether expect has printed a customer, last or at another time.
func (r *Record) ExpectLists(customer string) bool {
	return r.lists(func(l record.Line) bool { return l.Recipient == customer })
}

// lists reports whether expect has printed such a line, last or at another time.
func (r *Record) lists(is func(record.Line) bool) bool {
	return slices.ContainsFunc(r.Listed, is) || slices.ContainsFunc(r.Unlisted, is)
}

// Defers reports whether the mail server gives a recipient 450 until the other emails have arrived.
func (r *Record) Defers(recipient string) bool {
	return r.Deferral != nil && r.Deferral.Recipient == recipient
}

// BehindDead reports whether a customer has ordered after many dead addresses.
func (r *Record) BehindDead(customer string) bool { return r.Dead != nil && r.Dead.Good == customer }

// Touched returns the first attempt that a rule of the mail server has affected.
func (r *Record) Touched() (Attempt, bool) {
	return Find(slices.SortedStableFunc(slices.Values(r.Rows), ByTime), func(a Attempt) bool { return a.Fault != "" })
}

// ConnectionOf returns that of an attempt, if the record has it.
func (r *Record) ConnectionOf(a Attempt) (Connection, bool) {
	return Find(r.Connections, func(c Connection) bool { return c.Session == a.Session && len(c.Lines) > 0 })
}

// WentOn reports whether the sender of an attempt has used its connection afterwards.
func (r *Record) WentOn(a Attempt) bool {
	return slices.Contains(r.Quit, a.Session) || slices.ContainsFunc(r.Rows, func(b Attempt) bool { return b.Session == a.Session && b.From >= a.To })
}

// LastBreak is when a process or a service was last broken before an instant, 0 if none was.
func (r *Record) LastBreak(before int64) (at int64) {
	for _, e := range r.Events {
		if e.At < before && Healthy([]application.Event{e}, e.At, before) == 0 {
			at = max(at, e.At)
		}
	}
	for _, c := range r.injectedCases() {
		at = max(at, c.From)
	}
	return at
}

// OpensAgain reports whether an email has worked since the last break before an instant, if there was one.
func (r *Record) OpensAgain(before int64) bool {
	broken := r.LastBreak(before)
	return broken == 0 || slices.ContainsFunc(r.Opens, func(o record.Open) bool { return worked(o) && o.From > broken })
}

// aheadOfSender is [Record.ClockAhead], if the application may follow the steps.
func (r *Record) aheadOfSender(at int64) time.Duration {
	if !r.ClockMayFollow() {
		return 0
	}
	return r.ClockAhead(at)
}

// delayOf is how long after its write a job is due, 0 if it does not show that.
func (r *Record) delayOf(j joblog.Job) time.Duration {
	return cmp.Or(j.TTL, max(0, j.Due-r.aheadOfSender(j.At)).Round(time.Second))
}

// Unswept is a run without a fault, but without what moving the clock has caused by the way.
func (r Record) Unswept() *Record {
	r.Rows, _ = r.split()
	r.Steps = slices.DeleteFunc(slices.Clone(r.Steps), func(s record.Step) bool { return r.Swept > 0 && s.At >= r.Swept })
	return &r
}

// split separates the awaited attempts of a run without a fault from reminders. If the clock was moved
// for some missing emails, those are awaited that expect names, or that others had got before.
func (r *Record) split() (awaited, later []Attempt) {
	before, kinds := map[string][]string{}, []Kind(nil)
	for _, a := range r.Rows {
		if a.Stored && r.ClockAhead(a.From) == 0 {
			before[RecipientOf(a)], kinds = append(before[RecipientOf(a)], a.Subject), append(kinds, Kind(Shape(a.Subject)))
		}
	}
	kinds = append(kinds, families(before)...)
	followsOpen := followsOpen(r)
	for _, a := range r.Rows {
		own := Shape(a.Subject)
		switch {
		case followsOpen(a):
		case r.Swept > 0 && a.From > r.Swept:
			later = append(later, a)
		case r.ClockAhead(a.From) == 0, len(before) < Several && before[RecipientOf(a)] == nil, slices.Contains(r.Listed, record.Line{Recipient: RecipientOf(a), Name: a.Subject}),
			FitsAny(kinds, own) && !slices.ContainsFunc(before[RecipientOf(a)], func(s string) bool { return Shape(s) == own }):
			awaited = append(awaited, a)
		default:
			later = append(later, a)
		}
	}
	return awaited, later
}
