//go:build linux

package application

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/snapshot"
)

// savingMachine returns a machine whose next system is saved.
func savingMachine(t *testing.T, f File) *Machine {
	t.Helper()
	m, err := Open(t.Context(), f, t.TempDir(), func(string, string) {})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, m.Close(context.Background())) })
	m.Snapshots.Since = time.Now()
	m.worthCopying = 0
	return m
}

func TestRunsBeginFromACopyOfWhatPrepareMade(t *testing.T) {
	if !isolate(t) {
		return
	}
	const addresses = "echo $PORT $SMTP_PORT $SMTPS_PORT $FAKE_API_URL $RUN_DIR $POSTGRES_URL $REDIS_URL"
	f := loadIn(t, "services: [postgres, redis]", texts{"gone": "x", "emptied/old": "x"})
	f.Prepare = "set -e; rm -r gone emptied; mkdir emptied; echo $$ > $RUN_DIR/pid; " + addresses + ` > settings
		redis-cli set n 10; psql -c 'create role shop; create unlogged table t as select 20 as n, now()'`
	use, want := "set -e; test ! -e gone; ls emptied; "+addresses+` | cmp - settings; rm settings; cat $RUN_DIR/pid
		redis-cli incr n; psql -qAt -c 'drop role shop' -c 'update t set n = n + 1 returning n'`, `^\d+\n11\n21`
	const client = "; $(command -v mariadb || echo mysql) mailproof " // a machine with MySQL has only its client
	f.Services, f.Prepare = append(f.Services, MySQL), f.Prepare+client+"-e 'create table t as select 30 as n'"
	use, want = use+client+"-Ne 'update t set n = n + 1; select n from t'", want+`\n31`
	m := savingMachine(t, f)
	for _, start := range []func(context.Context, File, string, string, uint64, int) (*System, error){m.Start, m.StartWatched, m.Start} {
		dir := t.TempDir()
		s, err := start(t.Context(), f, "run"+filepath.Base(dir), dir, 1, 1)
		require.NoError(t, err)
		require.Empty(t, m.Snapshots.WhyNot)
		got, err := s.Shell.Output(t.Context(), use)
		require.NoError(t, err)
		require.Regexp(t, want+"$", got)
		want = "^" + got // with the same process id of prepare
		require.NoError(t, s.Close(t.Context()))
	}
	o := &origin{machine: m, file: f}
	o.file.PrepareEachRun = true
	o.choose("run", nil)
	require.False(t, o.restored, "turned off")
}

// runOnce starts a system, and returns what a command prints there.
func runOnce(t *testing.T, m *Machine, f File, command string) string {
	t.Helper()
	s, err := m.Start(t.Context(), f, "run", filepath.Join(t.TempDir(), "no-fault"), 1, 1)
	require.NoError(t, err)
	out, err := s.Shell.Output(t.Context(), command)
	require.NoError(t, errors.Join(err, s.Close(t.Context())))
	return out
}

func TestOnlyWhatPrepareDidTurnsItsSnapshotOff(t *testing.T) {
	if !isolate(t) {
		return
	}
	for name, c := range map[string]struct{ services, prepare, run, why string }{
		"an email":           {"", "echo Subject: Hello | sendmail ann@shop.test", "", "sends email"},
		"a daemon":           {"", "setsid sleep 60 &", "", "left running"},
		"a path":             {"", "echo $SMTP_CA_FILE > settings", "", "path of"},
		"a certificate":      {"", "cp $SMTP_CA_FILE $RUN_DIR", "", "certificate"},
		"a time in a file":   {"", "date -u -d '10 min' +%FT%T > token", "", "expires"},
		"a time in a column": {Postgres, `psql -c "create table t as select now() + '10 min' as due"`, "", "expires"},
		"a setting":          {Redis, "redis-cli config set maxmemory 100mb", "", "CONFIG SET"},
		"a user":             {Redis, "redis-cli acl setuser shop on", "", "ACL SETUSER"},
		"a foreign server":   {"", "curl -s --unix-socket $OUT/socket http://shop || true", "", "connects to"},
		"a reset file":       {"", "echo > $OUT/shop.db", "echo 1 >> $OUT/shop.db", "shop.db"},
		"a missing file":     {"", "test ! -e $OUT/new.db || rm $OUT/new.db", "echo > $OUT/new.db", "new.db"},
		"a reset folder":     {"", "cd $OUT; rm -rf spool; mkdir spool", "echo > $OUT/spool/1", "spool"},
		"an emptied folder":  {"", "find $OUT/empty -type f -delete", "echo > $OUT/empty/1", "empty"},
		"a file by a link":   {"", "ln -s $OUT link; echo > link/shop.db", "echo 1 >> link/shop.db", "shop.db"},

		"another program":     {"", "ls /tmp; mkdir -p $OUT/empty", "echo > $OUT/notes; echo > $OUT/empty/1", ""},
		"a file that stays":   {"", "echo > $OUT/settings; rm $(mktemp)", "cat $OUT/settings", ""},
		"a log and a cache":   {"", "echo >> $OUT/count; mkdir $OUT/cache", "echo >> $OUT/count; echo > $OUT/cache/1", ""},
		"a daemon of the run": {"", "true", "setsid sleep 60 >/dev/null 2>&1 &", ""},
		"a script":            {Redis, "redis-cli script load 'return 1'", "", ""},
		"reading settings":    {Redis, "redis-cli acl whoami; redis-cli module list; redis-cli config set maxmemory 0", "", ""},
		"a key that expires":  {Redis, "redis-cli -n 2 set token x ex 600", "redis-cli -n 2 ttl token | grep -q '^[56]..$'", ""},
	} {
		t.Run(name, func(t *testing.T) {
			outside := folderWith(t, t.TempDir(), texts{"shop.db": "x", "empty/sub/.keep": ""})
			server, err := net.Listen("unix", filepath.Join(outside, "socket"))
			require.NoError(t, err)
			require.NoError(t, errors.Join(os.RemoveAll(filepath.Join(outside, "empty/sub")), closeButKeep(server)))
			t.Setenv("OUT", outside)
			f := loadIn(t, "share: $OUT\nservices: ["+c.services+"]", nil)
			f.Prepare = "echo $$ > pid; " + c.prepare
			m := savingMachine(t, f)
			first, second := runOnce(t, m, f, "cat pid; "+c.run), runOnce(t, m, f, "cat pid; "+c.run)
			require.Equal(t, c.why == "", first == second, "prepare ran once: %s", m.Snapshots.WhyNot)
			require.Contains(t, m.Snapshots.WhyNot, c.why)
			require.Empty(t, childrenOf(t, m.guardian.PID()), "nothing outlasts its run")
		})
	}
}

// closeButKeep leaves the file of a socket.
func closeButKeep(l net.Listener) error {
	l.(*net.UnixListener).SetUnlinkOnClose(false)
	return l.Close()
}

func TestNeverInsistsOnTheSnapshot(t *testing.T) {
	if !isolate(t) {
		return
	}
	t.Setenv("OUT", t.TempDir())
	f := loadIn(t, "share: $OUT\nprepare-each-run: never\nprepare: echo $$ > pid; date -u -d '10 min' +%FT%T > token; echo > $OUT/db", nil)
	m := savingMachine(t, f)
	m.worthCopying = time.Hour
	require.Equal(t, runOnce(t, m, f, "cat pid; echo 1 >> $OUT/db"), runOnce(t, m, f, "cat pid"))
}

func TestASnapshotIsKeptUntilWhatItDependsOnChanges(t *testing.T) {
	if !isolate(t) {
		return
	}
	library := folderWith(t, t.TempDir(), texts{"migrations/1.sql": "one"})
	t.Setenv("LIBRARY", library)
	f := loadIn(t, "env: {URL: http://shop:$PORT}", texts{"src/deep/app.py": "x"})
	f.Prepare = "cat $LIBRARY/migrations/* > schema; echo $$ > pid; echo $URL $RUN_DIR > settings"
	cache := snapshot.Cache{Dir: filepath.Join(t.TempDir(), "cache"), File: filepath.Join(f.Dir, "mailproof.yaml")}
	write := func(dir, name string) func() { return func() { folderWith(t, dir, texts{name: "new"}) } }
	last := ""
	for _, c := range []struct {
		name   string
		change func()
		says   string
	}{
		{"the first test", func() {}, "starts from a copy"},
		{"what does not count", func() {
			folderWith(t, f.Dir, texts{"mailproof.yaml": "order: y", "runs/test/notes": "", "src/.app.py.swp": "", "test.log": "", ".git/index": ""})
			f.Orders, f.Order = 3, "y"
			t.Setenv("OLDPWD", "/elsewhere")
		}, "is reused (--discard-snapshot"},
		{"a file", write(f.Dir, "src/deep/app.py"), "./src has changed"},
		{"a removed file", func() { require.NoError(t, os.Remove(filepath.Join(f.Dir, "send.py"))) }, "./send.py is gone"},
		{"a library", write(library, "migrations/1.sql"), "1.sql has changed"},
		{"a new file of a library", write(library, "migrations/2.sql"), "migrations has changed"},
		{"the command", func() { f.Prepare += "; true" }, "the command has changed"},
		{"env", func() { f.Env["URL"] += "/" }, "$URL has changed"},
		{"the shell's variable", func() { t.Setenv("SETTINGS", "production") }, "$SETTINGS has changed"},
		{"damage", func() {
			files, err := filepath.Glob(filepath.Join(cache.Dir, "*"))
			require.NoError(t, err)
			require.Len(t, files, 1)
			file, err := os.OpenFile(files[0], os.O_WRONLY, 0)
			require.NoError(t, err)
			_, err = file.WriteAt([]byte("damage"), 4096)
			require.NoError(t, errors.Join(err, file.Close()))
		}, "cannot be read"},
		{"the flag", func() { cache.Discard = true }, "starts from a copy"},
		{"a service", func() { f.Services, cache.Discard = []string{Postgres}, false }, "has changed"},
		{"nothing", func() {}, "is reused"},
	} {
		c.change()
		m, said := savingMachine(t, f), ""
		m.Snapshots.Cache, m.Snapshots.Say = cache, func(text string) { said += text + "\n" }
		pid := runOnce(t, m, f, `echo $URL $RUN_DIR | cmp - settings && { test -z "$POSTGRES_URL" || psql -qc ''; } && cat pid`)
		require.Contains(t, said, c.says, c.name)
		require.Equal(t, strings.Contains(c.says, "reused"), pid == last, c.name)
		last = pid
	}
}
