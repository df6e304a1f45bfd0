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
func stepBetween(m *Model, rec *Record, from, to int64) bool {
	return slices.ContainsFunc(rec.Steps, func(s record.Step) bool { return s.At > from && s.At <= to && s.Ahead > m.Delay })
}

// DuplicateAfterStep returns how long after the end of the fault the last avoidable duplicate began that followed a
// step. A step ends the lease of a job, while its worker is only slow, or waits on a timer in memory.
func DuplicateAfterStep(r *Run) (after time.Duration, found bool) {
	for _, d := range r.Arrived() {
		for i, again := range d.Copies[1:] {
			avoidable := !r.Unavoidable(d.Copies[i], again) || QueuedTwice(r, d.Copies[:i+1], again)
			if stepBetween(r.Model, r.Record, 0, again.From) && avoidable && !IsRetryProbe(r.Record, r.History, d.Promise.Recipient) {
				after, found = max(after, Since(again.From, r.FaultEnded())), true
			}
		}
	}
	return after, found
}

// StepMayHaveRepeated reports whether a duplicate may be one that real time would not give. Real time gives it
// too if it recurs in a run whose clock stood for longer, and if either the email had arrived before any step, or
// both copies followed steps at once, so that no timer in memory sent them.
func StepMayHaveRepeated(m *Model, rec *Record, d Delivery, first, second Attempt) bool {
	if !stepBetween(m, rec, 0, second.From) || !rec.ClockMayFollow() {
		return false
	}
	if rec.DuplicatesUnconfirmed {
		return true
	}
	followsStep := func(a Attempt) bool { return stepBetween(m, rec, a.From-reactionTime.Nanoseconds(), a.From) }
	onTimer := slices.ContainsFunc(rec.Jobs, func(j joblog.Job) bool {
		takenEarly := j.Taken > 0 && rec.Elapsed(j.At, j.Taken) < rec.delayOf(j)/2
		return takenEarly && stepBetween(m, rec, j.At, first.From)
	})
	order, _ := rec.OrderOf(d.Promise.Recipient)
	byStepsAlone := !onTimer && followsStep(first) && followsStep(second)
	return stepBetween(m, rec, order.From, first.From) && !byStepsAlone
}

// LateByStep reports whether only a step has made an email late. A timer in memory may have sent it in time.
func LateByStep(r *Run) bool {
	ended := r.FaultEnded()
	return r.WithinWritten && slices.ContainsFunc(r.Arrived(), func(d Delivery) bool {
		at := d.Copies[0].From
		lateOnFakeClockOnly := Since(at, ended) <= r.Within && r.Elapsed(ended, at) > r.Within
		excused := QueuesOf(r).CameOnTime(d, r.AttemptsOf(d)) || r.BehindDead(d.Promise.Recipient) || IsRetryProbe(r.Record, r.History, d.Promise.Recipient)
		return stepBetween(r.Model, r.Record, 0, at) && lateOnFakeClockOnly && !excused
	})
}

// LongOutage is the fault in which the clock moves while the mail server is away.
const LongOutage = "long-outage"
