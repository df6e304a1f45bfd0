package amqp

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// acks collects the acks of one channel and writes them together, because each single ack is an
// entry in the queue's Raft log, flushed on a majority of the nodes.
//
// It acks only what a handler has acked: "multiple" reaches up to the first delivery that is still
// in progress, and later tags are acked one by one. No tag is acked twice, because the broker would
// close the channel.
//
// Acks that are not written yet are lost with the session. Their messages are delivered again, and
// the handler finds them settled.
type acks struct {
	write  func(tag uint64, multiple bool) error
	most   int           // maximum number of collected acks
	within time.Duration // maximum delay of an ack

	mu        sync.Mutex
	ackedUpTo uint64 // all tags up to it are acked
	settled   map[uint64]bool
	alone     map[uint64]bool // acked one by one, above ackedUpTo
	timer     *time.Timer     // runs while something is collected
	err       error           // the first write error; the channel is unusable after it
}

// newAcks delays at most half of Prefetch minus Parallel acks, so that the handlers have the other
// half to work on.
func newAcks(cfg ConsumerConfig, write func(tag uint64, multiple bool) error) *acks {
	most := 1
	if cfg.AckWithin > 0 {
		most = max(1, (cfg.Prefetch-cfg.Parallel)/2)
	}
	return &acks{write: write, most: most, within: cfg.AckWithin, settled: map[uint64]bool{}, alone: map[uint64]bool{}}
}

// add acks a delivery, at the latest after a.within.
func (a *acks) add(tag uint64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err != nil {
		return a.err
	}
	a.settled[tag] = true
	if len(a.settled) >= a.most {
		return a.flushLocked()
	}
	if a.timer == nil {
		a.timer = time.AfterFunc(a.within, func() { _ = a.flush() }) // the next add returns the error
	}
	return nil
}

func (a *acks) flush() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.flushLocked()
}

func (a *acks) flushLocked() error {
	if a.timer != nil {
		a.timer.Stop()
		a.timer = nil
	}
	if a.err != nil {
		return a.err
	}
	last, n := uint64(0), 0 // the last tag that "multiple" covers
	for a.settled[a.ackedUpTo+1] || a.alone[a.ackedUpTo+1] {
		a.ackedUpTo++
		if a.settled[a.ackedUpTo] {
			last, n = a.ackedUpTo, n+1
		}
		delete(a.settled, a.ackedUpTo)
		delete(a.alone, a.ackedUpTo)
	}
	if n > 0 {
		a.note(a.write(last, n > 1))
	}
	behind := make([]uint64, 0, len(a.settled))
	for tag := range a.settled {
		behind = append(behind, tag)
	}
	slices.Sort(behind)
	for _, tag := range behind {
		a.note(a.write(tag, false))
		a.alone[tag] = true
		delete(a.settled, tag)
	}
	return a.err
}

func (a *acks) note(err error) {
	if err != nil && a.err == nil {
		a.err = fmt.Errorf("%w: %w", ErrStaleSession, err)
	}
}
