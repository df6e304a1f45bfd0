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

// ConnectionOf returns that of an attempt, if the record has it.
func (r *Record) ConnectionOf(a Attempt) (Connection, bool) {
	return Find(r.Connections, func(c Connection) bool { return c.Session == a.Session && len(c.Lines) > 0 })
}

// ConnectionNumber counts the connections of one server from 1.
func ConnectionNumber(c Connection) int64 { return c.Session % application.APISessions }

// SenderOf says who made an attempt.
func (r *Run) SenderOf(a Attempt) Sender {
	c, _ := r.ConnectionOf(a)
	switch {
	case c.Command && r.Order:
		return Sender{Process: "order"}
	case c.Command:
		return Sender{Process: "workload"}
	case c.Process == "":
		return Sender{}
	}
	alive := a.From
	if end, unread := r.endedBefore[a.ID]; unread {
		alive = min(alive, end.At)
	}
	starts := Filter(r.ProcessEvents, func(e Event) bool { return e.Process == c.Process && e.Kind == started && e.At <= alive })
	return Sender{Process: c.Process, Child: c.Child, Start: max(1, len(starts))}
}

// SendingProcesses names those that have connected to the mail server, in this run or without a fault.
func (r *Run) SendingProcesses() (names []string) {
	for _, run := range append([]*Record{r.Record}, r.FaultFreeRuns...) {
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
func (r *Run) BrokeAfterReply(a Attempt) bool {
	c, _ := r.ConnectionOf(a)
	later := func(b Attempt) bool { return b.Session == a.Session && b.Stored && b.From >= a.To }
	acceptedOverSMTP := !a.HTTP() && r.GotReply(a)
	return acceptedOverSMTP && Dropped(c) && !slices.ContainsFunc(r.Attempts, later)
}

// DialogueOf returns the lines of an attempt's connection that belong to it. Those of the first attempt begin with the
// connection, and those of the last one end with it.
func (r *Run) DialogueOf(a Attempt) []ledger.Line {
	c, _ := r.ConnectionOf(a)
	from, to := int64(0), r.Closed
	for _, other := range r.Attempts {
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
func (r *Run) LateGreeting(a Attempt) (opened int64, waited time.Duration, late bool) {
	lines := r.DialogueOf(a)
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
func (r *Run) LeftOpen(a Attempt) bool {
	c, known := r.ConnectionOf(a)
	closed := slices.ContainsFunc(c.Lines, func(l ledger.Line) bool { return l.Kind == ledger.LineClosed && Since(l.At, a.To) < RecordingTime })
	overSMTP := known && !a.HTTP()
	return overSMTP && !closed && !r.WentOn(a)
}

// sideBySideTime is how close two attempts must be to show that their senders work at the same time.
const sideBySideTime = 2 * time.Second

// AtOnce reports whether two attempts came over different connections whose senders were at work at the same time:
// they overlap, or the first one's sender is another, and went on with further emails while the second one's sent.
func (r *Run) AtOnce(first, second Attempt) bool {
	if first.Session == second.Session {
		return false
	}
	if second.From < first.To {
		return true
	}
	one, other := r.SenderOf(first), r.SenderOf(second)
	known := one != Sender{} && other != Sender{}
	if !known || one == other || Since(second.From, first.To) > sideBySideTime {
		return false
	}
	own, _ := r.ConnectionOf(first)
	rival, _ := r.ConnectionOf(second)
	bothOpen := rival.Lines[0].At < own.Lines[len(own.Lines)-1].At
	return bothOpen || slices.ContainsFunc(r.Attempts, func(a Attempt) bool {
		goesOn := a.From > second.From && Since(a.From, second.From) <= sideBySideTime
		return goesOn && r.SenderOf(a) == one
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
func (r *Run) ConductAfter(at, until int64, processes []string) (all []Conduct) {
	between := func(t int64) bool { return at < t && t <= until }
	unknown := func(a Attempt) bool { return between(a.From) && r.SenderOf(a) == Sender{} }
	if len(r.Connections)+len(r.Activities) == 0 || slices.ContainsFunc(r.Attempts, unknown) {
		return nil
	}
	for _, name := range processes {
		own := Conduct{Process: name}
		own.Attempts = Filter(r.Attempts, func(a Attempt) bool { return between(a.From) && r.SenderOf(a).Process == name })
		for _, c := range r.Connections {
			switch {
			case c.Process != name, len(c.Lines) == 0, c.Lines[0].At > until:
			case c.Lines[0].At > at:
				own.Connections++
			default:
				own.Last = c
			}
		}
		own.Starts = len(Filter(r.ProcessEvents, func(e Event) bool { return e.Process == name && e.Kind == started && between(e.At) }))
		own.Activity, _ = Find(r.Activities, func(a application.Activity) bool { return a.Process == name })
		all = append(all, own)
	}
	return all
}
