//go:build linux

package application

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"mailproof/apptest/application/internal/dns"
	"mailproof/apptest/application/internal/sandbox"
	"mailproof/apptest/application/internal/standin"
	"mailproof/apptest/snapshot"
	"mailproof/fakes/resendapi"
	"mailproof/fakes/smtp"
	"mailproof/harness/evidence"
	"mailproof/harness/infra/guardian"
)

const (
	// poll is the interval of waits that have no event.
	poll = 50 * time.Millisecond
	// readyTimeout bounds the wait for a process that names a URL in ready.
	readyTimeout = time.Minute
)

// System is one fresh system.
type System struct {
	SMTP   *smtp.Server
	Resend *resendapi.Server

	file         File
	bodies       bodies
	connections  connectionLog
	activity     atomic.Pointer[activityLog]
	dir          string
	machine      *Machine
	guardian     *guardian.Guardian
	settings     map[string]string // what a container has to know
	variables    map[string]string // that env has on top of the caller's
	env          []string
	port         string
	project      string           // folder of the compose project, "" without one
	engine       string           // its socket
	member       *standin.StandIn // see [System.joinNetwork]
	services     func(context.Context) error
	scratch      string // in memory; "" without [Isolate]
	folder       string // see protectFolder
	disk         string // has the changes of folder, if scratch does not
	userOverlay  bool   // folder is an overlay with [userOptions]
	noXattrs     bool   // see [overlayOptions]
	mounts       []string
	sandbox      *sandbox.Sandbox  // nil without [Isolate]
	commands     *sandbox.Commands // the same
	shared       []string          // the real paths of [File.Share]
	certificates string            // folder of the files that trust names
	trust        map[string]string
	names        *dns.Server // nil if no host name leads to the fakes
	strays       *strays
	watch        *watch
	servers      []*database
	homes        string // has a folder for each of these
	brokers      []broker
	addresses    snapshot.Addresses
	saves        bool // what prepare makes
	restored     bool // from that

	mu        sync.Mutex
	processes []*Process
	events    []Event
}

// Event is something that happened to a process.
type Event struct {
	At      int64  // monotonic ns
	Process string // "" for the run itself
	What    string // "started", "killed" …
}

// ErrHarness marks a failure of mailproof or of the machine, for which the application is not to blame.
var ErrHarness = errors.New("mailproof itself failed")

// OfHarness marks an error as an [ErrHarness]. err may be nil.
func OfHarness(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrHarness, err)
}

// Start makes a new system below dir: mail servers, services, prepare, processes. copies is how
// many there are of each process that may be killed and serves no port.
func (m *Machine) Start(ctx context.Context, f File, name, dir string, seed uint64, copies int) (s *System, err error) {
	return m.start(ctx, f, name, dir, seed, copies, nil)
}

func (m *Machine) start(ctx context.Context, f File, name, dir string, seed uint64, copies int, w *watch) (s *System, err error) {
	if dir, err = filepath.Abs(dir); err != nil { // the commands run in the folder of the file
		return nil, err
	}
	s = &System{file: f, dir: dir, machine: m, guardian: m.guardian, watch: w}
	if err := os.MkdirAll(s.keptData(), 0o777); err != nil {
		return nil, err
	}
	own := f.Compose == "" // nothing of the application has been started or read
	defer func() {
		if err != nil && own {
			err = OfHarness(err)
		}
		if err != nil {
			if hint := s.folderHint(); hint != "" {
				err = fmt.Errorf("%w\n%s", err, hint)
			}
			err = errors.Join(f.explainMariaDB(s.Explain(err)), s.Close(context.WithoutCancel(ctx)))
		}
	}()
	s.shared, err = f.sharedPaths()
	if err != nil {
		own = false
		return s, err
	}
	s.chooseOrigin(name)
	var services map[string]string
	host := "127.0.0.1"
	if f.Compose != "" {
		services, host, err = s.openProject(ctx)
	} else {
		s.homes, err = s.guardian.TempDir(ctx, "mailproof-services-")
	}
	if err != nil {
		return s, err
	}
	port, err := s.freePort("application")
	if err != nil {
		return s, err
	}
	s.port = strconv.Itoa(port)
	if err := s.startMail(ctx, host, seed); err != nil {
		return s, err
	}
	if err := s.protectFolder(ctx); err != nil {
		return s, err
	}
	for _, step := range []func() error{s.redirect, s.redirectHosts, s.coverLibraries, s.buildSandbox} {
		if err := step(); err != nil {
			return s, err
		}
	}
	if f.Compose == "" {
		services, err = s.startServices(ctx, name)
		if err != nil {
			return s, err
		}
	}
	if err := s.hideProcesses(ctx); err != nil { // after the services, so that no command gets one of their pids
		return s, err
	}
	own = false
	if err := s.setEnvironment(services); err != nil {
		return s, err
	}
	if f.Compose != "" {
		if err := s.startContainers(ctx, copies); err != nil {
			return s, err
		}
	}
	if err := s.prepare(ctx); err != nil {
		return s, err
	}
	return s, s.startProcesses(ctx, copies)
}

func (s *System) setEnvironment(services map[string]string) (err error) {
	port, _ := strconv.Atoi(s.port)
	if s.file.Compose == "" {
		s.strays = watchStrays(port)
	}
	s.settings = s.mailVariables()
	v := map[string]string{"PORT": s.port, "RUN_DIR": s.runDir()}
	if Isolated() { // elsewhere the application may need its real keys for other services
		maps.Copy(v, awsVariables())
	}
	maps.Copy(v, s.settings)
	maps.Copy(v, services)
	// Expand all of the file's variables first, so that they do not affect each other.
	own := map[string]string{}
	for name, value := range s.file.Env {
		if own[name], err = expand(value, v); err != nil {
			return fmt.Errorf("env: %s: %w", name, err)
		}
	}
	maps.Copy(s.settings, own)
	maps.Copy(v, own)
	s.addTrust(v)
	s.env, s.variables = environment(v), v
	return nil
}

// runDir is $RUN_DIR. Where it can, it has a short path: that of a socket may have 107 bytes.
func (s *System) runDir() string { return filepath.Join(cmp.Or(s.scratch, s.dir), "data") }

// keptData has the files of $RUN_DIR after the run.
func (s *System) keptData() string { return filepath.Join(s.dir, "data") }

// startProcesses starts all in the order of the file, and only then waits for them: one may need another.
func (s *System) startProcesses(ctx context.Context, copies int) error {
	for _, name := range s.file.processNames() {
		program := s.file.Processes[name]
		program.Ready, _ = expand(program.Ready, s.variables) // Load has checked it
		for i := range copies {
			full := name
			if i > 0 {
				if program.Single || program.Ready != "" || !program.Kill {
					break
				}
				full = name + "-" + strconv.Itoa(i+1)
			}
			start := func(ctx context.Context) (life, error) {
				return s.guardian.Launch(ctx, s.program(full, program.Run))
			}
			if err := s.add(ctx, full, program, start); err != nil {
				return err
			}
		}
	}
	for _, p := range s.Processes() {
		if err := p.awaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// withoutShell lets the only command of a line replace the shell, so that it gets the signals.
func withoutShell(line string) string {
	line = strings.TrimSpace(line)
	first, _, _ := strings.Cut(line, " ")
	if first == "exec" || strings.ContainsAny(first, "=({") || strings.ContainsAny(line, ";&|\n") {
		return line
	}
	return "exec " + line
}

// program returns the command that starts a process.
func (s *System) program(name, line string) guardian.Command {
	c := s.shell(name, withoutShell(line))
	c.Env = withVariables(c.Env, s.file.Extra)
	return c
}

// shell returns the command that runs a line of the file. Every such line must go through it.
func (s *System) shell(name, line string) guardian.Command {
	c := s.ownShell(name, line)
	if s.commands != nil {
		c = s.commands.Enclose(c, "/bin/sh", "-c", `cd "$0" && exec /bin/sh -c "$1"`, s.file.Dir, line)
		c.Name = "sh -c " + line
	}
	return c
}

// ownShell returns the command that runs a line of mailproof itself, outside the sandbox.
func (s *System) ownShell(name, line string) guardian.Command {
	log := s.log(name)
	return guardian.Command{Path: "/bin/sh", Args: []string{"-c", line}, Env: s.env, Dir: s.file.Dir, Stdout: log, Stderr: log}
}

func (s *System) log(name string) string { return filepath.Join(s.dir, name+".log") }

// Run runs a command to its end. The error of one that fails shows the end of its output.
func (s *System) Run(ctx context.Context, name, line string) error {
	p, err := s.guardian.Launch(ctx, s.shell(name, line))
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return awaitSuccess(ctx, p, name, line)
}

func awaitSuccess(ctx context.Context, p *guardian.Process, name, line string) error {
	if err := p.Wait(ctx); err != nil {
		return errors.Join(fmt.Errorf("%s (%s): %w\n%s", name, line, err, p.LogTail()), p.Kill(context.WithoutCancel(ctx)))
	}
	if p.Exit().Status != 0 {
		return fmt.Errorf("%s (%s): %v\n%s", name, line, p, p.LogTail())
	}
	return nil
}

// Ending is how a command ended.
type Ending struct {
	// Status is the exit status, or -1 after a signal.
	Status int
	// Said is how it ended, and the end of its log.
	Said string
}

// RunWith runs a command to its end, with more variables. Its output is added to the log of name.
// An exit status other than 0 is no error; when ctx ends, the command is killed and that is one.
// Several can run at the same time.
func (s *System) RunWith(ctx context.Context, name, line string, variables map[string]string) (Ending, error) {
	c := s.shell(name, line)
	c.Env = withVariables(c.Env, variables)
	p, err := s.guardian.Launch(ctx, c)
	if err != nil {
		return Ending{Status: -1}, fmt.Errorf("%s: %w", name, err)
	}
	if err := p.Wait(ctx); err != nil {
		return Ending{Status: -1, Said: p.LogTail()}, errors.Join(fmt.Errorf("%s (%s): %w", name, line, err), p.Kill(context.WithoutCancel(ctx)))
	}
	return Ending{Status: p.Exit().Status.ExitStatus(), Said: fmt.Sprintf("%v\n%s", p, p.LogTail())}, nil
}

// Output runs a command to its end and returns what it printed.
func (s *System) Output(ctx context.Context, line string) (string, error) {
	out, err := s.guardian.Run(ctx, s.dir, s.shell("", line))
	return strings.TrimSpace(string(out)), err
}

// ownOutput is [System.Output] for a line of mailproof itself.
func (s *System) ownOutput(ctx context.Context, line string) (string, error) {
	out, err := s.guardian.Run(ctx, s.dir, s.ownShell("", line))
	return strings.TrimSpace(string(out)), err
}

// LoggedOutput is [System.Output], and adds what was printed, or the error, to the log of name.
func (s *System) LoggedOutput(ctx context.Context, name, line string) (string, error) {
	out, err := s.Output(ctx, line)
	said := out
	if err != nil {
		said = err.Error()
	}
	log, failed := os.OpenFile(s.log(name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if failed != nil {
		return out, errors.Join(err, failed)
	}
	_, failed = fmt.Fprintf(log, "%s\n\n", said)
	return out, errors.Join(err, failed, log.Close())
}

func (s *System) Processes() []*Process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.processes)
}

// Note adds an event, and returns its time.
func (s *System) Note(process, what string) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := Event{At: evidence.Now(), Process: process, What: what}
	s.events = append(s.events, e)
	return e.At
}

// Events lists what happened, in order.
func (s *System) Events() []Event {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.events)
}

// Close ends the processes and the services. The evidence stays in memory.
func (s *System) Close(ctx context.Context) error {
	var errs []error
	if s.file.Compose != "" && len(s.Processes()) > 0 {
		s.noteSenders()
	}
	for _, p := range s.Processes() {
		errs = append(errs, p.stop(ctx))
	}
	errs = append(errs, s.commands.Close(ctx), s.watch.close())
	if s.services != nil {
		errs = append(errs, s.services(ctx))
	}
	for _, v := range s.servers {
		errs = append(errs, v.close(ctx))
	}
	s.strays.close()
	errs = append(errs, s.keepWritten(), s.forgetFolders(), s.names.Close(), os.RemoveAll(s.homes))
	if s.SMTP != nil {
		errs = append(errs, s.SMTP.Close())
	}
	if s.Resend != nil {
		errs = append(errs, s.Resend.Close())
	}
	return errors.Join(errs...)
}
