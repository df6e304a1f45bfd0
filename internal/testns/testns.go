//go:build linux

// Package testns skips the tests that need namespaces where the kernel denies them, as Ubuntu 24.04 does for
// every user but root. With REQUIRE_NAMESPACES=1, as in CI, they fail instead.
package testns

import (
	"bytes"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

const denial = "this test needs namespaces, which the kernel denies"

const denied = denial + " (%v). " +
	`On Ubuntu, run "sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0"; elsewhere, "bin/mailproof doctor" names the remedy`

// Require ends the test unless this process may make network and mount namespaces.
func Require(t testing.TB) {
	t.Helper()
	probe := exec.Command("/bin/true")
	// AppArmor allows the namespaces, and denies their use. For Unshareflags, Go also changes a mount.
	probe.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Unshareflags: syscall.CLONE_NEWNS}
	if os.Getuid() != 0 {
		probe.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		probe.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		probe.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	run(t, probe)
}

// RequireFor ends the test unless the user with this id may make a user namespace, and those namespaces in it.
// Only root can ask for another user.
func RequireFor(t testing.TB, id uint32) {
	t.Helper()
	probe := exec.Command("/usr/bin/unshare", "--map-root-user", "--net", "--mount", "/bin/true")
	if int(id) != os.Getuid() {
		probe.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: id, Gid: id}}
	}
	run(t, probe)
}

// RunTests runs a test binary with an environment of its own, usually as another user. If [Require] skips a test there,
// this one is skipped too. No probe can tell that beforehand: AppArmor may allow unshare(1) what it denies the binary.
func RunTests(t testing.TB, tests *exec.Cmd) {
	t.Helper()
	tests.Args = append(tests.Args, "-test.v")
	tests.Env = append(tests.Env, "REQUIRE_NAMESPACES="+os.Getenv("REQUIRE_NAMESPACES"))
	out, err := tests.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if bytes.Contains(out, []byte(denial)) {
		t.Skipf(denied, "to the user who runs it")
	}
}

func run(t testing.TB, probe *exec.Cmd) {
	t.Helper()
	probe.Dir = "/"
	switch err := probe.Run(); {
	case err == nil:
	case os.Getenv("REQUIRE_NAMESPACES") == "1":
		t.Fatalf(denied, err)
	default:
		t.Skipf(denied, err)
	}
}
