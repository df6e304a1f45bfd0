// Package bounces posts the SMTP fake's bounces and complaints to a URL, as raw emails. It has the
// retry schedule of the Resend fake's webhooks.
//
// It imports nothing of this module but the other packages of fakes/.
package bounces

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"mailproof/fakes/internal/httpcore"
)

const (
	timeout     = 15 * time.Second
	maxParallel = 8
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
	*httpcore.Sender[attempt]
	url string
	now func() time.Duration
}

// New returns a poster that reaches only loopback, unless remote is set. now is the server's movable clock.
func New(address string, remote bool, now func() time.Duration) *Poster {
	return &Poster{httpcore.NewSender[attempt](remote, timeout, maxParallel, now), address, now}
}

// Send returns at once, and posts the report after a delay.
func (p *Poster) Send(r Report, delay time.Duration) {
	due, email := p.now()+delay, r.email(time.Now().Add(delay))
	row, recipient := r.Row, r.Recipient
	p.Go(func(ctx context.Context) {
		for n, again := 1, true; again && p.WaitUntil(ctx, due, nil); n++ {
			code, err := p.Post(ctx, p.url, email, map[string]string{"Content-Type": "message/rfc822"})
			a := attempt{Row: row, Recipient: recipient, Code: code}
			if err != nil {
				a.Error = err.Error()
			}
			var wait time.Duration
			wait, again = httpcore.RetryAfter(n, code, err)
			due = p.now() + wait // before the log shows the attempt: whoever sees it may move the clock
			p.Record(ctx, a)
		}
	}, attempt{Row: row, Recipient: recipient, Error: "not sent: too many reports are waiting"})
}

// ServeHTTP lists the latest attempts, the oldest first, and counts the reports that are still to be posted.
func (p *Poster) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	log, waiting := p.Attempts()
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{"bounces": log, "waiting": waiting}) // the client has gone
}
