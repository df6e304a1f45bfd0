package processes

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"mailproof/harness/infra"
	"mailproof/harness/infra/guardian"
	"mailproof/harness/infra/infratest"
	"mailproof/harness/infra/ports"
	"mailproof/harness/infra/setup"
)

func TestMain(m *testing.M) {
	guardian.MaybeRun()
	goleak.VerifyTestMain(m)
}

// tempFolder makes a folder for temporary files that this test alone uses and
// that servers of other users may enter. Its path is short, which t.TempDir's
// is not: a Unix socket's path ends at 107 bytes.
func tempFolder(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "mpt-")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	require.NoError(t, os.Chmod(dir, 0o755))
	return dir
}

// belongings lists the processes that have the temporary folder in their
// environment: every server has its home there.
func belongings(t *testing.T, tmp string) []string {
	t.Helper()
	entries, err := os.ReadDir("/proc")
	require.NoError(t, err)
	var found []string
	for _, e := range entries {
		environ, err := os.ReadFile("/proc/" + e.Name() + "/environ")
		if err != nil || !strings.Contains(string(environ), tmp) {
			continue // no process, another user's, or gone meanwhile
		}
		name, _ := os.ReadFile("/proc/" + e.Name() + "/comm")
		found = append(found, e.Name()+" "+strings.TrimSpace(string(name)))
	}
	return found
}

func TestLongConformance(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-long runs it")
	}
	tmp := tempFolder(t)
	t.Setenv("TMPDIR", tmp)
	paths := setup.Locate()
	require.NotEmpty(t, paths.KafkaLib, "Kafka's jars are missing: run \"mailproof setup\"")
	require.NotEmpty(t, paths.Java, "Java is missing: run \"mailproof setup\"")
	infratest.Run(t, New(paths), true)
	if t.Failed() {
		return // then the stack stops only at the end of the test
	}
	left, err := filepath.Glob(tmp + "/mp-*")
	require.NoError(t, err)
	require.Empty(t, left, "data is left")
}

func TestStartNamesWhatIsMissing(t *testing.T) {
	t.Parallel()
	_, err := New(setup.Paths{}).Start(t.Context(), infra.Spec{LogDir: t.TempDir()})
	require.ErrorContains(t, err, "Postgres")
	require.ErrorContains(t, err, "RabbitMQ")
	require.ErrorContains(t, err, "Kafka")
	require.ErrorContains(t, err, "mailproof setup")
	_, err = New(setup.Paths{PostgresBin: "found"}).Start(t.Context(), infra.Spec{Postgres: true})
	require.ErrorContains(t, err, "LogDir")
}

// The guardian has a working directory of its own.
func TestLogDirMayBeRelative(t *testing.T) {
	t.Chdir(t.TempDir())
	stack, err := New(setup.Locate()).Start(t.Context(), infra.Spec{LogDir: "logs", Postgres: true})
	require.NoError(t, err)
	require.NoError(t, stack.Stop(context.WithoutCancel(t.Context())))
	require.FileExists(t, filepath.Join("logs", "postgres.log"))
}

func TestFailedStartLeavesNothing(t *testing.T) {
	tmp := tempFolder(t)
	t.Setenv("TMPDIR", tmp)
	bin := filepath.Join(tmp, "bin")
	require.NoError(t, os.Mkdir(bin, 0o755))
	for name, script := range map[string]string{
		"initdb":   `while [ $# -gt 0 ]; do [ "$1" = -D ] && mkdir -p "$2"; shift; done`,
		"postgres": `echo "the disk is on fire"; exit 3`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755))
	}
	_, err := New(setup.Paths{PostgresBin: bin}).Start(t.Context(), infra.Spec{LogDir: t.TempDir(), Postgres: true})
	require.ErrorContains(t, err, "exit status 3")
	require.ErrorContains(t, err, "the disk is on fire")
	require.Empty(t, belongings(t, tmp+"/mp-"))
	left, err := filepath.Glob(tmp + "/mp-*")
	require.NoError(t, err)
	require.Empty(t, left)
}

// The user of the database may put a link into the folders that it owns. Whoever started the
// harness as root must not write through it, or give its target away.
func TestStartFollowsNoLinkOfTheDatabaseUser(t *testing.T) {
	tmp := tempFolder(t)
	t.Setenv("TMPDIR", tmp)
	private := filepath.Join(t.TempDir(), "private")
	require.NoError(t, os.WriteFile(private, []byte("mine"), 0o600))
	before, err := os.Stat(private)
	require.NoError(t, err)
	bin := filepath.Join(tmp, "bin")
	require.NoError(t, os.Mkdir(bin, 0o755))
	for name, script := range map[string]string{
		"initdb": `while [ "$1" != -D ]; do shift; done
mkdir -p "$2"
for name in postgresql.conf ../postgresql.conf ../password; do ln -sf ` + private + ` "$2/$name"; done`,
		"postgres": `exit 3`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755))
	}
	_, err = New(setup.Paths{PostgresBin: bin}).Start(t.Context(), infra.Spec{LogDir: t.TempDir(), Postgres: true})
	require.ErrorContains(t, err, "exit status 3")
	text, err := os.ReadFile(private)
	require.NoError(t, err)
	require.Equal(t, "mine", string(text))
	after, err := os.Stat(private)
	require.NoError(t, err)
	require.Equal(t, before.Sys().(*syscall.Stat_t).Uid, after.Sys().(*syscall.Stat_t).Uid, "it was given away")
}

func TestStartRefusesFolderThatServersCannotEnter(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Log("only root hands data to other users")
		return
	}
	tmp := tempFolder(t)
	require.NoError(t, os.Chmod(tmp, 0o700))
	t.Setenv("TMPDIR", tmp)
	_, err := New(setup.Locate()).Start(t.Context(), infra.Spec{LogDir: t.TempDir(), Postgres: true})
	require.ErrorContains(t, err, tmp)
	require.ErrorContains(t, err, "TMPDIR")
}

func TestFreshPorts(t *testing.T) {
	t.Parallel()
	e := &environment{progress: func(string, string) {}}
	t.Run("a port was taken", func(t *testing.T) {
		t.Parallel()
		tries := 0
		got, err := withFreshPorts(t.Context(), e, "part", func(_ context.Context, _ *environment, p *ports.Chooser) (int, error) {
			tries++
			port, err := p.Next()
			require.NoError(t, err)
			if tries > 1 {
				return port, nil
			}
			// Where another process of the machine was faster, the port is taken too.
			if l, err := net.Listen("tcp4", infra.Loopback(port)); err == nil {
				t.Cleanup(func() { l.Close() })
			}
			return 0, errors.New("address already in use")
		})
		require.NoError(t, err)
		require.NotZero(t, got)
		require.Equal(t, 2, tries)
	})
	t.Run("another error", func(t *testing.T) {
		t.Parallel()
		tries := 0
		_, err := withFreshPorts(t.Context(), e, "part", func(_ context.Context, _ *environment, p *ports.Chooser) (int, error) {
			tries++
			_, err := p.Next()
			require.NoError(t, err)
			return 0, errors.New("broken")
		})
		require.ErrorContains(t, err, "start part: broken")
		require.Equal(t, 1, tries)
	})
}
