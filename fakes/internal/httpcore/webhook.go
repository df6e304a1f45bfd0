package httpcore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"syscall"
	"time"
)

// ErrRemote keeps webhooks on this machine.
var ErrRemote = errors.New("not sent: the address is not a loopback one, and Options.RemoteWebhooks is off")

const (
	// MaxWaiting bounds the webhooks to come, because a receiver may never respond.
	MaxWaiting   = 10_000
	attemptsKept = 10_000
)

// Sender sends a fake's webhooks on its movable clock, and logs each attempt as an A. It is safe for concurrent use.
type Sender[A any] struct {
	client  *http.Client
	now     func() time.Duration
	slots   chan struct{} // of the requests on their way
	running sync.WaitGroup

	mu      sync.Mutex
	ctx     context.Context // of the jobs since the last Forget
	cancel  context.CancelFunc
	moved   chan struct{} // closed and replaced when the clock is moved
	waiting int
	log     []A
}

// NewSender returns a sender that reaches only loopback, unless remote is set.
func NewSender[A any](remote bool, timeout time.Duration, maxParallel int, now func() time.Duration) *Sender[A] {
	s := &Sender[A]{client: newClient(remote, timeout), now: now, slots: make(chan struct{}, maxParallel), moved: make(chan struct{})}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Go runs a job, whose context ends at Forget or Close. If [MaxWaiting] are running, it logs refused instead.
func (s *Sender[A]) Go(job func(context.Context), refused A) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch ctx := s.ctx; {
	case ctx.Err() != nil: // closed
	case s.waiting >= MaxWaiting:
		s.record(refused)
	default:
		s.waiting++
		s.running.Go(func() {
			job(ctx)
			s.mu.Lock()
			defer s.mu.Unlock()
			s.waiting--
		})
	}
}

// WaitUntil waits for a time on the movable clock. It returns false if ctx ends, or interrupt (which may be nil) is ready.
func (s *Sender[A]) WaitUntil(ctx context.Context, due time.Duration, interrupt <-chan struct{}) bool {
	for ctx.Err() == nil {
		s.mu.Lock()
		moved := s.moved
		s.mu.Unlock()
		left := due - s.now()
		if left <= 0 {
			return true
		}
		select {
		case <-time.After(left):
		case <-moved:
		case <-ctx.Done():
		case <-interrupt:
			return false
		}
	}
	return false
}

// ClockMoved sends what has become due.
func (s *Sender[A]) ClockMoved() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.moved)
	s.moved = make(chan struct{})
}

// Record logs an attempt, unless its context has ended.
func (s *Sender[A]) Record(ctx context.Context, attempt A) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Err() == nil {
		s.record(attempt)
	}
}

func (s *Sender[A]) record(attempt A) {
	if len(s.log) >= 2*attemptsKept {
		s.log = slices.Delete(s.log, 0, attemptsKept)
	}
	s.log = append(s.log, attempt)
}

// Attempts returns the latest ones (10,000 at least), the oldest first, and the number of jobs that are running.
func (s *Sender[A]) Attempts() (log []A, waiting int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]A{}, s.log...), s.waiting
}

// Forget ends the jobs and clears the log.
func (s *Sender[A]) Forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.log = nil
	if s.ctx.Err() == nil {
		s.cancel()
		s.ctx, s.cancel = context.WithCancel(context.Background())
	}
}

// Close ends the jobs, and returns when none is left.
func (s *Sender[A]) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
	s.client.CloseIdleConnections()
}

func newClient(remote bool, timeout time.Duration) *http.Client {
	dialer := &net.Dialer{}
	if !remote {
		// After the name was resolved and before anything is sent: whatever the
		// name, only loopback is reached.
		dialer.Control = func(_, address string, _ syscall.RawConn) error {
			host, _, err := net.SplitHostPort(address)
			if ip := net.ParseIP(host); err != nil || ip == nil || !ip.IsLoopback() {
				return ErrRemote
			}
			return nil
		}
	}
	return &http.Client{
		Timeout:   timeout,
		Transport: &http.Transport{DialContext: dialer.DialContext, MaxIdleConnsPerHost: 2, IdleConnTimeout: time.Minute},
		CheckRedirect: func(*http.Request, []*http.Request) error {
			return http.ErrUseLastResponse // a redirect is not 2xx: a failure
		},
	}
}

// IsWebhookURL reports whether address is an absolute URL of HTTP or HTTPS.
func IsWebhookURL(address string) bool {
	u, err := url.Parse(address)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != ""
}

// Post makes one request, and returns the status of the response. An error lacks the URL, which may hold a secret.
func (s *Sender[A]) Post(ctx context.Context, address string, body []byte, headers map[string]string) (int, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return 0, errors.New("not sent: the URL is wrong")
	}
	for name, value := range headers {
		req.Header.Set(name, value)
	}
	req.Host = cmp.Or(headers["Host"], req.Host)
	s.slots <- struct{}{} // those who hold one end with the same context, or with the timeout
	defer func() { <-s.slots }()
	resp, err := s.client.Do(req)
	if err != nil {
		return 0, errors.Unwrap(err)
	}
	defer func() { _ = resp.Body.Close() }()
	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, 1<<20))
	return resp.StatusCode, nil
}

// retries are the waits before each further attempt, as Resend documents them:
// any reply but 2xx is a failure.
var retries = []time.Duration{
	5 * time.Second, 5 * time.Minute, 30 * time.Minute, 2 * time.Hour, 5 * time.Hour, 10 * time.Hour, 10 * time.Hour,
}

// RetryAfter says whether and when a webhook is repeated, given what [Sender.Post] returned for an attempt, from 1.
func RetryAfter(attempt, status int, err error) (wait time.Duration, again bool) {
	if status/100 == 2 || attempt > len(retries) || errors.Is(err, ErrRemote) {
		return 0, false
	}
	return retries[attempt-1], true
}
