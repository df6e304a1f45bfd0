// Package queue decides when each run starts. The variants of scenarios and the schedules of a search wait in one
// queue, so that the machine stays full until the last of them.
//
// Jobs start in the order of their [Rank], and within a rank the longest first, so that none runs on when all others
// have ended. A job that does not fit lets others of its rank pass, unless it waits to have the machine or its servers
// for itself.
//
// The package knows nothing of what a job does.
package queue

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

// Rank orders the jobs. None starts while one of an earlier rank waits.
type Rank int

// The ranks, from the earliest to the latest.
const (
	First      Rank = iota
	Early           // somebody waits for its result
	Throughout      // it mostly waits, and so takes no room
	Ordinary
	Measuring // it needs the machine for itself
	Breaking  // it needs its servers for itself
	Repeat    // it had no verdict beside others
	Spare     // it runs only if there is time left
)

// Job is what a run needs.
type Job struct {
	Rank Rank
	// Cores is how many it keeps busy under its load, and Takes how long it runs.
	Cores float64
	Takes time.Duration
	// Alone lets only jobs of the rank [Throughout] run beside it.
	Alone bool
	// Servers names those that it uses. Exclusive lets no other job use them meanwhile.
	Servers   string
	Exclusive bool
	// Serial keeps apart the jobs that have the same value, unless it is "".
	Serial string
}

// Again is the job of a run that is repeated, with the machine and its servers for itself.
func (j Job) Again() Job {
	j.Rank = Repeat
	j.Alone = true
	j.Exclusive = true
	return j
}

// Capacity is what a machine can run at a time.
type Capacity struct {
	// Jobs is their largest number; 0 means one.
	Jobs int
	// Cores is what their cores may add up to; 0 means any.
	Cores float64
	// HasRoom watches the machine for a moment, and reports whether it has time for one more job. Nil means always.
	HasRoom func(context.Context) bool
}

// Queue is safe for concurrent use. Use [New].
type Queue struct {
	capacity Capacity

	mu      sync.Mutex // guards what follows, and the tickets
	waiting []*Ticket  // in the order in which they start
	running []*Ticket
	changed chan struct{} // closed and replaced at each change
}

// New returns an empty queue.
func New(capacity Capacity) *Queue {
	return &Queue{capacity: capacity, changed: make(chan struct{})}
}

// Add queues the jobs together, and returns their tickets in the same order. The caller must wait for each ticket.
func (q *Queue) Add(jobs ...Job) []*Ticket {
	tickets := make([]*Ticket, len(jobs))
	for i, job := range jobs {
		tickets[i] = &Ticket{queue: q, job: job}
	}
	q.change(func() {
		q.waiting = append(q.waiting, tickets...)
		slices.SortStableFunc(q.waiting, func(a, b *Ticket) int { return compare(a.job, b.job) })
	})
	return tickets
}

// compare puts an exclusive job first in its rank, because later it would wait for all others to end.
func compare(a, b Job) int {
	switch {
	case a.Rank != b.Rank:
		return cmp.Compare(a.Rank, b.Rank)
	case a.Exclusive && !b.Exclusive:
		return -1
	case b.Exclusive && !a.Exclusive:
		return 1
	}
	return cmp.Compare(b.Takes, a.Takes)
}

// change runs edit under the lock, and lets each waiting ticket look again.
func (q *Queue) change(edit func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	edit()
	close(q.changed)
	q.changed = make(chan struct{})
}

// next returns the ticket whose turn it is, or nil. It needs q.mu.
func (q *Queue) next() *Ticket {
	reserved := map[string]bool{} // the servers that an earlier job waits to have for itself
	for _, t := range q.waiting {
		switch {
		case t.job.Rank != q.waiting[0].job.Rank:
			return nil
		case !reserved[t.job.Servers] && q.fits(t.job):
			return t
		case t.job.Alone:
			return nil
		case t.job.Exclusive && !reserved[t.job.Servers] && !q.hasConflict(t.job):
			return nil // it lacks only room, which smaller jobs would keep taking while its servers lie idle
		case t.job.Exclusive:
			reserved[t.job.Servers] = true
		}
	}
	return nil
}

// fits reports whether the job may run beside those that do. It needs q.mu.
func (q *Queue) fits(job Job) bool {
	if q.hasConflict(job) {
		return false
	}
	jobs, cores := q.used()
	if jobs == 0 || job.Rank == Throughout {
		return true
	}
	hasCores := q.capacity.Cores == 0 || cores+job.Cores <= q.capacity.Cores
	return jobs < q.capacity.Jobs && hasCores
}

// hasConflict reports whether a running job keeps this one from starting, whatever room there is. It needs q.mu.
func (q *Queue) hasConflict(job Job) bool {
	return slices.ContainsFunc(q.running, func(t *Ticket) bool { return conflict(job, t.job) })
}

// conflict reports whether a job must not start while the other one runs.
func conflict(job, running Job) bool {
	needsMachine := job.Alone && running.Rank != Throughout
	needsServers := job.Servers == running.Servers && (job.Exclusive || running.Exclusive)
	isSameSeries := job.Serial != "" && job.Serial == running.Serial
	return running.Alone || needsMachine || needsServers || isSameSeries
}

// used is what the running jobs take of the capacity. It needs q.mu.
func (q *Queue) used() (jobs int, cores float64) {
	for _, t := range q.running {
		if t.job.Rank != Throughout {
			jobs++
			cores += t.job.Cores
		}
	}
	return jobs, cores
}

// Left estimates how long the jobs still take on an idle machine.
func (q *Queue) Left() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	var longest, shared time.Duration
	for _, t := range slices.Concat(q.running, q.waiting) {
		left := t.job.Takes
		if !t.started.IsZero() {
			left -= min(left, time.Since(t.started))
		}
		longest = max(longest, left)
		shared += time.Duration(float64(left) * q.shareOf(t.job))
	}
	return max(longest, shared)
}

// shareOf is the part of the machine that a job takes while it runs.
func (q *Queue) shareOf(job Job) float64 {
	switch {
	case job.Rank == Throughout:
		return 0
	case job.Alone:
		return 1
	case q.capacity.Cores == 0:
		return 1 / float64(max(q.capacity.Jobs, 1))
	}
	return min(job.Cores/q.capacity.Cores, 1)
}
