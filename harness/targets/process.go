package targets

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"mailproof/harness/evidence"
	"mailproof/harness/infra/guardian"
	"mailproof/harness/overdue"
)

const (
	goneTimeout    = 10 * time.Second
	stoppedTimeout = 5 * time.Second
	// logPoll is the pause between two looks at the log of a starting process.
	logPoll = 10 * time.Millisecond
	// maxLine of an answer, in bytes.
	maxLine = 1 << 20
)

// program is one process of the system, through all its lives.
type program struct {
	name     string
	guardian *guardian.Guardian
	command  guardian.Command
	// first runs at the start. It differs from today only in a run that begins with an earlier release.
	first, today version
	// emit records every event of the process.
	emit func(evidence.Process)

	mu   sync.Mutex
	life *life // the latest; nil before the first start
}

// life is one run of a program.
type life struct {
	*guardian.Process
	ready     chan struct{}          // closed when it has logged that it is ready
	addr      atomic.Pointer[string] // where it has logged that it listens
	webhooks  atomic.Pointer[string] // where it has logged that it accepts webhooks
	lastLine  atomic.Pointer[string] // that it has logged while it was starting
	restarted bool                   // it is not the first life
	recorded  chan struct{}          // closed when its end was recorded
}

var _ Process = (*program)(nil)

func (p *program) Name() string { return p.name }
func (p *program) Log() string  { return p.command.Stdout }

// PID of the running process, 0 if there is none.
func (p *program) PID() int {
	if l := p.running(); l != nil {
		return l.PID()
	}
	return 0
}

func (p *program) Running() bool { return p.running() != nil }

func (p *program) current() *life {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.life
}

// running is the current life, nil if it is over.
func (p *program) running() *life {
	if l := p.current(); l != nil && l.Running() {
		return l
	}
	return nil
}

// addr is where the process listens; "" while it does not say so.
func (p *program) addr() string {
	if l := p.running(); l != nil {
		if addr := l.addr.Load(); addr != nil {
			return *addr
		}
	}
	return ""
}

func (p *program) record(l *life, event, detail string) {
	p.emit(evidence.Process{Name: p.name, PID: l.PID(), Event: event, Detail: detail})
}

// Begin starts the program and does not wait until it is ready: what it needs
// may be unavailable.
func (p *program) Begin(ctx context.Context) error {
	if old := p.current(); old != nil {
		if old.Running() {
			return fmt.Errorf("start %s: it runs already", p.name)
		}
		<-old.recorded // so that events are in order
	}
	written := int64(0) // by earlier lives
	if info, err := os.Stat(p.Log()); err == nil {
		written = info.Size()
	}
	process, err := p.guardian.Launch(ctx, p.command)
	if err != nil {
		return fmt.Errorf("start %s: %w", p.name, err)
	}
	l := &life{Process: process, ready: make(chan struct{}), recorded: make(chan struct{})}
	p.mu.Lock()
	l.restarted = p.life != nil
	p.life = l
	p.mu.Unlock()
	p.record(l, "started", "")
	go l.readLog(p.Log(), written)
	go func() {
		defer close(l.recorded)
		// Record the end here, because Kill returns only after it has searched for descendants.
		if how := l.Exit(); l.Killed() {
			p.record(l, "killed", "SIGKILL")
		} else {
			p.record(l, "exited", how.String())
		}
	}()
	return nil
}

// readLog looks for the address and for "ready" in what this life logs.
func (l *life) readLog(path string, from int64) {
	log, err := os.Open(path)
	if err != nil {
		return // whoever waits for it finds that it is not ready
	}
	defer log.Close()
	if _, err := log.Seek(from, 0); err != nil {
		return
	}
	in := bufio.NewReader(log)
	var line []byte
	for isReady := false; !isReady || l.addr.Load() == nil; {
		more, err := in.ReadBytes('\n')
		line = append(line, more...)
		if err != nil { // the end of what is written so far
			select {
			case <-l.Done():
				return
			case <-time.After(logPoll):
				continue
			}
		}
		l.lastLine.Store(new(strings.TrimSpace(string(line))))
		var said struct {
			Msg, Addr string
			Webhooks  string `json:"webhook_addr"`
		}
		switch err := json.Unmarshal(line, &said); {
		case err != nil: // a panic, for example
		case said.Msg == "listening" && said.Addr != "" && l.addr.Load() == nil:
			l.webhooks.Store(&said.Webhooks)
			l.addr.Store(&said.Addr)
		case said.Msg == "ready" && !isReady:
			isReady = true
			close(l.ready)
		}
		line = line[:0]
	}
}

// AwaitReady returns when this life of the program has said that it is ready.
func (p *program) AwaitReady(ctx context.Context) error {
	l := p.current()
	if l == nil {
		return fmt.Errorf("%s was never started", p.name)
	}
	began := time.Now()
	wait := overdue.Begin(overdue.Response)
	select {
	case <-l.ready:
		p.record(l, "ready", "")
		return nil
	case <-l.Done():
		return fmt.Errorf("%s has ended before it was ready: %v\n%s", p.name, l, l.LogTail())
	case <-ctx.Done():
		return wait.Ended(ctx, l.notReady(p.name, time.Since(began), ctx.Err()))
	}
}

// notReady quotes only this life, because the end of the log may be that of the one before.
func (l *life) notReady(name string, waited time.Duration, cause error) error {
	start := "start"
	if l.restarted {
		start = "restart"
	}
	logged := "it had logged nothing"
	if line := l.lastLine.Load(); line != nil {
		logged = fmt.Sprintf("its last log line was %.300s", *line)
	}
	return fmt.Errorf("%s was not ready %.0f s after its %s: %w; %s", name, waited.Seconds(), start, cause, logged)
}

// start starts the program and returns when it says that it is ready.
func (p *program) start(ctx context.Context) error {
	if err := p.Begin(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return p.AwaitReady(ctx)
}

// Restart ends the process, if it runs, with SIGKILL, and starts it again.
func (p *program) Restart(ctx context.Context) error {
	if err := p.Kill(ctx); err != nil {
		return err
	}
	return p.start(ctx)
}

// Kill sends SIGKILL and returns when the process is gone. A process that does
// not run is not an error: it is gone.
func (p *program) Kill(ctx context.Context) error {
	l := p.running()
	if l == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, goneTimeout)
	defer cancel()
	if err := l.Kill(ctx); err != nil {
		return fmt.Errorf("kill %s: %w", p.name, err)
	}
	<-l.recorded
	return nil
}

// Pause stops the process and returns when no thread of it runs any more.
func (p *program) Pause(ctx context.Context) error {
	l, err := p.signal(ctx, syscall.SIGSTOP, "paused", "SIGSTOP")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, stoppedTimeout)
	defer cancel()
	if err := l.Pause(ctx); err != nil {
		return fmt.Errorf("%s: %w", p.name, err)
	}
	return nil
}

func (p *program) Resume(ctx context.Context) error {
	l, err := p.signal(ctx, syscall.SIGCONT, "resumed", "SIGCONT")
	if err != nil {
		return err
	}
	if err := l.Resume(ctx); err != nil {
		return fmt.Errorf("%s: %w", p.name, err)
	}
	return nil
}

// Terminate sends SIGTERM, and does not wait.
func (p *program) Terminate(ctx context.Context) error {
	_, err := p.signal(ctx, syscall.SIGTERM, "terminated", "SIGTERM")
	return err
}

// signal records the event at once: the evidence is compared with its time.
func (p *program) signal(ctx context.Context, sig syscall.Signal, event, detail string) (*life, error) {
	l := p.running()
	if l == nil {
		return nil, fmt.Errorf("%s to %s: it does not run", detail, p.name)
	}
	record := sync.OnceFunc(func() { p.record(l, event, detail) })
	if sig == syscall.SIGTERM {
		record() // the exit may be recorded before Signal returns, and would look like a crash
	}
	if err := l.Signal(ctx, sig); err != nil {
		return nil, fmt.Errorf("%s: %w", p.name, err)
	}
	record()
	return l, nil
}

// AwaitEnd returns how the process ended, as the kernel says: "exit status 0",
// "signal: terminated".
func (p *program) AwaitEnd(ctx context.Context) (how string, err error) {
	l := p.current()
	if l == nil {
		return "", fmt.Errorf("%s was never started", p.name)
	}
	wait := overdue.Begin(overdue.Response)
	select {
	case <-l.recorded:
		return l.String(), nil
	case <-ctx.Done():
		return "", wait.Ended(ctx, fmt.Errorf("%s has not ended: %w\n%s", p.name, ctx.Err(), l.LogTail()))
	}
}

// run runs a command of the program to its end.
func (p *program) run(ctx context.Context, logDir string, command guardian.Command) ([]byte, error) {
	wait := overdue.Begin(overdue.Response)
	out, err := p.guardian.Run(ctx, logDir, command)
	if err != nil && ctx.Err() != nil {
		return out, wait.Ended(ctx, fmt.Errorf("the command %q of %s did not end: %w", strings.Join(command.Args, " "), p.name, ctx.Err()))
	}
	return out, err
}

// end asks the process to end and kills it after limit. The error says what was
// wrong with its end.
func (p *program) end(ctx context.Context, limit time.Duration) error {
	l := p.running()
	if l == nil {
		return nil
	}
	if l.Paused() {
		if err := p.Resume(ctx); err != nil && l.Running() {
			return err
		}
	}
	wait := overdue.Begin(overdue.Response)
	if err := l.End(ctx, syscall.SIGTERM, limit); err != nil {
		return fmt.Errorf("end %s: %w", p.name, err)
	}
	<-l.recorded
	switch {
	case l.Killed():
		return wait.Missed(fmt.Errorf("%s did not end within %v of SIGTERM\n%s", p.name, limit, l.LogTail()))
	case l.Exit().Status != 0:
		return fmt.Errorf("%s ended with %v after SIGTERM\n%s", p.name, l, l.LogTail())
	}
	return nil
}
