package facts

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/joblog"
)

const (
	// queueingTime is how long after a failure its retry may be queued. A later job follows from something else.
	queueingTime = 15 * time.Second
	// pickupTime is how long a worker may take to begin a job that is due.
	pickupTime = 30 * time.Second
	// unknownDelay is how long a retry without a due time may wait. The command that waits longer has at least this within.
	unknownDelay = 9 * time.Minute
)

// Retry is a job that was queued after a failure, and that nobody has finished. It names no other customer, and differs
// from the jobs of a fault-free run. Some process must read its queue or table, or a TTL must forward it. It still
// counts as queued if a running worker has fetched it, and holds it until it is due. A job is one of these:
//   - In Redis, an entry of a list, sorted set or stream, or a script that is called with a due time.
//   - In RabbitMQ, a message that was published again or requeued, or that waits in a queue with a TTL and a
//     dead-letter exchange. A queue that was declared before the run may have a TTL.
//   - In Postgres or MySQL, a written row with a time in the future. A call of an SQL function may read any table. The
//     row no longer counts once a worker has polled its table a day later on the fake clock, because by then the job
//     has run or never will.
type Retry struct {
	Queue string
	Delay time.Duration // 0 if the job does not show it
	// Deadline is when its attempt must have begun, in real time.
	Deadline int64
	// Held is true if a worker has taken it early. A step of the clock may end its lease, but not its timer.
	Held bool
	// Ahead is a step of the clock that makes it due at once.
	Ahead    time.Duration
	InBroker bool // the broker delays it, on its own clock
}

// Queues finds the retries of emails among the jobs that a run has written.
type Queues struct {
	rec        *Record
	history    *History
	usual      []*Record // the runs without a fault
	promises   map[string][]Promise
	faultEnded int64
}

// QueuesOf returns those of a run.
func QueuesOf(r *Run) *Queues {
	return &Queues{rec: r.Record, history: r.History, usual: r.FaultFreeRuns, promises: r.Promises, faultEnded: r.FaultEnded()}
}

// isUsual reports whether such a job is written without a fault too, as a reminder or a lease is.
func (q *Queues) isUsual(j joblog.Job) bool {
	delay := q.rec.delayOf(j)
	return slices.ContainsFunc(q.usual, func(usual *Record) bool {
		return slices.ContainsFunc(usual.Jobs, func(u joblog.Job) bool {
			sameKind := u.Service == j.Service && u.Queue == j.Queue && u.Task == j.Task
			return sameKind && (usual.delayOf(u)-delay).Abs() <= delay/10+time.Second
		})
	})
}

// jobsFor returns the jobs that may repeat an email whose attempts these are. A job that names no customer may be
// that of each email which had failed before it.
func (q *Queues) jobsFor(customer string, attempts []Attempt) []joblog.Job {
	if usualAreKnown := len(q.usual) > 1; !usualAreKnown || q.rec.FaultFree() {
		return nil
	}
	order, _ := q.rec.OrderOf(customer)
	since := order.From
	until := q.faultEnded
	if p, met := q.rec.CaseOf(customer); met && p.AtStep() && !p.Slow() {
		since = max(since, p.From)
	}
	if len(attempts) > 0 {
		last := attempts[len(attempts)-1]
		since, until = max(last.From, last.DotAt), max(until, last.To) // its sender may give up before the attempt ends
	}
	return Filter(q.rec.Jobs, func(j joblog.Job) bool {
		follows := j.At > since && Since(j.At, until) <= queueingTime
		ofAnother := !slices.Contains(j.Addresses, customer) && slices.ContainsFunc(j.Addresses, func(a string) bool { return q.promises[a] != nil })
		// Such a job looks like that of a new order, and only its moment makes it a retry.
		requeued := func() bool { return len(attempts) > 0 && q.isPlain(j) && !q.ordering(j, customer) }
		if !follows || ofAnother {
			return false
		}
		return !q.isUsual(j) || requeued()
	})
}

// isPlain reports whether a job has no delay, and is in a queue from which workers take jobs.
func (q *Queues) isPlain(j joblog.Job) bool {
	return q.rec.delayOf(j) == 0 && slices.ContainsFunc(q.rec.Jobs, func(other joblog.Job) bool { return other.Queue == j.Queue && other.Taken > 0 })
}

// ordering reports whether a job may have been written by the order of another customer.
func (q *Queues) ordering(j joblog.Job, customer string) bool {
	for _, o := range q.rec.Orders {
		if o.From <= j.At && (o.To == 0 || j.At <= o.To) {
			return !slices.Contains(j.Addresses, customer)
		}
	}
	return false
}

// abandoned reports whether the worker that had taken a job has died.
func (q *Queues) abandoned(j joblog.Job) bool {
	return j.Disconnected > 0 && slices.ContainsFunc(q.history.ProcessEvents, func(e Event) bool {
		died := e.Kind == Killed || e.Kind == Terminated || strings.HasPrefix(string(e.Kind), application.Ended)
		return died && e.At > j.Taken && e.Process != j.Service
	})
}

// waits reports whether a job is still to be run.
func (q *Queues) waits(j joblog.Job) bool {
	delay := q.rec.delayOf(j)
	switch {
	case j.Finished, j.Unread, q.abandoned(j), j.Opaque && delay == 0 && !j.Defers:
		return false
	case j.Opaque: // a worker that has looked for it a day later has run it, or never will
		return !q.rec.ClockMoved() || (delay > 0 && j.Polled < q.rec.Steps[len(q.rec.Steps)-1].At)
	case delay == 0:
		return j.Served && !j.Popped
	}
	takenWhenDue := j.Taken > 0 && Since(j.Taken, j.At)+q.rec.aheadOfSender(j.Taken)-q.rec.aheadOfSender(j.At) >= delay-time.Second
	return !takenWhenDue
}

// RetryOf returns the queued retry of an email, the last one if there may be several. A retry that is
// overdue in real time is none.
func (q *Queues) RetryOf(d Delivery, attempts []Attempt) (last Retry, queued bool) {
	if len(q.rec.Excused) > 0 || q.rec.Silence != nil { // a refused address may be retried for ever
		return last, false
	}
	for _, j := range Filter(q.jobsFor(d.Promise.Recipient, attempts), q.waits) {
		delay := q.rec.delayOf(j)
		deadline := j.At + (cmp.Or(delay, unknownDelay) + pickupTime).Nanoseconds()
		if deadline > max(q.rec.Closed, last.Deadline) {
			last = Retry{j.Queue, delay, deadline, j.Taken > 0 && delay > 0, q.rec.ClockAhead(j.At) + delay, j.TTL > 0}
			queued = true
		}
	}
	return last, queued
}

// CameOnTime reports whether an email arrived when its retry was due in real time, so that no step has sent it.
func (q *Queues) CameOnTime(d Delivery, attempts []Attempt) bool {
	arrived := d.Copies[0].From
	earlier := Filter(attempts, func(a Attempt) bool { return a.From < arrived })
	return slices.ContainsFunc(q.jobsFor(d.Promise.Recipient, earlier), func(j joblog.Job) bool {
		late := Since(arrived, j.At) - q.rec.delayOf(j)
		return q.rec.delayOf(j) > 0 && late >= -time.Second && late <= pickupTime
	})
}
