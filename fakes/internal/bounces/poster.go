// Package bounces posts the SMTP fake's bounces and complaints to a URL, as raw emails. It has the
// client and the retry schedule of the Resend fake's webhooks.
//
// It imports nothing of this module but the other packages of fakes/.
package bounces

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"mailproof/fakes/internal/httpcore"
)

const (
	timeout     = 15 * time.Second
	maxParallel = 8
	// maxWaiting bounds the reports to come, because a receiver may never respond.
	maxWaiting   = 10_000
	attemptsKept = 10_000
)

// attempt is one request with a report.
type attempt struct {
	Row       int64  `json:"row"`
	Recipient string `json:"recipient"`
	// Code is the status of the response. Without one, Error says why.
	Code  int    `json:"code,omitempty"`
	Error string `json:"error,omitempty"`
}

// Poster is safe for concurrent use.
type Poster struct {
	url     string
	client  *http.Client
	now     func() time.Duration
	slots   chan struct{}
	running sync.WaitGroup

	mu      sync.Mutex
	ctx     context.Context // of the reports since the last Forget
	cancel  context.CancelFunc
	moved   chan struct{} // closed when the clock is moved
	waiting int
	log     []attempt
}

// New returns a poster that reaches only loopback, unless remote is set. now is the server's movable clock.
func New(address string, remote bool, now func() time.Duration) *Poster {
	p := &Poster{
		url: address, client: httpcore.NewClient(remote, timeout), now: now,
		slots: make(chan struct{}, maxParallel), moved: make(chan struct{}),
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Post returns at once, and sends the report after a delay.
func (p *Poster) Post(r Report, delay time.Duration) {
	due, email := p.now()+delay, r.email(time.Now().Add(delay))
	about := attempt{Row: r.Row, Recipient: r.Recipient}
	p.mu.Lock()
	defer p.mu.Unlock()
	ctx := p.ctx
	switch {
	case ctx.Err() != nil: // closed
	case p.waiting >= maxWaiting:
		p.record(about, errors.New("not sent: too many reports are waiting"))
	default:
		p.waiting++
		p.running.Go(func() {
			p.deliver(ctx, about, email, due)
			p.mu.Lock()
			defer p.mu.Unlock()
			p.waiting--
		})
	}
}

func (p *Poster) deliver(ctx context.Context, a attempt, email []byte, due time.Duration) {
	for n := 1; p.waitUntil(ctx, due); n++ {
		var err error
		p.slots <- struct{}{}
		a.Code, err = httpcore.Post(ctx, p.client, p.url, email, map[string]string{"Content-Type": "message/rfc822"})
		<-p.slots
		wait, again := httpcore.RetryAfter(n, a.Code, err)
		due = p.now() + wait // before the log shows the attempt: whoever sees it may move the clock
		p.mu.Lock()
		if ctx.Err() == nil {
			p.record(a, err)
		}
		p.mu.Unlock()
		if !again {
			return
		}
	}
}

func (p *Poster) waitUntil(ctx context.Context, due time.Duration) bool {
	for ctx.Err() == nil {
		p.mu.Lock()
		moved := p.moved
		p.mu.Unlock()
		left := due - p.now()
		if left <= 0 {
			return true
		}
		select {
		case <-time.After(left):
		case <-moved:
		case <-ctx.Done():
		}
	}
	return false
}

// record needs p.mu.
func (p *Poster) record(a attempt, err error) {
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err // the URL may hold a secret
	}
	if err != nil {
		a.Error = err.Error()
	}
	if len(p.log) >= 2*attemptsKept {
		p.log = slices.Delete(p.log, 0, attemptsKept)
	}
	p.log = append(p.log, a)
}

// ServeHTTP lists the latest attempts, the oldest first, and counts the reports that are still to be posted.
func (p *Poster) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	p.mu.Lock()
	list := map[string]any{"bounces": append([]attempt{}, p.log...), "waiting": p.waiting}
	p.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(list) // the client has gone
}

// ClockMoved sends what has become due.
func (p *Poster) ClockMoved() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.moved)
	p.moved = make(chan struct{})
}

// Forget drops the waiting reports and the list of attempts.
func (p *Poster) Forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.log = nil
	if p.ctx.Err() == nil {
		p.cancel()
		p.ctx, p.cancel = context.WithCancel(context.Background())
	}
}

// Close drops the waiting reports, and returns when no request is left.
func (p *Poster) Close() {
	p.mu.Lock()
	p.cancel()
	p.mu.Unlock()
	p.running.Wait()
	p.client.CloseIdleConnections()
}
