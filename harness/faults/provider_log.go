package faults

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/harness/evidence"
)

// logLag is how long a mail server's log says nothing about an attempt that has ended. A system that
// takes this for proof sends the email again.
const logLag = 1500 * time.Millisecond

// loopback is an HTTP server on a free port of 127.0.0.1.
type loopback struct {
	URL    string
	server *http.Server
}

func (l *loopback) serve(h http.HandlerFunc) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("a port for the mail server's reports: %w", err)
	}
	l.URL, l.server = "http://"+listener.Addr().String(), &http.Server{ReadHeaderTimeout: time.Minute, Handler: h}
	go func() { _ = l.server.Serve(listener) }() // ends with an error when the server is closed
	return nil
}

// request returns the answer to a request, and its body.
func request(ctx context.Context, method, url string, header http.Header, body []byte) (*http.Response, []byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	req.Header, req.Close = header, true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = resp.Body.Close() }() // only read
	answer, err := io.ReadAll(resp.Body)
	return resp, answer, err
}

// ProviderLog serves the log of a fake mail server as providers do: late.
type ProviderLog struct {
	loopback
	source  string
	failing atomic.Int32 // faults that are in place
	failed  atomic.Int64
	waits   sync.Map // connection → until when it was asked to wait
	early   atomic.Int64
}

// StartProviderLog serves the log that has the address source.
func StartProviderLog(source string) (*ProviderLog, error) {
	l := &ProviderLog{source: source}
	return l, l.serve(l.answer)
}

// Close ends the server.
func (l *ProviderLog) Close() error { return l.server.Close() }

func (l *ProviderLog) answer(w http.ResponseWriter, r *http.Request) {
	if until, asked := l.waits.LoadAndDelete(r.RemoteAddr); asked && time.Now().Before(until.(time.Time)) {
		l.early.Add(1)
	}
	resp, body, err := request(r.Context(), http.MethodGet, l.source+"?"+r.URL.RawQuery, http.Header{}, nil)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	w.Header().Set("Log-Reach", resp.Header.Get("Log-Reach"))
	if l.failing.Load() > 0 {
		if brokenAnswers[int(l.failed.Add(1))%len(brokenAnswers)](w); w.Header().Get("Retry-After") != "" {
			l.waits.Store(r.RemoteAddr, time.Now().Add(time.Second)) // the answer leaves when this function returns
		}
		return
	}
	w.WriteHeader(resp.StatusCode)
	for text := range bytes.Lines(body) {
		var line ledger.LogLine
		if json.Unmarshal(text, &line) != nil || line.Event == "running" || evidence.Now()-line.At >= int64(logLag) {
			_, _ = w.Write(text) // a reader that has left asks again
		}
	}
}

// brokenAnswers show no email, and none of them proves that there is none.
var brokenAnswers = []func(w http.ResponseWriter){
	func(w http.ResponseWriter) {
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusTooManyRequests)
	},
	func(w http.ResponseWriter) { w.WriteHeader(http.StatusInternalServerError) },
	func(w http.ResponseWriter) { _, _ = io.WriteString(w, `{"error":"the index is being rebuilt"}`) },
	func(w http.ResponseWriter) { _, _ = io.WriteString(w, `{"event":"sto`) },
	func(w http.ResponseWriter) { _, _ = io.WriteString(w, `{}`) },
	func(w http.ResponseWriter) { w.Header().Set("Content-Length", "100") }, // and the connection ends
	func(w http.ResponseWriter) { w.Header().Del("Log-Reach") },
}

func providerLogFails(s Site, p Params) Outage {
	return Outage{Target: "log of the mail server", Inject: func(ctx context.Context) (Witness, error) {
		before, early := s.Log.failed.Load(), s.Log.early.Load()
		s.Log.failing.Add(1)
		defer s.Log.failing.Add(-1)
		within(ctx, p.Wait, func() bool { return s.Log.failed.Load() > before })
		err := For(p.Lasts)(ctx)
		w := counted(int(s.Log.failed.Load()-before), "queries got a broken response")
		w.Early = int(s.Log.early.Load() - early)
		return w, err
	}}
}

// counted is no witness if n is 0.
func counted(n int, what string) Witness {
	if n == 0 {
		return Witness{}
	}
	return Witness{Text: fmt.Sprintf("%d %s", n, what), Count: n}
}
