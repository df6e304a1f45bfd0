//go:build linux

package application

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"mailproof/apptest/snapshot"
	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
	"mailproof/harness/infra/postgres"
	"mailproof/harness/infra/runas"
)

// startPostgres starts a new cluster with one database, and names it in the ways in which clients read it.
func (s *serviceSet) startPostgres(ctx context.Context, env map[string]string) error {
	m := s.machine
	database := s.origin.addresses.Database
	owner, err := runas.User("postgres") // it refuses root
	if err != nil {
		return err
	}
	port, err := s.origin.freePort(Postgres)
	if err != nil {
		return err
	}
	server, err := s.newServer(ctx, Postgres)
	if err != nil {
		return err
	}
	password, config := filepath.Join(server.home, "password"), filepath.Join(server.home, "postgresql.conf")
	// A write that the kernel has outlasts the process, so no fsync is needed.
	settings := strings.Join(append(postgres.Config(), "fsync = off\n"), "\n")
	err = errors.Join(runas.CheckEntry(server.home), os.WriteFile(password, []byte(m.Snapshots.Password), 0o600), os.WriteFile(config, []byte(settings), 0o600))
	if err == nil { // the folder stays the caller's, who unpacks into it
		err = errors.Join(runas.Give(password, owner), runas.Give(config, owner), runas.Give(server.data(), owner))
	}
	if err != nil {
		return err
	}
	err = s.fill(ctx, server, guardian.Command{
		Path: filepath.Join(m.postgres, "initdb"), Args: append(postgres.InitArgs(server.data(), password), "--wal-segsize=1"),
		Env: runas.Env(server.data()), Dir: server.data(), User: owner,
	})
	if err != nil {
		return err
	}
	at := func(port int) *postgres.Server {
		return &postgres.Server{Address: infra.Loopback(port), Password: m.Snapshots.Password}
	}
	server.stop = syscall.SIGINT // fast shutdown
	server.answers = func(ctx context.Context, _ net.Conn) bool { return at(server.port).Ask(ctx) == nil }
	server.flush = func(ctx context.Context, v *saving) error {
		return deadlineInPostgres(ctx, at(server.port).URL(database), v)
	}
	err = s.serve(ctx, server, port, func(port int) guardian.Command {
		return guardian.Command{
			Path: filepath.Join(m.postgres, "postgres"),
			Args: []string{"-D", server.data(), "-c", "config_file=" + config, "-h", "127.0.0.1", "-p", strconv.Itoa(port), "-k", ""},
			Env:  runas.Env(server.data(), m.Clock.list()...), Dir: server.data(), User: owner, StopSignal: syscall.SIGQUIT,
		}
	})
	if err == nil && !s.origin.restored {
		err = at(server.port).CreateDatabase(ctx, database)
	}
	env["POSTGRES_URL"] = "postgresql" + strings.TrimPrefix(at(port).URL(database), "postgres") // SQLAlchemy knows no other scheme
	env["PGHOST"], env["PGPORT"], env["PGDATABASE"] = "127.0.0.1", strconv.Itoa(port), database
	env["PGUSER"], env["PGPASSWORD"] = postgres.User, m.Snapshots.Password
	return err
}

// deadlineInPostgres notes the next time that a column holds.
func deadlineInPostgres(ctx context.Context, url string, v *saving) error {
	const query = `
		select min(case when relkind = 'r' and atttypid in ('timestamp'::regtype, 'timestamptz'::regtype) then
			substring(query_to_xml(
				format('select extract(epoch from min(%1$I) - now())::int as s from %2$s where %1$I between now() and now() + %3$L',
					attname, c.oid::regclass, $1::interval),
				false, true, '')::text from '<s>(\d+)')::int end)
		from pg_attribute join pg_class c on c.oid = attrelid`
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	var seconds *int
	if err = conn.QueryRow(ctx, query, snapshot.Horizon).Scan(&seconds); seconds != nil {
		v.deadline(time.Now().Add(time.Duration(*seconds) * time.Second))
	}
	return err
}
