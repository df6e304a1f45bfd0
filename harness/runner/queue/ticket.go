package queue

import (
	"context"
	"slices"
	"time"
)

// Ticket is the place of one job in a queue.
type Ticket struct {
	queue      *Queue
	job        Job // with what it still needs
	started    time.Time
	hadCompany bool
}

// Wait returns when the job may start; the caller then owes [Ticket.Done]. If ctx ends first, the job leaves the queue,
// and the error is the cause.
func (t *Ticket) Wait(ctx context.Context) error {
	for ctx.Err() == nil {
		isNext, isMachineBusy, changed := t.look()
		if !isNext {
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		if hasRoom := t.queue.capacity.HasRoom; isMachineBusy && hasRoom != nil && !hasRoom(ctx) {
			continue
		}
		if ctx.Err() == nil && t.start() {
			return nil
		}
	}
	t.Done()
	return context.Cause(ctx)
}

// look returns whether it is the job's turn, whether it would share the cores, and what is closed at the next change.
func (t *Ticket) look() (isNext, isMachineBusy bool, changed <-chan struct{}) {
	q := t.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	jobs, _ := q.used()
	return q.next() == t, jobs > 0 && t.job.Rank != Throughout, q.changed
}

// start reports false if the turn has passed to another job meanwhile.
func (t *Ticket) start() (hasStarted bool) {
	q := t.queue
	q.change(func() {
		if q.next() != t {
			return
		}
		for _, other := range q.running {
			other.hadCompany = true
			t.hadCompany = true
		}
		q.waiting = without(q.waiting, t)
		q.running = append(q.running, t)
		t.started = time.Now()
		hasStarted = true
	})
	return hasStarted
}

func without(all []*Ticket, t *Ticket) []*Ticket {
	return slices.DeleteFunc(all, func(other *Ticket) bool { return other == t })
}

// LoadEnded says that the job only waits for its last results, and leaves its servers alone. Its cores and servers go to
// the next jobs, unless it runs alone.
func (t *Ticket) LoadEnded() {
	t.queue.change(func() {
		t.job.Cores = 0
		t.job.Exclusive = false
	})
}

// Measured says that a job that ran alone has its measurement, so that others may start.
func (t *Ticket) Measured() { t.queue.change(func() { t.job.Alone = false }) }

// HadCompany reports whether another job has run at any time beside this one.
func (t *Ticket) HadCompany() bool {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	return t.hadCompany
}

// Done takes the job out of the queue.
func (t *Ticket) Done() {
	q := t.queue
	q.change(func() {
		q.waiting = without(q.waiting, t)
		q.running = without(q.running, t)
	})
}
