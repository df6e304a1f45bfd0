//go:build linux

package application

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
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
