package processes

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"

	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
)

// node is one server process.
type node struct {
	name     string
	guardian *guardian.Guardian
	command  guardian.Command
	// stop is the signal for a clean stop.
	stop syscall.Signal
	// probe asks the server whether it serves.
	probe func(context.Context) error

	acting  sync.Mutex                       // one act at a time
	process atomic.Pointer[guardian.Process] // the latest; nil before the first start
}

var _ infra.Node = (*node)(nil)

func (n *node) Name() string { return n.name }

func (n *node) Log() string { return n.command.Stdout }

// current is the process that runs, nil if there is none.
func (n *node) current() *guardian.Process {
	if p := n.process.Load(); p != nil && p.Running() {
		return p
	}
	return nil
}

func (n *node) PID() int {
	if p := n.current(); p != nil {
		return p.PID()
	}
	return 0
}

func (n *node) Running() bool { return n.current() != nil }

// Serving reports whether the node runs and is not paused.
func (n *node) Serving() bool {
	p := n.current()
	return p != nil && !p.Paused()
}

// launch starts the process and waits until the server answers; a server that
// does not is killed.
func (n *node) launch(ctx context.Context) error {
	p, err := n.guardian.Launch(ctx, n.command)
	if err != nil {
		return fmt.Errorf("%s: %w", n.name, err)
	}
	n.process.Store(p)
	if err := infra.Await(ctx, n.probe, func(context.Context) error {
		if p.Running() {
			return nil
		}
		return fmt.Errorf("the process has ended: %v", p)
	}); err != nil {
		killing, cancel := context.WithTimeout(context.WithoutCancel(ctx), infra.StopTimeout)
		defer cancel()
		return errors.Join(fmt.Errorf("%s does not respond: %w\n%s", n.name, err, p.LogTail()), p.Kill(killing))
	}
	return nil
}

func (n *node) Kill(ctx context.Context) error {
	if !n.Running() {
		return nil
	}
	return n.act(ctx, "kill", (*guardian.Process).Kill)
}

func (n *node) Pause(ctx context.Context) error {
	return n.act(ctx, "pause", (*guardian.Process).Pause)
}

func (n *node) Resume(ctx context.Context) error {
	return n.act(ctx, "resume", (*guardian.Process).Resume)
}

func (n *node) act(ctx context.Context, what string, do func(*guardian.Process, context.Context) error) error {
	n.acting.Lock()
	defer n.acting.Unlock()
	p := n.current()
	if p == nil {
		return fmt.Errorf("%s %s: it does not run", what, n.name)
	}
	if err := do(p, ctx); err != nil {
		return fmt.Errorf("%s %s: %w", what, n.name, err)
	}
	return nil
}

// Restart starts the server on the data and ports that it had.
func (n *node) Restart(ctx context.Context) error {
	n.acting.Lock()
	defer n.acting.Unlock()
	ctx, cancel := context.WithTimeout(ctx, infra.RestartTimeout)
	defer cancel()
	if p := n.current(); p != nil {
		if err := p.End(ctx, n.stop, infra.StopTimeout); err != nil {
			return fmt.Errorf("restart %s: %w", n.name, err)
		}
	}
	if err := n.launch(ctx); err != nil {
		return fmt.Errorf("restart: %w", err)
	}
	return nil
}
