//go:build linux

package application

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/internal/snapshot"
)

// undisturbed hides the files that other programs change.
func undisturbed(t *testing.T) {
	t.Helper()
	var own System
	self, err := os.Executable()
	require.NoError(t, err)
	program, err := os.Open(self)
	require.NoError(t, err)
	for _, folder := range append(TemporaryFolders(), os.TempDir()) {
		require.NoError(t, os.MkdirAll(folder, 0o755))
		require.NoError(t, own.mount("tmpfs", folder, "tmpfs", 0, ""))
	}
	if _, err := os.Stat(self); err != nil { // it was in one of them
		require.NoError(t, os.MkdirAll(filepath.Dir(self), 0o755))
		require.NoError(t, os.WriteFile(self, nil, 0o755))
		require.NoError(t, own.cover(self, descriptorPath(int(program.Fd()))))
	}
	require.NoError(t, program.Close())
	t.Setenv("HOME", t.TempDir())
}

// saving returns a machine whose next system is saved.
func saving(t *testing.T, f File) *Machine {
	t.Helper()
	m, err := Open(t.Context(), f, t.TempDir(), func(string, string) {})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, m.Close(context.Background())) })
	m.Snapshots.Since = time.Now().Add(-time.Hour)
	m.slowPrepare.Store(true)
	return m
}

func TestRunsBeginFromACopyOfWhatPrepareMade(t *testing.T) {
	if !isolate(t) {
		return
	}
	undisturbed(t)
	const addresses = "echo $PORT $SMTP_PORT $SMTPS_PORT $FAKE_API_URL $RUN_DIR $POSTGRES_URL $REDIS_URL"
	f := loadIn(t, "services: [postgres, redis]", texts{"gone": "x", "emptied/old": "x"})
	f.Prepare = "set -e; rm -r gone emptied; mkdir emptied; echo $$ > $RUN_DIR/pid; " + addresses + ` > settings
		redis-cli set n 10; psql -c 'create role shop; create unlogged table t as select 20 as n, now()'`
	use, want := "set -e; test ! -e gone; ls emptied; "+addresses+` | cmp - settings; rm settings; cat $RUN_DIR/pid
		redis-cli incr n; psql -qAt -c 'drop role shop' -c 'update t set n = n + 1 returning n'`, `^\d+\n11\n21`
	const client = "; $(command -v mariadb || echo mysql) mailproof " // a machine with MySQL has only its client
	f.Services, f.Prepare = append(f.Services, MySQL), f.Prepare+client+"-e 'create table t as select 30 as n'"
	use, want = use+client+"-Ne 'update t set n = n + 1; select n from t'", want+`\n31`
	m := saving(t, f)
	for _, start := range []func(context.Context, File, string, string, uint64, int) (*System, error){m.Start, m.StartWatched, m.Start} {
		dir := t.TempDir()
		s, err := start(t.Context(), f, "run"+filepath.Base(dir), dir, 1, 1)
		require.NoError(t, err)
		require.Empty(t, m.Snapshots.WhyNot)
		got, err := s.Output(t.Context(), use)
		require.NoError(t, err)
		require.Regexp(t, want+"$", got)
		want = "^" + got // with the same process id of prepare
		require.NoError(t, s.Close(t.Context()))
	}
	s := &System{machine: m, file: f}
	s.file.PrepareEachRun = true
	s.chooseOrigin("run")
	require.False(t, s.restored, "turned off")
	_, err := m.guardian.Launch(t.Context(), (&System{dir: t.TempDir()}).shell("left", "exec sleep 60"))
	require.NoError(t, err)
	s.file = f
	s.chooseOrigin("run")
	require.False(t, s.restored, "a process of the last run knows the ports")
}

func TestPrepareIsNotCopiedIfThatWouldChangeARun(t *testing.T) {
	if !isolate(t) {
		return
	}
	undisturbed(t)
	outside := folderWith(t, t.TempDir(), texts{"shop.db": "x"})
	for _, c := range []struct{ services, prepare, why string }{
		{"", "echo Subject: Hello | sendmail ann@shop.test", "sends email"},
		{"", "setsid sleep 60 &", "left running"},
		{"", "rm " + outside + "/shop.db", "shop.db changed"},
		{"", "echo $SMTP_CA_FILE > settings", "path of"},
		{"", "cp $SMTP_CA_FILE $RUN_DIR", "certificate"},
		{"", "date -u -d '10 min' +%FT%T > token", "expires"},
		{Redis, "redis-cli set token x ex 600", "expires"},
		{Redis, "redis-cli config set maxmemory 100mb", "configures"},
		{Postgres, `psql -c "create table t as select now() + '10 min' as due"`, "expires"},
	} {
		t.Run(c.why, func(t *testing.T) {
			f := loadIn(t, "services: ["+c.services+"]", nil)
			f.Prepare = c.prepare
			m := saving(t, f)
			s, err := m.Start(t.Context(), f, "run", t.TempDir(), 1, 1)
			require.NoError(t, err)
			require.NoError(t, s.Close(t.Context()))
			require.Contains(t, m.Snapshots.WhyNot, c.why)
			require.Nil(t, m.Snapshots.Prepared)
		})
	}
}

func TestAServerOutsideTheNetworkIsSeen(t *testing.T) {
	if !Isolated() {
		t.Setenv("SERVER", filepath.Join(t.TempDir(), "s"))
		server, err := net.Listen("unix", os.Getenv("SERVER"))
		require.NoError(t, err)
		defer func() { _ = server.Close() }()
	}
	if !isolate(t) {
		return
	}
	require.Empty(t, snapshot.WatchSockets()())
	c, err := net.Dial("unix", os.Getenv("SERVER"))
	require.NoError(t, err)
	require.Equal(t, os.Getenv("SERVER"), snapshot.WatchSockets()())
	require.NoError(t, c.Close())
}
