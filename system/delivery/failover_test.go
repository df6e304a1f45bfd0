package delivery

import (
	"context"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"mailproof/harness/infra"
	"mailproof/harness/infra/setup"
	"mailproof/harness/infra/teststack"
	"mailproof/internal/testwait"
)

// After a failover, and after the crash of a session, a worker that holds a 250 gets the
// time of a lease to record it, however long the server has been up.
func TestTakeoverWaitsAfterFailover(t *testing.T) {
	t.Parallel()
	const lease = 10 * time.Second
	cfg := testConfig(AtLeastOnce)
	cfg.Lease = lease
	primary := teststack.LocalPostgres(t, makeTables)
	pool := connect(t, primary.NewDatabase(t))
	b := bench{t, pool, New(pool, testConfig(AtLeastOnce))}
	id := b.ticket("42")
	token := b.claim(id).Token
	b.leaseRunsOut(id)

	standby := startStandby(t, primary.Stack(t).Postgres(), pool)
	s := bench{t, standby, New(standby, cfg)}
	s.awaitTrue(`SELECT pg_postmaster_start_time() + $1::interval < now()`, lease)
	require.NoError(t, standby.QueryRow(t.Context(), `SELECT pg_promote()`).Scan(new(bool)))
	c := s.refusedClaim(id)
	require.Equal(t, Sending, c.Status)
	require.Positive(t, c.Wait)
	require.LessOrEqual(t, c.Wait, lease)
	s.exec(`UPDATE server_timeline SET since = now() - interval '1 hour'`)
	second := *must(s.Attempts().Claim(t.Context(), id, uuid.New()))(t).Row
	require.Equal(t, token+1, second.Token)
	s.leaseRunsOut(id)

	var pid int
	require.NoError(t, standby.QueryRow(t.Context(), `SELECT pg_backend_pid()`).Scan(&pid))
	require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
	s.awaitTrue(`SELECT pg_stat_get_bgwriter_stat_reset_time() > $1`, second.ChangedAt)
	s.awaitTrue(`SELECT pg_postmaster_start_time() < $1`, second.ChangedAt)
	require.Positive(t, s.refusedClaim(id).Wait)
	require.Equal(t, Sent, must(s.Attempts().Accepted(t.Context(), id, second.Token, "p"))(t).Row.Status)
}

// awaitTrue waits until a query returns true. A server that starts answers nothing.
func (b bench) awaitTrue(sql string, args ...any) {
	b.t.Helper()
	testwait.Until(b.t, func() bool {
		var ok bool
		return b.pool.QueryRow(b.t.Context(), sql, args...).Scan(&ok) == nil && ok
	}, "%s", sql)
}

// startStandby copies the primary and follows it. It returns a pool of the copy of the
// original's database.
func startStandby(t *testing.T, primary infra.Postgres, original *pgxpool.Pool) *pgxpool.Pool {
	t.Helper()
	dir, err := os.MkdirTemp("", "standby")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	data, bin := filepath.Join(dir, "data"), setup.Locate().PostgresBin
	attributes := &syscall.SysProcAttr{Pdeathsig: syscall.SIGQUIT}
	if os.Geteuid() == 0 { // Postgres refuses to run as root
		owner, err := user.Lookup("postgres")
		require.NoError(t, err)
		uid, err := strconv.Atoi(owner.Uid)
		require.NoError(t, err)
		gid, err := strconv.Atoi(owner.Gid)
		require.NoError(t, err)
		require.NoError(t, os.Chown(dir, uid, gid))
		attributes.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	}
	run := func(ctx context.Context, name string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, filepath.Join(bin, name), args...)
		cmd.Dir, cmd.SysProcAttr, cmd.Stderr = dir, attributes, os.Stderr
		return cmd
	}
	require.NoError(t, run(t.Context(), "pg_basebackup", "--dbname", primary.URL("postgres"), "--pgdata", data,
		"--write-recovery-conf", "--checkpoint", "fast", "--no-sync").Run())

	// A standby must allow as many sessions as its primary.
	asPrimary := func(name string) string {
		var value string
		require.NoError(t, original.QueryRow(t.Context(), `SELECT current_setting($1)`, name).Scan(&value))
		return name + "=" + value
	}
	postgres := run(context.WithoutCancel(t.Context()), "postgres", "-D", data, "-c", "listen_addresses=", "-c", "unix_socket_directories="+dir, "-c", "port=5432",
		"-c", asPrimary("max_connections"), "-c", asPrimary("max_wal_senders"), "-c", "log_min_messages=panic")
	require.NoError(t, postgres.Start())
	t.Cleanup(func() {
		require.NoError(t, postgres.Process.Signal(syscall.SIGQUIT))
		_ = postgres.Wait() // it tells that it was stopped at once
	})
	cfg, err := pgxpool.ParseConfig(primary.URL(original.Config().ConnConfig.Database))
	require.NoError(t, err)
	cfg.ConnConfig.Host, cfg.ConnConfig.Port = dir, 5432
	pool, err := pgxpool.NewWithConfig(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	return pool
}
