package judge

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"mailproof/harness/faults"
	"mailproof/harness/targets/application"
	"mailproof/internal/apptest/record"
	"mailproof/reports"
)

// noting is how long after a reply a sender may take to note it. If it is killed within that time,
// the duplicate that follows is unavoidable.
const noting = 2 * time.Second

// started is the event of each start of a process.
const started = "started"

// history is the evidence of a run, from which follows what a sender could know.
type history struct {
	rows     []row            // by beginning
	of       map[string][]row // the same for each recipient
	events   []application.Event
	repeats  []record.Repeat
	cases    []faults.Case // of a fault that breaks steps or services
	chained  bool          // the cases are those of a schedule
	parallel int           // most emails in progress at the same time
}

func newHistory(rows []row, events []application.Event) *history {
	h := &history{rows: slices.SortedStableFunc(slices.Values(rows), byTime), of: map[string][]row{}, events: events}
	open := map[int64]int64{} // the end of each session's latest attempt
	for _, a := range h.rows {
		h.of[RecipientOf(a)] = append(h.of[RecipientOf(a)], a)
		open[a.Session] = cmp.Or(a.To, math.MaxInt64)
		for session, end := range open {
			if end <= a.From && session != a.Session {
				delete(open, session)
			}
		}
		h.parallel = max(h.parallel, len(open))
	}
	return h
}

// unavoidable reports whether the sender could not know that the first attempt had stored the
// email. Either the reply was lost, or the sender was killed before it could record it. A pause
// that lasted until the second attempt counts too.
func (h *history) unavoidable(first, second row) bool {
	if first.Transport == "resend" {
		return false // with the same Idempotency-Key, there is no second copy
	}
	switch {
	case unanswerable(first):
		return true
	case len(h.cases) == 0:
		return h.interrupted(first, second)
	case h.chained:
		return h.excusedByOneOf(first, second)
	}
	return h.excusedByCase(first, second)
}

// unanswerable reports whether the reply to an attempt was lost, or said the opposite of what happened.
func unanswerable(a row) bool { return !a.ReplyWritten && !a.PeerGone && a.To != 0 || misled(a) }

// interrupted reports whether a kill or a pause kept the sender from noting the first attempt.
func (h *history) interrupted(first, second row) bool {
	for i, e := range h.events {
		if e.At < first.From {
			continue
		}
		switch e.What {
		case application.Killed:
			// The event is noted when the process is gone. Its other workers may be quicker than that.
			if e.At > second.From+noting.Nanoseconds() || e.At > second.From && !first.PeerGone {
				continue
			}
			if first.To == 0 || e.At < first.To || (e.At-first.To < noting.Nanoseconds() && (first.PeerGone || !h.movedOn(first, e.At))) {
				return true
			}
		case application.Paused:
			if e.At <= second.From && second.From < h.resumed(i) {
				return true
			}
		}
	}
	return false
}

// answered reports whether the sender was there when the reply to an attempt was written.
func (*history) answered(a row) bool { return a.ReplyWritten && !a.PeerGone }

// happened reports whether a process had one of the events between two instants.
func (h *history) happened(from, to int64, what ...string) bool {
	return slices.ContainsFunc(h.events, func(e application.Event) bool {
		return e.At >= from && e.At <= to && slices.Contains(what, e.What)
	})
}

// ever reports whether a process had one of the events.
func (h *history) ever(what ...string) bool { return h.happened(0, math.MaxInt64, what...) }

// allKnown reports whether every sender could know the outcome of each email.
func (h *history) allKnown() bool {
	return !slices.ContainsFunc(h.rows, func(a row) bool { return a.Stored && !h.answered(a) }) &&
		!h.ever(application.Killed, application.Paused) && len(h.cases) == 0
}

// movedOn reports whether the sender began the next email after an attempt, before it was killed:
// then it had the time to note the reply.
func (h *history) movedOn(a row, killed int64) bool {
	later := map[transaction]bool{}
	for _, other := range h.rows {
		if other.From >= a.To && other.From < killed {
			later[transactionOf(other)] = true
		}
	}
	return len(later) >= h.parallel
}

// resumed is when the process of a pause was continued.
func (h *history) resumed(pause int) int64 {
	for _, e := range h.events[pause:] {
		if e.What == application.Resumed && e.Process == h.events[pause].Process {
			return e.At
		}
	}
	return math.MaxInt64
}

// mostAttempts limits those of a timeline.
const mostAttempts = 12

// timeline lists the attempts of one email, and what happened meanwhile. For one that is missing, it
// goes on to the end of the run.
func (t *tally) timeline(recipient string, attempts []row, missing bool) []reports.ApplicationMoment {
	type moment struct {
		at         int64
		kind, text string
	}
	var all []moment
	start, end := t.record.Began, t.record.Closed
	if len(attempts) > 0 {
		start = attempts[0].From
	}
	if i := slices.IndexFunc(t.record.Orders, func(o record.Order) bool { return o.Email == recipient }); i >= 0 {
		o := t.record.Orders[i]
		if len(attempts) == 0 {
			start = o.From
		}
		if o.Failed != "" {
			all = append(all, moment{o.To, reports.MomentEvent, "the order failed"})
		} else if missing || t.record.resent(recipient) {
			all = append(all, moment{o.To, reports.MomentEvent, "the order succeeded"})
		}
	}
	for _, p := range t.record.Repeats {
		if p.Email == recipient && p.Failed == "" {
			all = append(all, moment{p.From, reports.MomentEvent, sayRepeat(p) + ", and succeeded"})
		} else if p.Email == recipient {
			all = append(all, moment{p.From, reports.MomentEvent, sayRepeat(p) + ", and failed"})
		}
	}
	if c, ok := t.record.CancelOf(recipient); ok && c.To != 0 {
		all = append(all, moment{c.To, reports.MomentEvent, map[bool]string{true: "the cancellation was acknowledged", false: "the cancellation failed"}[Acknowledged(c)]})
	}
	for i, a := range attempts {
		kind := map[bool]string{true: reports.MomentStored, false: reports.MomentNotStored}[a.Stored]
		if i < mostAttempts-1 || i == len(attempts)-1 {
			all = append(all, moment{a.From, kind, fmt.Sprintf("attempt %d: %s", i+1, describe(a))})
		}
		if !missing {
			end = cmp.Or(a.To, t.record.Closed)
		}
	}
	if len(attempts) == 0 && len(all) == 0 {
		all = append(all, moment{start, reports.MomentEvent, "the workload began"})
	}
	if p, ok := t.record.placeOf(recipient); ok { // what came later was meant for other customers
		start, end = min(start, p.From), min(end, p.To+noting.Nanoseconds())
		if p.at >= 0 {
			all = append(all, moment{p.From, reports.MomentEvent, p.String()})
		}
	}
	chain, _ := t.record.chainOf(recipient)
	for _, f := range chain.Faults {
		all = append(all, moment{f.From, reports.MomentEvent, f.Text})
	}
	for _, e := range t.history.events {
		// A cron job starts all the time.
		if e.At >= start && e.At <= end && len(all) < 2*mostAttempts && (e.What != started || t.restart(e)) {
			all = append(all, moment{e.At, reports.MomentEvent, strings.TrimSpace(e.Process + " " + e.What)})
		}
	}
	steps := slices.DeleteFunc(slices.Clone(t.record.Steps), func(s record.Step) bool { return s.At < start || s.At > end })
	if len(steps) > 0 && (!missing || t.record.clockMoved()) {
		last := steps[len(steps)-1]
		all = append(all, moment{last.At, reports.MomentEvent, "the application's clock had been moved forward by " + About(last.Ahead-t.record.ahead(start))})
	}
	slices.SortStableFunc(all, func(a, b moment) int { return cmp.Compare(a.at, b.at) })
	moments := make([]reports.ApplicationMoment, len(all))
	for i, m := range all {
		moments[i] = reports.ApplicationMoment{Seconds: time.Duration(m.at - all[0].at).Seconds(), Kind: m.kind, Text: m.text}
	}
	return moments
}

// restart reports whether a start is the first one after something else happened to its process.
func (t *tally) restart(start application.Event) bool {
	for _, e := range slices.Backward(t.history.events) {
		if e.At < start.At && e.Process == start.Process {
			return e.What != start.What
		}
	}
	return false
}

// describe says what became of an attempt, and what its sender could read.
func describe(a row) string {
	outcome := "not stored"
	if a.Stored {
		outcome = "stored"
	}
	switch {
	case a.To == 0:
		return outcome + ", still open at the end"
	case a.PeerGone:
		return outcome + "; the sender was gone before the reply"
	case a.ReplyWritten:
		return outcome + ", reply " + shownReply(a)
	case a.Fault != "":
		return outcome + "; mailproof closed the connection without a reply"
	}
	return outcome + "; the connection was closed before the email was complete"
}

// About rounds a time to one unit.
func About(d time.Duration) string {
	switch {
	case d < 100*time.Second:
		return fmt.Sprintf("%.0f s", d.Seconds())
	case d < 59*time.Minute:
		return fmt.Sprintf("%.0f min", d.Minutes())
	}
	return fmt.Sprintf("%.0f h", d.Hours())
}
