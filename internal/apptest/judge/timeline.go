package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/internal/apptest/facts"
	"mailproof/internal/apptest/record"
	"mailproof/reports"
)

// maxAttempts limits those of a timeline.
const maxAttempts = 12

// timeline lists the attempts of one email, and what happened meanwhile. For one that is missing, it
// goes on to the end of the run.
func timeline(r *facts.Run, recipient string, attempts []facts.Attempt, trigger *facts.Attempt, missing bool) []reports.ApplicationMoment {
	type moment struct {
		at         int64
		kind, text string
	}
	var all []moment
	start, end := r.Began, r.Closed
	if len(attempts) > 0 {
		start = attempts[0].From
	}
	if o, ordered := r.OrderOf(recipient); ordered {
		if len(attempts) == 0 {
			start = o.From
		}
		if o.Failed != "" {
			all = append(all, moment{o.To, reports.MomentEvent, "the order failed"})
		} else if missing || r.Resent(recipient) {
			all = append(all, moment{o.To, reports.MomentEvent, "the order succeeded"})
		}
	}
	for _, p := range facts.Filter(r.Repeats, func(p record.Repeat) bool { return p.Email == recipient }) {
		all = append(all, moment{p.From, reports.MomentEvent, describeRepeat(p) + either(p.Failed == "", ", and succeeded", ", and failed")})
	}
	if c, ok := r.CancelOf(recipient); ok && c.To != 0 {
		all = append(all, moment{c.To, reports.MomentEvent, "the cancellation " + either(facts.Acknowledged(c), "was acknowledged", "failed")})
	}
	for i, a := range attempts {
		kind := either(a.Stored, reports.MomentStored, reports.MomentNotStored)
		if i < maxAttempts-1 || i == len(attempts)-1 {
			at, interrupted := outcomeAt(r, a)
			if interrupted {
				all = append(all, moment{a.From, reports.MomentEvent, fmt.Sprintf("attempt %d begins", i+1)})
			}
			all = append(all, moment{at, kind, fmt.Sprintf("attempt %d: %s", i+1, describe(a))})
		}
		if !missing {
			end = cmp.Or(a.To, r.Closed)
		}
	}
	if len(attempts) == 0 && len(all) == 0 {
		all = append(all, moment{start, reports.MomentEvent, "the workload began"})
	}
	if trigger != nil && !hasAttempt(attempts, *trigger) {
		all = append(all, moment{trigger.From, reports.MomentNotStored, describeOther(*trigger, recipient)})
	}
	if p, ok := r.CaseOf(recipient); ok { // what came later was meant for other customers
		start, end = min(start, p.From), min(end, p.To+facts.RecordingTime.Nanoseconds())
		if p.AtStep() {
			ownSQL := p.Fails() && p.Row().SQL != "" && p.Row().Detail == "" // the table has the writes of a COMMIT
			all = append(all, moment{p.From, reports.MomentEvent, p.String() + either(ownSQL, " ("+p.Row().SQL+")", "")})
		}
	}
	chain, _ := r.ChainOf(recipient)
	for _, f := range chain.Faults {
		all = append(all, moment{f.From, reports.MomentEvent, f.Text})
	}
	for _, e := range r.ProcessEvents {
		during := e.At >= start && e.At <= end
		if during && len(all) < 2*maxAttempts && !r.Routine(e) {
			all = append(all, moment{e.At, reports.MomentEvent, strings.TrimSpace(e.Process + " " + string(e.Kind))})
		}
	}
	steps := slices.DeleteFunc(slices.Clone(r.Steps), func(s record.Step) bool { return s.At < start || s.At > end })
	if len(steps) > 0 && (!missing || r.ClockMoved()) {
		last := steps[len(steps)-1]
		all = append(all, moment{last.At, reports.MomentEvent, "the application's clock had been moved forward by " + About(last.Ahead-r.ClockAhead(start))})
	}
	slices.SortStableFunc(all, func(a, b moment) int { return cmp.Compare(a.at, b.at) })
	moments := make([]reports.ApplicationMoment, len(all))
	for i, m := range all {
		moments[i] = reports.ApplicationMoment{Seconds: time.Duration(m.at - all[0].at).Seconds(), Kind: m.kind, Text: m.text}
	}
	return moments
}

// outcomeAt is where a timeline tells the outcome of an attempt: at its beginning, unless a process was killed,
// stopped or paused meanwhile. A kill is noted only when the process is gone, so after the attempt has ended.
func outcomeAt(r *facts.Run, a facts.Attempt) (at int64, interrupted bool) {
	at, end := a.From, a.To
	if a.PeerGone {
		end += facts.RecordingTime.Nanoseconds()
	}
	for _, e := range r.ProcessEvents {
		if e.At >= a.From && e.At <= end && slices.Contains([]facts.EventKind{facts.Killed, facts.Terminated, facts.Paused}, e.Kind) {
			return max(a.To, e.At+1), true
		}
	}
	return at, false
}

// describeOther is [describe] for the attempt of another email than that of the timeline.
func describeOther(a facts.Attempt, recipient string) string {
	name := "another email"
	if a.Subject != "" {
		name += fmt.Sprintf(" (%q)", a.Subject)
	}
	if a.Recipient != "" && facts.RecipientOf(a) != recipient {
		name = either(a.Subject != "", name+" to ", "another recipient, ") + a.Recipient
	}
	return name + ": " + describe(a)
}

// describe says what became of an attempt, and what its sender could read.
func describe(a facts.Attempt) string {
	outcome := either(a.Stored, "stored", "not stored")
	switch {
	case a.To == 0:
		return outcome + ", still open at the end"
	case a.PeerGone:
		return outcome + "; the sender got no reply"
	case a.ReplyWritten:
		return outcome + ", reply " + facts.ShownReply(a)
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
