//go:build postfix

package postfixtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
)

const (
	// adm is Debian's fixed id of the group that reads logs.
	adm = 4
	// shippedLog is the path in the files of packaging/postfix.
	shippedLog = "/var/log/postfix.log"
)

// followSite is monolithd under at-most-once, and a Postfix that is set up as the runbook says.
type followSite struct {
	logSite
	path       string // of the log
	recipients []string
}

func newFollowSite(t *testing.T, settings map[string]string, moreServices string) *followSite {
	require.NotEmpty(t, root, "run make postfix-maintenance")
	p := newPostfix(t, newAuthority(t), newListener(t, serveMilter).addr, newPolicy(t).addr)
	path := p.dir + "/postfix.log"
	require.NoError(t, os.WriteFile(path, nil, 0o640))
	require.NoError(t, os.Chown(path, 0, adm))
	p.stop()
	p.settings["maillog_file"] = path
	p.settings["maillog_file_prefixes"] = p.dir
	p.settings["command_directory"] = root + "/usr/sbin"
	p.settings["shlib_directory"] = root + "/usr/lib/postfix"
	p.settings["enable_long_queue_ids"] = "yes"
	p.settings["smtpd_client_port_logging"] = "yes"
	p.settings["smtpd_relay_restrictions"] = "permit_mynetworks, reject"
	p.changed = settings
	p.write("master.cf", p.addr+services+moreServices)
	p.start()
	return &followSite{logSite: logSiteAt(t, p, "monolithd", ""), path: path}
}

func (s *followSite) shipped(name string) string {
	text, err := os.ReadFile(filepath.Join(root, "postfix", name))
	require.NoError(s.t, err)
	return strings.ReplaceAll(string(text), shippedLog, s.path)
}

// unitCommand returns the command of the systemd unit. It runs as the user nobody with these groups, or else as root.
func (s *followSite) unitCommand(groups ...uint32) *exec.Cmd {
	unit := s.shipped("postfix-log-reader@.service")
	require.Contains(s.t, unit, "\nSupplementaryGroups=adm\n")
	args := regexp.MustCompile(`(?m)^ExecStart=/usr/bin/env %i (.*)$`).FindStringSubmatch(unit)
	require.NotNil(s.t, args)
	cmd := s.service.command(strings.Fields(args[1])...)
	if len(groups) > 0 {
		templates := s.service.settings["TEMPLATES"]
		require.NoError(s.t, os.Chmod(filepath.Dir(templates), 0o755))
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody, Groups: groups}}
	}
	return cmd
}

// startReader returns a function that gives the reader's output so far.
func (s *followSite) startReader(groups ...uint32) (output func() string) {
	out, err := os.Create(filepath.Join(s.t.ArtifactDir(), "reader.log"))
	require.NoError(s.t, err)
	reader := s.unitCommand(groups...)
	reader.Stdout = out
	reader.Stderr = out
	require.NoError(s.t, reader.Start())
	require.NoError(s.t, out.Close())
	s.t.Cleanup(func() {
		require.NoError(s.t, reader.Process.Signal(syscall.SIGTERM))
		require.NoError(s.t, reader.Wait())
	})
	testwait.Until(s.t, func() bool { return s.count("log_reader") == 1 }, "the reader stores a heartbeat; its output is %s", out.Name())
	return func() string {
		text, err := os.ReadFile(out.Name())
		require.NoError(s.t, err)
		return string(text)
	}
}

// attempt sends an email for each trap, or for another name, and waits for the end of each first attempt.
func (s *followSite) attempt(names ...string) {
	for _, name := range names {
		key := fmt.Sprintf("%s-%d", name, len(s.recipients))
		recipient := fmt.Sprintf("%s+%d@example.test", name, len(s.recipients))
		s.recipients = append(s.recipients, recipient)
		require.NoError(s.t, s.service.request(key, recipient))
		ended := fmt.Sprintf("notifications WHERE recipient = '%s' AND attempts > 0 AND status <> 'SENDING'", recipient)
		testwait.Until(s.t, func() bool { return s.count(ended) == 1 }, "the attempt of %s ends", key)
	}
}

// run runs a command of Postfix or logrotate.
func (s *followSite) run(program string, args ...string) {
	libraries, err := filepath.Glob(root + "/usr/lib/*-linux-gnu")
	require.NoError(s.t, err)
	cmd := exec.Command(root+"/usr/sbin/"+program, args...)
	cmd.Env = []string{
		"LD_LIBRARY_PATH=" + root + "/usr/lib/postfix:" + strings.Join(libraries, ":"),
		"MAIL_CONFIG=" + s.postfix.dir + "/conf",
		"PATH=" + root + "/usr/sbin:/usr/bin:/bin",
	}
	out, err := cmd.CombinedOutput()
	require.NoError(s.t, err, string(out))
}

func (s *followSite) logrotate(config string) {
	path := s.postfix.dir + "/logrotate.conf"
	require.NoError(s.t, os.WriteFile(path, []byte(config), 0o644))
	s.run("logrotate", "--force", "--state", path+".state", path)
}

func (s *followSite) requireEachArrivesOnce() {
	testwait.Until(s.t, func() bool { return s.service.unfinished() == 0 && s.postfix.queued() == 0 }, "each email is sent")
	arrivals := s.postfix.arrivals()
	for _, recipient := range s.recipients {
		require.Len(s.t, arrivals[recipient], 1, recipient)
	}
}

func TestPostfixLogIsFollowedThroughRotations(t *testing.T) {
	for name, c := range map[string]struct {
		rotate func(*followSite)
		groups []uint32
	}{
		"shipped":           {func(s *followSite) { s.logrotate(s.shipped("postfix-log.logrotate")) }, []uint32{adm}},
		"postfix-logrotate": {rotate: func(s *followSite) { s.run("postfix", "logrotate") }},
		"create-no-reload":  {rotate: func(s *followSite) { s.logrotate(s.path + " {\nrotate 9\ncreate\ncompress\ndelaycompress\n}\n") }},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFollowSite(t, map[string]string{"max_idle": "2s"}, "")
			// The reader begins with a compressed file that has the only lines of some emails.
			s.attempt("sent", "reply-lost", "aborted")
			for range 2 {
				c.rotate(s)
				s.awaitReopening()
			}
			s.startReader(c.groups...)
			for range 3 {
				s.attempt("sent", "reply-lost", "aborted")
				rotated := make(chan struct{})
				go func() {
					defer close(rotated)
					c.rotate(s)
				}()
				s.attempt("reply-lost", "aborted", "sent", "reply-lost", "aborted")
				<-rotated
				s.attempt("reply-lost", "aborted")
				s.awaitReopening()
			}
			s.requireEachArrivesOnce()
		})
	}
}

// awaitReopening waits until Postfix writes to the log again. Without a reload, postlogd must first end for being idle.
func (s *followSite) awaitReopening() {
	hasReloaded := func() bool {
		text, _ := os.ReadFile(s.path) // it is missing until the next line
		return strings.Contains(string(text), "postfix/")
	}
	testwait.Until(s.t, func() bool { return hasReloaded() || s.postfix.pidOf("postlogd") == 0 }, "Postfix reopens its log")
	s.attempt("sent")
}

// pidOf returns the process id of one of the master's daemons, or 0.
func (p *postfix) pidOf(daemon string) int {
	children, err := os.ReadFile(fmt.Sprintf("/proc/%[1]d/task/%[1]d/children", p.master.Process.Pid))
	require.NoError(p.t, err)
	for child := range strings.FieldsSeq(string(children)) {
		name, _ := os.ReadFile("/proc/" + child + "/comm") // it may have ended
		if strings.TrimSpace(string(name)) == daemon {
			pid, err := strconv.Atoi(child)
			require.NoError(p.t, err)
			return pid
		}
	}
	return 0
}

func TestPostfixLogThatTheReaderMayNotReadEndsIt(t *testing.T) {
	s := newFollowSite(t, map[string]string{}, "")
	out, err := s.unitCommand(nobody).CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "let user 65534 read the log")
	require.Zero(t, s.count("log_reader"))
}

func TestPostfixLogOfAFiltersBacklogProvesNoAbsence(t *testing.T) {
	// A second smtpd stands for the filter. It defers the emails that its restriction class names.
	back := newAddr()
	host, port, _ := strings.Cut(back, ":")
	s := newFollowSite(t, map[string]string{
		"content_filter": "scan:[" + host + "]:" + port, "smtp_dns_support_level": "disabled",
		"queue_run_delay": "1s", "minimal_backoff_time": "1s", "maximal_backoff_time": "1s",
		"smtpd_restriction_classes": "backlog", "backlog": "defer",
	}, "scan unix - - n - - smtp -o smtp_helo_name=filter.test\nflush unix n - n - 0 flush\n"+
		back+" inet n - n - - smtpd -o content_filter= -o syslog_name=postfix/filtered -o smtpd_recipient_restrictions=backlog\n")
	s.attempt("sent", "reply-lost", "sent")
	s.run("postfix", "logrotate")

	s.postfix.changed["backlog"] = "check_recipient_access regexp:{{/^reply-lost/ 450 later}}"
	s.postfix.reload()
	testwait.Until(t, func() bool { return strings.Count(s.log(), "delivered to maildir") == 2 }, "the filter hands both neighbours back")
	require.Regexp(t, "reply-lost-1 "+inDoubt+".*content filter's copy", s.dryRun(s.log()))

	output := s.startReader()
	testwait.Until(t, func() bool { return strings.Contains(output(), "reply-lost-1 is SENT") }, "the reader finds the email in the rotated file")
	s.postfix.changed["backlog"] = "permit"
	s.postfix.reload()
	s.requireEachArrivesOnce()
}

func TestPostfixLogProvesNoAbsenceAcrossAStop(t *testing.T) {
	s := newFollowSite(t, map[string]string{}, "")
	s.attempt("sent")
	testwait.Until(t, func() bool { return strings.Contains(s.log(), ": removed") }, "the first email is logged")
	// A stopped postlogd stands for one that lags. Its socket holds the lines of one email.
	postlogd := s.postfix.pidOf("postlogd")
	require.NotZero(t, postlogd)
	require.NoError(t, syscall.Kill(postlogd, syscall.SIGSTOP))
	s.attempt("reply-lost")
	testwait.Until(t, func() bool { return len(s.postfix.arrivals()) == 2 && s.postfix.queued() == 0 }, "the second email is delivered")
	require.NoError(t, syscall.Kill(postlogd, syscall.SIGTERM)) // as the master does when it stops
	s.postfix.signalAll(syscall.SIGTERM)
	s.postfix.restart()
	s.attempt("sent")
	testwait.Until(t, func() bool { return strings.Count(s.log(), ": removed") >= 2 }, "the third email is logged")

	out := s.dryRun(s.log())
	if strings.Contains(s.log(), "reply-lost") { // a version of Postfix that keeps those lines
		require.Contains(t, out, "reply-lost-1 "+becomesSent)
		return
	}
	require.Regexp(t, "reply-lost-1 "+inDoubt+".*Postfix was restarted", out)
}
