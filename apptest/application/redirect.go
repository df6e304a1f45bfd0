//go:build linux

package application

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"mailproof/apptest/application/internal/sandbox"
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

// redirect shows the test another sendmail, other certificates and empty mail queues. It only
// mounts, and the mounts are those of the test: the machine sees nothing of it.
func (s *System) redirect() error {
	if s.scratch == "" {
		return nil
	}
	for _, queue := range queues {
		path := filepath.Join("/var/spool", queue)
		if info, err := os.Stat(path); err != nil || !info.IsDir() {
			continue
		}
		if err := s.mount("tmpfs", path, "tmpfs", 0, "mode=755"); err != nil {
			return fmt.Errorf("hide the machine's mail queue: %w", err)
		}
	}
	if err := s.replaceSendmail(); err != nil {
		return fmt.Errorf("lead sendmail to the fake: %w", err)
	}
	if bundle := trust.MachineBundle(); bundle != "" { // for programs that name it, or get no variables
		return s.mount(filepath.Join(s.certificates, trust.Bundle), bundle, "", unix.MS_BIND, "")
	}
	return nil
}

func (s *System) replaceSendmail() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	// Here the program can be reached by every user.
	program, err := s.keepAs(self, "mailproof")
	if err != nil {
		return err
	}
	machine := ""
	if _, err := os.Stat(usualSendmail); err == nil {
		if machine, err = s.keepAs(usualSendmail, "sendmail"); err != nil {
			return err
		}
	}
	bin := filepath.Join(s.scratch, "bin")
	script := filepath.Join(bin, "sendmail")
	text := sendmail.Script(program, s.SMTP.Addr(), machine)
	if err := errors.Join(os.Mkdir(bin, 0o755), os.WriteFile(script, []byte(text), 0o755), os.Chmod(bin, 0o755), os.Chmod(script, 0o755)); err != nil {
		return err
	}
	for _, path := range sendmails {
		if err := s.cover(path, script); err != nil {
			return err
		}
	}
	if _, err := os.Lstat(usualSendmail); err != nil {
		// The kernel refuses this to a user if something is mounted below the folder. Then only $PATH leads to sendmail.
		_ = s.overlay(filepath.Dir(usualSendmail), "lowerdir=%s:%s", bin, filepath.Dir(usualSendmail))
	}
	return nil
}

// keepAs makes a file visible in the scratch folder.
func (s *System) keepAs(path, name string) (string, error) {
	kept := filepath.Join(s.scratch, name)
	if err := os.WriteFile(kept, nil, 0o600); err != nil {
		return "", err
	}
	return kept, s.mount(path, kept, "", unix.MS_BIND, "")
}

// cover shows file in the place of path, if that exists. A link is covered itself: its target may
// be a mail server that the application starts.
func (s *System) cover(path, file string) error {
	at, err := unix.Open(path, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil // nothing is there that the test could run
	}
	defer func() { _ = unix.Close(at) }()
	if err := unix.Mount(file, sandbox.DescriptorPath(at), "", unix.MS_BIND, ""); err != nil {
		return &os.PathError{Op: "mount", Path: path, Err: err}
	}
	s.mounts = append(s.mounts, path)
	return nil
}
