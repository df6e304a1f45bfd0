package apptest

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
		"no sign":                  {fstest.MapFS{}, false, docker, "seccomp"},
	} {
		got := strings.Join(whyForbidden(c.machine, c.root), "\n")
		require.Contains(t, got, c.want, name)
		require.NotContains(t, got, c.not, name)
	}
}
