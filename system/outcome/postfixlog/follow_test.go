package postfixlog

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/internal/testwait"
	"mailproof/system/delivery"
)

// follower is a reader with --follow, and the file that it reads.
type follower struct {
	*shop
	path    string
	written int // lines of the shop

	mu     sync.Mutex
	output strings.Builder
}

func (s *shop) newFollower() *follower {
	f := &follower{shop: s, path: filepath.Join(s.t.TempDir(), "postfix.log")}
	require.NoError(s.t, os.WriteFile(f.path, nil, 0o600))
	return f
}

func (f *follower) Write(text []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.output.Write(text)
}

func (f *follower) start() {
	cfg := f.Config
	cfg.Out = f
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- Follow(ctx, cfg, f.path) }()
	f.t.Cleanup(func() {
		stop()
		require.NoError(f.t, <-ended)
	})
}

// log appends the shop's new lines to the file with a suffix.
func (f *follower) log(suffix, prefix string) {
	file, err := os.OpenFile(f.path+suffix, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	require.NoError(f.t, err)
	_, err = file.WriteString(strings.ReplaceAll(textOf(f.lines[f.written:]), usualPrefix, prefix))
	require.NoError(f.t, err)
	require.NoError(f.t, file.Close())
	f.written = len(f.lines)
}

func (f *follower) await(text string) {
	testwait.Until(f.t.(*testing.T), func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return strings.Contains(f.output.String(), text)
	}, "the reader prints %q", text)
}

func (f *follower) awaitHeartbeat(condition string) {
	testwait.Until(f.t.(*testing.T), func() bool { return f.count("log_reader WHERE "+condition) == 1 }, "the heartbeat has %s", condition)
}

// logAndAwaitPoll logs the new lines and those of a request, and waits until the reader has decided the request.
func (f *follower) logAndAwaitPoll(key string) {
	f.exec(`INSERT INTO notification_requests (dedupe_key, digest) VALUES ($1, sha256(''))`, key)
	f.loseReply(f.deliver(key))
	f.log("", usualPrefix)
	f.await(key + " is SENT")
}

// age moves all times of the emails back.
func (s *shop) age(by time.Duration) {
	s.exec(`UPDATE notifications SET changed_at = changed_at - $1::interval, first_claimed_at = first_claimed_at - $1::interval`, by)
}

func TestAReaderThatRunsThroughTwoCampaignsTellsThemApart(t *testing.T) {
	t.Parallel()
	f := newShop(t).newFollower()
	f.Retention = time.Minute
	f.start()
	f.confirm(f.deliver("cut"))
	f.confirm(f.deliver("arrived"))
	f.logAndAwaitPoll("request:1")
	f.exec(`TRUNCATE notifications, notification_mails, alerts CASCADE`)

	f.loseReply(f.claim("cut"))
	f.await("cut stays UNKNOWN: queue id A0 has its Message-ID, but " + mayBeOlder)
	f.loseReply(f.deliver("arrived"))
	arrival := slices.Clone(f.lines[f.written:])
	f.written = len(f.lines)
	// The second of these polls begins after the row was created.
	f.logAndAwaitPoll("request:2")
	f.logAndAwaitPoll("request:3")
	f.lines = append(f.lines, arrival...)
	f.log("", usualPrefix)
	f.await("arrived is SENT: Postfix accepted it as " + f.queueIDs["arrived"])
	require.Equal(t, delivery.Unknown, f.row("cut").Status)
}

func TestAnIdleShopsOnlyEmailIsFoundByAReaderThatStartsLater(t *testing.T) {
	t.Parallel()
	f := newShop(t).newFollower()
	f.loseReply(f.deliver("only"))
	f.log("", prefixAt(time.Now()))
	f.start()
	f.await("only is SENT")
}

func TestAnEmailInARotatedFileIsNotSentAgain(t *testing.T) {
	t.Parallel()
	f := newShop(t).newFollower()
	f.confirm(f.deliver("earlier"))
	f.log("", usualPrefix)
	f.start()
	f.awaitHeartbeat("true")
	require.NoError(t, os.Rename(f.path, f.path+".1"))
	require.NoError(t, os.WriteFile(f.path, nil, 0o600))
	f.loseReply(f.claim("missing"))
	f.await("missing stays UNKNOWN: no later email")
	arrived := f.deliver("arrived")
	f.log(".1", usualPrefix)
	f.loseReply(arrived)
	f.confirm(f.deliver("later"))
	f.log("", usualPrefix)
	f.await("arrived is SENT")
	f.await("missing is sent again")
}

func TestAnEmailThatATruncationHasLostIsNotSentAgain(t *testing.T) {
	t.Parallel()
	f := newShop(t).newFollower()
	f.confirm(f.deliver("earlier"))
	f.loseReply(f.deliver("arrived"))
	f.log("", usualPrefix)
	f.start()
	f.await("arrived is SENT")
	f.loseReply(f.deliver("lost"))
	f.written = len(f.lines)
	require.NoError(t, os.Truncate(f.path, 0))
	f.confirm(f.deliver("later"))
	f.log("", usualPrefix)
	f.await("lost stays UNKNOWN: lines may be missing: the log was truncated")
}

func TestTheHeartbeatSaysWhetherTheLogHasTheLastEmail(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	r := newResolver(s.Config, newWindow(windowSize))
	r.heartbeat = newHeartbeat()
	findsEmails := func() bool {
		r.heartbeat.askedAt = time.Now().Add(-time.Hour)
		require.NoError(t, r.round(t.Context(), atEnd))
		return s.count("log_reader WHERE healthy_at = heartbeat_at") == 1
	}
	require.True(t, findsEmails(), "an idle shop")

	s.confirm(s.deliver("before-the-log"))
	s.lines = nil
	s.age(recentFor + time.Second)
	require.True(t, findsEmails(), "the last email is old")

	r.heartbeat.startedAt = time.Now().Add(-time.Hour)
	s.confirm(s.deliver("recent"))
	s.age(maxLogLag)
	require.False(t, findsEmails())
	s.age(2 * recentFor)
	require.False(t, findsEmails(), "time alone does not heal a blind reader")
	r.window.with(usualPrefix, s.lines)
	require.True(t, findsEmails())

	s.confirm(s.claim("discarded"))
	s.age(maxLogLag)
	require.False(t, findsEmails())
	r.window.with(usualPrefix, []string{connect, client("B1"), "smtpd[1]: B1: discard: DATA from app[10.0.0.1]: <DATA>: Data command triggers DISCARD action"})
	require.True(t, findsEmails())
}

func TestOnlyAFollowerOfAllEmailsStoresAHeartbeat(t *testing.T) {
	t.Parallel()
	s := newShop(t).incident()
	s.Options = Options{Key: "missing"}
	s.read(textOf(s.lines))
	s.Options = Options{}
	s.read("")
	for _, options := range []Options{{DryRun: true}, {Key: "arrived"}} {
		s.Options = options
		f := s.newFollower()
		f.start()
		f.await("arrived stays UNKNOWN")
		f.log("", usualPrefix)
		f.await("Postfix accepted it")
	}
	require.Zero(t, s.count("log_reader"))
}
