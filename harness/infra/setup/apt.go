package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"mailproof/harness/internal/apt"
)

// Files that exist only during an installation. If it is killed, the next installation removes them.
const (
	// policyFile is asked by the packages' scripts whether they may start their
	// service; see invoke-rc.d(8).
	policyFile = "/usr/sbin/policy-rc.d"
	policyText = "#!/bin/sh\n# mailproof: temporary, keeps new services from starting\nexit 101\n"
	savedName  = policyFile + ".before-mailproof"
	// clusterDir is read by the script that makes a cluster for a new Postgres.
	clusterDir  = "/etc/postgresql-common/createcluster.d"
	clusterFile = "mailproof.conf"
	clusterText = "# mailproof: temporary, see pg_createcluster(8)\ncreate_main_cluster = false\n"
)

// installation is one use of apt.
type installation struct {
	*machine
	sudo, password bool
	out            io.Writer
}

// privileged runs a command with the rights to install.
func (i *installation) privileged(ctx context.Context, out io.Writer, argv ...string) error {
	if i.password {
		// sudo asks whenever it has forgotten the password, so each command starts at the terminal.
		// It then leaves the terminal's session, where Ctrl-C would reach it.
		return i.atTerminal(ctx, out, append([]string{"sudo", "env", "--ignore-signal=INT", "setsid", "--wait"}, argv...)...)
	}
	if i.sudo {
		argv = append([]string{"sudo", "-n"}, argv...)
	}
	return i.exec(ctx, out, argv...)
}

// install installs packages without starting or enabling their services. It waits for apt's locks.
func (i *installation) install(ctx context.Context, packages []string) error {
	err := apt.WaitForLocks(ctx, i.out, func(out io.Writer) error { return i.privileged(ctx, out, "apt-get", "update", "-q") })
	if err != nil {
		return err
	}
	return apt.WaitForLocks(ctx, i.out, func(out io.Writer) error {
		// This takes dpkg's lock and changes nothing. While another program installs, the temporary
		// files would keep its services down too, and its packages would seem to be ours.
		if err := i.privileged(ctx, out, "apt-get", "check", "-q"); err != nil {
			return err
		}
		return i.tryInstall(ctx, out, packages)
	})
}

// tryInstall sends apt's output to out. While dpkg runs, a signal is delayed until it has finished
// and the temporary files are removed.
func (i *installation) tryInstall(ctx context.Context, out io.Writer, packages []string) (err error) {
	// The plan was made with older package lists, or with none.
	packages, why := i.installable(ctx, packages)
	if why != "" {
		return fmt.Errorf("%w: %s", ErrMissing, why)
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(signals)
	working := context.WithoutCancel(ctx)
	before := i.installed(working)
	undo, err := i.keepServicesDown(working)
	defer func() { err = errors.Join(err, undo(working)) }()
	if err != nil {
		return err
	}
	argv := append([]string{
		"env", "DEBIAN_FRONTEND=noninteractive", "NEEDRESTART_SUSPEND=1",
		"apt-get", "install", "-q", "-y", "--no-install-recommends", "--no-upgrade", "--no-remove",
	}, packages...)
	if err := i.privileged(working, out, argv...); err != nil {
		return err
	}
	if err := i.disableNew(working, before); err != nil {
		return err
	}
	select {
	case s := <-signals:
		return fmt.Errorf("stopped by %v after the installation", s)
	default:
		return ctx.Err()
	}
}

// installable returns the packages to ask apt for, or why nothing must be installed.
func (m *machine) installable(ctx context.Context, packages []string) (chosen []string, whyNot string) {
	chosen, whyNot = m.newEnough(ctx, packages)
	if whyNot != "" {
		return chosen, whyNot
	}
	return chosen, m.conflict(ctx, chosen)
}

var removal = regexp.MustCompile(`(?m)^(?:Remv|Purg) (\S+)`)

// conflict names the packages that apt would remove to install these, and what to do instead; "" if there are none.
func (m *machine) conflict(ctx context.Context, packages []string) string {
	simulate := append([]string{"apt-get", "--simulate", "install", "--no-install-recommends", "--no-upgrade"}, packages...)
	var removed []string
	for _, match := range removal.FindAllStringSubmatch(m.text(ctx, simulate...), -1) {
		removed = append(removed, match[1])
	}
	if len(removed) == 0 {
		return ""
	}
	return fmt.Sprintf("to install %s, apt would remove %s. mailproof never removes a package, so it installed nothing.\n"+
		"Put another build of the server on the PATH, or run mailproof in a container. An application can also bring its server in a compose file",
		strings.Join(packages, ", "), strings.Join(removed, ", "))
}

// keepServicesDown puts both files in place. The undo is valid, and needed, also
// when an error is returned.
func (i *installation) keepServicesDown(ctx context.Context) (undo func(context.Context) error, err error) {
	var steps []func(context.Context) error
	undo = func(ctx context.Context) error {
		var errs []error
		for _, step := range slices.Backward(steps) {
			errs = append(errs, step(ctx))
		}
		return errors.Join(errs...)
	}
	if i.foreign(policyFile, policyText) {
		if err := i.privileged(ctx, i.out, "mv", i.root+policyFile, i.root+savedName); err != nil {
			return undo, err
		}
	}
	steps = append(steps, i.restorePolicy)
	if err := i.write(ctx, policyFile, policyText, "755"); err != nil {
		return undo, err
	}
	if !isDir(i.root + clusterDir) {
		parents := missingParents(i.root + clusterDir)
		steps = append(steps, func(ctx context.Context) error {
			// Package postgresql-common may own one of them by now; a directory
			// that is not empty stays.
			return i.privileged(ctx, i.out, append([]string{"rmdir", "--ignore-fail-on-non-empty"}, parents...)...)
		})
		if err := i.privileged(ctx, i.out, "mkdir", "-p", i.root+clusterDir); err != nil {
			return undo, err
		}
	}
	file := clusterDir + "/" + clusterFile
	steps = append(steps, func(ctx context.Context) error { return i.privileged(ctx, i.out, "rm", "-f", i.root+file) })
	return undo, i.write(ctx, file, clusterText, "644")
}

// foreign reports whether path exists and is not what mailproof left there.
func (i *installation) foreign(path, ours string) bool {
	b, err := os.ReadFile(i.root + path)
	if errors.Is(err, os.ErrNotExist) {
		return false
	}
	return err != nil || string(b) != ours
}

// restorePolicy removes the policy and puts back the one that was there, in this
// run or in one before that was killed.
func (i *installation) restorePolicy(ctx context.Context) error {
	if err := i.privileged(ctx, i.out, "rm", "-f", i.root+policyFile); err != nil {
		return err
	}
	if _, err := os.Lstat(i.root + savedName); err != nil {
		return nil // there was none
	}
	return i.privileged(ctx, i.out, "mv", i.root+savedName, i.root+policyFile)
}

// write puts a file in place through install(1), which works with sudo.
func (i *installation) write(ctx context.Context, path, text, mode string) error {
	tmp, err := os.CreateTemp("", "mailproof-setup-")
	if err != nil {
		return err
	}
	defer os.Remove(tmp.Name())
	_, err = tmp.WriteString(text)
	if err := errors.Join(err, tmp.Close()); err != nil {
		return err
	}
	return i.privileged(ctx, i.out, "install", "-m", mode, tmp.Name(), i.root+path)
}

// missingParents lists dir and those above it that do not exist, lowest first.
func missingParents(dir string) []string {
	var missing []string
	for d := dir; !isDir(d); d = filepath.Dir(d) {
		missing = append(missing, d)
	}
	return missing
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func (m *machine) installed(ctx context.Context) map[string]bool {
	packages := make(map[string]bool)
	for line := range strings.Lines(m.text(ctx, "dpkg-query", "-W", "-f", "${Package} ${db:Status-Status}\n")) {
		if name, ok := strings.CutSuffix(strings.TrimSpace(line), " installed"); ok {
			packages[name] = true
		}
	}
	return packages
}

var unitFile = regexp.MustCompile(`(?m)/systemd/system/([^/@\n]+\.(?:service|socket|timer))$`)

// disableNew disables the services of new packages, which would otherwise start at the next boot.
func (i *installation) disableNew(ctx context.Context, before map[string]bool) error {
	// The packages create the links even without systemd, as in a container.
	disable := []string{"systemctl", "--quiet", "disable"}
	if lookPath("systemctl") == "" {
		// deb-systemd-helper runs only if it seems to be called by a package's script.
		disable = []string{"env", "DPKG_MAINTSCRIPT_PACKAGE=mailproof", "deb-systemd-helper", "disable"}
	}
	var units []string
	for name := range i.installed(ctx) {
		if before[name] {
			continue
		}
		for _, m := range unitFile.FindAllStringSubmatch(i.text(ctx, "dpkg", "-L", name), -1) {
			units = append(units, m[1])
		}
	}
	if len(units) == 0 {
		return nil
	}
	slices.Sort(units)
	return i.privileged(ctx, i.out, append(disable, units...)...)
}
