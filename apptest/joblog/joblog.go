// Package joblog follows the jobs that an application writes to its queues, as the proxies see them. It records
// what happened to each job, and does not decide whether that is a retry. Its memory is bounded, and it keeps no payload.
package joblog

import (
	"context"
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/harness/evidence"
)

// maxJobs is how many jobs are kept; the oldest go first.
const maxJobs = 4096

// Job is one write to a queue. Its instants are those of the ledger.
type Job struct {
	Service string `json:"service"`
	// Queue is the key, route or table, with * for ids. Task tells the kinds of jobs in a queue apart.
	Queue string `json:"queue"`
	Task  string `json:"task,omitempty"`
	// Addresses are the email addresses in its payload, if all of that was seen.
	Addresses []string `json:"addresses,omitempty"`
	At        int64    `json:"at"`
	// Due is how far the time in its payload lay ahead of the real clock. TTL is how long the broker delays it.
	Due time.Duration `json:"due,omitempty"`
	TTL time.Duration `json:"ttl,omitempty"`
	// Defers is true if the server computes a due time, which the proxy does not see.
	Defers bool `json:"defers,omitempty"`
	// Served is true if workers take jobs from its queue, or the queue is one for retries.
	Served bool `json:"served,omitempty"`
	// Unread is true if nobody was seen to read its queue or table, and no TTL forwards it.
	Unread bool `json:"unread,omitempty"`
	// Opaque is true for a row and for the job of a script, which are not seen to be taken or finished.
	// Polled is when the table of a row was last used.
	Opaque bool  `json:"opaque,omitempty"`
	Polled int64 `json:"polled,omitempty"`
	// Taken is when a worker got it, Disconnected when that connection ended.
	Taken        int64 `json:"taken,omitempty"`
	Disconnected int64 `json:"disconnected,omitempty"`
	// Popped is true if only its worker has it. Finished is true if it was acknowledged or removed.
	Popped   bool `json:"popped,omitempty"`
	Finished bool `json:"finished,omitempty"`
}

// Entry is a job with what identifies it on the wire.
type Entry struct {
	Job
	Key   string // where it is stored
	ID    uint64 // see [ID]
	DueAt time.Time
	Taker any // the connection
}

var seed = maphash.MakeSeed()

// maxIdentified is less than what a proxy keeps of a reply, so that a long job has one ID in both directions.
const maxIdentified = 8 << 10

// ID identifies a payload, a field or the id of a stream's entry.
func ID(text []byte) uint64 { return maphash.Bytes(seed, text[:min(len(text), maxIdentified)]) }

// Log has the jobs of one run.
type Log struct {
	mu      sync.Mutex
	entries []*Entry
	read    map[[2]string]bool // by service and queue
	Batch   atomic.Int64       // the largest LIMIT of a statement
}

type contextKey struct{}

// With returns a context in which a system is started whose proxies write to l.
func With(ctx context.Context, l *Log) context.Context {
	return context.WithValue(ctx, contextKey{}, l)
}

// From returns the log of a context, or nil.
func From(ctx context.Context) *Log {
	l, _ := ctx.Value(contextKey{}).(*Log)
	return l
}

// Add notes a write. One with the due time of a job that has left its place is that job, in a new place:
// held is true if that is where a worker notes the jobs which it has taken. Any other write there needs a due time.
func (l *Log) Add(e Entry, held bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.entries, func(old *Entry) bool {
		same := old.DueAt.Equal(e.DueAt) && old.Task == e.Task && slices.Equal(old.Addresses, e.Addresses)
		return same && !e.DueAt.IsZero() && (old.Popped || old.Finished && !held)
	})
	dead := isDeadEnd(e.Queue) && !e.Served
	switch {
	case i >= 0:
		old := l.entries[i]
		old.Key, old.ID, old.Popped, old.Finished = e.Key, e.ID, false, dead
		if !held {
			old.Taken, old.Disconnected, old.Taker = 0, 0, nil
		}
	case dead, held && !IsForRetries(e.Queue):
	default:
		e.At, e.Served = evidence.Now(), e.Served || IsForRetries(e.Queue) && !held
		l.entries = append(l.entries[max(0, len(l.entries)+1-maxJobs):], &e)
	}
}

// Update changes the unfinished jobs of a service, the oldest first, until change returns false.
func (l *Log) Update(service string, change func(e *Entry, now int64) (more bool)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := evidence.Now()
	for _, e := range l.entries {
		if e.Service == service && !e.Finished && !change(e, now) {
			return
		}
	}
}

// AnyQueue is read by a request that does not show what it reads, such as the call of an SQL function.
const AnyQueue = ""

// NoteRead notes that somebody has looked into a queue or a table. Its jobs are not Unread, also the earlier ones.
func (l *Log) NoteRead(service, queue string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.read == nil {
		l.read = map[[2]string]bool{}
	}
	if len(l.read) < maxJobs {
		l.read[[2]string{service, queue}] = true
		return
	}
	l.read[[2]string{service, AnyQueue}] = true // what is forgotten must not count as unread
}

// Jobs returns all that are kept.
func (l *Log) Jobs() (all []Job) {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.entries {
		job := e.Job
		job.Unread = job.Unread && job.Taken == 0 && !l.read[[2]string{job.Service, job.Queue}] && !l.read[[2]string{job.Service, AnyQueue}]
		all = append(all, job)
	}
	return all
}
