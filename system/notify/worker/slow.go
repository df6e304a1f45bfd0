package worker

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"mailproof/system/amqp"
	"mailproof/system/delivery"
	"mailproof/system/retry"
)

// slowAfter is how long an attempt may take before its worker handles the next email
// in parallel. A mail server may need 10 minutes to answer the final dot (RFC 5321
// 4.5.3.2.6).
const slowAfter = time.Second

// slowSends holds the places for attempts that continue while their workers handle other emails,
// and knows for which recipient domains the mail server is slow now. An attempt to such a domain
// takes a place at once. When half of the places are taken, further emails to a domain that has a
// quarter of them are postponed, each until its turn.
type slowSends struct {
	places chan struct{}

	mu      sync.Mutex
	domains map[string]slowDomain
}

type slowDomain struct {
	sends []time.Time // since when each is slow, the oldest first
	next  time.Time   // the turn of the email that was postponed last
}

func domainOf(recipient string) string {
	return strings.ToLower(recipient[strings.LastIndexByte(recipient, '@')+1:])
}

// full reports whether a domain may have no more attempts now, and the time until an email to it
// has its turn, at most longest. The turns are as far apart as the replies, so that 50,000
// emails do not come back together, and a few wait no longer than needed. A wait of 0 means
// that the server replies soon.
func (s *slowSends) full(domain string, now time.Time, longest time.Duration) (wait time.Duration, full bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.domains[domain]
	if most := cap(s.places); len(s.places) < (most+1)/2 || len(d.sends) < (most+3)/4 {
		return 0, false
	}
	age := now.Sub(d.sends[0])
	if age < 2*slowAfter {
		return 0, true
	}
	wait = min(max(d.next.Sub(now), 0)+age/time.Duration(len(d.sends)), longest)
	d.next = now.Add(wait)
	s.domains[domain] = d
	return wait, true
}

// awaitRoom returns 0 when an email to the domain may be sent, and else how long to postpone it.
func (w *Worker) awaitRoom(ctx context.Context, domain string) time.Duration {
	for {
		wait, full := w.slow.full(domain, w.cfg.Now(), w.cfg.RetryDelays[len(w.cfg.RetryDelays)-1])
		if !full || wait > 0 || retry.Sleep(ctx, slowAfter/20) != nil {
			return wait
		}
	}
}

func (s *slowSends) slowFor(domain string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.domains[domain].sends) > 0
}

func (s *slowSends) add(domain string, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.domains[domain]
	d.sends = append(d.sends, now)
	s.domains[domain] = d
}

// remove drops the oldest entry, because most attempts end in the order of their start.
func (s *slowSends) remove(domain string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	d := s.domains[domain]
	if d.sends = d.sends[1:]; len(d.sends) == 0 {
		delete(s.domains, domain)
		return
	}
	s.domains[domain] = d
}

// extendWhileSlow lets the lane go on without an attempt that takes long, and extends its
// lease, until stop is called.
func (w *Worker) extendWhileSlow(ctx context.Context, d *amqp.Delivery, row delivery.Row, held *held, permit *permit) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	domain, interval := domainOf(row.Recipient), held.until.Sub(held.since)/3
	beside := w.slow.slowFor(domain) && w.leavePlace(d)
	done := make(chan struct{})
	slow := time.AfterFunc(min(slowAfter, interval), func() {
		defer close(done)
		if ctx.Err() != nil {
			return
		}
		permit.leave()
		// The wait for a connection says nothing about the domain, and more attempts would make it longer.
		firstExtension := time.Now().Add(interval)
		for permit.place.ConnectedWithin(slowAfter) && time.Now().Before(firstExtension) {
			if retry.Sleep(ctx, slowAfter/20) != nil {
				return
			}
		}
		w.slow.add(domain, w.cfg.Now())
		defer w.slow.remove(domain)
		w.cfg.Metrics.Slow(w.lane, 1)
		defer w.cfg.Metrics.Slow(w.lane, -1)
		beside = beside || w.leavePlace(d)
		for wait := time.Until(firstExtension); retry.Sleep(ctx, wait) == nil && w.extend(ctx, row, held); wait = interval {
		}
		<-ctx.Done()
	})
	return func() {
		cancel()
		if !slow.Stop() {
			<-done
		}
		if beside {
			<-w.slow.places
		}
	}
}

// leavePlace lets the worker handle the next email in parallel, if there is room.
func (w *Worker) leavePlace(d *amqp.Delivery) bool {
	select {
	case w.slow.places <- struct{}{}:
		d.LeavePlace()
		return true
	default:
		return false
	}
}

// extend returns false when the row is no longer this worker's. The worker still waits for
// the reply: a late 250 is recorded too.
func (w *Worker) extend(ctx context.Context, row delivery.Row, held *held) bool {
	var asked time.Time
	var left time.Duration
	err := retry.Safely(func() error {
		return w.cfg.Retry.Do(ctx, "extend the lease", notHeld, func(ctx context.Context) (err error) {
			asked = w.cfg.Now()
			left, err = w.cfg.Store.Extend(ctx, row.ID, row.Token)
			return err
		})
	})
	switch {
	case err == nil:
		held.since, held.until = asked, asked.Add(left)
	case ctx.Err() == nil:
		w.cfg.Log.Warn("lease not extended while the mail server is slow", attrsOf(row, "error", err)...)
	}
	return !errors.Is(err, delivery.ErrNotHeld)
}

// recordTime is shorter than the time that package amqp gives handlers after the drain.
const recordTime = 3 * time.Second

// outlive returns a context that ends recordTime after ctx, so that an outcome that is
// known at the end of the drain time is recorded.
func outlive(ctx context.Context) (context.Context, context.CancelFunc) {
	late, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		_ = retry.Sleep(late, recordTime)
		cancel()
	})
	return late, func() {
		stop()
		cancel()
	}
}
