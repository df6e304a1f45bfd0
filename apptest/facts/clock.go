package facts

import (
	"slices"
	"time"

	"mailproof/apptest/joblog"
	"mailproof/apptest/record"
)

// reactionTime is how long after a step a worker that polls may begin what the step has made due.
const reactionTime = 20 * time.Second

// stepBetween reports whether the clock was moved between two instants, further than the emails need without a fault.
func (r *Run) stepBetween(from, to int64) bool {
	return slices.ContainsFunc(r.Steps, func(s record.Step) bool { return s.At > from && s.At <= to && s.Ahead > r.Delay })
}

// DuplicateAfterStep returns how long after the end of the fault the last avoidable duplicate began that followed a
// step. A step ends the lease of a job, while its worker is only slow, or waits on a timer in memory.
func (m *Model) DuplicateAfterStep(rec *Record) (after time.Duration, found bool) {
	r := m.Read(rec)
	for _, d := range r.Arrived() {
		for i, again := range d.Copies[1:] {
			avoidable := !r.Unavoidable(d.Copies[i], again) || r.QueuedTwice(d.Copies[:i+1], again)
			if r.stepBetween(0, again.From) && avoidable && !r.IsRetryProbe(d.Promise.Recipient) {
				after, found = max(after, Since(again.From, r.FaultEnded())), true
			}
		}
	}
	return after, found
}

// StepMayHaveRepeated reports whether a duplicate may be one that real time would not give. Real time gives it
// too if it recurs in a run whose clock stood for longer, and if either the email had arrived before any step, or
// both copies followed steps at once, so that no timer in memory sent them.
func (r *Run) StepMayHaveRepeated(d Delivery, first, second Attempt) bool {
	if !r.stepBetween(0, second.From) || !r.ClockMayFollow() {
		return false
	}
	if r.DuplicatesUnconfirmed {
		return true
	}
	followsStep := func(a Attempt) bool { return r.stepBetween(a.From-reactionTime.Nanoseconds(), a.From) }
	onTimer := slices.ContainsFunc(r.Jobs, func(j joblog.Job) bool {
		takenEarly := j.Taken > 0 && r.Elapsed(j.At, j.Taken) < r.delayOf(j)/2
		return takenEarly && r.stepBetween(j.At, first.From)
	})
	order, _ := r.OrderOf(d.Promise.Recipient)
	byStepsAlone := !onTimer && followsStep(first) && followsStep(second)
	return r.stepBetween(order.From, first.From) && !byStepsAlone
}

// LateByStep reports whether only a step has made an email late. A timer in memory may have sent it in time.
func (m *Model) LateByStep(rec *Record) bool {
	r := m.Read(rec)
	ended := r.FaultEnded()
	return r.WithinWritten && slices.ContainsFunc(r.Arrived(), func(d Delivery) bool {
		at := d.Copies[0].From
		lateOnFakeClockOnly := Since(at, ended) <= r.Within && r.Elapsed(ended, at) > r.Within
		excused := QueuesOf(r).CameOnTime(d, r.AttemptsOf(d)) || r.BehindDead(d.Promise.Recipient) || r.IsRetryProbe(d.Promise.Recipient)
		return r.stepBetween(0, at) && lateOnFakeClockOnly && !excused
	})
}

// LongOutage is the fault in which the clock moves while the mail server is away.
const LongOutage = "long-outage"

// FeltOutage reports whether its time on the fake clock has passed for the application's retries too.
func (r *Run) FeltOutage() bool { return r.ClockMoved() && (r.NoTimers || r.LongOutage.FollowsClock) }

// RemindersWithin returns those that a customer gets without a fault when the clock moves so far. It is empty
// with open, because they may depend on when an email was used.
func (m *Model) RemindersWithin(customer string, ahead time.Duration) []Attempt {
	usual, known := m.FaultFreeRuns[len(m.FaultFreeRuns)-1], m.Delay == 0 && !m.Open && m.IsCustomer(customer)
	_, later := usual.split()
	return Filter(later, func(a Attempt) bool {
		received := a.Stored && RecipientOf(a) == customer
		return known && received && usual.ClockAhead(a.From) <= ahead
	})
}

// MissedReminders fell due during a long outage, and none of their kind has arrived.
func (r *Run) MissedReminders() []Attempt {
	o := r.LongOutage
	if o == nil || o.Reminded == "" {
		return nil
	}
	arrived := Filter(r.AttemptsTo[o.Reminded], func(a Attempt) bool { return a.Stored && r.IsReminder(a) })
	return Filter(r.RemindersWithin(o.Reminded, o.Length), func(usual Attempt) bool {
		return !slices.ContainsFunc(arrived, func(a Attempt) bool {
			return shareKind(r.Reminders, Shape(a.Subject), Shape(usual.Subject)) || Shape(a.Subject) == Shape(usual.Subject)
		})
	})
}

// WithOutage returns the model of a file that sets this outage.
func (m *Model) WithOutage(length time.Duration) *Model {
	strict := *m
	strict.Outage = length
	return &strict
}
