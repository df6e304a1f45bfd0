package resendapi

import (
	"maps"
	"sync"
	"time"
)

// keys remembers idempotency keys for their lifetime, and as long again to recognise a retry that comes too late.
type keys struct {
	opt Idempotency
	max int // of settled keys; 0 for no limit

	mu      sync.Mutex
	all     map[string]record // by scope and key
	sweep   int               // how many keys there may be before old ones are removed
	replies int64             // how many were settled
	order   []string          // the keys of the latest max replies
}

// record is what is known of one key.
type record struct {
	payload digest
	running bool
	reply   answer
	number  int64         // of the reply, from 1
	at      time.Duration // of the reply
	expired bool          // by a rule, before its time
}

func (r record) settled() bool { return r.number > 0 }

func (k *keys) over(r record, now time.Duration) bool { return r.expired || now-r.at >= k.opt.Lifetime }

func (k *keys) forgotten(r record, now time.Duration) bool {
	return r.settled() && (now-r.at)/2 >= k.opt.Lifetime
}

// claim is what a request may do with its key.
type claim uint8

const (
	claimed    claim = iota // continue: the key is in flight now
	replayed                // reply as before
	conflicted              // the key has another payload
	concurrent              // another request runs
)

// begin takes the key for a request, or says why not. old is what was known of
// the key.
func (k *keys) begin(key string, payload digest, now time.Duration) (c claim, old record) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.all) > k.sweep {
		maps.DeleteFunc(k.all, func(_ string, r record) bool { return k.forgotten(r, now) })
		k.sweep = 2*len(k.all) + 1000
	}
	if old = k.all[key]; k.forgotten(old, now) {
		old = record{}
	}
	switch same := old.payload == payload; {
	case old.running && (same || !k.opt.CompareFirst):
		return concurrent, old
	case !old.running && (!old.settled() || k.over(old, now)):
		k.all[key] = record{payload: payload, running: true}
		return claimed, old
	case !same:
		return conflicted, old
	}
	return replayed, old
}

// settle keeps the reply to the request that holds the key.
func (k *keys) settle(key string, x answer, now time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	r, ok := k.all[key]
	if !ok { // forgotten meanwhile
		return
	}
	k.replies++
	r.running, r.reply, r.number, r.at = false, x, k.replies, now
	k.all[key] = r
	if k.max <= 0 {
		return
	}
	if k.order = append(k.order, key); len(k.order) > k.max {
		if oldest := k.order[0]; k.all[oldest].number == k.replies-int64(k.max) { // else it was used again since
			delete(k.all, oldest)
		}
		k.order = k.order[1:]
	}
}

// release frees the key: nothing was done.
func (k *keys) release(key string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.all, key)
}

// expire ends the key's lifetime now; false when it was not alive.
func (k *keys) expire(key string, now time.Duration) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	r, ok := k.all[key]
	if !ok || r.running || k.over(r, now) {
		return false
	}
	r.expired = true
	k.all[key] = r
	return true
}

func (k *keys) reset() {
	k.mu.Lock()
	defer k.mu.Unlock()
	clear(k.all)
	k.order = nil
}
