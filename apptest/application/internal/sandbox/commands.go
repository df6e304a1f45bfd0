//go:build linux

package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"mailproof/harness/infra/guardian"
)

// Commands is the part of a sandbox for the application: a PID namespace with its own /proc. What runs
// there sees and signals nothing else. Its first process, init, adopts the orphans.
type Commands struct {
	init       *guardian.Process
	namespaces namespaces
	pids       *os.File
}

// StartCommands makes it in a sandbox that is built. No pid that exists by then names one of its processes, until
// the machine's pids wrap around. The result must be closed after an error too.
func (s *Sandbox) StartCommands(ctx context.Context, g *guardian.Guardian) (*Commands, error) {
	c := &Commands{namespaces: namespaces{}}
	if err := c.startInit(ctx, g, s.namespaces); err != nil {
		return c, err
	}
	dir := fmt.Sprintf("/proc/%d/ns/", c.init.PID())
	var err error
	c.pids, err = os.Open(dir + "pid")
	return c, errors.Join(err, c.namespaces.open(dir))
}

// startInit returns when init has closed its output, which is empty unless it has failed.
func (c *Commands) startInit(ctx context.Context, g *guardian.Guardian, in namespaces) error {
	said, output, err := os.Pipe()
	if err != nil {
		return err
	}
	defer func() { _ = said.Close() }()
	words := in.command(fmt.Sprintf("/proc/%d/exe", os.Getpid()))
	c.init, err = g.Launch(ctx, guardian.Command{
		Path: words[0], Args: words[1:], Env: []string{initMarker + "=1", "GOMAXPROCS=1"},
		Stdout: pathForOthers(output), Stderr: pathForOthers(output), NewPIDNamespace: true,
	})
	if err := errors.Join(err, output.Close()); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = said.Close() })()
	failure, err := io.ReadAll(said)
	if len(failure) > 0 {
		return errors.New(strings.TrimSpace(string(failure)))
	}
	return errors.Join(context.Cause(ctx), err)
}

// Enclose returns the command that runs these words there, in the place of its own program. Each gets a mount namespace
// of its own, by which its descendants are known.
func (c *Commands) Enclose(command guardian.Command, words ...string) guardian.Command {
	words = c.namespaces.command(words...)
	command.Path = words[0]
	command.Args = words[1:]
	command.PIDNamespace = pathForOthers(c.pids)
	return command
}

// Init is the pid of that process on the machine.
func (c *Commands) Init() int { return c.init.PID() }

// Close returns when all their processes have ended: the kernel kills them with init. c may be nil.
func (c *Commands) Close(ctx context.Context) error {
	if c == nil || c.init == nil {
		return nil
	}
	err := c.init.Signal(ctx, unix.SIGKILL)
	if err == nil || errors.Is(err, os.ErrProcessDone) {
		err = c.init.Wait(ctx)
	}
	if c.pids != nil {
		err = errors.Join(err, c.pids.Close())
	}
	return errors.Join(err, c.namespaces.close())
}

// Entering reports whether a process with this name is a command that may not have its own mount namespace yet.
func Entering(name string) bool { return name == "nsenter" || name == "unshare" }

// namespaces are open ones, by the option of nsenter.
type namespaces map[string]*os.File

// open takes those in a folder of /proc.
func (n namespaces) open(dir string) error {
	for option, name := range map[string]string{"mount": "mnt", "ipc": "ipc", "uts": "uts"} {
		file, err := os.Open(dir + name)
		if err != nil {
			return err
		}
		n[option] = file
	}
	return nil
}

func (n namespaces) enter() []string {
	words := []string{"/usr/bin/nsenter"}
	for option, file := range n {
		words = append(words, "--"+option+"="+pathForOthers(file))
	}
	return words
}

// command runs words with a copy of the mounts.
func (n namespaces) command(words ...string) []string {
	return slices.Concat(n.enter(), []string{"/usr/bin/unshare", "--mount"}, words)
}

func (n namespaces) close() (err error) {
	for _, file := range n {
		err = errors.Join(err, file.Close())
	}
	return err
}

// pathForOthers leads another process of the machine to an open file of this one.
func pathForOthers(file *os.File) string {
	return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), file.Fd())
}
