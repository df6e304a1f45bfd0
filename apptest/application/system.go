//go:build linux

package application

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

const (
	// poll is the interval of waits that have no event.
	poll = 50 * time.Millisecond
	// readyTimeout bounds the wait for a process that names a URL in ready.
	readyTimeout = time.Minute
)

// System is one fresh copy of the application, with its own mail servers, services and files. It starts and closes its
// parts in the right order. Each part uses only those before it.
type System struct {
	file   File
	origin *origin

	Workspace  *Workspace
	Logs       *Logs
	Shell      *Shell
	Supervisor *Supervisor
	Mail       *Mail
	Proxies    *Proxies // nil unless the system is watched
	Activity   *ActivityMonitor
	Project    *Project
	redirects  *redirects
	services   *serviceSet
	preparer   *preparer
	Diagnosis  *Diagnosis
}

// newSystem starts nothing. dir gets the logs.
func newSystem(m *Machine, f File, dir string, proxies *Proxies) *System {
	s := &System{file: f, origin: &origin{file: f, machine: m}, Proxies: proxies}
	s.Workspace = &Workspace{file: f, machine: m, origin: s.origin, dir: dir}
	s.Logs = &Logs{file: f, workspace: s.Workspace}
	s.Shell = &Shell{file: f, machine: m, workspace: s.Workspace}
	s.Supervisor = &Supervisor{file: f, machine: m, workspace: s.Workspace, shell: s.Shell}
	s.Mail = &Mail{file: f, origin: s.origin, workspace: s.Workspace, connections: connectionLog{supervisor: s.Supervisor}}
	s.Activity = &ActivityMonitor{proxies: proxies, supervisor: s.Supervisor}
	s.Project = &Project{file: f, machine: m, proxies: proxies, workspace: s.Workspace, shell: s.Shell, supervisor: s.Supervisor}
	s.redirects = &redirects{file: f, workspace: s.Workspace, mail: s.Mail}
	s.services = &serviceSet{machine: m, proxies: proxies, origin: s.origin, workspace: s.Workspace}
	s.preparer = &preparer{file: f, machine: m, origin: s.origin, workspace: s.Workspace, shell: s.Shell, mail: s.Mail, services: s.services}
	s.Diagnosis = &Diagnosis{file: f, origin: s.origin, workspace: s.Workspace, logs: s.Logs, mail: s.Mail, redirects: s.redirects}
	return s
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

// start returns the system also with an error, closed, so that its [Diagnosis] can be read.
func (m *Machine) start(ctx context.Context, f File, name, dir string, seed uint64, copies int, proxies *Proxies) (*System, error) {
	dir, err := filepath.Abs(dir) // the commands run in the folder of the file
	if err != nil {
		return nil, err
	}
	s := newSystem(m, f, dir, proxies)
	if err := os.MkdirAll(s.Workspace.keptData(), 0o777); err != nil {
		return nil, err
	}
	if err = s.start(ctx, name, seed, copies); err == nil {
		return s, nil
	}
	if hint := s.Diagnosis.folderHint(); hint != "" {
		err = fmt.Errorf("%w\n%s", err, hint)
	}
	return s, errors.Join(f.explainMariaDB(s.Diagnosis.Explain(err)), s.Close(context.WithoutCancel(ctx)))
}

func (s *System) start(ctx context.Context, name string, seed uint64, copies int) (err error) {
	s.Workspace.shared, err = s.file.sharedPaths()
	if err != nil {
		return err
	}
	s.origin.choose(name, s.Workspace.shared)
	services, err := s.startSurroundings(ctx, name, seed)
	if err != nil && s.file.Compose == "" { // nothing of the application has been started or read
		return OfHarness(err)
	}
	if err != nil {
		return err
	}
	if err := s.setEnvironment(services); err != nil {
		return err
	}
	if s.file.Compose != "" {
		if err := s.Project.startContainers(ctx, copies); err != nil {
			return err
		}
	}
	if err := s.preparer.run(ctx); err != nil {
		return err
	}
	return s.Supervisor.start(ctx, copies, s.Diagnosis.portInUse)
}

// startSurroundings starts all that mailproof brings along, and returns the variables that lead to the services.
func (s *System) startSurroundings(ctx context.Context, name string, seed uint64) (services map[string]string, err error) {
	host := "127.0.0.1"
	if s.file.Compose != "" {
		services, host, err = s.Project.open(ctx)
		if err != nil {
			return nil, err
		}
	}
	port, err := s.origin.freePort("application")
	if err != nil {
		return nil, err
	}
	s.origin.port = strconv.Itoa(port)
	if err := s.Workspace.makeTempDirs(ctx); err != nil {
		return nil, err
	}
	if err := s.Mail.start(host, seed); err != nil {
		return nil, err
	}
	if err := s.Workspace.protectFolder(ctx); err != nil {
		return nil, err
	}
	for _, step := range []func() error{s.redirects.redirectMail, s.redirects.redirectHosts, s.redirects.coverLibraries} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	if err := s.Workspace.buildSandbox(s.Project.folder); err != nil {
		return nil, err
	}
	if s.file.Compose == "" {
		services, err = s.services.start(ctx, name)
		if err != nil {
			return nil, err
		}
	}
	return services, s.Shell.hideProcesses(ctx) // after the services, so that no command gets one of their pids
}

func (s *System) setEnvironment(services map[string]string) (err error) {
	port, _ := strconv.Atoi(s.origin.port)
	if s.file.Compose == "" {
		s.Diagnosis.strays = watchStrays(port)
	}
	s.Project.settings = s.Mail.variables()
	v := map[string]string{"PORT": s.origin.port, "RUN_DIR": s.Workspace.runDir()}
	if Isolated() { // elsewhere the application may need its real keys for other services
		maps.Copy(v, awsVariables())
	}
	maps.Copy(v, s.Project.settings)
	maps.Copy(v, services)
	// Expand all of the file's variables first, so that they do not affect each other.
	own := map[string]string{}
	for name, value := range s.file.Env {
		if own[name], err = expand(value, v); err != nil {
			return fmt.Errorf("env: %s: %w", name, err)
		}
	}
	maps.Copy(s.Project.settings, own)
	maps.Copy(v, own)
	s.Mail.addTrust(v)
	s.Shell.env = environment(v)
	s.Shell.variables = v
	return nil
}

// Close ends the processes and the services. The evidence stays in memory.
func (s *System) Close(ctx context.Context) error {
	if s.file.Compose != "" && len(s.Supervisor.Processes()) > 0 {
		s.Project.noteSenders(s.Mail.Ledger())
	}
	errs := []error{s.Supervisor.stop(ctx), s.Shell.commands.Close(ctx), s.Proxies.close()}
	if s.Project.remove != nil {
		errs = append(errs, s.Project.remove(ctx))
	}
	errs = append(errs, s.services.close(ctx))
	s.Diagnosis.strays.close()
	errs = append(errs, s.Logs.keepWritten(), s.Workspace.close(), s.redirects.names.Close(), s.Mail.close())
	return errors.Join(errs...)
}
