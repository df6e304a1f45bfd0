package cli

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"io"
	"net"
	"net/http"
	netsmtp "net/smtp"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
)

const recordedFlags = "testdata/mailpit-flags.txt"

var update = flag.Bool("update", false, "write "+recordedFlags)

func mailpitProgram(t *testing.T) string {
	if os.Getenv("MAILPIT") == "" {
		t.Skip("needs Mailpit: make mailpit")
	}
	return os.Getenv("MAILPIT")
}

func TestMailpitFlagsAreRecorded(t *testing.T) {
	help, err := exec.Command(mailpitProgram(t), "--help").Output()
	require.NoError(t, err)
	lines := []string{"# The flags in Mailpit's --help, with the type of their value. Written by TestMailpitFlagsAreRecorded with -update."}
	for _, m := range regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[\w-]+)( \w+)?  `).FindAllStringSubmatch(string(help), -1) {
		if lines = append(lines, m[2]+m[3]); m[1] != "" {
			lines = append(lines, m[1]+m[3])
		}
	}
	require.Greater(t, len(lines), 60)
	flags := strings.Join(lines, "\n") + "\n"
	if *update {
		require.NoError(t, os.WriteFile(recordedFlags, []byte(flags), 0o644))
	}
	recorded, err := os.ReadFile(recordedFlags)
	require.NoError(t, err)
	require.Equal(t, string(recorded), flags, "this Mailpit has other flags; to record them, run this test with -update")
}

// untilReady returns what a server has printed up to the line that Testcontainers waits for, and discards the rest.
func untilReady(t *testing.T, output io.Reader) (printed string) {
	lines := bufio.NewScanner(output)
	for !strings.Contains(printed, "[http] accessible via") && lines.Scan() {
		printed += lines.Text() + "\n"
	}
	require.Contains(t, printed, "[http] accessible via")
	go func() { _, _ = io.Copy(io.Discard, output) }()
	return printed
}

func startInbox(t *testing.T, args ...string) (printed string) {
	ctx, stop := context.WithCancel(t.Context())
	r, w := io.Pipe()
	done := make(chan error, 1)
	go func() {
		done <- execute(ctx, w, append([]string{"inbox", "--provider-port=0"}, args...)...)
		_ = w.Close()
	}()
	t.Cleanup(func() {
		stop()
		require.NoError(t, <-done)
	})
	return untilReady(t, r)
}

func settings(t *testing.T, file string) []string {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	return strings.Split(strings.TrimSpace(string(text)), "\n")[1:]
}

// sample returns a valid value for a flag or a variable.
func sample(t *testing.T, name string) string {
	name = strings.ToLower(strings.ReplaceAll(name, "_", "-"))
	users := filepath.Join(t.TempDir(), "users")
	require.NoError(t, os.WriteFile(users, []byte("ann:secret\n"), 0o600))
	for pattern, value := range map[string]string{
		`^-[sl]$|^--(smtp|listen|pop3)$|-bind-addr$`: "127.0.0.1:0", `-tls-(cert|key)$`: "sans:localhost",
		`-auth$`: "ann:secret", `-auth-file$`: users, `-triggers$`: "Sender:451:50,Recipients:451:50",
	} {
		if regexp.MustCompile(pattern).MatchString(name) {
			return value
		}
	}
	return "1"
}

var honoured = regexp.MustCompile(`^(-[slm]|--(smtp|listen|max))$|(?i)[-_](` + strings.ReplaceAll(
	`(smtp|ui)-bind-addr|ui-auth(-file)?|webroot|api-cors|max-messages|max-message-size|smtp-max-recipients|smtp-auth(-file|-accept-any|-allow-insecure)?|`+
		`smtp-tls-(cert|key)|smtp-require-(start)?tls|smtp-disable-rdns|disable-version-check|enable-chaos`, "-", "[-_]") + `)$`)

var lackedProtection = regexp.MustCompile(`(?i)[-_](` + strings.ReplaceAll(
	`ui-tls-(cert|key)|send-api-auth(-file)?|smtp-allowed-recipients|block-remote-css-and-fonts`, "-", "[-_]") + `)$`)

func TestEachSettingOfMailpitIsHonouredRefusedOrIgnoredWithAWarning(t *testing.T) {
	for name, value := range map[string]string{
		"MP_SMTP_BIND_ADDR": "127.0.0.1:0", "MP_UI_BIND_ADDR": "127.0.0.1:0", "MP_SMTP_TLS_CERT": "sans:localhost", "MP_SMTP_TLS_KEY": "sans:localhost",
	} {
		t.Setenv(name, value)
	}
	requireOutcome := func(t *testing.T, name string, args ...string) {
		if lackedProtection.MatchString(name) {
			ctx, stop := context.WithCancel(t.Context())
			stop() // so that an inbox that does start ends
			require.ErrorContains(t, execute(ctx, io.Discard, append([]string{"inbox", "--provider-port=0"}, args...)...), "lacks this protection")
			return
		}
		printed := startInbox(t, args...)
		require.Equal(t, !honoured.MatchString(name), strings.Contains(printed, " is ignored"), printed)
	}
	for _, flag := range append(settings(t, recordedFlags), "--db-file string") {
		t.Run(flag, func(t *testing.T) {
			args := strings.Fields(flag)
			if len(args) > 1 {
				args[1] = sample(t, args[0])
			}
			requireOutcome(t, args[0], args...)
		})
	}
	for _, name := range settings(t, "testdata/mailpit-variables.txt") {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, sample(t, name))
			requireOutcome(t, name)
		})
	}
}

func TestTheInboxHonoursSettings(t *testing.T) {
	requireSettingsAreHonoured(t, func(t *testing.T, args ...string) { startInbox(t, args...) })
}

func TestMailpitHonoursSettings(t *testing.T) {
	program := mailpitProgram(t)
	requireSettingsAreHonoured(t, func(t *testing.T, args ...string) {
		cmd := exec.Command(program, append(args, "--disable-version-check", "--smtp-disable-rdns", "-d", filepath.Join(t.TempDir(), "db"))...)
		require.NoError(t, cmd.Start())
		t.Cleanup(func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		})
	})
}

func requireSettingsAreHonoured(t *testing.T, start func(*testing.T, ...string)) {
	dial := func(t *testing.T, socket string) (conn net.Conn) {
		testwait.Until(t, func() bool {
			conn, _ = net.Dial("unix", socket)
			return conn != nil
		}, "a server on %s", socket)
		t.Cleanup(func() { _ = conn.Close() })
		return conn
	}
	// session starts a server, and returns a client of its SMTP.
	session := func(t *testing.T, args ...string) *netsmtp.Client {
		free, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		require.NoError(t, free.Close())
		page := filepath.Join(shortTempDir(t), "http")
		start(t, append(args, "-s", free.Addr().String(), "-l", "unix:"+page+":600")...)
		var c *netsmtp.Client
		testwait.Until(t, func() bool {
			c, err = netsmtp.Dial(free.Addr().String())
			return err == nil
		}, "an SMTP server")
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	t.Run("sans", func(t *testing.T) {
		c := session(t, "--smtp-tls-cert", "sans:localhost,mail.test", "--smtp-tls-key", "sans:localhost,mail.test")
		require.NoError(t, c.StartTLS(&tls.Config{InsecureSkipVerify: true})) // the names are checked below
		state, _ := c.TLSConnectionState()
		require.NoError(t, cmp.Or(state.PeerCertificates[0].VerifyHostname("mail.test"), state.PeerCertificates[0].VerifyHostname("localhost")))
	})
	for _, hash := range []string{"secret", "{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=", "$apr1$bLUifQ/s$lwqDtl2uzpsxQm8VETJFM0", "$2y$04$gjFCbHTXIUAurpdRF4YwseLWzIxolDuCRfdsaP2EX56Hmxk/VozBi"} {
		for password, accepted := range map[string]bool{"secret": true, "wrong": false} {
			t.Run("password file", func(t *testing.T) {
				file := filepath.Join(t.TempDir(), "users")
				require.NoError(t, os.WriteFile(file, []byte("bob:other\nann:"+hash+"\n"), 0o600))
				c := session(t, "--smtp-auth-file", file, "--smtp-auth-allow-insecure")
				require.ErrorContains(t, c.Mail("a@shop.test"), "530")
				require.Equal(t, accepted, c.Auth(netsmtp.PlainAuth("", "ann", password, "127.0.0.1")) == nil, hash)
			})
		}
	}
	t.Run("login of the page", func(t *testing.T) {
		dir := shortTempDir(t)
		require.NoError(t, os.WriteFile(dir+"/users", []byte("ann:secret\n"), 0o600))
		start(t, "--smtp", "unix:"+dir+"/smtp:600", "--listen", "unix:"+dir+"/http:600", "--ui-auth-file", dir+"/users")
		for request, want := range map[string]int{
			"GET / HTTP/1.0": 401, "GET /api/v1/messages HTTP/1.0": 401, "GET /readyz HTTP/1.0": 200, "GET /livez HTTP/1.0": 200,
			"GET /api/v1/messages HTTP/1.0\r\nAuthorization: Basic YW5uOnNlY3JldA==": 200,
		} {
			page := dial(t, dir+"/http")
			_, err := io.WriteString(page, request+"\r\n\r\n")
			require.NoError(t, err)
			resp, err := http.ReadResponse(bufio.NewReader(page), nil)
			require.NoError(t, err)
			require.NoError(t, resp.Body.Close())
			require.Equal(t, want, resp.StatusCode, request)
		}
	})
	t.Run("no number of recipients", func(t *testing.T) {
		c := session(t, "--smtp-max-recipients", "0")
		require.NoError(t, c.Mail("a@shop.test"))
		require.NoError(t, c.Rcpt("ann@shop.test"))
	})
	t.Run("Unix sockets", func(t *testing.T) {
		dir := shortTempDir(t)
		stale, err := net.ListenUnix("unix", &net.UnixAddr{Name: dir + "/smtp"})
		require.NoError(t, err)
		stale.SetUnlinkOnClose(false)
		require.NoError(t, stale.Close())
		start(t, "--smtp", "unix:"+dir+"/smtp:660", "--listen", "unix:"+dir+"/http:600")
		c, err := netsmtp.NewClient(dial(t, dir+"/smtp"), "localhost")
		require.NoError(t, err)
		require.NoError(t, c.Mail("a@shop.test"))
		file, err := os.Stat(dir + "/smtp")
		require.NoError(t, err)
		require.EqualValues(t, 0o660, file.Mode().Perm())
		page := dial(t, dir+"/http")
		_, err = io.WriteString(page, "GET /api/v1/messages HTTP/1.0\r\n\r\n")
		require.NoError(t, err)
		resp, err := http.ReadResponse(bufio.NewReader(page), nil)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, resp.StatusCode)
	})
}

// shortTempDir leaves room within the limit of a socket's path.
func shortTempDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "s")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func TestReadyzReachesAUnixSocket(t *testing.T) {
	t.Setenv("MP_UI_BIND_ADDR", "unix:"+shortTempDir(t)+"/http:600")
	require.Error(t, execute(t.Context(), io.Discard, "inbox", "readyz"))
	require.Contains(t, startInbox(t, "-s", "127.0.0.1:0"), "every local user can reach")
	require.NoError(t, execute(t.Context(), io.Discard, "inbox", "--host=0.0.0.0", "--run-as=65534", "readyz", "--https"))
}

func TestTheDefaultHostHasBothLoopbackAddresses(t *testing.T) {
	probe, err := net.Listen("tcp", "[::1]:0")
	if errors.Is(err, syscall.EAFNOSUPPORT) || errors.Is(err, syscall.EADDRNOTAVAIL) {
		t.Skip("needs IPv6")
	}
	require.NoError(t, err)
	require.NoError(t, probe.Close())
	printed := startInbox(t, "-s", "localhost:0", "-l", "localhost:0")
	ports := regexp.MustCompile(`127\.0\.0\.1(:\d+)`).FindAllStringSubmatch(printed, -1)
	require.GreaterOrEqual(t, len(ports), 8)
	for _, port := range ports {
		for _, host := range []string{"127.0.0.1", "[::1]"} {
			conn, err := net.Dial("tcp", host+port[1])
			require.NoError(t, err)
			require.NoError(t, conn.Close())
		}
	}
}
