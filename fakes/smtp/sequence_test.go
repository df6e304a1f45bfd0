package smtp_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"net"
	"net/textproto"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
)

// commands are what sequences are made of. Both servers refuse the addresses that begin with "no".
var commands = map[string]string{
	"ehlo": "EHLO client.test", "helo": "HELO client.test", "ehlo-bare": "EHLO",
	"starttls": "STARTTLS", "starttls-argument": "STARTTLS now",
	"auth": "AUTH PLAIN " + login, "auth-wrong": "AUTH PLAIN AGEAYw==", "auth-unknown": "AUTH OTHER",
	"mail": "MAIL FROM:<shop@x.test>", "mail-null": "MAIL FROM:<>", "mail-lower": "mail from: <shop@x.test>",
	"mail-options": "MAIL FROM:<shop@x.test> SIZE=10 BODY=8BITMIME", "mail-huge": "MAIL FROM:<shop@x.test> SIZE=999999999",
	"mail-unknown": "MAIL FROM:<shop@x.test> OTHER=1", "mail-bare": "MAIL", "mail-unbracketed": "MAIL FROM:shop@x.test",
	"mail-refused": "MAIL FROM:<nomail@x.test>", "mail-nodata": "MAIL FROM:<nodata@x.test>", "mail-dots": "MAIL FROM:<shop@x..test>",
	"rcpt": "RCPT TO:<ann@x.test>", "rcpt-other": "RCPT TO:<bob@x.test> NOTIFY=NEVER", "rcpt-null": "RCPT TO:<>", "rcpt-bare": "RCPT",
	"rcpt-450": "RCPT TO:<notnow@x.test>", "rcpt-550": "RCPT TO:<nobody@x.test>", "rcpt-unknown": "RCPT TO:<ann@x.test> OTHER=1",
	"rcpt-local": "RCPT TO:<ann>", "rcpt-list": "RCPT TO:<ann@x.test,bob@x.test>", "rcpt-no-domain": "RCPT TO:<ann@>",
	"rcpt-hyphen": "RCPT TO:<ann@-x.test>", "rcpt-underscore": "RCPT TO:<ann@a_b.test>", "rcpt-literal": "RCPT TO:<ann@[127.0.0.1]>",
	"rcpt-root": "RCPT TO:<ann@x.test.>", "rcpt-quoted": `RCPT TO:<"a,n@n"@x.test>`, "rcpt-sign": "RCPT TO:<ann@x!.test>",
	"rcpt-dots": "RCPT TO:<ann@x..test>", "rcpt-name": "RCPT TO:<Ann <ann@x.test>>",
	"data": "DATA", "data-lf": "DATA", "data-refused": "DATA", "data-argument": "DATA now", "bdat": "BDAT 6\r\nA: b", "bdat-last": "BDAT 6 LAST\r\nC: d",
	"rset": "RSET", "rset-space": "RSET ", "rset-argument": "RSET now", "noop": "NOOP", "noop-argument": "NOOP now",
	"vrfy": "VRFY ann@x.test", "vrfy-bare": "VRFY", "help": "HELP",
	"unknown": "SOMETHING", "empty": "", "quit": "QUIT",
}

const login = "AGEAYg==" // user a, password b

// states are the sequences that lead to each state of a session.
var states = []string{
	"", "ehlo", "helo", "ehlo auth", "ehlo mail rcpt starttls", "ehlo mail-refused", "ehlo mail", "ehlo mail rcpt-550", "ehlo mail rcpt",
	"ehlo mail rcpt data", "ehlo mail-nodata rcpt data", "ehlo mail rcpt data-refused", "ehlo mail rcpt bdat", "ehlo mail-nodata rcpt bdat",
}

// probes show the state that a command has left.
var probes = []string{"rcpt", "data", "mail"}

// stated reports whether a difference in the reply to the last command of a sequence is intended.
func stated(sequence []string, postfix, fake string) bool {
	last, before := sequence[len(sequence)-1], sequence[:len(sequence)-1]
	auth := slices.Index(before, "auth")
	switch {
	case postfix == "552" && slices.Contains(before, "mail-huge"): // Postfix remembers a refused SIZE
		return strings.HasPrefix(last, "mail")
	case strings.HasPrefix(last, "auth") && fake == "503": // go-smtp keeps a login through STARTTLS
		return auth >= 0 && slices.Contains(before[auth:], "starttls")
	case last == "mail-unknown", last == "rcpt-unknown":
		return postfix == "555" && fake == "500"
	case last == "auth-unknown": // RFC 4954 4
		return postfix == "535" && fake == "504"
	case postfix == "501" && fake == "452": // go-smtp counts the recipients before the fake checks a domain
		return strings.HasPrefix(last, "rcpt")
	case last == "rcpt-local", last == "rcpt-name": // Postfix repairs these addresses
		return (postfix == "250" || postfix == "452") && fake == "501"
	}
	return false
}

func fakeLikePostfix(t *testing.T) *smtp.Server {
	t.Helper()
	from := func(stage smtp.Stage, sender string) smtp.Rule {
		r := smtp.On(stage, smtp.Reply).Code(450).Rule()
		r.Match.Sender = sender
		return r
	}
	srv, _ := tlsServer(t, smtp.Options{Users: map[string]string{"a": "b"}, MaxRecipients: 3, Rules: []smtp.Rule{
		from(smtp.StageMail, "nomail@*"), from(smtp.StageData, "nodata@*"), smtp.On(smtp.StageDot, smtp.Reply).Code(550).Header("Subject", "no").Rule(),
		smtp.On(smtp.StageRcpt, smtp.Reply).Code(450).To("notnow@*").Rule(), smtp.On(smtp.StageRcpt, smtp.Reply).Code(550).To("nobody@*").Rule(),
	}})
	return srv
}

// play returns the code of each reply, 0 on a closed connection. That to a final dot has a dot before it.
func play(t require.TestingT, addr string, sequence []string) (codes []string) {
	socket, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	defer func() { _ = socket.Close() }()
	require.NoError(t, socket.SetDeadline(time.Now().Add(time.Minute)))
	conn, text := socket, textproto.NewConn(socket)
	say := func(line string) string {
		_, _ = io.WriteString(conn, line)
		code, _, err := text.ReadResponse(0)
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "%v", sequence)
		return strconv.Itoa(code)
	}
	require.Equal(t, "220", say(""))
	for _, name := range sequence {
		code := say(commands[name] + "\r\n")
		switch {
		case code == "354" && name == "data-lf":
			code = "." + say("Subject: x\n\nOne\nTwo\r\n.\r\n")
		case code == "354" && name == "data-refused":
			code = "." + say("Subject: no\r\n\r\n.\r\n")
		case name == "bdat-last" && (code == "450" || code == "551"):
			say("RSET\r\n") // Postfix 3.7 keeps the recipients without their sender, and drops the connection at the next DATA
		case code == "354":
			code = "." + say("Subject: x\r\n\r\nOne\r\n.\r\n")
		case code == "220":
			conn = tls.Client(socket, &tls.Config{InsecureSkipVerify: true}) // both servers are the test's own
			text = textproto.NewConn(conn)
		}
		codes = append(codes, code)
	}
	return codes
}

// difference describes the first one that is not stated. It compares the ends: postfix may lack the first replies.
func difference(sequence, postfix, fake []string) string {
	skipped := len(fake) - len(postfix)
	for i, want := range postfix {
		switch got, sofar := fake[skipped+i], sequence[:skipped+i+1]; {
		case got == want:
		case !stated(sofar, want, got):
			return fmt.Sprintf("%v: Postfix %s, the fake %s", sofar, want, got)
		case (got[0] == '2') != (want[0] == '2'):
			return "" // from here on their states differ
		}
	}
	return ""
}

// recorded has a line for each command and a column for each state: the codes of the command and of the probes.
const recorded = "testdata/postfix.txt"

func probed(state, command string) []string {
	return slices.Concat(strings.Fields(state), []string{command}, probes)
}

func TestEachCommandInEachStateGetsTheRecordedReplyOfPostfix(t *testing.T) {
	srv := fakeLikePostfix(t)
	text, err := os.ReadFile(recorded)
	require.NoError(t, err)
	var names []string
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n")[1:] {
		cells := strings.Fields(line)
		require.Len(t, cells, 1+len(states), "run make postfix")
		names = append(names, cells[0])
		for i, state := range states {
			sequence := probed(state, cells[0])
			if d := difference(sequence, strings.Split(cells[1+i], ","), play(t, srv.Addr(), sequence)); d != "" {
				t.Error(d)
			}
		}
	}
	require.Equal(t, slices.Sorted(maps.Keys(commands)), names, "run make postfix")
}

func TestAnEmailIsStoredForExactlyItsAcceptedRecipients(t *testing.T) {
	refuseData := []smtp.Builder{smtp.On(smtp.StageData, smtp.Reply).Code(451).Times(1)}
	for sequence, c := range map[string]struct {
		rules []smtp.Builder
		rows  []string
	}{
		"mail rcpt mail mail data":       {nil, []string{"ann@x.test 250", " 503"}},
		"mail rcpt data rcpt-other data": {refuseData, []string{"ann@x.test 451", "ann@x.test 250", "bob@x.test 250"}},
		"mail rcpt bdat bdat-last":       {refuseData, []string{"ann@x.test 451"}},
		"mail data rcpt data":            {refuseData, []string{"ann@x.test 451"}},
	} {
		t.Run(sequence, func(t *testing.T) {
			srv := smtp.New(t, c.rules...)
			play(t, srv.Addr(), strings.Fields("ehlo "+sequence))
			var rows []string
			for _, a := range srv.Ledger() {
				require.Equal(t, a.Code == 250, a.Stored)
				rows = append(rows, fmt.Sprint(a.Recipient, " ", a.Code))
			}
			require.Equal(t, c.rows, rows)
		})
	}
}
