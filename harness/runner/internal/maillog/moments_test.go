package maillog

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
)

// recordedMoments has the lines that the real Postfix logs after each word of stepByStep.
const recordedMoments = "testdata/moments.txt"

// stepByStep are dialogues in which the log is read after each word.
var stepByStep = []string{
	"ehlo mail nobody rcpt DATA 3kB dot QUIT",
	"ehlo mail rcpt DATA 3kB 2kB dot",
	"ehlo mail rcpt DATA 3kB 2kB",
	"ehlo mail rcpt DATA 3kB",
	"ehlo mail rcpt DATA subject",
	"ehlo nodot rcpt DATA 3kB 2kB dot",
}

// timeline plays stepByStep. newLines gets the size of the unfinished email, and whether the client has left.
func timeline(t *testing.T, addr string, newLines func(sent int, hasLeft bool) []byte) string {
	t.Helper()
	var all strings.Builder
	note := func(step string, log []byte) {
		var lines []string
		for _, m := range linePattern.FindAllStringSubmatch(string(log), -1) {
			lines = append(lines, fmt.Sprintf("  %s: %s\n", m[1], varying.ReplaceAllString(m[3], "$1$2…")))
		}
		slices.Sort(lines) // the daemons run concurrently
		all.WriteString(step + "\n" + strings.Join(lines, ""))
	}
	for _, dialogue := range stepByStep {
		conn := play(t, addr, "")
		note("\n(connect)", newLines(0, false))
		sent := 0
		for word := range strings.FieldsSeq(dialogue) {
			say(t, conn, word)
			if slices.Contains(unfinished, word) {
				sent += len(commands[word] + "\r\n")
			} else {
				sent = 0
			}
			note(word, newLines(sent, word == "QUIT"))
		}
		require.NoError(t, conn.Close())
		note("(close)", newLines(0, true))
	}
	return all.String()
}

func fakeTimeline(t *testing.T) string {
	t.Helper()
	server, log := startFake(t)
	return timeline(t, server.Addr(), func(sent int, hasLeft bool) []byte {
		testwait.Until(t, func() bool { return log.hasSeen(sent, hasLeft) }, "the server has read everything")
		return log.takeAll()
	})
}

// hasSeen reports that the log knows of all that its only client has done.
func (l *Log) hasSeen(sent int, hasLeft bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.sessions {
		if sent > 0 {
			return s.open.size == sent
		}
		isAnswered := s.verb == "" || (s.open != nil && s.open.inData && s.open.email == nil)
		return isAnswered && !hasLeft
	}
	return hasLeft
}

func TestEachLineIsWrittenWhenPostfixWritesIt(t *testing.T) {
	t.Parallel()
	require.Equal(t, recordedLines(t, recordedMoments), fakeTimeline(t))
}
