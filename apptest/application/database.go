//go:build linux

package application

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
	"mailproof/harness/infra/ports"
)

// database is the Postgres, MySQL or Redis of one system.
type database struct {
	name, home string
	port       int // its own, behind a proxy
	answers    func(context.Context, net.Conn) bool
	// Before its data is copied, flush is called and stop is sent, where they are set. An error forbids the copy.
	flush func(context.Context, *saving) error
	stop  syscall.Signal

	guardian *guardian.Guardian
	command  guardian.Command
	process  *guardian.Process // the latest
}

func (v *database) data() string { return filepath.Join(v.home, "data") }

// newServer makes its folders. They are empty, unless the system is a copy.
func (s *System) newServer(ctx context.Context, name string) (*database, error) {
	home := filepath.Join(s.homes, name)
	if err := errors.Join(os.Mkdir(home, 0o700), os.Chmod(home, 0o711)); err != nil { // a server may run as another user
		return nil, err
	}
	v := &database{name: name, home: home, guardian: s.guardian}
	s.servers = append(s.servers, v)
	if s.restored {
		return v, s.machine.Snapshots.Restore(ctx, name, home)
	}
	return v, os.Mkdir(v.data(), 0o700)
}

// fill gives a new server the files that initialise makes. That runs once in a test.
func (s *System) fill(ctx context.Context, v *database, initialise guardian.Command) error {
	store, empty := s.machine.Snapshots, "empty-"+v.name
	if s.restored {
		return nil
	}
	if store.Has(empty) {
		return store.Restore(ctx, empty, v.home)
	}
	_, err := s.guardian.Run(ctx, s.dir, initialise)
	if err == nil {
		_ = store.Save(ctx, empty, v.home, "data") // without it, the next run initialises too
	}
	return err
}

// freePort chooses the port for a purpose, unless the system is the copy of one that has.
func (s *System) freePort(purpose string) (int, error) {
	chosen := s.addresses.Ports
	for chosen[purpose] == 0 {
		port, err := new(ports.Chooser).Next()
		if err != nil {
			return 0, err
		}
		if !slices.Contains(slices.AppendSeq(slices.Clone(s.file.SMTPPorts), maps.Values(chosen)), port) {
			chosen[purpose] = port
		}
	}
	return chosen[purpose], nil
}

// usualServicePorts are those that settings files expect.
var usualServicePorts = map[string]int{MySQL: 3306, Redis: 6379}

// needsPort reports whether the application or its mail server may need a port that is to have another purpose.
func (f File) needsPort(purpose string, port int) bool {
	return slices.Contains(f.SMTPPorts, port) || f.Plain.PortInUse != "" && port == usualServicePorts[purpose]
}

// servicePort is the usual port of a service where the test has a network of its own, else a free one.
func (s *System) servicePort(name string) (int, error) {
	if usual := usualServicePorts[name]; Isolated() && !s.restored && !s.file.needsPort(name, usual) {
		s.addresses.Ports[name] = usual
	}
	return s.freePort(name)
}

// serve starts a server, which the application reaches at port.
func (s *System) serve(ctx context.Context, v *database, port int, command func(port int) guardian.Command) (err error) {
	if v.port = port; s.watch != nil {
		if v.port, err = s.freePort(v.name + " behind its proxy"); err != nil {
			return err
		}
	}
	v.command = s.inSandbox(command(v.port))
	v.command.Stdout, v.command.Stderr = s.log(v.name), s.log(v.name)
	if err := v.start(ctx); err != nil || s.watch == nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", infra.Loopback(port))
	if err != nil {
		return err
	}
	_, err = s.watch.add(Service{
		Name: v.name, Restart: v.start,
		Kill:   func(ctx context.Context) error { return v.process.Kill(ctx) },
		Pause:  func(ctx context.Context) error { return v.process.Pause(ctx) },
		Resume: func(ctx context.Context) error { return v.process.Resume(ctx) },
	}, infra.Loopback(v.port), listener)
	if err != nil {
		_ = listener.Close() // the proxy may have done it
	}
	return err
}

// start ends the server if it runs, and returns when a new one answers.
func (v *database) start(ctx context.Context) error {
	if err := v.kill(ctx); err != nil {
		return err
	}
	p, err := v.guardian.Launch(ctx, v.command)
	if err != nil {
		return err
	}
	v.process = p
	ctx, cancel := context.WithTimeout(ctx, infra.RestartTimeout)
	defer cancel()
	for {
		if conn, err := new(net.Dialer).DialContext(ctx, "tcp", infra.Loopback(v.port)); err == nil {
			ok := conn.SetDeadline(time.Now().Add(time.Second)) == nil && v.answers(ctx, conn)
			if conn.Close() == nil && ok {
				return nil
			}
		}
		select {
		case <-p.Done():
			return fmt.Errorf("%s has ended: %v\n%s", v.name, p, p.LogTail())
		case <-ctx.Done():
			return fmt.Errorf("%s does not respond: %w\n%s", v.name, ctx.Err(), p.LogTail())
		case <-time.After(poll):
		}
	}
}

func (v *database) kill(ctx context.Context) error {
	switch {
	case v.process == nil || !v.process.Running():
		return nil
	case v.command.StopSignal != 0: // Postgres then frees its shared memory
		return v.process.End(ctx, v.command.StopSignal, infra.StopTimeout)
	}
	return v.process.Kill(ctx)
}

func (v *database) close(ctx context.Context) error {
	return errors.Join(v.kill(ctx), os.RemoveAll(v.home))
}
