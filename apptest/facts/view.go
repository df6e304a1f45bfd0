package facts

import (
	"slices"
	"time"

	"mailproof/apptest/record"
)

// View is the state of a run. Its instants are those of the ledger.
type View struct {
	Active   int64 // an attempt last began or ended
	Progress int64 // an email last arrived for the first time
	Ended    int64 // the fault ended
	Busy     bool  // an attempt is open
	Silence  bool  // the fault has done the waiting
	Starting bool  // no attempt has begun since the start of the run, or since a process was ended
	Missing  bool
	Fewer    bool // than in the run before, both without a fault
	Doubt    Doubt
	Asked    bool // expect and pending were asked after the last attempt
	Pending  int  // -1 if unknown
	Follows  bool // the clock of a program may follow the steps
	// The clock is so far ahead now, and was so far ahead when the fault ended.
	Ahead, AheadAtEnd time.Duration
	// Retries are those of the missing emails. Unqueued is true if one of these has none.
	Retries      []Retry
	Unqueued     bool
	AwaitedUntil int64 // beyond within: for a circuit breaker that dead addresses have opened, or see [endOfHang]
}

// Doubt is what the sender of an email that has arrived may not know.
type Doubt int

const (
	Sure        Doubt = iota
	Interrupted       // it got the reply, but may not have noted it
	Unanswered        // it got no reply
)

// Horizon is how far the clock is moved for one email: past the retries of job queues and a daily job.
const Horizon = 25 * time.Hour

func Since(now, then int64) time.Duration { return time.Duration(now - then) }

// RealEnd is the part of a within that the user wrote which passes in real time, so that a step
// does not make an email late.
const RealEnd = time.Minute

// Fewer reports whether the customers have got fewer emails in a run than in an earlier one.
func (m *Model) Fewer(r, earlier *Record) bool {
	return m.countEmails(r) < m.countEmails(earlier) && r.OrdersFailed() <= earlier.OrdersFailed() && len(r.Listed) >= len(earlier.Listed)
}

// countEmails counts the emails of a run, without duplicates and without those of the staff.
func (m *Model) countEmails(r *Record) (n int) {
	for recipient, emails := range m.EmailsOf(r) {
		if !m.IsStaff[recipient] && (!m.Order || slices.ContainsFunc(r.Orders, func(o record.Order) bool { return o.Email == recipient })) {
			n += len(emails)
		}
	}
	return n
}

// pendingIn counts the emails that the application says it still has to send; -1 if pending has not run.
func (m *Model) pendingIn(r *Record) int {
	if r.Pending == nil {
		return -1
	}
	return max(0, *r.Pending-m.scheduled)
}

const (
	// maxTouches limits the attempts to one recipient with which a fault goes on: a rule may never end.
	maxTouches = 10
	// LongestAttempt is for how long one that is open keeps the run from ending.
	LongestAttempt = 2 * time.Minute
)

// viewOf is what the runner needs to know about a run.
func viewOf(r *Run) View {
	v := View{Ended: r.FaultEnded(), Missing: r.Outstanding()+len(r.HalfDone())+len(r.MissedReminders()) > 0, Pending: r.PendingJobs(), Silence: r.Silence != nil}
	v.Ahead, v.AheadAtEnd = r.ClockAhead(r.Closed), r.ClockAhead(v.Ended)
	v.Follows = r.ClockMayFollow()
	addRetries(r, &v)
	if at, _, circles := DeadProgress(r); v.Missing && at > 0 && !circles {
		v.Active, v.AwaitedUntil = at, at+(65*time.Second).Nanoseconds()
	}
	if end := endOfHang(r); v.Missing && end > 0 {
		v.AwaitedUntil = end + r.Within.Nanoseconds()
	}
	v.Starting = !slices.ContainsFunc(r.Rows, func(a Attempt) bool { return !r.Happened(a.From, r.Closed, Killed, Terminated) })
	if len(r.Excused) > 0 || r.Silence != nil { // it may count these emails for ever
		v.Pending = min(v.Pending, 0)
	}
	for _, a := range r.Rows {
		if r.Matters(a) && !endlesslyDeferred(r.Record, r.History, a) {
			v.Active = max(v.Active, a.From, a.To)
		}
		inProgress := a.To == 0 && Since(r.Closed, a.From) < LongestAttempt && r.Silence == nil
		v.Busy = v.Busy || inProgress && !r.Refuses(a.Recipient)
	}
	for _, d := range r.Arrived() {
		v.Progress = max(v.Progress, d.Copies[0].From)
		v.Doubt = max(v.Doubt, doubtAbout(r, d))
	}
	if len(r.Usual) == 0 && len(r.Deliveries) == 0 { // nothing is known yet: each new email is progress
		for _, emails := range r.Emails {
			v.Progress = max(v.Progress, emails[0].Copies[0].From)
		}
	}
	return v
}

// doubtAbout says whether the sender of an email that has arrived may send it again.
func doubtAbout(r *Run, d Delivery) Doubt {
	known := slices.DeleteFunc(r.AttemptsOf(d), func(a Attempt) bool { return !a.Stored && !a.Deduplicated })
	switch last := known[len(known)-1]; {
	case !r.GotReply(last) && !d.Optional:
		return Unanswered
	case r.Happened(last.From, last.To, Paused) && !r.WentOn(last):
		return Unanswered // its time limit may have ended during the pause
	case r.Happened(last.From, last.To+RecordingTime.Nanoseconds(), Killed, Paused, Terminated):
		return Interrupted
	}
	return Sure
}

// View is the state of a run with a fault.
func (m *Model) View(r *Record) View { return viewOf(m.Read(r)) }

// LearningView is that of a run without a fault. There, only order and expect promise something. Besides, a run
// must have what the one before had.
func (m *Model) LearningView(r *Record, earlier []record.Record) View {
	blank := ModelOf(record.Learned{Settings: m.Settings})
	v := blank.View(r)
	r = r.Unswept()
	v.Missing = r.Stored() == 0 || blank.CountMissing(r) > 0
	if len(earlier) > 0 {
		v.Fewer, v.Pending = m.Fewer(r, Record(earlier[0]).Unswept()), m.pendingIn(r)
	}
	return v
}

// addRetries tells the runner about those of the missing emails.
func addRetries(r *Run, v *View) {
	queues := QueuesOf(r)
	for _, d := range r.Missing() {
		retry, queued := queues.RetryOf(d, r.AttemptsOf(d))
		if v.Unqueued = v.Unqueued || !queued; queued {
			v.Retries = append(v.Retries, retry)
		}
	}
}
