package maillog

import (
	"cmp"
	"fmt"
	"net/textproto"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/smtp"
	"mailproof/internal/testwait"
)

// recorded has the lines of the real Postfix for the dialogues.
const recorded = "testdata/postfix.txt"

// dialogues end with the client closing its connection. A word is a key of commands, or a command itself.
var dialogues = []string{
	"",
	"ehlo",
	"ehlo NOOP QUIT",
	"ehlo auth QUIT",
	"ehlo mail",
	"ehlo mail rcpt",
	"ehlo mail rcpt DATA",
	"ehlo mail rcpt DATA half",
	"ehlo mail rcpt DATA body",
	"ehlo mail rcpt DATA body QUIT",
	"ehlo mail rcpt DATA body RSET",
	"ehlo mail rcpt DATA body mail rcpt DATA body mail rcpt DATA half",
	"ehlo mail rcpt RSET mail rcpt DATA body QUIT",
	"ehlo mail rcpt DATA body mail nobody",
	"ehlo mail nobody DATA",
	"ehlo mail nobody DATA RSET mail rcpt DATA body QUIT",
	"ehlo nomail rcpt DATA QUIT",
	"ehlo nodata rcpt DATA",
	"ehlo nodata rcpt DATA RSET mail rcpt DATA body QUIT",
	"ehlo nodot rcpt DATA body",
	"ehlo nodot rcpt DATA body RSET mail rcpt DATA body QUIT",
	"ehlo discard rcpt DATA body QUIT",
}

const header = "Message-ID: <1@x.test>\r\nSubject: ticket\r\n\r\n"

// commands has the addresses that fakes/smtp/postfix.sh and startFake treat specially.
var commands = map[string]string{
	"ehlo":    "EHLO client.test",
	"auth":    "AUTH PLAIN AGEAYg==",
	"mail":    "MAIL FROM:<shop@x.test>",
	"nomail":  "MAIL FROM:<nomail@x.test>",
	"nodata":  "MAIL FROM:<nodata@x.test>",
	"nodot":   "MAIL FROM:<nodot@x.test>",
	"discard": "MAIL FROM:<discard@x.test>",
	"rcpt":    "RCPT TO:<ann@x.test>",
	"nobody":  "RCPT TO:<nobody@x.test>",
	"body":    header + "text\r\n.",
	"unheard": header + "text\r\n.",
	"half":    header + "text",
	"3kB":     header + strings.Repeat("text\r\n", 500) + "text",
	"2kB":     strings.Repeat("text\r\n", 333) + "text",
	"subject": "Subject: ticket",
	"dot":     ".",
}

// play leaves the connection open.
func play(t *testing.T, addr, dialogue string) *textproto.Conn {
	t.Helper()
	conn, err := textproto.Dial("tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	_, _, err = conn.ReadResponse(220)
	require.NoError(t, err)
	for word := range strings.FieldsSeq(dialogue) {
		say(t, conn, word)
	}
	return conn
}

// unfinished are the words that leave an email without its final dot.
var unfinished = []string{"half", "3kB", "2kB", "subject"}

// say awaits the reply, if the word gets one.
func say(t *testing.T, conn *textproto.Conn, word string) {
	t.Helper()
	require.NoError(t, conn.PrintfLine("%s", cmp.Or(commands[word], word)))
	if word != "unheard" && !slices.Contains(unfinished, word) {
		_, _, err := conn.ReadResponse(0)
		require.NoError(t, err, word)
	}
}

func startFake(t *testing.T, rules ...smtp.Rule) (*smtp.Server, *Log) {
	t.Helper()
	reply := func(match smtp.Match, stage smtp.Stage, code int) smtp.Rule {
		return smtp.Rule{Match: match, Action: smtp.Action{Kind: smtp.Reply, Stage: stage, Code: code}}
	}
	opt := smtp.Options{Rules: append(
		rules,
		reply(smtp.Match{Sender: "nomail@x.test"}, smtp.StageMail, 450),
		reply(smtp.Match{Recipient: "nobody@x.test"}, smtp.StageRcpt, 550),
		reply(smtp.Match{Sender: "nodata@x.test"}, smtp.StageData, 450),
		reply(smtp.Match{Sender: "nodot@x.test"}, smtp.StageDot, 450),
		reply(smtp.Match{Sender: "discard@x.test"}, smtp.StageDot, 250),
	)}
	log := Attach(&opt)
	server, err := smtp.Start(opt)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Close()) })
	return server, log
}

// takeAll does not wait for qmgr.
func (l *Log) takeAll() []byte { return l.Take(time.Now().Add(time.Hour)) }

var acceptedCount = regexp.MustCompile(`disconnect from .* data=(\d)`)

// awaitSession returns the new lines once a session has ended, and its emails have left the queue.
func awaitSession(t *testing.T, newLines func() []byte) (log string) {
	t.Helper()
	testwait.Until(t, func() bool {
		log += string(newLines())
		ended := strings.Count(log, ": removed\n") + strings.Count(log, ": discard: ")
		if count := acceptedCount.FindStringSubmatch(log); count != nil {
			return count[1] <= fmt.Sprint(ended)
		}
		return strings.Contains(log, "disconnect from ")
	}, "the session ends")
	return log
}

var (
	linePattern = regexp.MustCompile(`(?m)^\w{3} \d\d \d\d:\d\d:\d\d \S+ postfix/(smtpd|cleanup|qmgr|discard)\[\d+\]: (?:(NOQUEUE|[0-9A-F]{6,}): )?(.*)$`)
	// varying are sizes, delays and the texts of replies.
	varying = regexp.MustCompile(`(size=|delays?=|DATA \()[\d./]+|(\]: )[^;]+`)
)

// normalize numbers the queue ids. Processes run concurrently, so it lists the lines of smtpd, and then those of each
// queued email. It leaves out what only some runs or versions log: cleanup's lines of an email that was not
// queued, and the queue id before "lost connection".
func normalize(log string) string {
	var ids []string
	lines := map[string]string{}
	for _, m := range linePattern.FindAllStringSubmatch(log, -1) {
		daemon, id, text := m[1], m[2], varying.ReplaceAllString(m[3], "$1$2…")
		if strings.HasPrefix(text, "client=") {
			ids = append(ids, id)
		}
		switch {
		case id == "" || strings.HasPrefix(text, "lost connection"):
		case id == "NOQUEUE":
			text = id + ": " + text
		default:
			text = fmt.Sprintf("ID%d: %s", slices.Index(ids, id)+1, text)
		}
		if daemon == "smtpd" {
			id = ""
		}
		lines[id] += daemon + ": " + text + "\n"
	}
	all := lines[""]
	for _, id := range ids {
		if strings.Contains(lines[id], "qmgr: ") {
			all += lines[id]
		}
	}
	return all
}

// transcript plays all dialogues.
func transcript(t *testing.T, addr string, newLines func() []byte) (all string) {
	t.Helper()
	for _, dialogue := range dialogues {
		require.NoError(t, play(t, addr, dialogue).Close())
		all += fmt.Sprintf("\n%q\n%s", dialogue, normalize(awaitSession(t, newLines)))
	}
	return all
}
