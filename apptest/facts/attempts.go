package facts

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"mailproof/apptest/application"
	"mailproof/apptest/record"
	"mailproof/fakes/ledger"
)

// Attempt is one attempt to hand over an email to one recipient.
type Attempt = ledger.Attempt

// Transaction is the same for the rows of all recipients of one attempt.
type Transaction struct {
	transport, hash string
	session, dot    int64
}

func TransactionOf(a Attempt) Transaction {
	return Transaction{a.Transport, a.BodyHash, a.Session, a.DotAt}
}

func RecipientOf(a Attempt) string { return strings.ToLower(a.Recipient) }

func ByTime(a, b Attempt) int { return cmp.Compare(a.From, b.From) }

func IsSMS(subject string) bool { return strings.HasPrefix(subject, application.SMS) }

// Misled reports whether a reply said that a stored email had failed.
func Misled(a Attempt) bool { return a.HTTP() && a.Stored && a.Code >= 500 }

// WasReset reports whether a fault has ended an attempt with a TCP reset.
func WasReset(a Attempt) bool { return strings.HasSuffix(a.Fault, ":reset") }

// FailedInBatch reports whether an email failed inside a reply with status 200.
func FailedInBatch(a Attempt) bool {
	return a.HTTP() && a.Code >= 400 && strings.HasPrefix(a.Reply, "200")
}

// Permanent reports whether a server has refused an attempt by itself, and would refuse the same one again.
func Permanent(a Attempt) bool {
	if !a.HTTP() {
		return a.Fault == "" && a.Code/100 == 5
	}
	temporary := a.Code == 408 || a.Code == 429 || strings.Contains(a.Reply, "concurrent_idempotent_requests")
	return a.Fault == "" && a.Code/100 == 4 && !temporary
}

// Disturbed reports whether a fault has failed an attempt, as far as its sender can tell.
func (h *History) Disturbed(a Attempt) bool {
	succeeded := a.Stored && h.GotReply(a) && !Misled(a)
	return a.Fault != "" && !succeeded
}

// RejectedForNow reports whether the sender has read a fault's "try again later" for a recipient.
func (h *History) RejectedForNow(a Attempt) bool {
	temporary := a.Code/100 == 4 || a.HTTP() && a.Code/100 == 5
	rejected := a.Fault != "" && !a.Stored && a.Recipient != ""
	return rejected && temporary && h.GotReply(a)
}

// SameTransaction reports whether a rejected recipient belongs to the email of one that was accepted.
func SameTransaction(rejected, accepted Attempt) bool {
	overlap := rejected.From < accepted.DotAt && rejected.To >= accepted.From
	return accepted.Stored && rejected.Session == accepted.Session && overlap
}

// Abandoned lists the SMTP transactions without a recipient that ended with this code although no fault met them.
func (h *History) Abandoned(code int) []Attempt {
	return Filter(h.AttemptsTo[""], func(a Attempt) bool { return !a.HTTP() && a.Code == code && a.Fault == "" })
}

// Event is something that happened to a process, a service or a step of the application.
type Event struct {
	At      int64
	Process string
	Kind    EventKind
}

// EventKind completes a sentence that begins with the name of the process.
type EventKind string

// The kinds on which a verdict depends.
const (
	started    EventKind = "started"
	Killed     EventKind = application.Killed
	Terminated EventKind = application.Terminated
	Paused     EventKind = application.Paused
	KeptDown   EventKind = application.KeptDown
	// KilledAfterTerm follows Terminated.
	KilledAfterTerm EventKind = application.KilledAfterTerm
)

// Crashed reports whether a process has ended with an error by itself.
func (e Event) Crashed() bool { return strings.HasPrefix(string(e.Kind), application.Ended) }

// InCrashLoop reports whether an event is a crash or a start of a process that has crashed before, since an instant.
func (h *History) InCrashLoop(e Event, since int64) bool {
	crashes := Filter(h.ProcessEvents, func(other Event) bool {
		between := since <= other.At && other.At <= e.At
		return between && other.Process == e.Process && other.Crashed()
	})
	return len(crashes) > 1 && (e.Crashed() || e.Kind == started)
}

// History is the attempts and events of a run, from which follows what a sender could know.
type History struct {
	Attempts      []Attempt            // by beginning
	AttemptsTo    map[string][]Attempt // the same for each recipient
	ProcessEvents []Event
	Cases         []Case // the steps or services that the fault has broken
	Parallel      int    // max number of emails in progress at the same time

	events         []application.Event
	held           *heldReply // nil unless a sender has waited long enough for one
	repeatedOrders []record.Repeat
	chained        bool              // the cases are those of a schedule
	endedBefore    map[int64]Event   // what had ended the sender of an attempt before its reply, by its ID
	programs       map[int64]program // by session
	threaded       func() bool       // a program may send several emails at once
}

func newHistory(rows []Attempt, events []application.Event) *History {
	h := &History{Attempts: slices.SortedStableFunc(slices.Values(rows), ByTime), AttemptsTo: map[string][]Attempt{}, events: events}
	h.ProcessEvents = eventsOf(events)
	h.threaded = (&Record{Rows: rows}).hasThreads
	open := map[int64]int64{} // the end of each session's latest attempt
	for _, a := range h.Attempts {
		h.AttemptsTo[RecipientOf(a)] = append(h.AttemptsTo[RecipientOf(a)], a)
		open[a.Session] = cmp.Or(a.To, math.MaxInt64)
		for session, end := range open {
			if end <= a.From && session != a.Session {
				delete(open, session)
			}
		}
		h.Parallel = max(h.Parallel, len(open))
	}
	return h
}

// GotReply reports whether the sender was there when the reply to an attempt was written.
func (*History) GotReply(a Attempt) bool { return a.ReplyWritten && !a.PeerGone }

// Happened reports whether a process had one of the events between two instants.
func (h *History) Happened(from, to int64, kinds ...EventKind) bool {
	return slices.ContainsFunc(h.ProcessEvents, func(e Event) bool { return e.At >= from && e.At <= to && slices.Contains(kinds, e.Kind) })
}

// Ever reports whether a process had one of the events.
func (h *History) Ever(kinds ...EventKind) bool { return h.Happened(0, math.MaxInt64, kinds...) }

// Routine reports whether an event is a start that follows no other event of its process, as those of a cron job.
func (h *History) Routine(start Event) bool {
	for _, e := range slices.Backward(h.ProcessEvents) {
		if e.At < start.At && e.Process == start.Process {
			return start.Kind == started && e.Kind == started
		}
	}
	return start.Kind == started
}

// LackedReset reports whether a MAIL inside a transaction explains a missing email. That MAIL names no recipient.
// So for an email with attempts of its own, it does only if nothing has arrived since.
func (h *History) LackedReset(attempts []Attempt) bool {
	return slices.ContainsFunc(h.Abandoned(503), func(nested Attempt) bool {
		return len(attempts) == 0 || !slices.ContainsFunc(h.Attempts, func(a Attempt) bool { return a.Stored && a.From > nested.From })
	})
}

// ShownReply is a reply in a timeline. The body of an API's success has only ids, and is left out.
func ShownReply(a Attempt) string {
	text := strings.Join(strings.Fields(a.Reply), " ")
	switch {
	case a.HTTP() && a.Stored && a.Code/100 == 2:
		status, _, _ := strings.Cut(text, " ")
		return status
	case a.HTTP() && strings.Contains(text, `"`) && !strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) }):
		return text
	}
	return strconv.Quote(a.Reply)
}
