//go:build linux

package application

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"mailproof/apptest/application/internal/dns"
	"mailproof/apptest/application/internal/trust"
	"mailproof/fakes/sendmail"
)

const usualSendmail = "/usr/sbin/sendmail"

var (
	// sendmails are where programs look for the command.
	sendmails = []string{usualSendmail, "/usr/lib/sendmail", "/usr/bin/sendmail", "/sbin/sendmail", "/usr/local/sbin/sendmail", "/usr/local/bin/sendmail"}
	// queues are the folders through which a program can give an email to the machine's mail server.
	queues = []string{"postfix", "exim4", "exim", "mqueue", "mqueue-client", "clientmqueue", "nullmailer", "dma", "smtpd"}
)

// redirects lead to the fakes whatever the application does not take from a variable: sendmail, the providers' host
// names, and the lists of certificates.
type redirects struct {
	file      File
	workspace *Workspace
	mail      *Mail

	names *dns.Server // nil if no host name leads to the fakes
}

// redirectMail shows the test another sendmail, other certificates and empty mail queues. It only
// mounts, and the mounts are those of the test: the machine sees nothing of it.
func (r *redirects) redirectMail() error {
	if r.workspace.scratch == "" {
		return nil
	}
	for _, queue := range queues {
		path := filepath.Join("/var/spool", queue)
		if info, err := os.Stat(path); err != nil || !info.IsDir() {
			continue
		}
		if err := r.workspace.mounts.mount("tmpfs", path, "tmpfs", 0, "mode=755"); err != nil {
			return fmt.Errorf("hide the machine's mail queue: %w", err)
		}
	}
	if err := r.replaceSendmail(); err != nil {
		return fmt.Errorf("lead sendmail to the fake: %w", err)
	}
	if bundle := trust.MachineBundle(); bundle != "" { // for programs that name it, or get no variables
		return r.workspace.mounts.mount(filepath.Join(r.workspace.certificates, trust.Bundle), bundle, "", unix.MS_BIND, "")
	}
	return nil
}

func (r *redirects) replaceSendmail() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	// Here the program can be reached by every user.
	program, err := r.keepAs(self, "mailproof")
	if err != nil {
		return err
	}
	machine := ""
	if _, err := os.Stat(usualSendmail); err == nil {
		machine, err = r.keepAs(usualSendmail, "sendmail")
		if err != nil {
			return err
		}
	}
	bin := filepath.Join(r.workspace.scratch, "bin")
	script := filepath.Join(bin, "sendmail")
	text := sendmail.Script(program, r.mail.SMTP.Addr(), machine)
	if err := errors.Join(os.Mkdir(bin, 0o755), os.WriteFile(script, []byte(text), 0o755), os.Chmod(bin, 0o755), os.Chmod(script, 0o755)); err != nil {
		return err
	}
	for _, path := range sendmails {
		if err := r.workspace.mounts.cover(path, script); err != nil {
			return err
		}
	}
	if _, err := os.Lstat(usualSendmail); err != nil {
		// The kernel refuses this to a user if something is mounted below the folder. Then only $PATH leads to sendmail.
		_ = r.workspace.mounts.overlay(filepath.Dir(usualSendmail), "lowerdir=%s:%s", bin, filepath.Dir(usualSendmail))
	}
	return nil
}

// keepAs makes a file visible in the scratch folder.
func (r *redirects) keepAs(path, name string) (string, error) {
	kept := filepath.Join(r.workspace.scratch, name)
	if err := os.WriteFile(kept, nil, 0o600); err != nil {
		return "", err
	}
	return kept, r.workspace.mounts.mount(path, kept, "", unix.MS_BIND, "")
}

// redirectHosts makes every resolver of the test ask its own name server. Like [redirects.redirectMail], it only mounts.
func (r *redirects) redirectHosts() (err error) {
	if !r.file.hasHostNames() {
		return nil
	}
	server := providersAt
	if _, err := os.Lstat("/etc/resolv.conf"); err != nil {
		server = "127.0.0.1" // resolvers ask there without the file
	}
	r.names, err = dns.Start(server+":53", addressOf)
	if err != nil {
		return fmt.Errorf("start the test's name server: %w", err)
	}
	// systemd-resolved and nscd answer from the machine's network, through socket files.
	sources, _ := os.ReadFile("/etc/nsswitch.conf")
	own := "hosts: files dns"
	if strings.Contains(hostsLine.FindString(string(sources)), "myhostname") {
		own = "hosts: files myhostname dns"
	}
	hosts, _ := os.ReadFile("/etc/hosts")
	for path, text := range map[string]string{
		"/etc/resolv.conf":     "nameserver " + server + "\n",
		"/etc/nsswitch.conf":   hostsLine.ReplaceAllString(string(sources), own),
		"/etc/hosts":           withoutProviders(string(hosts)),
		"/var/run/nscd/socket": "",
	} {
		file := filepath.Join(r.workspace.scratch, filepath.Base(path))
		err = errors.Join(err, os.WriteFile(file, []byte(text), 0o644), os.Chmod(file, 0o644), r.workspace.mounts.cover(path, file))
	}
	if err != nil {
		return fmt.Errorf("lead the providers' host names to the fake: %w", err)
	}
	return nil
}

// coverLibraries shows the run's certificates in place of those that libraries bring along.
func (r *redirects) coverLibraries() error {
	if r.workspace.scratch == "" {
		return nil
	}
	for _, path := range trust.OfLibraries(r.file.Dir, r.file.prefixes()...) {
		if inside, ok := below(r.file.Dir, path); ok {
			path = filepath.Join(r.workspace.folder, inside)
		}
		if _, err := os.Stat(path); err != nil {
			continue // below a mount in the application's folder, which the commands do not see
		}
		if err := r.workspace.mounts.mount(filepath.Join(r.workspace.certificates, trust.Bundle), path, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("let a library trust the fakes: %w", err)
		}
	}
	return nil
}
