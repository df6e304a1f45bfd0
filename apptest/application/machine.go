//go:build linux

package application

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"mailproof/apptest/snapshot"
	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
	"mailproof/harness/infra/processes"
	"mailproof/harness/infra/setup"
)

// Machine starts the processes and the services of all systems of a file.
type Machine struct {
	// Clock is that of Postgres, and of the processes that get its variables; nil if it cannot be moved.
	Clock *Clock
	// Snapshots are the copies from which systems begin. They may be those of another machine that is still open.
	Snapshots snapshot.Store

	guardian            *guardian.Guardian
	stack               infra.Stack   // nil if neither RabbitMQ nor Kafka is needed
	postgres            string        // folder of its programs, "" if it is not needed
	redis               string        // path of redis-server, "" if it is not needed
	mysql, mysqlInstall string        // the same for mariadbd and mariadb-install-db
	worthCopying        time.Duration // a test sets another
	progress            func(subject, state string)
	memory              string          // tmpfs; a test stages an older kernel with ramfs
	senders             map[string]bool // services of the compose file that have sent an email
	roles               map[string]role // of those that listen

	// For the cache of snapshots: see [Machine.reuseSnapshot].
	inputs         map[string]string // nil until it was asked
	ownFiles       []string          // which are no inputs
	unkept         error             // why no snapshot can be kept
	releaseScratch func()            // nil if it was not claimed
}

// Open starts the brokers that the file names; each system has database servers of its own. dir receives their logs.
// progress learns what a start waits for: a service, prepare or a process.
func Open(ctx context.Context, f File, dir string, progress func(service, state string)) (m *Machine, err error) {
	m = &Machine{memory: "tmpfs", senders: map[string]bool{}, roles: map[string]role{}, worthCopying: worthCopying, progress: progress}
	if progress == nil {
		m.progress = func(_, _ string) {}
	}
	if slices.Contains(f.Services, Postgres) {
		if m.postgres = setup.Locate().PostgresBin; m.postgres == "" {
			return nil, fmt.Errorf("no Postgres server (%d or newer) found: run \"mailproof setup\"", setup.MinPostgres)
		}
	}
	if slices.Contains(f.Services, Redis) {
		if m.redis, err = setup.RedisServer(); err != nil {
			return nil, err
		}
	}
	if slices.Contains(f.Services, MySQL) {
		if m.mysql, m.mysqlInstall, err = setup.MariaDBServer(); err != nil {
			return nil, err
		}
	}
	if f.Compose == "" && !f.RealTime {
		if m.Clock, err = newClock(); err != nil {
			return nil, err
		}
	}
	defer func(clock *Clock) {
		if err != nil {
			err = errors.Join(err, clock.close())
		}
	}(m.Clock)
	spec := infra.Spec{
		LogDir: dir, Progress: progress, RabbitNodes: 1,
		RabbitMQ: slices.Contains(f.Services, RabbitMQ), Kafka: slices.Contains(f.Services, Kafka),
	}
	if err := m.startGuardian(ctx, spec); err != nil {
		return nil, err
	}
	m.Snapshots.Password = rand.Text()
	if m.Snapshots.Dir, err = m.guardian.TempDir(ctx, "mailproof-copy-"); err != nil {
		return nil, errors.Join(err, m.Close(context.WithoutCancel(ctx)))
	}
	return m, nil
}

// startGuardian also starts the brokers.
func (m *Machine) startGuardian(ctx context.Context, spec infra.Spec) (err error) {
	if spec.RabbitMQ || spec.Kafka {
		if m.stack, err = processes.New(setup.Locate()).Start(ctx, spec); err == nil {
			m.guardian = m.stack.Guardian()
		}
		return err
	}
	if err := spec.MakeLogDir(); err != nil {
		return err
	}
	m.guardian, err = guardian.Start(ctx, filepath.Join(spec.LogDir, "guardian.log"))
	return err
}

// Close ends every process and removes the data.
func (m *Machine) Close(ctx context.Context) error {
	if m.releaseScratch != nil {
		defer m.releaseScratch()
	}
	if m.stack != nil {
		return errors.Join(m.stack.Stop(ctx), m.Clock.close())
	}
	return errors.Join(m.guardian.Stop(ctx), m.Clock.close())
}
