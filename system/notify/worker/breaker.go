package worker

import (
	"context"
	"sync"
	"time"

	"mailproof/system/internal/budget"
	"mailproof/system/internal/pause"
	"mailproof/system/retry"
)

// circuitBreaker stops a lane while the mail server rejects the sender (wrong password,
// blocked address) or is unavailable, so that 50,000 emails do not use up their attempts.
//
// After that no worker may send for a growing pause. Then one worker at a time makes a
// test attempt. Only an email that the server answers opens the lane: an email that could
// not be rendered proves nothing.
//
// One rejection is enough to stop the lane, but see [suspects]. A server that is unavailable stops it after
// [outageAfter] failures in a row: one that fails for every second connection still
// accepts most emails.
type circuitBreaker struct {
	pause    retry.Backoff
	now      func() time.Time
	onEdge   func(paused bool)
	provider *provider // whose attempts it counts

	mu        sync.Mutex
	pauses    int // in a row; 0 means that the lane runs
	misses    int // failures in a row of an unavailable server, while the lane runs
	until     time.Time
	probing   bool
	stoppedAt time.Time     // start of the present pause
	cause     evidence      // of the last pause
	changed   chan struct{} // closed and renewed with each change
}

// outageAfter is how many attempts in a row must find the server unavailable.
const outageAfter = 5

// outagePause is the longest pause of an outage. A test attempt costs a server that is down
// nothing, and the emails should not wait long when it is back.
const outagePause = 5 * time.Second

func newBreaker(pause retry.Backoff, now func() time.Time, onEdge func(bool)) *circuitBreaker {
	return &circuitBreaker{pause: pause, now: now, onEdge: onEdge, changed: make(chan struct{})}
}

// evidence is what an attempt says about the mail server.
type evidence int

const (
	nothing       evidence = iota // it was not asked, or did not answer
	answers                       // it accepted or rejected the email
	acceptsLogin                  // it accepted the login, and then did not answer
	isUnavailable                 // it accepts no email now
	rejectsSender                 // it rejects this client
	rejectsForNow                 // the same, and test attempts may be frequent
	losesReplies                  // it leaves dots unanswered, so each test attempt puts an email at risk
)

// permit allows one attempt.
type permit struct {
	g     *circuitBreaker
	round int  // pauses before it
	probe bool // it is the test attempt of a stopped lane
	// logsIn: it tests a provider in trouble. A session from before the trouble would prove nothing.
	logsIn bool
	place  *budget.Place
	// changed ends when another provider is preferred than when the permit was asked for. nil: there is only one.
	changed context.Context
	waited  time.Duration // for the place
	kept    bool          // its email was throttled, and stays with the worker
	// overflows: it is for the second provider, because the preferred one had no place in time.
	overflows bool
	// polled: there is no broker, and any worker claims a row as soon as it is due.
	polled bool
}

func (p *permit) provider() *provider { return p.g.provider }

// valid reports that the lane has not been stopped since the permit was given.
func (p *permit) valid() bool {
	p.g.mu.Lock()
	defer p.g.mu.Unlock()
	return p.round == p.g.pauses
}

// enter waits until the worker may send.
func (g *circuitBreaker) enter(ctx context.Context) (*permit, error) {
	for ctx.Err() == nil {
		p, wait, changed := g.try()
		if p != nil {
			return p, nil
		}
		await(ctx, wait, changed)
	}
	return nil, ctx.Err()
}

// try returns a permit, or else what to wait for.
func (g *circuitBreaker) try() (p *permit, wait time.Duration, changed <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	open := g.pauses == 0
	if !open {
		wait = g.until.Sub(g.now())
	}
	if wait <= 0 && (open || !g.probing) {
		g.probing = !open
		p = &permit{g: g, round: g.pauses, probe: !open, logsIn: !open}
	}
	return p, wait, g.changed
}

// await returns after wait (when it is above zero), on a change, or when ctx
// ends.
func await(ctx context.Context, wait time.Duration, changed <-chan struct{}) {
	var timer <-chan time.Time
	if wait > 0 {
		t := time.NewTimer(wait)
		defer t.Stop()
		timer = t.C
	}
	select {
	case <-ctx.Done():
	case <-changed:
	case <-timer:
	}
}

// report records what the attempt says about the server, and returns whether the lane is
// stopped. An attempt that began before the last pause changes nothing, unless it brings a reply that seemed lost.
func (p *permit) report(e evidence) (stopped bool) {
	g := p.g
	g.mu.Lock()
	defer g.mu.Unlock()
	defer p.endTest()
	stale := p.round != g.pauses && (e != answers || g.cause != losesReplies)
	awaitsLogin := g.pauses > 0 && (g.cause == isUnavailable || g.cause == rejectsSender)
	switch {
	case stale, e == nothing, e == acceptsLogin && !awaitsLogin:
	case e == answers, e == acceptsLogin:
		g.misses = 0
		if g.pauses > 0 {
			g.pauses = 0
			g.onEdge(false)
			g.broadcast()
		}
	case e == isUnavailable && g.pauses == 0 && g.misses+1 < outageAfter:
		g.misses++
	case e == isUnavailable, e == rejectsForNow:
		g.stop(e, outagePause)
	case e == losesReplies:
		g.stop(e, 0)
		g.until = g.now().Add(pause.ProbeGap(g.now().Sub(g.stoppedAt)))
	default:
		g.stop(e, g.pause.Max)
	}
	return g.pauses > 0
}

func (g *circuitBreaker) stop(cause evidence, longest time.Duration) {
	if g.pauses == 0 {
		g.stoppedAt = g.now()
		g.onEdge(true)
	}
	g.cause = cause
	g.misses = 0
	g.pauses++
	g.until = g.now().Add(min(g.pause.After(g.pauses), longest))
}

// leave lets another worker make the next test attempt. This one may still report.
func (p *permit) leave() {
	p.g.mu.Lock()
	defer p.g.mu.Unlock()
	p.endTest()
}

// leaveIfHarmless is leave for a slow attempt, unless the next one may hang as well, or be one more failed login.
func (p *permit) leaveIfHarmless() {
	p.g.mu.Lock()
	defer p.g.mu.Unlock()
	if p.g.cause != losesReplies && p.g.cause != rejectsSender {
		p.endTest()
	}
}

func (p *permit) endTest() {
	if p.probe {
		p.probe, p.g.probing = false, false
		p.g.broadcast()
	}
}

func (g *circuitBreaker) broadcast() {
	close(g.changed)
	g.changed = make(chan struct{})
}

func (g *circuitBreaker) stopped() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.pauses > 0
}

// left is the rest of the pause.
func (g *circuitBreaker) left() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	return max(g.until.Sub(g.now()), 0)
}
