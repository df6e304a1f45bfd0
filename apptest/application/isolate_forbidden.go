//go:build linux

package application

import (
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
)

// NoIsolation adds the cause and its remedy to an error of [IsolatedCopy] or [Isolate].
func NoIsolation(err error) error { return forbidden("a network", err) }

// forbidden adds them to the error of making or using the namespaces in which a test has its own of something.
func forbidden(what string, err error) error {
	return fmt.Errorf("the kernel does not allow %s of its own for the test (%w)\n%s\n"+
		"Only as a last resort: --network host needs no namespaces, but the application can then send real emails and change real data",
		what, err, strings.Join(whyForbidden(os.DirFS("/"), os.Getuid() == 0), "\n"))
}

const (
	appArmorSysctl = "kernel.apparmor_restrict_unprivileged_userns"
	containerFlags = "with these flags, or as a privileged CI job:\n" +
		"  --cap-add SYS_ADMIN --cap-add NET_ADMIN --security-opt apparmor=unconfined"
)

// sysctls forbid namespaces when they have the value forbids.
var sysctls = []struct {
	name, forbids, allows, cause string
	bindsRoot                    bool
}{
	{appArmorSysctl, "1", "0", "AppArmor restricts user namespaces, as Ubuntu does since 24.04", false},
	{"kernel.unprivileged_userns_clone", "0", "1", "Only root may make user namespaces", false},
	{"user.max_user_namespaces", "0", "10000", "User namespaces are turned off", false},
	{"user.max_net_namespaces", "0", "10000", "Network namespaces are turned off", true},
	{"user.max_mnt_namespaces", "0", "10000", "Mount namespaces are turned off", true},
	{"user.max_pid_namespaces", "0", "10000", "PID namespaces are turned off", true},
}

var (
	seccompFilter = regexp.MustCompile(`(?m)^Seccomp:\s*2$`)
	coveredInProc = regexp.MustCompile(`(?m)^(\S+ ){4}/proc/[^/ ]+ `)
)

// whyForbidden names each cause that the machine's files show, with its remedy.
func whyForbidden(machine fs.FS, root bool) (causes []string) {
	exists := func(name string) bool { _, err := fs.Stat(machine, name); return err == nil }
	status, _ := fs.ReadFile(machine, "proc/self/status") // without it, the cause is not known
	for _, s := range sysctls {
		value, _ := fs.ReadFile(machine, "proc/sys/"+strings.ReplaceAll(s.name, ".", "/")) // most kernels lack some
		if strings.TrimSpace(string(value)) == s.forbids && (s.bindsRoot || !root) {
			causes = append(causes, fmt.Sprintf("%s. Allow them on this machine until it restarts:\n  sudo sysctl -w %s=%s", s.cause, s.name, s.allows))
		}
	}
	if mounts, _ := fs.ReadFile(machine, "proc/self/mountinfo"); !root && coveredInProc.Match(mounts) {
		causes = append(causes, "Parts of /proc are covered, so only root may mount another. Run the test as root, or start the container also with:\n"+
			"  --security-opt systempaths=unconfined")
	}
	inContainer := slices.ContainsFunc([]string{".dockerenv", "run/.containerenv", "run/secrets/kubernetes.io"}, exists)
	if inContainer {
		causes = append(causes, "This is a container, which forbids namespaces by default. Start it "+containerFlags)
	}
	if len(causes) > 0 {
		return causes
	}
	cause := "A security policy or a missing capability forbids namespaces."
	if seccompFilter.Match(status) {
		cause = "A seccomp filter restricts this process, as in Docker or a sandbox."
	}
	causes = []string{cause + " If this is a container, start it " + containerFlags}
	if !root {
		causes = append(causes, "On Ubuntu since 24.04:\n  sudo sysctl -w "+appArmorSysctl+"=0")
	}
	return causes
}
