package facts

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/fakes/ledger"
)

// Connection is one to the mail server or to an API.
type Connection = application.Connection

// Activity is what a process did while a missing email was awaited.
type Activity = application.Activity

// Sender is who has opened a connection. It is the zero value if that is not known.
type Sender struct {
	Process string // or the name of the command that orders
	Child   int
	// Start counts from 1 how often the process had been started.
	Start int
}

func (s Sender) String() string {
	text := s.Process
	if s.Start > 1 {
		text += fmt.Sprintf(" (start %d)", s.Start)
	}
	if s.Child != 0 {
		text += fmt.Sprintf(", child %d", s.Child)
	}
	return text
}

// ConnectionNumber counts the connections of one server from 1.
func ConnectionNumber(c Connection) int64 { return c.Session % application.APISessions }

// Senders says who made each attempt of a run, and what that sender did before and after it.
type Senders struct {
	rec     *Record
	history *History
	command string // "order" or "workload": what sends if no process of the file does
}

// Of says who made an attempt.
func (s *Senders) Of(a Attempt) Sender {
	c, _ := s.rec.ConnectionOf(a)
	switch {
	case c.Command:
		return Sender{Process: s.command}
	case c.Process == "":
		return Sender{}
	}
	alive := a.From
	if end, unread := s.history.endedBefore[a.ID]; unread {
		alive = min(alive, end.At)
	}
	starts := Filter(s.history.ProcessEvents, func(e Event) bool { return e.Process == c.Process && e.Kind == started && e.At <= alive })
	return Sender{Process: c.Process, Child: c.Child, Start: max(1, len(starts))}
}

// SendingProcesses names those that have connected to the mail server, in this run or without a fault.
func SendingProcesses(m *Model, rec *Record) (names []string) {
	for _, run := range append([]*Record{rec}, m.FaultFreeRuns...) {
		for _, c := range run.Connections {
			if c.Process != "" && !slices.Contains(names, c.Process) {
				names = append(names, c.Process)
			}
		}
	}
	return names
}

// Dropped reports whether the mail server has closed a connection, other than after QUIT.
func Dropped(c Connection) bool {
	n := len(c.Lines)
	return n > 1 && c.Lines[n-1].Text == ledger.LineServer && !strings.HasPrefix(c.Lines[n-2].Text, "221")
}

// BrokeAfterReply reports whether the mail server has closed an SMTP connection after it had accepted an email, and
// before it accepted another.
func (s *Senders) BrokeAfterReply(a Attempt) bool {
	c, _ := s.rec.ConnectionOf(a)
	later := func(b Attempt) bool { return b.Session == a.Session && b.Stored && b.From >= a.To }
	acceptedOverSMTP := !a.HTTP() && s.history.GotReply(a)
	return acceptedOverSMTP && Dropped(c) && !slices.ContainsFunc(s.history.Attempts, later)
}

// DialogueOf returns the lines of an attempt's connection that belong to it. Those of the first attempt begin with the
// connection, and those of the last one end with it.
func (s *Senders) DialogueOf(a Attempt) []ledger.Line {
	c, _ := s.rec.ConnectionOf(a)
	from := int64(0)
	to := s.rec.Closed
	for _, other := range s.history.Attempts {
		switch {
		case other.Session != a.Session:
		case other.From < a.From:
			from = max(from, beginOf(c, a))
		case other.From > a.From:
			to = min(to, beginOf(c, other)-1)
		}
	}
	return Filter(c.Lines, func(l ledger.Line) bool { return from <= l.At && l.At <= to })
}

// lateGreeting is a little less than the shortest time for which silent-connection holds a connection.
const lateGreeting = 250 * time.Millisecond

// LateGreeting reports whether an attempt is the first of an SMTP connection that had to wait for the server's greeting.
// An attempt begins at MAIL, so its own times do not show that wait.
func (s *Senders) LateGreeting(a Attempt) (opened int64, waited time.Duration, late bool) {
	lines := s.DialogueOf(a)
	greeted := len(lines) > 1 && lines[0].Kind == ledger.LineOpened && lines[1].Kind == ledger.LineServer
	if a.HTTP() || !greeted {
		return 0, 0, false
	}
	waited = Since(lines[1].At, lines[0].At)
	return lines[0].At, waited, waited >= lateGreeting
}

// beginOf is when the client began the request with which an attempt begins.
func beginOf(c Connection, a Attempt) int64 {
	begin := a.From
	for _, l := range slices.Backward(c.Lines) {
		switch {
		case l.At > a.From:
		case l.Kind == ledger.LineClient:
			begin = l.At
		default:
			return begin
		}
	}
	return begin
}

// LeftOpen reports whether a sender did nothing on an SMTP connection after the reply to an attempt: no further
// command, and no close.
func (s *Senders) LeftOpen(a Attempt) bool {
	c, known := s.rec.ConnectionOf(a)
	closed := slices.ContainsFunc(c.Lines, func(l ledger.Line) bool { return l.Kind == ledger.LineClosed && Since(l.At, a.To) < RecordingTime })
	overSMTP := known && !a.HTTP()
	return overSMTP && !closed && !s.rec.WentOn(a)
}

// sideBySideTime is how close two attempts must be to show that their senders work at the same time.
const sideBySideTime = 2 * time.Second

// AtOnce reports whether two attempts came over different connections whose senders were at work at the same time:
// they overlap, or the first one's sender is another, and went on with further emails while the second one's sent.
func (s *Senders) AtOnce(first, second Attempt) bool {
	if first.Session == second.Session {
		return false
	}
	if second.From < first.To {
		return true
	}
	one := s.Of(first)
	other := s.Of(second)
	known := one != Sender{} && other != Sender{}
	if !known || one == other || Since(second.From, first.To) > sideBySideTime {
		return false
	}
	own, _ := s.rec.ConnectionOf(first)
	rival, _ := s.rec.ConnectionOf(second)
	bothOpen := rival.Lines[0].At < own.Lines[len(own.Lines)-1].At
	return bothOpen || slices.ContainsFunc(s.history.Attempts, func(a Attempt) bool {
		goesOn := a.From > second.From && Since(a.From, second.From) <= sideBySideTime
		return goesOn && s.Of(a) == one
	})
}

// Conduct is what a process did after some instant.
type Conduct struct {
	Process string
	// Attempts are those that it began, and Connections those that it opened.
	Attempts    []Attempt
	Connections int
	// Last is its last connection before that instant. It has no lines if there was none.
	Last Connection
	// Starts counts how often it was started.
	Starts int
	// Activity is from the time in which the missing emails were awaited. Its Process is "" if that was not watched.
	Activity
}

// ConductAfter has one for each of some processes, up to a second instant. It has none if the sender of a later attempt is not known.
func (s *Senders) ConductAfter(at, until int64, processes []string) (all []Conduct) {
	between := func(t int64) bool { return at < t && t <= until }
	unknown := func(a Attempt) bool { return between(a.From) && s.Of(a) == Sender{} }
	if len(s.rec.Connections)+len(s.rec.Activities) == 0 || slices.ContainsFunc(s.history.Attempts, unknown) {
		return nil
	}
	for _, name := range processes {
		own := Conduct{Process: name}
		own.Attempts = Filter(s.history.Attempts, func(a Attempt) bool { return between(a.From) && s.Of(a).Process == name })
		for _, c := range s.rec.Connections {
			switch {
			case c.Process != name, len(c.Lines) == 0, c.Lines[0].At > until:
			case c.Lines[0].At > at:
				own.Connections++
			default:
				own.Last = c
			}
		}
		own.Starts = len(Filter(s.history.ProcessEvents, func(e Event) bool { return e.Process == name && e.Kind == started && between(e.At) }))
		own.Activity, _ = Find(s.rec.Activities, func(a application.Activity) bool { return a.Process == name })
		all = append(all, own)
	}
	return all
}

// EndOf returns the event that ended the sender of an attempt, during that attempt or after it. If the record does
// not name the sender, it is the next event that ends any process.
func (s *Senders) EndOf(a Attempt) (Event, bool) {
	process := s.Of(a).Process
	since := a.From
	if end, unread := s.history.endedBefore[a.ID]; unread {
		process = end.Process
		since = min(since, end.At)
	}
	var signal Event // that it had got before the attempt
	for _, e := range s.history.ProcessEvents {
		switch {
		case process != "" && e.Process != process:
		case e.At < since && process != "" && e.Kind == Terminated:
			signal = e
		case e.At < since && e.Kind == started:
			signal = Event{}
		case e.At < since:
		case signal.Kind != "":
			return signal, true
		case e.Ends():
			return e, true
		case process != "" && e.Kind == started: // it had ended by itself, as a cron job does
			return Event{}, false
		}
	}
	return signal, signal.Kind != ""
}

// StillRan reports whether the sender of an attempt was at work when a second one began: it made that one itself, or
// it waited for its reply, and then got it.
func (s *Senders) StillRan(first, second Attempt) bool {
	one := s.Of(first)
	other := s.Of(second)
	sameStart := one.Start > 0 && one.Process == other.Process && one.Start == other.Start
	waited := second.From < first.To && s.history.GotReply(first)
	return sameStart || waited
}

// ReplyOrSenderLost reports whether a duplicate is unavoidable in the strict sense: the reply to the first attempt did
// not reach its sender, or that sender ended before the second. [History.Unavoidable] excuses more.
func (s *Senders) ReplyOrSenderLost(first, second Attempt) bool {
	if outcomeHidden(first) || first.PeerGone || s.commandDied(first, second) {
		return true
	}
	end, ended := s.EndOf(first)
	if !ended {
		return false
	}
	// The event is noted when the process is gone. Another worker may be quicker than that.
	notedLate := Since(end.At, second.From) <= RecordingTime && !s.StillRan(first, second)
	return end.At <= second.From || notedLate
}

// commandDied reports whether order or workload made an attempt itself, and was killed or failed before a second one.
// Unlike the end of a process, that is no event.
func (s *Senders) commandDied(first, second Attempt) bool {
	if c, _ := s.rec.ConnectionOf(first); c.Process != "" && !c.Command {
		return false
	}
	between := func(at int64) bool { return first.From <= at && at <= second.From }
	if o, ordered := s.rec.OrderOf(RecipientOf(first)); ordered && failed(o) && between(o.To) {
		return true
	}
	return slices.ContainsFunc(s.history.Cases, func(c Case) bool { return c.Kills() && c.Sends && between(c.From) })
}
