package wire

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/apptest/joblog"
)

var (
	// redisMoving take a job from one list, and keep it in another.
	redisMoving = wordSet(`RPOPLPUSH BRPOPLPUSH LMOVE BLMOVE`)
	// redisRemoving name the jobs that they finish.
	redisRemoving = wordSet(`LREM ZREM HDEL XACK XACKDEL XDEL XDELEX`)
)

// maxJobsPerCommand limits what is kept of a request while it waits for its reply.
const maxJobsPerCommand = 64

// redisJobs is what a request does to jobs if it succeeds.
type redisJobs struct {
	added       []joblog.Entry
	removed     []uint64
	destination string // of a move
}

// ids identifies each string of a value.
func (v value) ids() []uint64 {
	ids := []uint64{joblog.ID(v.text)}
	for _, item := range v.items {
		ids = append(ids, item.ids()...)
	}
	return ids
}

func (r *redis) jobsOf(c command, request value) (jobs redisJobs) {
	if r.proxy.config.Jobs == nil {
		return jobs
	}
	r.noteKeysRead(c, request)
	if len(request.items) < 3 {
		return jobs
	}
	args := request.items[2:]
	add := func(id value, parts []value) {
		var payload [][]byte
		for _, part := range parts {
			payload = append(payload, part.text)
		}
		if len(jobs.added) < maxJobsPerCommand {
			e := r.newJob(c.key, bytes.Join(payload, []byte(" ")), true)
			e.ID, e.Opaque = joblog.ID(id.text), redisScripts[c.verb]
			e.Unread = !e.Opaque // a script may read keys that it is not given
			jobs.added = append(jobs.added, e)
		}
	}
	switch {
	case c.verb == "LPUSH", c.verb == "RPUSH":
		for i := range args {
			add(args[i], args[i:i+1])
		}
	case c.verb == "ZADD": // options, then pairs of a score and a member
		for i := len(args) - 1; i > 0 && bytes.ContainsAny(args[i-1].text, "0123456789"); i -= 2 {
			add(args[i], args[i-1:i+1])
		}
	case c.verb == "HSET", c.verb == "XADD", redisScripts[c.verb]:
		add(args[0], args)
	case redisRemoving[c.verb]:
		jobs.removed = value{items: args}.ids()
	case redisMoving[c.verb]:
		jobs.destination = short(request.item(2))
	}
	return jobs
}

// noteKeysRead takes each short argument for a key, if the request may read one.
func (r *redis) noteKeysRead(c command, request value) {
	mayRead := redisReading[c.verb] || redisTaking[c.verb] || redisScripts[c.verb] || strings.HasSuffix(c.verb, "_RO")
	if !mayRead {
		return
	}
	for _, arg := range request.items[1:min(len(request.items), maxJobsPerCommand)] {
		if len(arg.text) > 0 && len(arg.text) <= maxName {
			r.noteRead(string(arg.text))
		}
	}
}

// noteJobs follows the commands of a call, which has its reply.
func (r *redis) noteJobs(call redisCall, reply value) {
	replies := []value{reply}
	if call.exec {
		replies = reply.items
	}
	for i, c := range call.commands[:min(len(call.commands), len(replies))] {
		switch effect := c.effect(replies[i]); {
		case r.proxy.config.Jobs == nil, replies[i].failed(), effect == Unchanged:
		case redisTaking[c.verb]:
			r.proxy.served.Store(withoutIDs(c.taken(replies[i]).key), true)
			r.proxy.earlyTakes.take(replies[i].ids(), func(ids []uint64) { r.takeJobs(c, ids) })
		case redisRemoving[c.verb], c.verb == "DEL":
			r.updateJobs(func(e *joblog.Entry, _ int64) bool {
				e.Finished = e.Key == c.key && !e.Popped && (c.verb == "DEL" || slices.Contains(c.jobs.removed, e.ID))
				return true
			})
		default:
			r.addJobs(c, replies[i], call.step.Asked)
		}
	}
}

func (r *redis) addJobs(c command, reply value, asked time.Time) {
	for _, e := range c.jobs.added {
		if c.verb == "XADD" {
			e.ID = joblog.ID(reply.text)
		}
		// A script shows that it schedules a job by a due time, or as BullMQ's does, by its comment.
		e.Defers = strings.Contains(c.about, "to delayed")
		if e.Defers || !e.Opaque || e.Due > 0 && reply.found {
			r.proxy.earlyTakes.add(e.ID, asked, func() { r.addJob(e, c.verb == "HSET") })
		}
	}
}

func (r *redis) takeJobs(c command, ids []uint64) {
	var moved []joblog.Entry
	to := c.jobs.destination
	_, toQueue := r.proxy.served.Load(withoutIDs(to))
	r.updateJobs(func(e *joblog.Entry, now int64) bool {
		if e.Popped || !slices.Contains(ids, e.ID) {
			return true
		}
		switch r.take(e, now); {
		case to == "":
			e.Popped = !strings.HasPrefix(c.verb, "X") // a stream keeps it until XACK
		case toQueue, joblog.IsForRetries(to), e.Queue != withoutIDs(e.Key): // the last: from the worker's own list
			again := *e
			again.Key, again.Queue, again.Served, again.Taken, again.Taker = to, withoutIDs(to), false, 0, nil
			e.Finished, moved = true, append(moved, again)
		default:
			e.Key = to
		}
		return true
	})
	for _, e := range moved {
		r.addJob(e, false)
	}
}

// earlyTakes are the latest requests that have got a job. Redis answers the write of a job and a worker that
// waits for it at the same moment, on two connections, so the proxy may read the worker's reply first.
type earlyTakes struct {
	mu  sync.Mutex
	all []earlyTake
}

type earlyTake struct {
	ids   []uint64
	at    time.Time
	apply func(ids []uint64)
}

const maxEarlyTakes = 256

// take applies one to the jobs that are known, and keeps it for those that are not.
func (t *earlyTakes) take(ids []uint64, apply func(ids []uint64)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	apply(ids)
	t.all = append(t.all[max(0, len(t.all)+1-maxEarlyTakes):], earlyTake{ids, time.Now(), apply})
}

// add notes a job, and then the take that has overtaken the reply to its write.
func (t *earlyTakes) add(id uint64, asked time.Time, note func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	note()
	i := slices.IndexFunc(t.all, func(early earlyTake) bool { return early.at.After(asked) && slices.Contains(early.ids, id) })
	if i >= 0 {
		t.all[i].apply([]uint64{id})
	}
}
