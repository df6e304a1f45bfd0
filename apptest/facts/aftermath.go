package facts

import (
	"slices"
	"strings"
	"time"

	"mailproof/apptest/application"
	"mailproof/apptest/record"
)

// Statement is one of SQL that failed, or that deleted rows.
type Statement = application.Statement

// Aftermath is what the application did after an email's last attempt, or else after its fault or its order.
type Aftermath struct {
	// Unnamed are the attempts that a fault ended before they named a recipient, and Refused counts the connections
	// that could not be opened. Each may have been for any email.
	Unnamed []Attempt
	Refused int
	// Failed has one entry for each statement and error, the most frequent first.
	Failed []Statement
	// Blocking is one of them that has the email's address, and that would fail again. It may be nil.
	Blocking *Statement
	Deleted  []Statement
}

// LostAt is when a missing email's last attempt began, or else its fault or its order.
func LostAt(rec *Record, recipient string, attempts []Attempt) int64 {
	if len(attempts) > 0 {
		return attempts[len(attempts)-1].From
	}
	since := waitsSince(rec, recipient)
	if p, met := rec.CaseOf(recipient); met {
		since = max(since, p.From)
	}
	return since
}

// IsInsert reports whether a statement adds rows.
func IsInsert(s Statement) bool { return strings.HasPrefix(s.Name, "INSERT ") }

// Write is a statement that changed rows soon after an order.
type Write struct {
	Statement
	After time.Duration // the beginning of the order
	// Sent counts the emails that were stored since the statement had last changed rows, or since the run began.
	Sent int
}

// WritesNear returns those that may have met the rows of an order: its own, and the first of each other kind that
// followed, unless the addresses of other customers account for all its rows.
func WritesNear(r *Run, recipient string) (all []Write) {
	o, ordered := r.OrderOf(recipient)
	if !ordered {
		return nil
	}
	previous := map[string]int64{}
	for _, s := range r.Writes {
		since := previous[s.Name]
		previous[s.Name] = s.From
		near := s.From >= o.From && Since(s.From, o.To) <= RecordingTime+r.Again
		onlyNamedRows := namesCustomer(r.Promises, s) && s.Rows <= uint64(len(s.Addresses))
		laterInsert := IsInsert(s) && s.From > o.To
		ofAnother := !Names(s, recipient) && (onlyNamedRows || laterInsert)
		seen := slices.ContainsFunc(all, func(w Write) bool { return w.Name == s.Name })
		if near && !ofAnother && !seen {
			sent := Filter(r.Attempts, func(a Attempt) bool { return a.Stored && since < a.DotAt && a.DotAt < s.From })
			all = append(all, Write{Statement: s, After: Since(s.From, o.From), Sent: len(sent)})
		}
	}
	return all
}

// AftermathOf returns what happened in the window of a missing email, and the later statements with its address.
func AftermathOf(r *Run, w Window, attempts []Attempt) (next Aftermath) {
	if len(attempts) == 0 {
		next.Refused = refusedConnections(r)
	}
	next.Unnamed = Filter(UnnamedAfter(r.History, w.From), func(a Attempt) bool { return w.Has(a.From) })
	for _, s := range r.Statements {
		own := Names(s, w.Recipient)
		if !own {
			s = w.clip(s)
		}
		switch {
		case s.Count == 0, s.To < w.From, !own && namesCustomer(r.Promises, s):
		case s.State != "":
			next.Failed = addStatement(next.Failed, s)
			if next.Blocking == nil && own && blocks(r, s) {
				next.Blocking = &s
			}
		case own || mayHaveDeleted(r.Record, r.History, s, attempts):
			next.Deleted = addStatement(next.Deleted, s)
		}
	}
	slices.SortStableFunc(next.Failed, func(a, b Statement) int { return b.Count - a.Count })
	return next
}

// clip counts only the runs of a statement that are known to be in the window. The record has its first and its last.
func (w Window) clip(s Statement) Statement {
	switch {
	case w.Has(s.From) && w.Has(s.To):
	case w.Has(s.From):
		s.To = s.From
		s.Count = 1
	case w.Has(s.To):
		s.From = s.To
		s.Count = 1
	default:
		s.Count = 0
	}
	return s
}

// addStatement sums up those with one name and one kind of error.
func addStatement(all []Statement, s Statement) []Statement {
	i := slices.IndexFunc(all, func(other Statement) bool { return sameKind(s, other) })
	if i < 0 {
		return append(all, s)
	}
	all[i].Count, all[i].Rows = all[i].Count+s.Count, all[i].Rows+s.Rows
	all[i].To = max(all[i].To, s.To)
	return all
}

func sameKind(a, b Statement) bool { return a.Name == b.Name && a.State == b.State }

// Names reports whether a statement carries an address. Other bytes may stand beside it, because it was cut
// from a binary protocol.
func Names(s Statement, recipient string) bool {
	return slices.ContainsFunc(s.Addresses, func(address string) bool { return strings.Contains(address, recipient) })
}

func namesCustomer(promises map[string][]Promise, s Statement) bool {
	for recipient := range promises {
		if Names(s, recipient) {
			return true
		}
	}
	return false
}

// permanentStates are the classes of SQLSTATE for which the same statement fails again: bad data, a violated
// constraint, an error in the SQL, and one that a trigger raises in Postgres or MySQL.
var permanentStates = []string{"22", "23", "42", "P0", "45"}

// blocks reports whether a failed statement with the address of an email keeps it from being sent.
func blocks(r *Run, s Statement) bool {
	if !slices.ContainsFunc(permanentStates, func(class string) bool { return strings.HasPrefix(s.State, class) }) {
		return false
	}
	// One after which its customer's email has arrived does no harm.
	survived := slices.ContainsFunc(r.Statements, func(other Statement) bool {
		return sameKind(s, other) && len(other.Addresses) == 1 && slices.ContainsFunc(r.Attempts, func(a Attempt) bool {
			return a.Stored && a.From > other.From && Names(other, RecipientOf(a))
		})
	})
	// One that has failed before any fault belongs to a timer, or to each order.
	injected := FirstInjection(r)
	routine := slices.ContainsFunc(r.Statements, func(other Statement) bool { return sameKind(s, other) && other.From < injected })
	return !survived && !routine
}

// FirstInjection is when a fault first met an attempt, a step or a process. A refused connection has no time, so
// then it is the beginning of the run.
func FirstInjection(r *Run) int64 {
	times := Map(r.Cases, func(p Case) int64 { return p.From })
	if a, ok := Find(r.Attempts, func(a Attempt) bool { return a.Fault != "" }); ok {
		times = append(times, a.From)
	}
	if e, ok := Find(r.ProcessEvents, func(e Event) bool { return e.Kind != started }); ok {
		times = append(times, e.At)
	}
	if len(times) == 0 || refusedConnections(r) > 0 {
		return r.Began
	}
	return slices.Min(times)
}

// mayHaveDeleted reports whether a DELETE without an address directly follows one of an email's attempts, or
// follows nothing, as a clean-up does. Any other is that of another email's job, or of a link that was being opened.
func mayHaveDeleted(rec *Record, h *History, s Statement, attempts []Attempt) bool {
	if slices.ContainsFunc(rec.Opens, func(o record.Open) bool { return o.From <= s.From && s.From <= o.To }) {
		return false
	}
	for _, a := range slices.Backward(h.Attempts) {
		if a.From < s.From && Since(s.From, a.To) < RecordingTime {
			return slices.ContainsFunc(attempts, func(own Attempt) bool { return own.ID == a.ID })
		}
	}
	return Since(s.From, rec.Ordered) > RecordingTime
}

// UnnamedAfter lists the attempts after an instant that a fault has ended before they named a recipient.
func UnnamedAfter(h *History, at int64) []Attempt {
	return Filter(h.AttemptsTo[""], func(a Attempt) bool { return a.Fault != "" && a.From > at })
}

// UnnamedBefore returns the latest of them between the order of an email and its last attempt.
func UnnamedBefore(rec *Record, h *History, recipient string, attempts []Attempt) (Attempt, bool) {
	for _, a := range slices.Backward(UnnamedAfter(h, waitsSince(rec, recipient))) {
		if len(attempts) > 0 && a.From < attempts[len(attempts)-1].From {
			return a, true
		}
	}
	return Attempt{}, false
}

// WaitedWhileRefused reports whether an email was ordered before the mail server stopped refusing connections, and
// had not had its last attempt by then.
func WaitedWhileRefused(rec *Record, recipient string, attempts []Attempt) bool {
	injected := rec.Fault == "refused" && rec.Witness != ""
	doneBefore := len(attempts) > 0 && attempts[len(attempts)-1].From < rec.Repaired
	return injected && waitsSince(rec, recipient) < rec.Repaired && !doneBefore
}

// waitsSince is when the order of a recipient began, or else the workload.
func waitsSince(rec *Record, recipient string) int64 {
	if o, ordered := rec.OrderOf(recipient); ordered {
		return o.From
	}
	return rec.Began
}

// refusedConnections is 0 if the kernel's count may be of other servers than the mail server.
func refusedConnections(r *Run) int {
	usual := slices.ContainsFunc(r.FaultFreeRuns, func(run *Record) bool { return run.Unconnected > 0 })
	if usual || len(r.Cases) > 0 || r.Ever(Killed, Terminated) {
		return 0
	}
	return r.Unconnected
}
