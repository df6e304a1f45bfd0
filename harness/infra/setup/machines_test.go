package setup

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func writeProgram(t *testing.T, path, script string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\n"+script+"\n"), 0o755))
}

// onlyPrograms stages a machine that has no other programs.
func onlyPrograms(t *testing.T, names ...string) (dir string) {
	dir = t.TempDir()
	for _, name := range names {
		writeProgram(t, filepath.Join(dir, name), "")
	}
	t.Setenv("PATH", dir)
	before := systemDirs
	systemDirs = nil
	t.Cleanup(func() { systemDirs = before })
	return dir
}

func TestAdviceNamesTheMachinesPackageManager(t *testing.T) {
	for program, want := range map[string]string{
		"apt-get": "apt-get install --no-remove --no-install-recommends redis-server", "dnf": "dnf install valkey",
		"pacman": "pacman -S --needed valkey", "nix-env": "# install Redis server",
	} {
		t.Run(program, func(t *testing.T) {
			onlyPrograms(t, program)
			_, err := RedisServer()
			require.ErrorContains(t, err, want)
			if program != "apt-get" {
				err := (&machine{}).ensure(t.Context(), Options{Out: io.Discard}, func(context.Context) []Item { return []Item{redisItem()} })
				require.ErrorContains(t, err, want)
				require.NotContains(t, err.Error(), "apt-get")
			}
		})
	}
}

func TestValkeyServesAsRedis(t *testing.T) {
	dir := onlyPrograms(t, "valkey-server")
	path, err := RedisServer()
	require.NoError(t, err)
	require.Equal(t, filepath.Join(dir, "valkey-server"), path)
}

func TestFaketimeIsFoundWhereDistributionsPutIt(t *testing.T) {
	for _, dir := range []string{"/usr/lib/x86_64-linux-gnu/faketime", "/usr/lib64", "/usr/lib64/libfaketime", "/usr/lib/faketime"} {
		root := t.TempDir()
		writeProgram(t, root+dir+"/libfaketimeMT.so.1", "")
		path, _ := faketimeBelow(root)
		require.Equal(t, root+dir+"/libfaketimeMT.so.1", path)
	}
}

func TestMariaDBIsUnpackedBesideMySQLWithoutRights(t *testing.T) {
	for name, output := range map[string]map[string]string{
		"without package lists": {"dpkg-query": "mysql-server-core-8.0 installed\n"},
		"another conflict":      {"apt-get --simulate": "Remv some-fork [1]\n"},
	} {
		t.Run(name, func(t *testing.T) {
			onlyPrograms(t)
			t.Setenv("XDG_CACHE_HOME", filepath.Join(t.TempDir(), "my cache"))
			m := &machine{debian: true}
			m.exec = func(_ context.Context, out io.Writer, argv ...string) error {
				line := strings.Join(argv, " ")
				require.NotContains(t, line, "sudo")
				for prefix, text := range output {
					if strings.HasPrefix(line, prefix) {
						_, _ = io.WriteString(out, text)
					}
				}
				switch {
				case argv[0] == "env" && slices.Contains(argv, "--simulate"):
					_, _ = io.WriteString(out, "Inst liburing2 (2.3)\nInst mariadb-server-core (1:10.11)\n")
				case slices.Contains(argv, "download"):
					require.Contains(t, argv, "liburing2", "a library that the machine lacks")
					writeProgram(t, filepath.Join(argv[2], "mariadb.deb"), "")
				case argv[0] == "dpkg-deb":
					for _, program := range unpackedPrograms {
						writeProgram(t, filepath.Join(argv[3], program), `echo "$@"`)
					}
				}
				return nil
			}
			require.NoError(t, m.ensure(t.Context(), Options{Yes: true, Out: io.Discard}, func(context.Context) []Item { return []Item{mariaDBItem()} }))
			server, install, err := MariaDBServer()
			require.NoError(t, err)
			for _, program := range []string{server, install} {
				out, err := exec.Command(program, "--no-defaults").Output()
				require.NoError(t, err)
				require.Regexp(t, `^--no-defaults --basedir=.*/my cache/mailproof/mariadb/usr\n$`, string(out))
			}
		})
	}
}
