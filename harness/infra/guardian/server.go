package guardian

import (
	"errors"
	"fmt"
	"log/slog"
	"net/rpc"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// server is the guardian's side. The owner calls its exported methods.
type server struct {
	log *slog.Logger
	// work is done by the main thread: PR_SET_PDEATHSIG fires when the thread that
	// forked ends, not the process.
	work chan func()
	gone <-chan struct{} // closed when the owner is gone, or wants the end
	left leftovers

	mu       sync.Mutex
	children map[Identity]*child // until the owner knows how they ended
	started  chan struct{}       // wakes the reaper: there may be a child again
}

type child struct {
	Identity
	stop syscall.Signal
	done chan struct{} // closed when it was reaped
	exit Exit          // read after done
}

func (c *child) ended() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// serve is the guardian's whole life; it returns the exit status.
func serve() int {
	runtime.LockOSThread()
	syscall.CloseOnExec(requestFD)
	syscall.CloseOnExec(replyFD)
	log := slog.New(slog.NewTextHandler(os.Stderr, nil)).With("guardian", os.Getpid())

	// Caught and dropped, not ignored: an ignored signal would stay ignored in
	// every server that is started from here.
	signals := make(chan os.Signal, 16)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)

	owner := newPipes(os.NewFile(requestFD, "requests"), os.NewFile(replyFD, "replies"))
	s := &server{
		log: log, work: make(chan func()), gone: owner.gone,
		children: make(map[Identity]*child), started: make(chan struct{}, 1),
	}
	calls := rpc.NewServer()
	err := errors.Join(
		unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0),
		os.Chdir("/"),
		calls.RegisterName("Guardian", s),
	)
	if err != nil {
		log.Error("guardian not started", "error", err)
		return 1
	}
	go s.reap()
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		calls.ServeConn(owner)
	}()
	s.obey()
	if err := errors.Join(s.endAll(), s.left.remove()); err != nil {
		log.Error("something is left at the end of the run", "error", err)
		return 1
	}
	<-answered // how the last processes ended
	return 0
}

// obey does the work of calls until the owner is gone.
func (s *server) obey() {
	for {
		select {
		case f := <-s.work:
			f()
		case <-s.gone:
			return
		}
	}
}

// do runs f on the main thread, unless the run is over.
func (s *server) do(f func() error) error {
	done := make(chan error, 1)
	select {
	case s.work <- func() { done <- f() }:
		return <-done
	case <-s.gone:
		return errors.New("the run is over")
	}
}

// Hello tells the owner that this process is a guardian.
func (*server) Hello(struct{}, *struct{}) error { return nil }

// TempDir makes a directory that is removed at the end.
func (s *server) TempDir(pattern string, path *string) error {
	return s.do(func() (err error) {
		if *path, err = os.MkdirTemp("", pattern); err != nil {
			return err
		}
		s.left.addDir(*path)
		// Servers that refuse root keep their data below it, as other users.
		return os.Chmod(*path, 0o711)
	})
}

// Launch starts a process.
func (s *server) Launch(c Command, id *Identity) error {
	return s.do(func() error {
		s.mu.Lock() // so that the reaper cannot meet a child that is not in the table yet
		defer s.mu.Unlock()
		started, err := fork(c)
		if err != nil {
			return fmt.Errorf("start %s: %w", c.Path, err)
		}
		*id = started.Identity
		s.children[*id] = started
		s.left.addProcess(id.PID)
		select {
		case s.started <- struct{}{}:
		default: // already due to look
		}
		return nil
	})
}

func fork(c Command) (*child, error) {
	if !filepath.IsAbs(c.Path) {
		return nil, errors.New("the path is not absolute")
	}
	files, err := standardFiles(c)
	if err != nil {
		return nil, err
	}
	fds := make([]uintptr, len(files))
	for i, f := range files {
		defer f.Close()
		fds[i] = f.Fd()
	}
	attr := &syscall.ProcAttr{
		Dir:   c.Dir,
		Env:   c.Env,
		Files: fds,
		Sys:   &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL},
	}
	if c.User != nil {
		attr.Sys.Credential = &syscall.Credential{Uid: c.User.UID, Gid: c.User.GID}
	}
	if attr.Env == nil {
		attr.Env = []string{} // nil would mean this process' own
	}
	pid, err := forkExec(c, attr)
	if err != nil {
		return nil, err
	}
	s, err := look(pid) // it cannot have been reaped yet
	if err != nil {
		return nil, err
	}
	return &child{Identity: identityOf(s), stop: c.StopSignal, done: make(chan struct{})}, nil
}

func forkExec(c Command, attr *syscall.ProcAttr) (pid int, err error) {
	start := func() (int, error) { return syscall.ForkExec(c.Path, append([]string{c.Path}, c.Args...), attr) }
	if c.NewPIDNamespace {
		attr.Sys.Cloneflags = syscall.CLONE_NEWPID
	}
	if c.PIDNamespace == "" {
		return start()
	}
	attr.Sys.Pdeathsig = 0 // it would come at once; the first process of the namespace has it
	return inPIDNamespace(c.PIDNamespace, start)
}

func standardFiles(c Command) ([]*os.File, error) {
	in, err := os.Open(os.DevNull)
	if err != nil {
		return nil, err
	}
	out, err := appendTo(c.Stdout)
	if err != nil {
		in.Close()
		return nil, err
	}
	if c.Stderr == c.Stdout {
		return []*os.File{in, out, out}, nil
	}
	errs, err := appendTo(c.Stderr)
	if err != nil {
		in.Close()
		out.Close()
		return nil, err
	}
	return []*os.File{in, out, errs}, nil
}

func appendTo(path string) (*os.File, error) {
	if path == "" {
		return os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	}
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
}

// reap collects every child that ends, adopted ones too.
func (s *server) reap() {
	for {
		var info unix.Siginfo
		// WNOWAIT does not reap. The pid cannot be reused before the lock is held, so [server.Signal]
		// never reaches a wrong process.
		err := unix.Waitid(unix.P_ALL, 0, &info, unix.WEXITED|unix.WNOWAIT, nil)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case errors.Is(err, unix.ECHILD):
			<-s.started
			continue
		case err != nil:
			s.log.Error("wait for children", "error", err)
			return
		}
		s.reapOne()
	}
}

func (s *server) reapOne() {
	s.mu.Lock()
	defer s.mu.Unlock()
	var status unix.WaitStatus
	pid, err := unix.Wait4(-1, &status, unix.WNOHANG, nil)
	if err != nil || pid == 0 {
		return // taken by nobody else; the next look decides
	}
	s.left.addProcess(pid) // it may have been adopted
	for id, c := range s.children {
		if id.PID == pid && !c.ended() { // else a grandchild that was adopted
			c.exit = Exit{Status: syscall.WaitStatus(status)}
			close(c.done)
		}
	}
}

// Wait returns how a process ended, once.
func (s *server) Wait(id Identity, exit *Exit) error {
	s.mu.Lock()
	c, known := s.children[id]
	s.mu.Unlock()
	if !known {
		return os.ErrProcessDone
	}
	<-c.done
	*exit = c.exit
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.children, id)
	return nil
}

// Signal delivers a signal to a process, and with Tree to its descendants. It then
// returns when the signal has taken effect: gone, stopped, or running again. The
// descendants of a process that has ended can only be killed.
func (s *server) Signal(o Order, _ *struct{}) error {
	s.mu.Lock()
	c, known := s.children[o.Process]
	if (!known || c.ended()) && (!o.Tree || o.Signal != syscall.SIGKILL) {
		s.mu.Unlock()
		return os.ErrProcessDone
	}
	if !o.Tree {
		defer s.mu.Unlock() // not reaped meanwhile, so the pid is its own
		return syscall.Kill(c.PID, o.Signal)
	}
	s.mu.Unlock()
	if o.Signal == syscall.SIGKILL {
		return killTree(o.Process)
	}
	return signalTree(o.Process, o.Signal, bound)
}

// endAll ends every descendant; see the comment of the package. It returns when
// none is left, not even one that waits to be reaped: that may still hold a port.
// What is orphaned meanwhile comes to this process, which is its subreaper.
func (s *server) endAll() error {
	asked := s.askToStop()
	self, err := look(os.Getpid())
	if err != nil {
		return err
	}
	for began := time.Now(); ; time.Sleep(poll) {
		all, err := lookAtAll()
		if err != nil {
			return err
		}
		left := all.family(identityOf(self))
		delete(left, identityOf(self))
		if len(left) == 0 {
			return nil
		}
		if time.Since(began) > bound {
			return fmt.Errorf("%d processes live on after %v of SIGKILL", len(left), bound)
		}
		ending := map[Identity]bool{}
		if time.Since(began) < graceful {
			ending = all.family(asked...)
		}
		for id := range left {
			s.left.addProcess(id.PID)
			sig := syscall.SIGKILL
			if ending[id] {
				sig = syscall.SIGCONT // a paused process cannot end by itself
			}
			_ = syscall.Kill(id.PID, sig) // ESRCH: gone since the look
		}
	}
}

// askToStop signals those that end by themselves, and returns them.
func (s *server) askToStop() (asked []Identity) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, c := range s.children {
		if c.stop != 0 && !c.ended() {
			_ = syscall.Kill(id.PID, c.stop) // not reaped, so the pid is its own
			asked = append(asked, id)
		}
	}
	return asked
}
