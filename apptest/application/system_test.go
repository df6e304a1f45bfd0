//go:build linux

package application

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application/internal/trust"
	"mailproof/internal/testns"
)

// isolate runs the test again in a network of its own, and reports whether this is that run.
func isolate(t *testing.T) bool {
	t.Helper()
	if !Isolated() {
		testns.Require(t)
	}
	args := os.Args
	defer func() { os.Args = args }()
	os.Args = []string{args[0], "-test.run=^" + t.Name() + "$"}
	inside, code, err := Isolate()
	require.NoError(t, err)
	require.Zero(t, code)
	return inside
}

// loadIn makes an application with send.py, in a folder whose name would break the options of a mount.
func loadIn(t *testing.T, text string, files texts) File {
	t.Helper()
	send, err := os.ReadFile("testdata/send.py")
	require.NoError(t, err)
	dir := folderWith(t, filepath.Join(t.TempDir(), `a, b: c\d`), texts{"send.py": string(send), "mailproof.yaml": "order: x\n" + text})
	f, err := Load(folderWith(t, dir, files))
	require.NoError(t, err)
	return f
}

// startIn starts a system whose logs lie in the application's folder, as by default. end closes it.
func startIn(t *testing.T, f File) (s *System, end func(), err error) {
	t.Helper()
	dir, err := os.MkdirTemp(f.Dir, "run")
	require.NoError(t, err)
	m, err := Open(t.Context(), f, t.TempDir(), func(string, string) {})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, m.Close(context.Background())) })
	s, err = m.Start(t.Context(), f, "run", dir, 1, 1)
	return s, func() { require.NoError(t, s.Close(t.Context())) }, err
}

func TestEveryWayToSendLeadsToTheFake(t *testing.T) {
	machine := func() []string {
		link, _ := os.Readlink(usualSendmail)
		command, _ := os.ReadFile(usualSendmail)
		bundle, _ := os.ReadFile(trust.MachineBundle())
		return []string{link, string(command), string(bundle)}
	}
	before := machine()
	defer func() { require.Equal(t, before, machine()) }()
	if !isolate(t) {
		return
	}
	s, end, err := startIn(t, loadIn(t, "", nil))
	require.NoError(t, err)
	defer end()
	for i, line := range []string{
		"python3 send.py starttls $SMTP_HOST $SMTP_PORT",
		"python3 send.py tls $SMTP_HOST $SMTPS_PORT",
		"python3 send.py plain localhost 25",
		"python3 send.py tls localhost 465",
		"env -i PATH=$PATH python3 send.py starttls localhost 587",
		"python3 send.py plain 127.0.0.1 1025",
		"echo Subject: Hello | sendmail",
		"echo Subject: Hello | env -i /usr/sbin/sendmail",
	} {
		require.NoError(t, s.Shell.Run(t.Context(), "order", line+" ann@shop.test"))
		require.EqualValues(t, i+1, s.Mail.SMTP.Totals().Stored, line)
	}
	_, plainer := s.Diagnosis.Plainer()
	require.False(t, plainer)
}

func TestMailServerOfTheMachineGetsNothing(t *testing.T) {
	if !isolate(t) {
		return
	}
	// Only in these mounts, the machine has a mail server whose sendmail is a link, as that of Exim is.
	machine, programs := new(mounts), t.TempDir()
	defer func() { require.NoError(t, machine.close()) }()
	require.NoError(t, os.WriteFile(filepath.Join(programs, "exim4"), []byte("#!/bin/sh\necho \"$*\" | tee /var/spool/exim4/email\n"), 0o755))
	require.NoError(t, os.Symlink("exim4", filepath.Join(programs, "sendmail")))
	require.NoError(t, machine.mount(programs, "/usr/sbin", "", syscall.MS_BIND, ""))
	require.NoError(t, machine.mount("tmpfs", "/var/spool", "tmpfs", 0, ""))
	require.NoError(t, os.Mkdir("/var/spool/exim4", 0o777))

	s, end, err := startIn(t, loadIn(t, "", nil))
	require.NoError(t, err)
	said, err := s.Shell.Output(t.Context(), `set -e; /usr/sbin/sendmail a@shop.test; sendmail -C /etc/passwd b@shop.test
		/usr/sbin/exim4 direct; sendmail -C . own`)
	require.NoError(t, err)
	require.Equal(t, "direct\n-C . own", said, "a mail server under test still runs")
	require.EqualValues(t, 2, s.Mail.SMTP.Totals().Stored)
	end()
	require.NoFileExists(t, "/var/spool/exim4/email")
	link, err := os.Readlink(usualSendmail)
	require.NoError(t, err)
	require.Equal(t, "exim4", link)
}

func TestClientWithItsOwnStoreIsNotOfferedSTARTTLSAgain(t *testing.T) {
	const send = "python3 send.py own-store $SMTP_HOST $SMTP_PORT ann@shop.test"
	s, end, err := startIn(t, loadIn(t, "", nil))
	require.NoError(t, err)
	require.Error(t, s.Shell.Run(t.Context(), "order", send))
	require.Eventually(t, func() bool { return len(s.Mail.SMTP.FailedHandshakes()) > 0 }, readyTimeout, poll)
	end()
	require.Contains(t, strings.Join(s.Diagnosis.Seen(), "\n"), "handshake at $SMTP_PORT failed")
	f, plainer := s.Diagnosis.Plainer()
	require.True(t, plainer)

	s, end, err = startIn(t, f)
	require.NoError(t, err)
	defer end()
	require.NoError(t, s.Shell.Run(t.Context(), "order", send))
	_, plainer = s.Diagnosis.Plainer()
	require.False(t, plainer)
}

func TestApplicationGetsTheFixedPortThatItListensOn(t *testing.T) {
	if !isolate(t) {
		return
	}
	s, _, err := startIn(t, loadIn(t, `processes: {web: {run: python3 -m http.server -b 127.0.0.1 1025, ready: "http://127.0.0.1:1025/"}}`, nil))
	require.ErrorContains(t, err, "cannot listen")
	f, plainer := s.Diagnosis.Plainer()
	require.True(t, plainer)
	_, end, err := startIn(t, f)
	require.NoError(t, err)
	end()
}

func TestLogsAreKeptAndWhatWasSeenIsNamed(t *testing.T) {
	if !isolate(t) {
		return
	}
	s, end, err := startIn(t, loadIn(t, "env: {KEY: 'abc$$def1'}", texts{"log/development.txt": "address already in use\n"}))
	require.NoError(t, err)
	require.NoError(t, s.Shell.Run(t.Context(), "order", `echo "$KEY" >> log/development.txt; echo no MAIL_FROM > "$RUN_DIR/app.log"; echo x > shop.db
		python3 -c "import os, urllib.request; urllib.request.urlopen(os.environ['RESEND_BASE_URL'] + '/v3/templates', b'{}')"
		python3 send.py plain 127.0.0.1 2525 ann@shop.test; true`))
	require.NoError(t, s.Shell.Run(t.Context(), "order", `python3 -c "import socket; socket.socket(socket.AF_UNIX).bind('$RUN_DIR/' + 'x' * 30)"`), "room for the name of a socket")
	_, plainer := s.Diagnosis.Plainer()
	require.False(t, plainer, "the log said that before the test")
	require.Eventually(t, func() bool { return strings.Contains(strings.Join(s.Diagnosis.Seen(), "\n"), "smtp-ports: [2525]") }, readyTimeout, poll)
	end()
	for name, want := range (texts{"written/log/development.txt": "abc$def1\n", "data/app.log": "no MAIL_FROM\n"}) {
		kept, err := os.ReadFile(filepath.Join(s.Workspace.dir, name))
		require.NoError(t, err)
		require.Equal(t, want, string(kept))
	}
	require.NoFileExists(t, filepath.Join(s.Workspace.dir, "written", "shop.db"))
	seen := strings.Join(s.Diagnosis.Seen(), "\n")
	require.Contains(t, seen, "no MAIL_FROM")
	require.Contains(t, seen, "POST /v3/templates")
}

func TestProcessMayNeedOneThatComesLater(t *testing.T) {
	s, end, err := startIn(t, loadIn(t, `processes:
  web: {run: 'until [ -e "$RUN_DIR/db" ]; do sleep 0.05; done; exec python3 -m http.server -b 127.0.0.1 $PORT', ready: "http://127.0.0.1:$PORT/"}
  db: touch "$RUN_DIR/db"`, nil))
	require.NoError(t, err)
	defer end()
	require.Equal(t, "web", s.Supervisor.Processes()[0].Name(), "in the order of the file")
}

func TestServicesAnswerAndHaveTheVariablesThatLoadAccepts(t *testing.T) {
	if !isolate(t) {
		return
	}
	// This client logs in with any name, and makes a table.
	f := loadIn(t, "services: [mysql, redis]", texts{"client.py": `import os, socket, struct
c = socket.create_connection(("127.0.0.1", 3306)).makefile("rwb")
def ask(number, packet):
    c.write(struct.pack("<I", len(packet) | number << 24) + packet)
    c.flush()
    return read()
def read():
    return c.read(struct.unpack("<I", c.read(4))[0] & 0xffffff)
read()
for reply in ask(1, struct.pack("<IIB23x", 0x8208, 1 << 24, 45) + b"shop\0\0" + os.environb[b"MYSQL_DATABASE"] + b"\0"), ask(0, b"\3create table orders(id int)"):
    assert reply[0] == 0, reply
`})
	s, end, err := startIn(t, f)
	require.NoError(t, err)
	defer end()
	require.NoError(t, s.Shell.Run(t.Context(), "prepare", "python3 client.py"))
	for name := range f.givenNames() {
		require.NotEmpty(t, s.Shell.variables[name], name)
	}
}

func TestSetUpsWorkForAUserWhoIsNotRoot(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("the other tests run as such a user")
	}
	runAs(t, 65534, "TestEveryWayToSend|TestMailServerOf|TestLogsAreKept|TestServicesAnswer")
}
