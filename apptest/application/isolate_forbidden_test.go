//go:build linux

package application

import (
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestForbiddenNamespacesNameTheRemedyOfThisMachine(t *testing.T) {
	const appArmor, docker = "sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0", "--cap-add SYS_ADMIN"
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text + "\n")} }
	const restricts = "proc/sys/kernel/apparmor_restrict_unprivileged_userns"
	const mounts, uncover = "proc/self/mountinfo", "systempaths=unconfined"
	covered := file("26 32 0:24 / /proc rw - proc proc rw\n41 26 0:5 /null /proc/kcore rw - tmpfs tmpfs rw")
	for name, c := range map[string]struct {
		machine   fstest.MapFS
		root      bool
		want, not string
	}{
		"Ubuntu 24.04":             {fstest.MapFS{restricts: file("1")}, false, appArmor, docker},
		"root in Docker on Ubuntu": {fstest.MapFS{restricts: file("1"), ".dockerenv": file("")}, true, docker, appArmor},
		"Podman":                   {fstest.MapFS{restricts: file("0"), "run/.containerenv": file("")}, false, docker, appArmor},
		"hardened kernel":          {fstest.MapFS{"proc/sys/kernel/unprivileged_userns_clone": file("0")}, false, "unprivileged_userns_clone=1", docker},
		"seccomp":                  {fstest.MapFS{"proc/self/status": file("Seccomp:\t2")}, true, "seccomp", appArmor},
		"a user in Docker":         {fstest.MapFS{mounts: covered, ".dockerenv": file("")}, false, uncover, appArmor},
		"root in Docker":           {fstest.MapFS{mounts: covered, ".dockerenv": file("")}, true, docker, uncover},
		"binfmt_misc":              {fstest.MapFS{mounts: file("41 26 0:5 / /proc/sys/fs/binfmt_misc rw - autofs systemd-1 rw")}, false, docker, uncover},
		"no sign":                  {fstest.MapFS{}, false, docker, "seccomp"},
	} {
		got := strings.Join(whyForbidden(c.machine, c.root), "\n")
		require.Contains(t, got, c.want, name)
		require.NotContains(t, got, c.not, name)
	}
}
