package apptest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"mailproof/apptest/application"
)

// CheckIsolation returns the error with which a test would end because this machine forbids
// namespaces, or nil. It runs this program with args, which must then call [TryIsolation] if it [IsJob].
func CheckIsolation(ctx context.Context, args ...string) error {
	cmd := application.IsolatedCopy()
	cmd.Args, cmd.Env = append(cmd.Args[:1], args...), append(cmd.Env, jobMarker+"={}")
	failure, err := cmd.Output()
	if len(failure) > 0 {
		err = errors.New(string(failure))
	}
	if err != nil && ctx.Err() == nil {
		return noIsolation(err)
	}
	return context.Cause(ctx)
}

// TryIsolation is the other end of [CheckIsolation].
func TryIsolation() {
	if !application.Isolated() {
		return
	}
	if _, _, err := application.Isolate(); err != nil {
		fmt.Print(err)
	}
}

// noIsolation adds the cause and its remedy to the error of making or using namespaces.
func noIsolation(err error) error {
	return fmt.Errorf("the kernel does not allow a network of its own for the test (%w)\n%s\n"+
		"Only as a last resort: --network host needs no namespaces, but the application can then send real emails and change real data",
		err, strings.Join(whyForbidden(os.DirFS("/"), os.Getuid() == 0), "\n"))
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
}

var seccompFilter = regexp.MustCompile(`(?m)^Seccomp:\s*2$`)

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
