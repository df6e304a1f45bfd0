package targets

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/overdue"
)

// requestTimeout of one request; an answer that takes longer is unknown.
const requestTimeout = 10 * time.Second

// client calls bookingd as a front end would. Like a load balancer, it changes to another
// process when one does not answer.
type client struct {
	http *http.Client
	to   []func() string // address of each process, "" while it does not listen
	turn atomic.Uint64   // rises each time a process did not answer
}

func newHTTPClient() *http.Client {
	return &http.Client{
		Timeout:   requestTimeout,
		Transport: &http.Transport{MaxIdleConnsPerHost: 64, IdleConnTimeout: time.Minute},
	}
}

// answer is the outcome of one request, and the reason if it is not ok.
type answer struct {
	outcome evidence.OpOutcome
	err     error
	status  int // of the service's own refusal; 0: there was none
	body    []byte
}

func failed(format string, a ...any) answer {
	return answer{outcome: evidence.OpFail, err: fmt.Errorf(format, a...)}
}

func unknown(format string, a ...any) answer {
	return answer{outcome: evidence.OpUnknown, err: fmt.Errorf(format, a...)}
}

// post sends one request. The outcome is unknown if the request may have taken effect without an answer.
func (c *client) post(ctx context.Context, path string, body any) answer {
	return c.send(ctx, 0, http.MethodPost, path, body)
}

// send is post with any method, to the process that comes so many places after the one whose turn it is.
func (c *client) send(ctx context.Context, after int, method, path string, body any) answer {
	turn := c.turn.Load()
	addr := c.pick(turn + uint64(after))
	if addr == "" {
		return failed("no booking process listens")
	}
	raw, err := json.Marshal(body)
	if err != nil {
		return failed("%w", err)
	}
	if body == nil {
		raw = nil
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+addr+path, bytes.NewReader(raw))
	if err != nil {
		return failed("%w", err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := c.http.Do(req)
	if err != nil {
		if after == 0 {
			c.turn.CompareAndSwap(turn, turn+1) // once for all requests that met the same silence
		}
		if neverSent(err) {
			return failed("%w", err)
		}
		return unknown("%w", err)
	}
	defer func() { _ = resp.Body.Close() }() // only read
	return evaluate(resp)
}

// get reads the JSON answer of one request.
func (c *client) get(ctx context.Context, path string, into any) error {
	addr := c.pick(c.turn.Load())
	if addr == "" {
		return errors.New("no booking process listens")
	}
	wait := overdue.Begin(overdue.Response)
	if err := CallJSON(ctx, c.http, http.MethodGet, "http://"+addr+path, nil, nil, into); err != nil {
		return wait.Ended(ctx, fmt.Errorf("no result from the booking service: %w", err))
	}
	return nil
}

// pick is the process whose turn it is, or the next one that listens.
func (c *client) pick(turn uint64) string {
	for i := range c.to {
		if addr := c.to[(int(turn)+i)%len(c.to)](); addr != "" {
			return addr
		}
	}
	return ""
}

// neverSent reports an error that came before the first byte left.
func neverSent(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

// evaluate reads what the answer says. A status of success counts even when the
// body is lost; a failure counts as one only if the service itself said so.
func evaluate(resp *http.Response) answer {
	const maxAnswer = 64 << 10
	raw, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if resp.StatusCode < 300 {
		return answer{outcome: evidence.OpOK, body: raw}
	}
	var body struct {
		Error struct{ Code, Message string }
	}
	if err == nil {
		err = json.Unmarshal(raw, &body)
	}
	code := body.Error.Code
	if err != nil || code == "" || code == "unknown" {
		return unknown("%s: %s", resp.Status, raw)
	}
	refused := failed("%s: %s: %s", resp.Status, code, body.Error.Message)
	refused.status, refused.body = resp.StatusCode, raw
	return refused
}
