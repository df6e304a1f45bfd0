package verify

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/harness/evidence"
)

// timelineEntry is one piece of evidence on the run's time base.
type timelineEntry struct {
	at   int64
	text string
	of   string // the process that it is about
}

// Timeline returns one line per piece of evidence about an email, in order of time. Times are
// milliseconds since its first operation, or since the start of the run.
func (e *Evidence) Timeline(key string) []string {
	m := e.Mails.ByKey[key]
	if m == nil {
		return nil
	}
	var lines []timelineEntry
	lines = append(lines, opLines(m)...)
	lines = append(lines, transitionLines(e.Columns.Mails, m)...)
	lines = append(lines, attemptLines(m)...)
	lines = append(lines, faultLines(e.faults, e.processes, m, lines)...)
	slices.SortStableFunc(lines, func(a, b timelineEntry) int {
		switch {
		case a.at < b.at:
			return -1
		case a.at > b.at:
			return 1
		}
		return 0
	})
	lines = shorten(lines)
	zero := e.clock.start
	if len(m.Ops) > 0 {
		zero = m.Ops[0].Call
	}
	var out []string
	for _, l := range lines {
		out = append(out, fmt.Sprintf("%10.1f ms  %s", float64(l.at-zero)/1e6, l.text))
	}
	for _, text := range endLines(e.Final, m) {
		out = append(out, "       end     "+text)
	}
	return out
}

// shorten cuts what happened to one process while nothing happened to the email:
// an email that waits for its lease may see thirty restarts.
func shorten(lines []timelineEntry) []timelineEntry {
	const keep = 3 // killed, started, ready
	var out []timelineEntry
	for i := 0; i < len(lines); {
		end := i + 1
		for lines[i].of != "" && end < len(lines) && lines[end].of == lines[i].of {
			end++
		}
		if end-i <= keep+1 {
			out = append(out, lines[i:end]...)
		} else {
			out = append(out, lines[i:i+keep]...)
			last := lines[end-1]
			last.text = fmt.Sprintf("process     %s: %d more events up to here", last.of, end-i-keep)
			out = append(out, last)
		}
		i = end
	}
	return out
}

func opLines(m *Mail) []timelineEntry {
	var lines []timelineEntry
	for _, o := range m.Ops {
		what := o.Name + " of booking " + o.Booking
		if o.Terms.Way != "" {
			what = o.Name + " by " + string(o.Terms.Way)
		} else if o.Name == evidence.OpUnsubscribe {
			what = o.Name + " of " + o.Recipient
		}
		text := fmt.Sprintf("client      %s: %s after %.1f ms", what, o.Outcome, float64(o.Return-o.Call)/1e6)
		if o.Saw != nil {
			text += ", " + stateInWords(o.Saw)
		}
		if isSQL(o) && o.Answer != "" {
			text += ", " + o.Answer
		}
		if o.Err != "" {
			text += " (" + o.Err + ")"
		}
		lines = append(lines, timelineEntry{at: o.Call, text: text})
	}
	return lines
}

func transitionLines(columns MailColumns, m *Mail) []timelineEntry {
	var lines []timelineEntry
	for i := range m.Transitions {
		tr := &m.Transitions[i]
		var text string
		switch {
		case tr.Op == "DELETE":
			text = "row         deleted, it was " + tr.From
		case tr.From == "":
			text = "row         created as " + tr.To
		case tr.From == tr.To && !tr.claim:
			text = "row         " + tr.To + " still: " + changedColumns(tr)
		default:
			text = fmt.Sprintf("row         %s → %s", tr.From, tr.To)
		}
		for _, col := range []string{columns.Attempts, columns.Token} {
			if v := tr.New[col]; v != "" && v != tr.Before[col] && tr.From != "" {
				text += fmt.Sprintf(", %s %s", col, v)
			}
		}
		if due, err := parsePGTime(tr.New[columns.NextAttemptAt]); err == nil && tr.To == stFailed {
			text += fmt.Sprintf(", next attempt due %.1f ms later", float64(due.Sub(tr.CommitAt))/1e6)
		}
		lines = append(lines, timelineEntry{at: tr.At, text: fmt.Sprintf("%s (commit %d)", text, tr.Order)})
	}
	return lines
}

func changedColumns(tr *Transition) string {
	var changed []string
	for col, v := range tr.New {
		if tr.Before[col] != v {
			changed = append(changed, col)
		}
	}
	for col := range tr.Before {
		if _, ok := tr.New[col]; !ok {
			changed = append(changed, col)
		}
	}
	if len(changed) == 0 {
		return "nothing changed"
	}
	slices.Sort(changed)
	return strings.Join(changed, ", ") + " changed"
}

func attemptLines(m *Mail) []timelineEntry {
	var lines []timelineEntry
	for _, a := range m.Attempts {
		text := fmt.Sprintf("server      attempt %d from %s for %s, session %d", a.ID, a.Client, a.Recipient, a.Session)
		if a.Backup {
			text += " of the backup"
		}
		if a.Fault != "" {
			text += ", fault " + a.Fault
		}
		lines = append(lines, timelineEntry{at: a.From, text: text})
		if a.DotAt > 0 {
			lines = append(lines, timelineEntry{at: a.DotAt, text: fmt.Sprintf("server      attempt %d: dot read, %s", a.ID, kept(a))})
		}
		lines = append(lines, timelineEntry{at: a.To, text: fmt.Sprintf("server      attempt %d over at %s: %s", a.ID, a.Stage, outcomeOf(a))})
	}
	return lines
}

func kept(a *evidence.Attempt) string {
	switch {
	case a.Stored:
		return "a copy is kept"
	case a.Deduplicated:
		return "key known, no second copy kept"
	default:
		return "nothing kept"
	}
}

func outcomeOf(a *evidence.Attempt) string {
	text := "no whole reply written"
	if a.ReplyWritten {
		text = "replied " + a.Reply
	}
	if a.ReplyWritten && a.PeerGone {
		text += " to a client that was gone"
	}
	if a.ClosedWithoutStoring {
		text += ", closed without storing"
	}
	if a.Breach {
		text += ", in breach of the protocol"
	}
	return text
}

// faultLines are the faults and process events that lie within the email's life
// and may have touched it.
func faultLines(faults faultLog, processes *processLog, m *Mail, life []timelineEntry) []timelineEntry {
	if len(life) == 0 {
		return nil
	}
	from, to := life[0].at, life[0].at
	for _, l := range life {
		from, to = min(from, l.at), max(to, l.at)
	}
	var lines []timelineEntry
	for i := range faults {
		f := &faults[i]
		affected := slices.Contains(f.Keys, m.Key)
		if f.Outcome != evidence.Installed || !affected && (len(f.Keys) > 0 || f.Start > to || f.End < from) {
			continue
		}
		lines = append(lines,
			timelineEntry{at: f.Start, text: fmt.Sprintf("fault       %s on %s begins", f.Name, f.Target)},
			timelineEntry{at: f.End, text: fmt.Sprintf("fault       %s removed: %s", f.Name, f.Witness)})
	}
	mine := map[string]bool{}
	for _, a := range m.Attempts {
		if name := processes.ofClient(a.Client); name != "" {
			mine[name] = true
		}
	}
	for i := range processes.events {
		p := &processes.events[i]
		if p.At < from || p.At > to || len(mine) > 0 && !mine[p.Name] {
			continue
		}
		text := fmt.Sprintf("process     %s (pid %d) %s %s", p.Name, p.PID, p.Event, p.Detail)
		lines = append(lines, timelineEntry{at: p.At, text: strings.TrimRight(text, " "), of: p.Name})
	}
	return lines
}

func endLines(final *evidence.Final, m *Mail) []string {
	var lines []string
	for _, r := range m.Rows {
		text := fmt.Sprintf("row         %s, %d attempts, token %d, %d unresolved", r.State, r.Attempts, r.Token, r.Unresolved)
		if r.LastError != "" {
			text += ", last error: " + r.LastError
		}
		lines = append(lines, text)
	}
	if len(m.Rows) == 0 {
		lines = append(lines, "row         none")
	}
	for _, o := range m.Outbox {
		lines = append(lines, fmt.Sprintf("outbox      event %s, published %t, dead %t", o.EventID, o.Published, o.Dead))
	}
	if m.DeadLetters > 0 {
		lines = append(lines, fmt.Sprintf("dead letter %d in the queue", m.DeadLetters))
	}
	alerts := map[string]int{}
	for _, a := range m.Alerts {
		alerts[a.Kind]++
	}
	for _, kind := range slices.Sorted(maps.Keys(alerts)) {
		lines = append(lines, fmt.Sprintf("alert       %s ×%d", kind, alerts[kind]))
	}
	lines = append(lines, fmt.Sprintf("customer    %d copies", len(m.storedAll())))
	if final != nil && final.Pending[m.Key] != "" {
		lines = append(lines, "waiting     "+final.Pending[m.Key])
	}
	return lines
}
