package reconciler

import (
	"errors"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

// ErrAskedToWait ends a round: the provider asked for fewer requests. Its limit is
// shared with the emails that are being sent.
var ErrAskedToWait = errors.New("the provider asked to wait (429 or 503), its log is not read until then")

// politeTransport limits the rate of requests, and makes none while the provider has asked to wait.
type politeTransport struct {
	*http.Transport
	next  http.RoundTripper // nil: Transport
	limit *rate.Limiter
	until atomic.Int64 // Unix nanoseconds
}

func (p *politeTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if time.Now().UnixNano() < p.until.Load() {
		return nil, ErrAskedToWait
	}
	if err := p.limit.Wait(req.Context()); err != nil {
		return nil, err
	}
	next := p.next
	if next == nil {
		next = p.Transport
	}
	resp, err := next.RoundTrip(req)
	if err != nil || resp.StatusCode != http.StatusTooManyRequests && resp.StatusCode != http.StatusServiceUnavailable {
		return resp, err
	}
	_ = resp.Body.Close() // its status is the answer
	p.until.Store(time.Now().Add(retryAfter(resp.Header)).UnixNano())
	return nil, ErrAskedToWait
}

// retryAfter reads Retry-After: seconds or a date (RFC 9110 10.2.3), a minute without one,
// and an hour at most.
func retryAfter(h http.Header) time.Duration {
	wait := time.Minute
	if n, err := strconv.Atoi(h.Get("Retry-After")); err == nil {
		wait = time.Duration(min(max(n, 1), 3600)) * time.Second
	} else if at, err := http.ParseTime(h.Get("Retry-After")); err == nil {
		wait = time.Until(at)
	}
	return min(max(wait, time.Second), time.Hour)
}
