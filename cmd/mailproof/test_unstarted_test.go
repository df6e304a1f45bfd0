//go:build linux

package main

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testns"
)

// onlyError returns the text of the one error in the junit.xml of the latest run below out.
func onlyError(t *testing.T, out string) string {
	t.Helper()
	body, err := os.ReadFile(filepath.Join(out, "latest", "junit.xml"))
	require.NoError(t, err)
	var report struct {
		Errors []string `xml:"testsuite>testcase>error"`
	}
	require.NoError(t, xml.Unmarshal(body, &report))
	require.Len(t, report.Errors, 1)
	return report.Errors[0]
}

func TestLatestIsTheTestThatCouldNotStart(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	require.NoError(t, err)
	dir, env := t.TempDir(), []string{asMailproof + "=1", "PATH=" + os.Getenv("PATH")}
	// One after another, with one seed: each must replace the one before.
	for _, c := range []struct {
		file, baseline, flag string
		code                 int
		want                 string
	}{
		{file: "ordre: x", flag: "--jobs=1", code: 64, want: "no field ordre"},
		{file: "order: x", flag: "nothing.yaml", code: 64, want: "nothing.yaml"},
		{file: "order: x", flag: "--only=nothing", code: 64, want: `fault "nothing"`},
		{file: "order: x", flag: "--quick-time=1m", code: 64, want: "needs --quick"},
		{file: "order: x", flag: "--sead=1", code: 64, want: "unknown flag"},
		{file: "order: x", baseline: "[", flag: "--jobs=1", code: 64, want: "mailproof-baseline.yaml"},
		{file: "order: x\nprepare: no-such-program", flag: "--network=host", code: 3, want: "no-such-program"},
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "mailproof.yaml"), []byte(c.file), 0o600))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "mailproof-baseline.yaml"), []byte(c.baseline), 0o600))
		said, code := runIn(t, dir, env, self, "test", "--seed=1", c.flag, "--out", "reports")
		require.Equal(t, c.code, code, said)
		text, _, _ := strings.Cut(onlyError(t, filepath.Join(dir, "reports")), "run it again")
		require.Contains(t, text, c.want)
		for _, name := range []string{"summary.md", "summary.json"} {
			body, err := os.ReadFile(filepath.Join(dir, "reports", "latest", name))
			require.NoError(t, err)
			require.Contains(t, string(body), strings.Fields(c.want)[0])
			require.NotContains(t, strings.ToLower(string(body)), "harness-error")
		}
		said, code = runIn(t, dir, env, self, "check", "reports/latest")
		require.Greater(t, code, 2, said)
		require.Contains(t, said, c.want)
	}
}

// The limit is that of a user namespace which ends with the command.
func TestForbiddenNamespacesGetTheSafeRemedyFirst(t *testing.T) {
	t.Parallel()
	testns.Require(t)
	testns.RequireFor(t, uint32(os.Getuid()))
	self, err := os.Executable()
	require.NoError(t, err)
	dir, env := t.TempDir(), []string{asMailproof + "=1", "PATH=" + os.Getenv("PATH")}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "mailproof.yaml"), []byte("order: x"), 0o600))
	forbidden := func(command string) (string, int) {
		return runIn(t, dir, env, "/usr/bin/unshare", "--map-root-user", "/bin/sh", "-c", `echo 0 > /proc/sys/user/max_net_namespaces && exec "$0" "$1"`, self, command)
	}
	const advice = `(?s)sysctl -w user.max_net_namespaces=.*--network host.*real emails`
	said, code := forbidden("test")
	require.Equal(t, 4, code, said)
	require.Regexp(t, advice, said)
	require.Regexp(t, advice, onlyError(t, filepath.Join(dir, "runs", "test")))
	said, _ = forbidden("doctor")
	require.Regexp(t, advice, said)
	said, _ = runIn(t, dir, env, self, "doctor")
	require.Regexp(t, `ok +namespaces`, said)
}
