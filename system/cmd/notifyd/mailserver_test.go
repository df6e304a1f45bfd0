package main

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"mailproof/fakes/smtp"
	"mailproof/system/contract"
)

// What a worker knows at the end of the drain time is recorded: the outcome of an email
// whose final dot was not answered is unknown.
func TestShutdownRecordsWhatIsKnown(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{Rules: []smtp.Rule{smtp.On(smtp.StageDot, smtp.HoldUntilReleased).Rule()}})
	p.env["NOTIFYD_DOT_TIMEOUT"], p.env["NOTIFYD_LEASE"], p.env["NOTIFYD_TICKET_POLICY"] = "10m", "5m", "at-most-once"
	n := p.start(map[string]string{"NOTIFYD_DRAIN_TIMEOUT": "1s"})
	p.produce(p.confirmed("b1"))
	_, err := p.mail.AwaitHold(t.Context(), nil)
	require.NoError(t, err)
	require.NoError(t, n.cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(t, n.awaitExit())
	p.awaitState("ticket:b1", "UNKNOWN")
	p.mail.ReleaseAll()
}

// Workers that wait until the mail server accepts the sender again have nothing to finish.
func TestShutdownOfAPausedLane(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{Rules: []smtp.Rule{smtp.On(smtp.StageConnect, smtp.Reply).Code(554).Rule()}})
	n := p.start(map[string]string{"NOTIFYD_DRAIN_TIMEOUT": "1h"})
	for i := range 20 {
		p.produce(p.confirmed(fmt.Sprint("b", i)))
	}
	p.eventually("the lane is paused", func() (bool, string) {
		n := p.count("SELECT count(*) FROM alerts WHERE kind = 'sender-rejected'")
		return n > 0, fmt.Sprint(n)
	})
	require.NoError(t, n.cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(t, n.awaitExit(), "it does not wait for the end of the drain time")
}

// A process that has no file left for a connection sends nothing, and this costs no email an
// attempt.
func TestOutageCostsNoAttempt(t *testing.T) {
	t.Parallel()
	p := newPlace(t, smtp.Options{})
	n := p.start(nil)
	// The connection that fetches from Kafka is opened only after "ready", and needs a file too.
	first := p.confirmed("first")
	first.EventType = contract.BookingCancelled
	p.produce(first)
	p.eventually("an event has come through", func() (bool, string) {
		n := p.count("SELECT count(*) FROM cancelled_bookings")
		return n == 1, fmt.Sprint(n)
	})
	pid := n.cmd.Process.Pid
	var before unix.Rlimit
	require.NoError(t, unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &before))
	require.NoError(t, unix.Prlimit(pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: before.Max}, nil))
	const tickets = 20
	for i := range tickets {
		p.produce(p.confirmed(fmt.Sprint("b", i)))
	}
	p.eventually("it is alerted", func() (bool, string) {
		n := p.count("SELECT count(*) FROM alerts WHERE kind = 'mail-server-unavailable'")
		return n == 1, fmt.Sprint(n)
	})
	time.Sleep(2 * time.Second) // longer than all retry delays
	require.NoError(t, unix.Prlimit(pid, unix.RLIMIT_NOFILE, &before, nil))
	for i := range tickets {
		require.Equal(t, 1, p.awaitState(fmt.Sprint("ticket:b", i), "SENT").Attempts)
	}
	p.awaitEmpty(0)
	_, metrics := n.get("/metrics")
	require.Contains(t, metrics, `notifyd_lane_paused{lane="ticket"} 0`)
}
