// Package teststack starts real infrastructure once for all tests of a package. It is for
// tests only.
package teststack

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"go.uber.org/goleak"

	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
	"mailproof/harness/infra/postgres"
	"mailproof/harness/infra/provider"
	"mailproof/harness/infra/setup"
)

const startTimeout = 4 * time.Minute

// Shared is the infrastructure of a package's tests. The first test that needs it starts it.
type Shared struct {
	// Spec says which servers; its LogDir is chosen here.
	Spec infra.Spec
	// Migrate makes the tables of a database, if set. It runs once; NewDatabase copies them.
	Migrate func(ctx context.Context, url string) error

	provider  string // "": the chosen one
	once      sync.Once
	dir       string
	stack     infra.Stack
	err       error
	databases atomic.Int64
}

// LocalPostgres is a server of its own for a test that acts on its process or its data. It is a
// plain process, whatever provider is chosen.
func LocalPostgres(tb testing.TB, migrate func(ctx context.Context, url string) error) *Shared {
	tb.Helper()
	if setup.Locate().PostgresBin == "" {
		tb.Skip("this machine has no Postgres: run \"make deps\"")
	}
	s := &Shared{Spec: infra.Spec{Postgres: true}, Migrate: migrate, provider: provider.Processes}
	tb.Cleanup(func() {
		if err := s.Stop(); err != nil {
			tb.Error(err)
		}
	})
	return s
}

// Run runs the tests, stops the infrastructure and returns the exit code, which is 1 if a
// goroutine is left. TestMain calls it first thing.
func (s *Shared) Run(m *testing.M) int {
	guardian.MaybeRun()
	code := m.Run()
	if err := errors.Join(s.Stop(), goleak.Find()); err != nil {
		fmt.Fprintln(os.Stderr, "after the tests:", err)
		return 1
	}
	return code
}

// Stack returns the running infrastructure.
func (s *Shared) Stack(tb testing.TB) infra.Stack {
	tb.Helper()
	s.once.Do(func() { s.err = s.start() })
	if s.err != nil {
		tb.Fatal(s.err)
	}
	return s.stack
}

// Dir returns a directory that is removed after the last test.
func (s *Shared) Dir(tb testing.TB) string {
	tb.Helper()
	s.Stack(tb)
	return s.dir
}

// NewDatabase makes a database with the tables of Migrate and returns its URL. It stays until
// the server's data is removed: to drop it would cost a checkpoint.
func (s *Shared) NewDatabase(tb testing.TB) string {
	tb.Helper()
	return s.copyDatabase(tb, migrated)
}

// EmptyDatabase makes a database without tables and returns its URL.
func (s *Shared) EmptyDatabase(tb testing.TB) string {
	tb.Helper()
	return s.copyDatabase(tb, "template1")
}

// migrated is the database that the tests' own are copied from.
const migrated = "migrated"

func (s *Shared) copyDatabase(tb testing.TB, from string) string {
	tb.Helper()
	pg := s.Stack(tb).Postgres()
	name := fmt.Sprintf("t%d", s.databases.Add(1))
	if err := s.exec(tb.Context(), "CREATE DATABASE "+name+" TEMPLATE "+from); err != nil {
		tb.Fatal(err)
	}
	return pg.URL(name)
}

func (s *Shared) start() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	if s.dir, err = os.MkdirTemp("", "mptest"); err != nil {
		return err
	}
	p, err := provider.Select(s.provider, s.Spec)
	if err != nil {
		return err
	}
	s.Spec.LogDir = filepath.Join(s.dir, "logs")
	if s.stack, err = p.Start(ctx, s.Spec); err != nil {
		return err
	}
	pg := s.stack.Postgres()
	if pg == nil {
		return nil
	}
	if err := postgres.Lighten(ctx, pg.URL("postgres")); err != nil {
		return err
	}
	err = s.exec(ctx, "CREATE DATABASE "+migrated)
	if err != nil || s.Migrate == nil {
		return err
	}
	return s.Migrate(ctx, pg.URL(migrated))
}

func (s *Shared) exec(ctx context.Context, statements ...string) error {
	conn, err := pgx.Connect(ctx, s.stack.Postgres().URL("postgres"))
	if err != nil {
		return err
	}
	for _, sql := range statements {
		if _, err = conn.Exec(ctx, sql); err != nil {
			break
		}
	}
	return errors.Join(err, conn.Close(ctx))
}

// Stop ends the infrastructure and removes its data. It is called where one test needs servers
// of its own; otherwise Run does it.
func (s *Shared) Stop() error {
	var err error
	if s.stack != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		err = s.stack.Stop(ctx)
	}
	if s.dir != "" {
		err = errors.Join(err, os.RemoveAll(s.dir))
	}
	return err
}
