package httpcore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"syscall"
	"time"
)

// ErrRemote keeps webhooks on this machine.
var ErrRemote = errors.New("not sent: the address is not a loopback one, and Options.RemoteWebhooks is off")

// NewClient returns the client that sends webhooks. Unless remote is set, it reaches only loopback.
func NewClient(remote bool, timeout time.Duration) *http.Client {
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

// Post sends a webhook, and returns the status of the response.
func Post(ctx context.Context, client *http.Client, address string, body []byte, headers map[string]string) (int, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return 0, fmt.Errorf("webhook: %w", err)
	}
	for name, value := range headers {
		req.Header.Set(name, value)
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, err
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

// RetryAfter says whether and when a webhook is repeated, given what [Post] returned for an attempt, from 1.
func RetryAfter(attempt, status int, err error) (wait time.Duration, again bool) {
	if status/100 == 2 || attempt > len(retries) || errors.Is(err, ErrRemote) {
		return 0, false
	}
	return retries[attempt-1], true
}
