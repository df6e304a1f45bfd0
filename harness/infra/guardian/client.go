package guardian

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Guardian is the owner's handle on its guardian.
type Guardian struct {
	pid      int
	log      string
	requests *os.File // its end is the guardian's order to clean up
	calls    *rpc.Client
	emptied  chan struct{} // closed when the guardian has closed its pipe: the processes that it started have ended
	done     chan struct{} // closed when the guardian has ended
	exitErr  error         // how it ended; read after done
	left     leftovers     // removed from here only if the guardian was killed
}

// helloTimeout is how long the second process may take to answer: starting the
// same binary takes milliseconds, on a machine with two busy cores a second.
const helloTimeout = 20 * time.Second

// Start starts a guardian that logs to logPath.
func Start(ctx context.Context, logPath string) (*Guardian, error) {
	if os.Getenv(marker) != "" {
		return nil, errors.New("this process was started as a guardian: call guardian.MaybeRun first thing in main or TestMain")
	}
	g, err := start(logPath)
	if err != nil {
		return nil, fmt.Errorf("start the guardian: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	if err := g.call(ctx, "Hello", struct{}{}, new(struct{})); err != nil {
		_ = syscall.Kill(g.pid, syscall.SIGKILL)
		<-g.done
		return nil, fmt.Errorf("the guardian does not respond (does main or TestMain call guardian.MaybeRun first?): %w", err)
	}
	return g, nil
}

func start(logPath string) (*Guardian, error) {
	log, err := os.OpenFile(logPath, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	requestsR, requestsW, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer requestsR.Close()
	repliesR, repliesW, err := os.Pipe()
	if err != nil {
		requestsW.Close()
		return nil, err
	}
	defer repliesW.Close()

	cmd := exec.Command("/proc/self/exe") // also when the file was replaced or removed meanwhile
	cmd.Args = []string{"mailproof-guardian"}
	cmd.Env = append(essentials(), marker+"=1")
	cmd.Dir = "/"
	cmd.Stderr = log
	cmd.ExtraFiles = []*os.File{requestsR, repliesW}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		requestsW.Close()
		repliesR.Close()
		return nil, err
	}
	connection := newPipes(repliesR, requestsW)
	g := &Guardian{pid: cmd.Process.Pid, log: logPath, requests: requestsW, calls: rpc.NewClient(connection), emptied: connection.gone, done: make(chan struct{})}
	go func() {
		<-connection.gone // the last reply was read
		g.exitErr = cmd.Wait()
		_ = connection.Close() // nobody is at the other end
		close(g.done)
	}()
	return g, nil
}

// essentials returns the environment that a guardian needs: for temporary files, the race
// detector and test coverage.
func essentials() []string {
	var env []string
	for _, name := range []string{"PATH", "HOME", "GOCOVERDIR", "GORACE"} {
		if v, ok := os.LookupEnv(name); ok {
			env = append(env, name+"="+v)
		}
	}
	if tmp, err := filepath.Abs(os.TempDir()); err == nil { // the guardian works in /
		env = append(env, "TMPDIR="+tmp)
	}
	return env
}

// call waits for the reply. When ctx ends first the call may still be carried out.
func (g *Guardian) call(ctx context.Context, method string, args, reply any) error {
	call := g.calls.Go("Guardian."+method, args, reply, make(chan *rpc.Call, 1))
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-call.Done:
	}
	var answer rpc.ServerError
	switch {
	case call.Error == nil:
		return nil
	case !errors.As(call.Error, &answer):
		return errors.Join(ErrGone, call.Error)
	case string(answer) == os.ErrProcessDone.Error():
		return os.ErrProcessDone
	}
	return answer
}

// PID of the guardian process.
func (g *Guardian) PID() int { return g.pid }

// Done is closed when the guardian has ended, asked to or not.
func (g *Guardian) Done() <-chan struct{} { return g.done }

// TempDir makes a directory below [os.TempDir] that is removed at the end of
// the run, whoever owns what is in it; pattern as of [os.MkdirTemp].
func (g *Guardian) TempDir(ctx context.Context, pattern string) (path string, err error) {
	if err := g.call(ctx, "TempDir", pattern, &path); err != nil {
		return "", fmt.Errorf("make a temporary directory (set TMPDIR to choose another place): %w", err)
	}
	g.left.addDir(path)
	return path, nil
}

// Launch starts a process. It runs until it ends, is signalled, or the run is
// over. A ctx that has ended starts nothing; one that ends later changes nothing.
func (g *Guardian) Launch(ctx context.Context, c Command) (*Process, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	// Giving up half-way would leave a process without a handle. A fork takes
	// milliseconds.
	ctx = context.WithoutCancel(ctx)
	p := &Process{guardian: g, log: c.Stdout, done: make(chan struct{})}
	if err := g.call(ctx, "Launch", c, &p.id); err != nil {
		return nil, err
	}
	g.left.addProcess(p.id.PID)
	go func() {
		defer close(p.done)
		var exit Exit
		if err := g.call(ctx, "Wait", p.id, &exit); err != nil {
			exit.Status = lost // it went with the guardian
		}
		p.exit = exit
	}()
	return p, nil
}

// Run runs a process to its end and returns what it wrote to standard output.
// The error of a command that failed holds the end of what it wrote. scratch is a
// directory for both outputs; the process is killed when ctx ends.
func (g *Guardian) Run(ctx context.Context, scratch string, c Command) ([]byte, error) {
	dir, err := os.MkdirTemp(scratch, "run-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	c.Stdout, c.Stderr = dir+"/out", dir+"/err"
	p, err := g.Launch(ctx, c)
	if err != nil {
		return nil, err
	}
	name := cmp.Or(c.Name, strings.Join(append([]string{filepath.Base(c.Path)}, c.Args...), " "))
	if err := p.Wait(ctx); err != nil {
		killing, cancel := context.WithTimeout(context.WithoutCancel(ctx), bound)
		defer cancel()
		return nil, errors.Join(fmt.Errorf("%s: %w", name, err), p.Kill(killing))
	}
	out, err := os.ReadFile(c.Stdout)
	if err == nil && p.Exit().Status != 0 {
		complaint := lastLines(c.Stderr)
		err = &ExitError{Stderr: complaint, text: fmt.Sprintf("%s: %v: %s\n%s", name, p, complaint, lastLines(c.Stdout))}
	}
	return out, err
}

// ExitError is that of a command whose exit code is not 0.
type ExitError struct {
	Stderr string // its last lines
	text   string
}

func (e *ExitError) Error() string { return e.text }

// lastLines reads the end of a file: tools of the JVM and of Erlang print pages.
func lastLines(path string) string {
	const lines, bytes = 20, 8 << 10
	f, err := os.Open(path)
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err.Error()
	}
	b := make([]byte, bytes)
	n, _ := f.ReadAt(b, max(0, info.Size()-bytes)) // io.EOF says the end was reached
	all := strings.Split(strings.TrimSpace(string(b[:n])), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// Stop ends every process, removes the directories and ends the guardian. A
// second call waits for the first and returns the same. ctx limits only the wait
// for the processes: a busy disk may need minutes to remove the data, and that is no failure.
func (g *Guardian) Stop(ctx context.Context) error {
	_ = g.requests.Close() // a second close is an error that means nothing
	select {
	case <-ctx.Done():
	case <-g.emptied:
	}
	select {
	case <-g.emptied:
		<-g.done
	default:
		return fmt.Errorf("wait for the guardian to end: %w", ctx.Err())
	}
	if g.exitErr != nil {
		return errors.Join(fmt.Errorf("the guardian process failed, see %s: %w", g.log, g.exitErr), g.left.remove())
	}
	return nil
}
