package judge

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/fakes/ledger"
)

// connect opens a connection of a process, which is "" for a client that has hung up, and returns its session.
func (s *story) connect(process string, child int) int64 {
	at := s.pass(time.Millisecond)
	s.Connections = append(s.Connections, application.Connection{
		Session: int64(len(s.Connections) + 1), Process: process, Child: child, Lines: []ledger.Line{{At: at, Kind: ledger.LineOpened}},
	})
	return int64(len(s.Connections))
}

func (s *story) disconnect(session int64) {
	c := &s.Connections[session-1]
	c.Lines = append(c.Lines, ledger.Line{At: s.pass(1), Kind: ledger.LineClosed, Text: ledger.LineClient})
}

// on sends the email of a customer on an open connection.
func (s *story) on(session int64, transport string, n int) *facts.Attempt {
	a := s.confirm(n)
	a.Session, a.Transport = session, transport
	return a
}

// by sends it on a connection of its own.
func (s *story) by(process, transport string, n int) *facts.Attempt {
	session := s.connect(process, 0)
	a := s.on(session, transport, n)
	s.disconnect(session)
	return a
}

// restart lets a second pass, and starts the worker.
func (s *story) restart() {
	s.pass(time.Second)
	s.event("worker", "started")
}

// withWorker lets a worker send all emails in turn, but those of customers 3 and 4 in the run with a fault.
func withWorker(transport string, plot func(*story)) func(*story) {
	return func(s *story) {
		s.event("worker", "started")
		s.orders()
		s.each(func(n int) { s.by("worker", transport, n) }, 3, 4)
		if s.broken() {
			plot(s)
		}
	}
}

func TestAReplyToADeadSenderWasNotRead(t *testing.T) {
	const api = "sendgrid"
	again := func(s *story) {
		s.restart()
		s.by("worker", api, 3)
		s.by("worker", api, 4)
	}
	afterEnd := func(what string) func(*story) {
		return withWorker(api, func(s *story) {
			s.event("worker", what)
			s.pass(300 * time.Millisecond)
			s.by("", api, 3)
			again(s)
		})
	}
	plots{
		"the fake takes the connection after the kill": {"pass unavoidable=1", afterEnd(application.Killed)},
		"it reads a kept connection after the kill": {"pass unavoidable=1", withWorker(api, func(s *story) {
			kept := s.connect("worker", 0)
			s.event("worker", application.Killed)
			s.on(kept, api, 3)
			again(s)
		})},
		"it does so only after the restart": {"pass unavoidable=1", withWorker(api, func(s *story) {
			kept := s.connect("worker", 0)
			s.event("worker", application.Killed)
			s.restart()
			s.on(kept, api, 3)
			s.by("worker", api, 3)
			s.by("worker", api, 4)
		})},
		"the next process sends twice": {"fail avoidable=1", withWorker(api, func(s *story) {
			s.event("worker", application.Killed)
			again(s)
			s.by("worker", api, 3)
		})},
		"another child goes on, and sends twice": {"fail avoidable=1", withWorker(api, func(s *story) {
			kept := s.connect("worker", 7)
			s.event("worker", application.Killed)
			s.on(kept, api, 4)
			s.on(kept, api, 3)
			s.by("worker", api, 3)
		})},
	}.judge(t, Settings{})

	killed := Judge(tell(1, Settings{}, afterEnd(application.Killed)))
	require.Regexp(t, `(?s)worker killed.*attempt 1: stored; the sender got no reply`, strings.Join(killed.Emails[0].Timeline, "\n"))

	stopped := Judge(tell(1, Settings{}, afterEnd(application.Terminated)))
	require.Len(t, stopped.Causes, 1)
	require.EqualValues(t, noGracefulStop, stopped.Causes[0].ID)
	require.Regexp(t, `(?s)worker got SIGTERM.*attempt 1: stored; the sender got no reply`, strings.Join(stopped.Emails[0].Timeline, "\n"))

	onKeptConnection := Judge(tell(1, Settings{}, withWorker(api, func(s *story) {
		kept := s.connect("worker", 0)
		s.event("worker", application.Terminated)
		s.event("worker", "ended after SIGTERM: signal: terminated")
		s.on(kept, api, 3)
		again(s)
	})))
	require.EqualValues(t, noGracefulStop, onKeptConnection.Causes[0].ID)
	require.Contains(t, strings.Join(onKeptConnection.Emails[0].Timeline, "\n"), "attempt 1: stored; the sender got no reply")
}

func TestOnlyItsOwnNextEmailShowsThatASenderHadGoneOn(t *testing.T) {
	const api = "sendgrid"
	// killedAfter opens connections, and sends the emails from that of customer 3 on these. Then that one comes again.
	killedAfter := func(transport string, wait time.Duration, connections int, used ...int64) func(*story) {
		return func(s *story) {
			s.orders()
			s.each(func(n int) { s.by("worker", transport, n) }, []int{3, 4, 5}[:len(used)]...)
			if !s.broken() {
				return
			}
			before := int64(len(s.Connections))
			for range connections {
				s.connect("worker", 0)
			}
			for i, connection := range used {
				s.on(before+connection, transport, 3+i)
			}
			s.pass(wait)
			s.event("worker", application.Killed)
			for i := range int64(connections) {
				s.disconnect(before + i + 1)
			}
			s.restart()
			s.by("worker", transport, 3)
		}
	}
	const goneOn, excused = "fail avoidable=1", "pass unavoidable=1"
	plots{
		"one HTTP connection":           {goneOn, killedAfter(api, 0, 1, 1, 1, 1)},
		"two in turn":                   {goneOn, killedAfter(api, 0, 2, 1, 2, 1)},
		"two threads":                   {excused, killedAfter(api, 0, 2, 1, 2)},
		"threads that share a pool":     {excused, killedAfter(api, 0, 3, 1, 1, 1)},
		"threads, long after it":        {goneOn, killedAfter(api, facts.RecordingTime, 3, 1, 2)},
		"the same SMTP session":         {goneOn, killedAfter("smtp", 0, 2, 1, 1)},
		"the session of another thread": {excused, killedAfter("smtp", 0, 2, 1, 2, 2)},
		"another process": {excused, withWorker("smtp", func(s *story) {
			s.by("worker", "smtp", 3)
			s.by("second", "smtp", 4)
			s.event("worker", application.Killed)
			s.by("second", "smtp", 3)
		})},
	}.judge(t, Settings{})
}

func TestThreadsThatShareABatchMustNoteAnEmailWhileAnotherIsHeld(t *testing.T) {
	// heldFor accepts the email of customer 3, and holds that of customer 4 on another connection until the kill.
	heldFor := func(wait time.Duration, holder string) func(*story) {
		return withWorker("smtp", func(s *story) {
			one := s.connect("worker", 0)
			other := s.connect(holder, 0)
			s.on(other, "smtp", 4)
			held := len(s.Rows) - 1
			s.on(one, "smtp", 3)
			s.pass(wait)
			s.event("worker", application.Killed)
			s.Rows[held].To = s.pass(time.Millisecond)
			s.Rows[held].PeerGone = true
			s.restart()
			s.by("worker", "smtp", 3)
		})
	}
	plots{
		"killed at once": {"pass unavoidable=1", heldFor(facts.RecordingTime/4, "worker")},
		"killed later":   {"fail avoidable=1", heldFor(facts.RecordingTime, "worker")},
	}.judge(t, Settings{})
	for holder, want := range map[string]defect{"worker": batchRepeated, "second": repeated} {
		result := Judge(tell(1, Settings{}, heldFor(facts.RecordingTime, holder)))
		require.Len(t, result.Causes, 1)
		require.EqualValues(t, want, result.Causes[0].ID, "the other email is one of %s", holder)
	}
}

func TestSIGTERMIsNotBlamedForACopyWhileItsSenderStillRan(t *testing.T) {
	for name, c := range map[string]struct {
		want defect
		then func(*story)
	}{
		"the same start sends it": {repeated, func(s *story) { s.by("worker", "smtp", 3) }},
		"the same start hangs up and sends it": {repeated, func(s *story) {
			s.Rows[len(s.Rows)-1].PeerGone = true
			s.by("worker", "smtp", 3)
		}},
		"another worker sends it before the reply": {twoSenders, func(s *story) {
			s.by("other", "smtp", 3)
			s.Rows[len(s.Rows)-2].To = s.pass(1)
		}},
		"the next start sends it": {noGracefulStop, func(s *story) {
			s.restart()
			s.by("worker", "smtp", 3)
		}},
	} {
		result := Judge(tell(1, Settings{}, withWorker("smtp", func(s *story) {
			s.by("worker", "smtp", 4)
			s.by("worker", "smtp", 3)
			s.event("worker", application.Terminated)
			c.then(s)
		})))
		require.EqualValues(t, c.want, result.Causes[0].ID, name)
	}
}
