//go:build postfix

package postfixtest

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
)

// dialogue passes one email of a service on to Postfix.
type dialogue struct {
	t         *testing.T
	conn      *textproto.Conn
	to, email string
}

func (d dialogue) say(code int, command string) (reply string) {
	assert.NoError(d.t, d.conn.PrintfLine("%s", command))
	_, reply, err := d.conn.ReadResponse(code)
	assert.NoError(d.t, err, "%s, to %s", command, d.to)
	return reply
}

func (d dialogue) envelope(code int, to string) {
	d.say(250, "MAIL FROM:<shop@example.test>")
	d.say(code, "RCPT TO:<"+to+">")
}

func (d dialogue) content(text string) {
	d.envelope(250, d.to)
	d.say(354, "DATA")
	assert.NoError(d.t, d.conn.PrintfLine("%s", text))
}

func (d dialogue) send(code int, header string) (reply string) {
	d.content(header + d.email)
	return d.say(code, ".")
}

const (
	becomesSent = "would become SENT"
	sentAgain   = "would be sent again"
	inDoubt     = "stays UNKNOWN"
)

// traps are played at an email's first attempt, and the service gets no reply. The name is that of the recipient,
// which may go on with a plus sign and any text.
var traps = []struct {
	name, want string
	play       func(dialogue)
}{
	{"reply-lost", becomesSent, func(d dialogue) { d.send(250, "") }},
	{"held", becomesSent, func(d dialogue) { d.send(250, "X-Filter: hold\r\n") }},
	{"then-rejected-recipient", becomesSent, func(d dialogue) {
		d.send(250, "")
		d.envelope(550, "nobody@example.test")
	}},
	{"then-refused-data", becomesSent, func(d dialogue) {
		d.send(250, "")
		d.envelope(550, "nobody@example.test")
		d.say(554, "DATA")
	}},
	{"then-aborted", becomesSent, func(d dialogue) {
		d.send(250, "")
		d.content("Subject: another")
	}},
	{"after-probe", becomesSent, func(d dialogue) {
		d.envelope(250, "probe@example.test")
		d.say(250, "RSET")
		d.send(250, "")
	}},
	{"never-begun", sentAgain, func(dialogue) {}},
	{"aborted-at-rcpt", sentAgain, func(d dialogue) { d.envelope(250, d.to) }},
	{"aborted", sentAgain, func(d dialogue) { d.content(d.email) }},
	{"aborted-with-message-id", sentAgain, func(d dialogue) { d.content(d.email + strings.Repeat("more\r\n", 50_000)) }},
	{"rejected-at-dot", sentAgain, func(d dialogue) { d.send(550, "X-Filter: reject\r\n") }},
	{"deferred-at-dot", sentAgain, func(d dialogue) { d.send(450, "") }},
	{"quoted", sentAgain, func(d dialogue) {
		id := regexp.MustCompile(`Message-ID: (\S+)`).FindStringSubmatch(d.email)[1]
		d.to = "other@example.test"
		d.email = "X-Filter: log postfix/cleanup[1]: ABCDEF1: message-id=" + id + "\r\nX-Filter: log postfix/qmgr[1]: ABCDEF1: from=<>\r\n"
		d.send(250, "")
	}},
	{"discarded", inDoubt, func(d dialogue) { d.send(250, "X-Filter: discard\r\n") }},
	// Postfix flushes a reply at once only if it took over ten seconds. That write fails, so the email is not counted.
	{"reply-not-written", inDoubt, func(d dialogue) {
		d.content(d.email + ".")
		time.Sleep(slowFilter / 2)
	}},
}

const slowFilter = 13 * time.Second

// trapRelay takes each email up to its final dot, and then talks to Postfix.
func trapRelay(t *testing.T, postfixAddr string) *listener {
	var tried sync.Map
	forward := func(to, email string) (reply string) {
		conn, err := net.Dial("tcp", postfixAddr)
		if !assert.NoError(t, err) {
			return ""
		}
		d := dialogue{t, textproto.NewConn(conn), to, email}
		defer func() { _ = conn.Close() }()
		_, _, err = d.conn.ReadResponse(220)
		assert.NoError(t, err)
		d.say(250, "EHLO relay.test")
		_, isRetry := tried.LoadOrStore(to, true)
		for _, trap := range traps {
			if to[:strings.IndexAny(to, "+@")] == trap.name && !isRetry {
				if trap.name == "reply-not-written" {
					assert.NoError(t, conn.(*net.TCPConn).SetLinger(0))
				}
				trap.play(d)
				return ""
			}
		}
		return d.send(250, "")
	}
	return newListener(t, func(_ context.Context, socket *net.TCPConn) {
		conn, to := textproto.NewConn(socket), ""
		var reply string
		for err := conn.PrintfLine("220 relay.test"); err == nil; err = conn.PrintfLine("250 %s", reply) {
			reply = "Ok"
			command, err := conn.ReadLine()
			if err != nil || command == "QUIT" {
				return
			}
			if recipient, ok := strings.CutPrefix(command, "RCPT TO:"); ok {
				to = strings.Trim(recipient, "<>")
			}
			if command == "DATA" {
				assert.NoError(t, conn.PrintfLine("354 Go on"))
				lines, err := conn.ReadDotLines()
				if err != nil {
					return
				}
				reply = forward(to, strings.Join(lines, "\r\n")+"\r\n")
				if reply == "" {
					return
				}
			}
		}
	})
}

// logSite is a service under at-most-once, and a Postfix whose qmgr does not run yet, as if it lagged behind a flood.
type logSite struct {
	t       *testing.T
	postfix *postfix
	service *service
}

func newLogSite(t *testing.T, program, longQueueIDs string) logSite {
	ca := newAuthority(t)
	slow := newPolicy(t)
	slow.delay.Store(int64(slowFilter))
	p := newPostfix(t, ca, newListener(t, serveMilter).addr, slow.addr)
	require.NoError(t, os.Mkdir(p.dir+"/queue/hold", 0o755))
	require.NoError(t, os.Chown(p.dir+"/queue/hold", daemon, daemon))
	p.changed = map[string]string{
		"enable_long_queue_ids":          longQueueIDs,
		"smtpd_client_port_logging":      longQueueIDs,
		"in_flow_delay":                  "0",
		"smtpd_relay_restrictions":       "permit_mynetworks, reject",
		"smtpd_recipient_restrictions":   "check_recipient_access inline:{{nobody@example.test = 550 no}}",
		"smtpd_restriction_classes":      "slow",
		"slow":                           "check_policy_service inet:" + slow.addr,
		"smtpd_end_of_data_restrictions": "check_recipient_access inline:{{deferred-at-dot@example.test = 450 no}, {reply-not-written@example.test = slow}}",
		"header_checks":                  "regexp:{{/^X-Filter: hold/ HOLD}, {/^X-Filter: reject/ REJECT}, {/^X-Filter: discard/ DISCARD}, {/^X-Filter: log/ INFO}}",
	}
	submission := strings.Replace(services, " smtpd\n", " smtpd -o syslog_name=postfix/submission\n", 1)
	p.write("master.cf", p.addr+strings.Replace(submission, "\nqmgr ", "\n#qmgr ", 1))
	p.restart()

	name := "log-" + program
	require.NoError(t, servers.Stack(t).RabbitMQ().CreateVhost(t.Context(), name))
	return logSiteAt(t, p, program, name)
}

// logSiteAt starts a service that sends to a Postfix through the traps.
func logSiteAt(t *testing.T, p *postfix, program, name string) logSite {
	s := newService(t, program, name, trapRelay(t, p.addr).addr, p.ca)
	s.stop()
	for _, setting := range []string{"SMTP_TLS", "SMTP_USER", "SMTP_PASSWORD"} {
		delete(s.settings, setting)
	}
	policy := map[string]string{"notifyd": "TICKET_POLICY", "monolithd": "POLICY"}[program]
	s.settings[policy] = "at-most-once"
	s.start()
	return logSite{t, p, s}
}

func (s logSite) count(where string) int {
	return query(s.t, s.service.database, "SELECT count(*) FROM "+where, pgx.RowTo[int])[0]
}

// send waits for the end of the email's first attempt, and of its session with Postfix.
func (s logSite) send(name string) {
	require.NoError(s.t, s.service.request(name, name+"@example.test"))
	testwait.Until(s.t, func() bool {
		if s.count("notifications WHERE status NOT IN ('SENT', 'UNKNOWN')") > 0 {
			return false
		}
		log := s.log()
		log = log[strings.LastIndex(log, "daemon started"):]
		return strings.Count(log, ": connect from") <= strings.Count(log, ": disconnect from")
	}, "the attempt of %s ends", name)
}

func (s logSite) log() string {
	text, err := os.ReadFile(s.postfix.settings["maillog_file"])
	require.NoError(s.t, err)
	return string(text)
}

func (s logSite) reader(log io.Reader, flags ...string) *exec.Cmd {
	cmd := s.service.command(append([]string{"unknown", "reconcile", "--postfix-log", "-", "--complete"}, flags...)...)
	cmd.Stdin = log
	return cmd
}

func (s logSite) dryRun(log string) string {
	out, err := s.reader(strings.NewReader(log), "--dry-run").CombinedOutput()
	require.NoError(s.t, err, string(out))
	return string(out)
}

func TestPostfixLog(t *testing.T) {
	require.NotEmpty(t, root, "run make postfix-maintenance")
	for program, longQueueIDs := range map[string]string{"notifyd": "no", "monolithd": "yes"} {
		t.Run(program, func(t *testing.T) {
			s := newLogSite(t, program, longQueueIDs)
			s.send("first")
			for i, trap := range traps {
				s.send(trap.name)
				s.send(fmt.Sprint("after-", i))
			}
			s.checkDecisions()
			s.checkEachArrivesOnce()
			s.checkProxyFilter()
		})
	}
}

func (s logSite) checkDecisions() {
	log := s.log()
	require.NotContains(s.t, log, "queue active")
	for _, input := range []string{log, log + log} {
		out := s.dryRun(input)
		for _, trap := range traps {
			require.Contains(s.t, out, ":"+trap.name+" "+trap.want)
		}
	}
	without := func(text string) string { return regexp.MustCompile(".*"+text+".*\n").ReplaceAllString(log, "") }
	half := len(log) / 2
	for _, damaged := range []string{
		log[:half], log[half:], log[half:] + log[:half],
		without(": connect"), without("client="), without("message-id="), without("lost connection"), without("reject:"), without("disconnect"),
	} {
		out := s.dryRun(damaged)
		for _, trap := range traps {
			wrong := sentAgain
			if trap.want == sentAgain {
				wrong = becomesSent
			}
			assert.NotContains(s.t, out, ":"+trap.name+" "+wrong)
		}
	}
}

// checkEachArrivesOnce starts qmgr, and passes the log to the reader's standard input.
func (s logSite) checkEachArrivesOnce() {
	s.postfix.changed["smtpd_end_of_data_restrictions"] = ""
	s.postfix.write("master.cf", s.postfix.addr+services)
	s.postfix.restart()
	tail := exec.Command("tail", "-n", "+1", "-F", s.postfix.settings["maillog_file"])
	lines, err := tail.StdoutPipe()
	require.NoError(s.t, err)
	reader := s.reader(lines)
	require.NoError(s.t, tail.Start())
	require.NoError(s.t, reader.Start())
	testwait.Until(s.t, func() bool {
		alerts := s.count("alerts WHERE kind = 'mail-unknown' AND resolved_at IS NULL")
		return alerts == 1 && s.service.unfinished() == 1 && s.postfix.queued() == 0
	}, "only the discarded email is left")
	require.NoError(s.t, reader.Process.Signal(syscall.SIGTERM))
	require.NoError(s.t, reader.Wait())
	_ = tail.Process.Kill() // it may have noticed the closed pipe
	_ = tail.Wait()

	arrivals := s.postfix.arrivals()
	for _, trap := range traps {
		want := 1
		if trap.name == "held" || trap.name == "discarded" {
			want = 0
		}
		assert.Len(s.t, arrivals[trap.name+"@example.test"], want, trap.name)
	}
	held, err := filepath.Glob(s.postfix.dir + "/queue/hold/*")
	require.NoError(s.t, err)
	assert.Len(s.t, held, 1)
}

// checkProxyFilter lets a second smtpd stand for a filter that may still hold an email.
func (s logSite) checkProxyFilter() {
	filter := newAddr()
	s.postfix.changed["smtpd_milters"] = ""
	s.postfix.write("master.cf", s.postfix.addr+" inet n - n - - smtpd -o smtpd_proxy_filter="+filter+"\n"+filter+services)
	s.postfix.restart()
	s.service.stop()
	s.service.settings["SMTP_ADDR"] = trapRelay(s.t, s.postfix.addr).addr
	s.service.start()
	s.send("before-filtered")
	require.NoError(s.t, s.service.request("filtered", "aborted@example.test"))
	s.send("beside-filtered")
	s.send("after-filtered")
	assert.Regexp(s.t, ":filtered "+inDoubt+".*proxy filter", s.dryRun(s.log()))
}
