package targets

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"mailproof/harness/evidence"
)

const (
	// readyEvery is how often each process is asked whether it is ready.
	readyEvery = 200 * time.Millisecond
	// readyTimeout of one question: longer than the services give a dependency
	// that does not answer.
	readyTimeout = 5 * time.Second
)

// readiness asks the processes for /readyz and remembers the last answers.
type readiness struct {
	http *http.Client
	// emit receives each change of readiness.
	emit func(evidence.Process)

	mu   sync.Mutex
	last map[string]readyAnswer // by process
}

// readyAnswer is what one life of a process said last: "" is ready.
type readyAnswer struct {
	pid int
	why string
}

func newReadiness(emit func(evidence.Process)) *readiness {
	return &readiness{
		http: &http.Client{Timeout: readyTimeout, Transport: &http.Transport{MaxIdleConnsPerHost: 2}},
		emit: emit, last: map[string]readyAnswer{},
	}
}

// run asks until ctx ends, each process by itself: one that is slow to answer
// must not hide another.
func (r *readiness) run(ctx context.Context, programs []*program) {
	var all sync.WaitGroup
	defer r.http.CloseIdleConnections()
	defer all.Wait()
	for _, p := range programs {
		all.Go(func() {
			tick := time.NewTicker(readyEvery)
			defer tick.Stop()
			for {
				r.look(ctx, p)
				select {
				case <-ctx.Done():
					return
				case <-tick.C:
				}
			}
		})
	}
}

// look asks one process. It records nothing if the process does not run or does not answer.
func (r *readiness) look(ctx context.Context, p *program) {
	addr, pid := p.addr(), p.PID()
	if addr == "" || pid == 0 {
		return
	}
	why, err := r.ask(ctx, addr)
	if err != nil || p.PID() != pid {
		return
	}
	r.mu.Lock()
	old, known := r.last[p.name]
	r.last[p.name] = readyAnswer{pid, why}
	r.mu.Unlock()
	switch {
	case known && old.pid == pid && sameReasons(old.why, why):
	case why == "":
		r.emit(evidence.Process{Name: p.name, PID: pid, Event: "ready", Detail: "readyz"})
	default:
		r.emit(evidence.Process{Name: p.name, PID: pid, Event: "unready", Detail: why})
	}
}

// sameReasons reports whether two answers name the same dependencies: the words of an
// error change with every port that a client dials from.
func sameReasons(a, b string) bool {
	names := func(why string) string {
		var found []string
		for _, line := range strings.Split(why, "; ") {
			name, _, _ := strings.Cut(line, ": ")
			found = append(found, name)
		}
		return strings.Join(found, ";")
	}
	return names(a) == names(b)
}

// ask returns "" or the reasons that the answer names.
func (r *readiness) ask(ctx context.Context, addr string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/readyz", nil)
	if err != nil {
		return "", fmt.Errorf("readiness: %w", err)
	}
	resp, err := r.http.Do(req)
	if err != nil {
		return "", fmt.Errorf("readiness: %w", err)
	}
	defer func() { _ = resp.Body.Close() }() // only read
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxLine))
	if err != nil {
		return "", fmt.Errorf("readiness: %w", err)
	}
	return reasons(resp.StatusCode, body), nil
}

// reasons are the members of an answer that are not "ok". A 200 can have them too: it says only that the process takes
// requests.
func reasons(status int, body []byte) string {
	var members map[string]string
	err := json.Unmarshal(body, &members) // monolithd's answers have no such members
	if err != nil && status != http.StatusOK {
		return "not ready: " + strings.TrimSpace(string(body))
	}
	var why []string
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if members[name] != "ok" && name != "status" {
			why = append(why, name+": "+members[name])
		}
	}
	if len(why) == 0 && status != http.StatusOK {
		return "not ready"
	}
	return strings.Join(why, "; ")
}
