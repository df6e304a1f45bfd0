package judge

import (
	"maps"
	"slices"
	"strings"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/targets/application"
	"mailproof/internal/apptest/record"
)

// The evidence.
type (
	Record   = record.Record
	Learned  = record.Learned
	Settings = record.Settings
)

// Run is a record with the questions that can be asked of it. Record itself is public, and so would its methods be.
type Run Record

func runsOf(records []Record) []*Run {
	runs := make([]*Run, len(records))
	for i := range records {
		runs[i] = (*Run)(&records[i])
	}
	return runs
}

func shape(text string) string { return record.Shape(text) }

// ahead is the distance between the two clocks at an instant.
func (r *Run) ahead(at int64) (d time.Duration) {
	for _, s := range r.Steps {
		if s.At <= at {
			d = s.Ahead
		}
	}
	return d
}

// passed is the time between two instants on the application's clock.
func (r *Run) passed(from, to int64) time.Duration {
	return time.Duration(to-from) + r.ahead(to) - r.ahead(from)
}

// NothingOrdered reports whether the workload has failed, or each order.
func (r *Run) NothingOrdered() bool {
	return r.WorkloadFailed != "" || len(r.Orders) > 0 && r.ordersFailed() == len(r.Orders)
}

func (r *Run) ordersFailed() (n int) {
	for _, o := range r.Orders {
		if o.Failed != "" {
			n++
		}
	}
	return n
}

// excuses reports whether the fault refuses the recipient of an attempt permanently.
func (r *Run) excuses(a row) bool {
	return slices.ContainsFunc(r.Excused, func(recipient string) bool { return strings.EqualFold(recipient, a.Recipient) })
}

// Acknowledged reports whether the application has confirmed a cancellation.
func Acknowledged(c record.Cancel) bool { return c.To != 0 && c.Failed == "" }

func (r *Run) CancelOf(address string) (record.Cancel, bool) {
	i := slices.IndexFunc(r.Cancels, func(c record.Cancel) bool { return c.Email == address })
	if i < 0 {
		return record.Cancel{}, false
	}
	return r.Cancels[i], true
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
		case e.What == started, e.What == application.Resumed, e.What == application.Reachable, e.What == faults.StepGoesOn:
			delete(broken, e.Process)
		case slices.Contains([]string{application.Killed, application.Paused, application.Terminated, application.Unreachable, application.Frozen, faults.StepHeld}, e.What), strings.HasPrefix(e.What, application.Ended):
			broken[e.Process] = true
		}
	}
	if len(broken) == 0 && to > from {
		sum += Since(to, from)
	}
	return sum
}

// NoFault names what is found without any fault.
const NoFault = "no-fault"

// Stored counts the copies of all emails.
func (r *Run) Stored() (n int) {
	for _, a := range r.Rows {
		if a.Stored {
			n++
		}
	}
	return n
}

func (r *Run) List(lines []record.Line) {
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

// mayFollow is false if programs were seen, and none of them has the moved clock.
func (r *Run) mayFollow() bool {
	return len(r.Followers) == 0 || slices.Contains(slices.Collect(maps.Values(r.Followers)), true)
}

// clockMoved reports whether each program that was seen has the moved clock, and one has been awake at the horizon.
func (r *Run) clockMoved() bool {
	follow := slices.Collect(maps.Values(r.Followers))
	return r.ahead(r.Closed) >= Horizon && len(follow) > 0 && !slices.Contains(follow, false) && !r.Slept
}

// Recipients lists those who got an email.
func (r *Run) Recipients() []string { return slices.Sorted(maps.Keys(new(Model).emailsOf(r))) }

// StartedSince reports whether a process was started after an instant.
func (r *Run) StartedSince(at int64) bool {
	return newHistory(nil, r.Events).happened(at, r.Closed, started)
}

// unbroken reports whether it is one of the runs without a fault.
func (r *Run) unbroken() bool { return strings.HasPrefix(r.Fault, NoFault) }

// name is that of its fault, or [NoFault].
func (r *Run) name() string {
	if r.unbroken() {
		return NoFault
	}
	return r.Fault
}

func (r *Run) orderOf(customer string) (record.Order, bool) {
	i := slices.IndexFunc(r.Orders, func(o record.Order) bool { return o.Email == customer })
	if i < 0 {
		return record.Order{}, false
	}
	return r.Orders[i], true
}
