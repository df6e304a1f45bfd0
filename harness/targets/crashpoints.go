package targets

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// CrashPoints arms the crash points of one running process. The process reads its orders from a
// file each time it reaches one. It writes each action into a pipe first, so the witness
// survives a kill.
type CrashPoints struct {
	path    string
	pipe    *os.File
	hits    chan Hit
	orders  int
	program *program
}

// Hit is one action that a crash point took.
type Hit struct {
	Point   string
	Action  string // kill, stop
	Passage int    // of the point since it was armed, from 1
	PID     int
}

func (h Hit) String() string {
	return fmt.Sprintf("process %d took %q at passage %d of %s", h.PID, h.Action, h.Passage, h.Point)
}

// maxHits is never reached, because a process acts once per order.
const maxHits = 1024

func newCrashPoints(dir, process string) (*CrashPoints, error) {
	// The process has a working directory of its own.
	path, err := filepath.Abs(filepath.Join(dir, process+".crash"))
	if err != nil {
		return nil, fmt.Errorf("crash points of %s: %w", process, err)
	}
	c := &CrashPoints{path: path, hits: make(chan Hit, maxHits)}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("crash points of %s: %w", process, err)
	}
	if err := c.Disarm(); err != nil {
		return nil, err
	}
	if err := syscall.Mkfifo(path+".hits", 0o600); err != nil {
		return nil, fmt.Errorf("crash points of %s: pipe: %w", process, err)
	}
	// With O_RDWR the pipe always has a reader, and stays open when a process ends.
	c.pipe, err = os.OpenFile(path+".hits", os.O_RDWR|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("crash points of %s: pipe: %w", process, err)
	}
	go c.listen()
	return c, nil
}

// listen ends when the pipe is closed.
func (c *CrashPoints) listen() {
	defer close(c.hits)
	lines := bufio.NewScanner(c.pipe)
	for lines.Scan() {
		if hit, err := parseHit(lines.Text()); err == nil {
			c.hits <- hit
		}
	}
}

func parseHit(line string) (Hit, error) {
	f := strings.Fields(line)
	if len(f) != 4 {
		return Hit{}, fmt.Errorf("hit %q has %d words, not 4", line, len(f))
	}
	passage, err := strconv.Atoi(f[2])
	if err != nil {
		return Hit{}, fmt.Errorf("hit %q: passage: %w", line, err)
	}
	pid, err := strconv.Atoi(f[3])
	if err != nil {
		return Hit{}, fmt.Errorf("hit %q: process id: %w", line, err)
	}
	return Hit{Point: f[0], Action: f[1], Passage: passage, PID: pid}, nil
}

// Arm makes the point act at its n-th passage from now, once: action is "kill"
// or "stop".
func (c *CrashPoints) Arm(point, action string, passage int) error {
	// The numbered dummy point makes each order different, so the process restarts its count.
	c.orders++
	return c.order(fmt.Sprintf("%s=%s@%d;order-%d=sleep:0s\n", point, action, passage, c.orders))
}

// Disarm disables all crash points. A process that has already read its order may still act,
// and Await returns that hit.
func (c *CrashPoints) Disarm() error { return c.order("") }

// order replaces the file atomically.
func (c *CrashPoints) order(text string) error {
	tmp := c.path + ".tmp"
	if err := os.WriteFile(tmp, []byte(text), 0o644); err != nil {
		return fmt.Errorf("crash points: %w", err)
	}
	if err := os.Rename(tmp, c.path); err != nil {
		return fmt.Errorf("crash points: %w", err)
	}
	return nil
}

// Await returns the next hit.
func (c *CrashPoints) Await(ctx context.Context) (Hit, error) {
	select {
	case hit, open := <-c.hits:
		if !open {
			return Hit{}, errors.New("crash points: the pipeline was stopped")
		}
		return hit, nil
	case <-ctx.Done():
		return Hit{}, ctx.Err()
	}
}

// AwaitDeath returns when the process is gone, and an error if anything but a
// SIGKILL ended it, or if the harness did.
func (c *CrashPoints) AwaitDeath(ctx context.Context) error {
	p := c.program
	l := p.current()
	if l == nil {
		return fmt.Errorf("death of %s: it never ran", p.name)
	}
	ctx, cancel := context.WithTimeout(ctx, goneTimeout)
	defer cancel()
	if err := l.Wait(ctx); err != nil {
		return fmt.Errorf("death of %s: %w", p.name, err)
	}
	if status := l.Exit().Status; l.Killed() || !status.Signaled() || status.Signal() != syscall.SIGKILL {
		return fmt.Errorf("death of %s: it ended with %v (by the harness: %t), not by its own SIGKILL", p.name, l, l.Killed())
	}
	return nil
}

// AwaitStop waits until the process has paused itself, which it does after reporting the hit.
// If the harness paused it in between, it would pause again after being resumed.
func (c *CrashPoints) AwaitStop(ctx context.Context) error {
	l := c.program.running()
	if l == nil {
		return fmt.Errorf("%s stops itself: it does not run", c.program.name)
	}
	ctx, cancel := context.WithTimeout(ctx, stoppedTimeout)
	defer cancel()
	return l.AwaitStopped(ctx)
}

func (c *CrashPoints) close() error {
	if c.pipe == nil {
		return nil
	}
	err := errors.Join(c.pipe.Close(), os.Remove(c.path+".hits"), os.Remove(c.path))
	if err != nil {
		return fmt.Errorf("crash points: %w", err)
	}
	return nil
}
