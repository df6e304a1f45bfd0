// Package guardian starts processes and makes sure that none of them outlives the
// process that asked for them, whatever happens to that one.
//
// A guardian is a second process of the same binary. It starts every server and
// service on behalf of its owner (the harness), so all of them are its own
// descendants, and it is their subreaper (PR_SET_CHILD_SUBREAPER), so a daemon
// that detaches itself, such as epmd, becomes its child instead of leaving. The
// owner holds the writing end of a pipe. When the pipe ends, because the owner
// called [Guardian.Stop], returned, panicked or was killed with SIGKILL, the
// guardian
//
//  1. asks those processes to stop that named a StopSignal,
//  2. kills all others, and after two seconds those of 1 too, until it has no
//     descendant,
//  3. removes the directories that it made and the shared memory that killed
//     processes left, and exits.
//
// No process exists uncovered for an instant: the guardian itself forks it. If the
// guardian is killed, its direct children die with it (PR_SET_PDEATHSIG), and
// [Guardian.Stop] does 3.
//
// The guardian has a session of its own and ignores SIGINT, SIGTERM, SIGHUP and
// SIGQUIT, so Ctrl-C in a terminal reaches only the owner.
//
// A binary that uses this package calls [MaybeRun] first thing in main, or in
// TestMain. Linux only. The package must not import anything of mailproof.
package guardian

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"
)

// marker tells a process that it was started to be a guardian.
const marker = "MAILPROOF_GUARDIAN"

// File descriptors of the guardian's ends of the two pipes.
const (
	requestFD = 3
	replyFD   = 4
)

const (
	// graceful is how long a process with a StopSignal may take to end.
	graceful = 2 * time.Second
	// bound is after how long the guardian gives up on processes that do not
	// die of SIGKILL (in the kernel's uninterruptible sleep).
	bound = 10 * time.Second
	// freezing is how long a kill waits for its processes to stop.
	freezing = time.Second
	// poll is the pause between two readings of /proc. The kernel has no event for the end of a grandchild.
	poll = 5 * time.Millisecond
)

// ErrGone is returned once the guardian has ended.
var ErrGone = errors.New("the guardian process has ended")

// MaybeRun turns this process into a guardian, and never returns, if it was
// started as one. It must be called before anything else in main or TestMain:
// what runs before it runs in the guardian too.
func MaybeRun() {
	if os.Getenv(marker) == "" {
		return
	}
	os.Exit(serve())
}

// Command is a process to start. Nothing is inherited: the environment is Env
// and nothing else, standard input is empty.
type Command struct {
	Path string   // absolute
	Args []string // without the name of the program
	Env  []string
	Dir  string // "" is /
	// Stdout and Stderr are files that are appended to, made when missing; ""
	// discards. When they are equal both go to the same open file.
	Stdout, Stderr string
	// User to run as; nil is the user of the owner. Needs root.
	User *User
	// StopSignal asks the process to end by itself at the end of the run; 0
	// means that SIGKILL will do.
	StopSignal syscall.Signal
	// NewPIDNamespace makes it the first process of one. The kernel ends all others there with it.
	NewPIDNamespace bool
	// PIDNamespace is the path of one to start it in, whose first process this guardian has started. It is the
	// guardian's child all the same, but its orphans go to that process.
	PIDNamespace string
	// Name is how an error of [Guardian.Run] calls it; "" is the program with its arguments.
	Name string
}

// User is a user and its primary group.
type User struct{ UID, GID uint32 }

// The owner calls the guardian by net/rpc over the two pipes. It needs exported
// types.

// Identity names one process: a pid is used again, the pair of pid and
// start time (clock ticks since boot) is not.
type Identity struct {
	PID   int
	Start uint64
}

// Order is a signal for a process, and with Tree for its descendants.
type Order struct {
	Process Identity
	Signal  syscall.Signal
	Tree    bool
}

// Exit is how a process ended.
type Exit struct {
	Status syscall.WaitStatus
}

// String is "exit status 1" or "signal: killed", as of [os.ProcessState].
func (e Exit) String() string {
	switch {
	case e.Status.Exited():
		return fmt.Sprintf("exit status %d", e.Status.ExitStatus())
	case e.Status.Signaled():
		return "signal: " + e.Status.Signal().String()
	}
	return "ended with the guardian"
}

// pipes are one side's ends of the two pipes.
type pipes struct {
	in, out *os.File
	once    sync.Once
	gone    chan struct{} // closed when the other side has closed its end
}

func newPipes(in, out *os.File) *pipes { return &pipes{in: in, out: out, gone: make(chan struct{})} }

func (p *pipes) Read(b []byte) (int, error) {
	n, err := p.in.Read(b)
	if err != nil {
		p.once.Do(func() { close(p.gone) })
	}
	return n, err
}

func (p *pipes) Write(b []byte) (int, error) { return p.out.Write(b) }

func (p *pipes) Close() error { return errors.Join(p.in.Close(), p.out.Close()) }
