package maillog

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	"mailproof/internal/testwait"
)

func recordedLines(t *testing.T, path string) string {
	t.Helper()
	file, err := os.ReadFile(path)
	require.NoError(t, err)
	_, lines, _ := strings.Cut(string(file), "\n")
	return lines
}

func TestTheLinesAreThoseRecordedFromPostfix(t *testing.T) {
	t.Parallel()
	server, log := startFake(t)
	require.Equal(t, recordedLines(t, recorded), transcript(t, server.Addr(), log.takeAll))
}

func TestAFaultLooksLikeALostConnectionAtPostfix(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		action    smtp.Action
		atPostfix string
	}{
		"reply lost":             {smtp.Action{Kind: smtp.Drop, Stage: smtp.StageStored}, "body"},
		"dropped before storing": {smtp.Action{Kind: smtp.Drop, Stage: smtp.StageDot}, "half"},
		"killed after storing":   {smtp.Action{Kind: smtp.HoldUntilReleased, Stage: smtp.StageStored}, "body"},
		"killed before storing":  {smtp.Action{Kind: smtp.HoldUntilReleased, Stage: smtp.StageDot, OnRelease: script.DiscardOnRelease}, "half"},
	} {
		server, log := startFake(t, smtp.Rule{Action: c.action})
		require.NoError(t, play(t, server.Addr(), "ehlo mail rcpt DATA unheard").Close())
		if c.action.Kind == smtp.HoldUntilReleased {
			testwait.Until(t, func() bool {
				holds := server.Holds()
				return len(holds) == 1 && holds[0].PeerGone
			}, "the server sees that the client is gone")
			server.Release(server.Holds()[0].ID)
		}
		lines := normalize(awaitSession(t, log.takeAll))
		require.Contains(t, recordedLines(t, recorded), `"ehlo mail rcpt DATA `+c.atPostfix+"\"\n"+lines+"\n", name)
	}
}

func TestAnOpenTransactionIsLoggedUnderItsOwnProcess(t *testing.T) {
	t.Parallel()
	server, log := startFake(t)
	first := play(t, server.Addr(), "ehlo mail rcpt")
	play(t, server.Addr(), "ehlo mail rcpt")
	require.Regexp(t, `(?s)smtpd\[1000\]: \w+: client=.*smtpd\[1002\]: \w+: client=`, string(log.takeAll()))

	require.NoError(t, first.Close())
	awaitSession(t, log.takeAll)
	play(t, server.Addr(), "")
	require.Contains(t, string(log.takeAll()), "smtpd[1000]: connect")
}

func TestAnEmailThatWaitsAtItsDotHasItsMessageIDAndNoEnd(t *testing.T) {
	t.Parallel()
	server, log := startFake(t, smtp.Rule{Action: smtp.Action{Kind: smtp.HoldUntilReleased, Stage: smtp.StageDot, OnRelease: script.DiscardOnRelease}})
	events := regexp.MustCompile(`disconnect|message-id|qmgr`)
	require.NoError(t, play(t, server.Addr(), "ehlo mail rcpt DATA unheard").Close())
	testwait.Until(t, func() bool {
		holds := server.Holds()
		return len(holds) == 1 && holds[0].PeerGone
	}, "the server sees that the client is gone")
	require.Equal(t, []string{"message-id"}, events.FindAllString(string(log.takeAll()), -1))

	server.Release(server.Holds()[0].ID)
	require.Equal(t, []string{"disconnect"}, events.FindAllString(awaitSession(t, log.takeAll), -1))
}

func TestQmgrIsLateAndQueueIDsAreUsedAgain(t *testing.T) {
	t.Parallel()
	server, log := startFake(t)
	began := time.Now()
	play(t, server.Addr(), "ehlo"+strings.Repeat(" mail rcpt DATA body", 100))
	timely := string(log.Take(began))
	require.Equal(t, 75, strings.Count(timely, "queue active"))
	require.Equal(t, 25, strings.Count(string(log.takeAll()), "queue active"))

	ids := map[string]bool{}
	for _, id := range regexp.MustCompile(`\w+: client=`).FindAllString(timely, -1) {
		ids[id] = true
	}
	require.Len(t, ids, 98)
}

func TestTheReplyNamesTheQueueIDOfTheLog(t *testing.T) {
	t.Parallel()
	server, log := startFake(t)
	conn := play(t, server.Addr(), "ehlo mail rcpt DATA unheard")
	_, reply, err := conn.ReadResponse(250)
	require.NoError(t, err)
	_, queueID, _ := strings.Cut(reply, "queued as ")
	require.Contains(t, string(log.takeAll()), "]: "+queueID+": client=")
}
