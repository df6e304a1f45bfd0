//go:build postfix

package postfixtest

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/smtp"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
)

const (
	user        = "shop"
	oldPassword = "the-old-password"
	newPassword = "the-new-password"

	// Debian's fixed ids of the users daemon and nobody.
	daemon = 1
	nobody = 65534
)

// postfix is one instance with Postfix's default limits. It delivers every email into one maildir.
type postfix struct {
	t           *testing.T
	addr        string
	dir         string
	ca          *authority
	certificate *x509.Certificate // the one that was installed last
	settings    map[string]string // of main.cf
	changed     map[string]string // they replace settings at the next start or reload
	master      *exec.Cmd         // nil while it is stopped
}

const services = ` inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
trace unix - - n - 0 bounce
error unix - - n - - error
retry unix - - n - - error
virtual unix - n n - - virtual
anvil unix - - n - 1 anvil
proxymap unix - - n - - proxymap
tlsmgr unix - - n - 1 tlsmgr
postlog unix-dgram n - n - 1 postlogd
`

func newPostfix(t *testing.T, ca *authority, milter, policy string) *postfix {
	dir, err := os.MkdirTemp(root, "postfix")
	require.NoError(t, err)
	log, err := filepath.Abs(filepath.Join(t.ArtifactDir(), "postfix.log"))
	require.NoError(t, err)
	p := &postfix{t: t, addr: newAddr(), dir: dir, ca: ca, changed: map[string]string{}}
	p.settings = map[string]string{
		"compatibility_level":   "3.6",
		"myhostname":            "postfix.test",
		"mail_owner":            "daemon",
		"setgid_group":          "mail",
		"queue_directory":       dir + "/queue",
		"data_directory":        dir + "/data",
		"daemon_directory":      root + "/usr/lib/postfix/sbin",
		"meta_directory":        dir + "/conf",
		"import_environment":    "MAIL_CONFIG LD_LIBRARY_PATH SASL_PATH SASL_CONF_PATH",
		"maillog_file_prefixes": filepath.Dir(log),
		"maillog_file":          log,
		"inet_interfaces":       "127.0.0.1",
		"inet_protocols":        "ipv4",
		"mynetworks":            "127.0.0.1",
		"smtpd_peername_lookup": "no",

		"mydestination":           "",
		"alias_maps":              "",
		"local_recipient_maps":    "",
		"default_transport":       "virtual",
		"virtual_mailbox_domains": "",
		"virtual_mailbox_base":    dir + "/mail",
		"virtual_mailbox_maps":    "static:box/",
		"virtual_uid_maps":        fmt.Sprintf("static:%d", nobody),
		"virtual_gid_maps":        fmt.Sprintf("static:%d", nobody),

		"smtpd_tls_security_level":     "may",
		"smtpd_tls_chain_files":        dir + "/conf/chain.pem",
		"smtpd_sasl_auth_enable":       "yes",
		"smtpd_sasl_local_domain":      "postfix.test",
		"smtpd_relay_restrictions":     "permit_sasl_authenticated, reject_unauth_destination",
		"smtpd_recipient_restrictions": "check_policy_service inet:" + policy,
		"smtpd_milters":                "inet:" + milter,
	}
	p.makeFolders()
	p.write("master.cf", p.addr+services)
	p.write("sasl/smtpd.conf", "mech_list: PLAIN\nsasldb_path: "+dir+"/users\n")
	p.setPassword(oldPassword)
	p.installCertificate(year)
	p.start()
	t.Cleanup(p.stop)
	return p
}

// makeFolders puts the queue on a disk of 32 MiB. The mount ends with the test's namespace.
func (p *postfix) makeFolders() {
	folder := func(name string, owner int) {
		require.NoError(p.t, os.Mkdir(filepath.Join(p.dir, name), 0o755))
		require.NoError(p.t, os.Chown(filepath.Join(p.dir, name), owner, owner))
	}
	require.NoError(p.t, os.Chmod(p.dir, 0o755))
	folder("conf", 0)
	folder("conf/sasl", 0)
	folder("data", daemon)
	folder("mail", nobody)
	folder("queue", 0)
	require.NoError(p.t, syscall.Mount("tmpfs", p.dir+"/queue", "tmpfs", 0, "size=32m,mode=755"))
	folder("queue/pid", 0)
	for name := range strings.FieldsSeq("active bounce corrupt defer deferred incoming private public trace") {
		folder("queue/"+name, daemon)
	}
}

// write replaces a file of the configuration, and dates it back: Postfix waits while such a file is new.
func (p *postfix) write(name, text string) {
	path, past := filepath.Join(p.dir, "conf", name), time.Now().Add(-time.Minute)
	require.NoError(p.t, os.WriteFile(path+".new", []byte(text), 0o644))
	require.NoError(p.t, os.Chtimes(path+".new", past, past))
	require.NoError(p.t, os.Rename(path+".new", path))
}

func (p *postfix) writeSettings() {
	settings := maps.Clone(p.settings)
	maps.Copy(settings, p.changed)
	var lines []string
	for name, value := range settings {
		lines = append(lines, name+" = "+value+"\n")
	}
	p.write("main.cf", strings.Join(lines, ""))
}

func (p *postfix) command(path string, args ...string) *exec.Cmd {
	plugins, err := filepath.Glob(root + "/usr/lib/*/sasl2")
	require.NoError(p.t, err)
	require.Len(p.t, plugins, 1)
	cmd := exec.Command(root+path, args...)
	cmd.Env = []string{"LD_LIBRARY_PATH=" + root + "/usr/lib/postfix", "SASL_PATH=" + plugins[0], "SASL_CONF_PATH=" + p.dir + "/conf/sasl"}
	return cmd
}

func (p *postfix) listens() bool {
	conn, err := net.Dial("tcp", p.addr)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

func (p *postfix) start() {
	p.writeSettings()
	p.master = p.command("/usr/lib/postfix/sbin/master", "-c", p.dir+"/conf")
	require.NoError(p.t, p.master.Start())
	testwait.Until(p.t, p.listens, "Postfix listens; its log is %s", p.settings["maillog_file"])
}

// stop does what "postfix stop" does: the master passes the signal on to its processes, which ends all sessions.
func (p *postfix) stop() {
	if p.master == nil {
		return
	}
	p.signalAll(syscall.SIGCONT)
	require.NoError(p.t, p.master.Process.Signal(syscall.SIGTERM))
	_ = p.master.Wait() // it ends by that signal
	p.master = nil
	testwait.Until(p.t, func() bool { return !p.listens() }, "the processes of Postfix end")
}

func (p *postfix) restart() {
	p.stop()
	p.start()
}

// reload does what "postfix reload" does.
func (p *postfix) reload() {
	p.writeSettings()
	require.NoError(p.t, p.master.Process.Signal(syscall.SIGHUP))
}

// signalAll signals the process group that the master has made for this instance.
func (p *postfix) signalAll(signal syscall.Signal) {
	require.NoError(p.t, syscall.Kill(-p.master.Process.Pid, signal))
}

func (p *postfix) setPassword(password string) {
	cmd := p.command("/usr/sbin/saslpasswd2", "-p", "-c", "-f", p.dir+"/users", "-u", "postfix.test", user)
	cmd.Stdin = strings.NewReader(password)
	out, err := cmd.CombinedOutput()
	require.NoError(p.t, err, string(out))
	require.NoError(p.t, os.Chown(p.dir+"/users", daemon, daemon))
}

// installCertificate writes a new key, and a certificate that ends after validFor.
func (p *postfix) installCertificate(validFor time.Duration) {
	var chain string
	p.certificate, chain = p.ca.issue(p.t, validFor)
	p.write("chain.pem", chain)
}

func (p *postfix) fillDisk() {
	require.ErrorIs(p.t, os.WriteFile(p.dir+"/queue/filler", make([]byte, 33<<20), 0o644), syscall.ENOSPC)
}

func (p *postfix) freeDisk() { require.NoError(p.t, os.Remove(p.dir+"/queue/filler")) }

// send sends one email with Go's own client. It fails unless Postfix shows the certificate that was installed last.
func (p *postfix) send(addr, password string, timeout time.Duration) error {
	conn, err := net.DialTimeout("tcp", addr, timeout)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	c, err := smtp.NewClient(conn, "127.0.0.1")
	if err != nil {
		return err
	}
	if err := c.StartTLS(&tls.Config{RootCAs: p.ca.pool, ServerName: "127.0.0.1"}); err != nil {
		return err
	}
	if state, _ := c.TLSConnectionState(); !state.PeerCertificates[0].Equal(p.certificate) {
		return errors.New("the server shows an earlier certificate")
	}
	if err := c.Auth(smtp.PlainAuth("", user, password, "127.0.0.1")); err != nil {
		return err
	}
	if err := c.Mail("other@example.test"); err != nil {
		return err
	}
	if err := c.Rcpt("other@mail0.test"); err != nil {
		return err
	}
	body, err := c.Data()
	if err != nil {
		return err
	}
	_, err = io.WriteString(body, "Subject: Another client\r\n\r\nHello.\r\n")
	return errors.Join(err, body.Close())
}

// queued counts the emails that Postfix has accepted and not yet delivered.
func (p *postfix) queued() (n int) {
	for _, queue := range []string{"incoming", "active", "deferred"} {
		require.NoError(p.t, filepath.WalkDir(p.dir+"/queue/"+queue, func(_ string, entry fs.DirEntry, err error) error {
			if err == nil && !entry.IsDir() {
				n++
			}
			return err
		}))
	}
	return n
}

var (
	originalTo = regexp.MustCompile(`X-Original-To: (\S+)`)
	queueID    = regexp.MustCompile(`\sid (\w+)`)
)

// arrivals returns when each copy was delivered, by recipient. If Postfix itself delivers a queued email twice, as
// it may after a restart, that is one copy.
func (p *postfix) arrivals() map[string][]time.Time {
	files, err := filepath.Glob(p.dir + "/mail/box/new/*")
	require.NoError(p.t, err)
	arrivals, seen := map[string][]time.Time{}, map[string]bool{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(p.t, err)
		info, err := os.Stat(file)
		require.NoError(p.t, err)
		to, id := originalTo.FindStringSubmatch(string(text)), queueID.FindStringSubmatch(string(text))
		require.True(p.t, to != nil && id != nil, "no recipient or queue id in:\n%s", text)
		if !seen[id[1]] {
			seen[id[1]] = true
			arrivals[to[1]] = append(arrivals[to[1]], info.ModTime())
		}
	}
	return arrivals
}
