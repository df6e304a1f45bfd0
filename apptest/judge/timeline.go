package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
	"mailproof/fakes/ledger"
)

// maxAttempts limits those of a timeline.
const maxAttempts = 12

const unnamedFailed = "an attempt, for this or another email, failed before it named a recipient"

// moment is a line of a timeline, at an instant of the ledger.
type moment struct {
	at         int64
	kind, text string
	sender     string
}

// timeline lists the attempts of one email, and what happened meanwhile. For one that is missing, it
// goes on to the end of the run.
func timeline(r *facts.Run, recipient string, attempts []facts.Attempt, trigger *facts.Attempt, missing bool) []result.Moment {
	var all []moment
	start, end := r.Began, r.Closed
	if len(attempts) > 0 {
		start = attempts[0].From
	}
	for _, a := range attempts {
		if e, ended := r.Senders.EndOf(a); ended { // the fake may have seen the attempt only afterwards
			start = min(start, e.At)
		}
	}
	if o, ordered := r.OrderOf(recipient); ordered {
		if len(attempts) == 0 {
			start = o.From
		}
		if o.Hung {
			all = append(all, moment{at: o.To, kind: result.MomentEvent, text: "mailproof killed the order, which had not ended"})
		} else if o.Failed != "" {
			all = append(all, moment{at: o.To, kind: result.MomentEvent, text: "the order failed"})
		} else if missing || r.Resent(recipient) {
			all = append(all, moment{at: o.To, kind: result.MomentEvent, text: "the order succeeded"})
		}
	}
	for _, p := range facts.Filter(r.Repeats, func(p record.Repeat) bool { return p.Email == recipient }) {
		all = append(all, moment{at: p.From, kind: result.MomentEvent, text: describeRepeat(p) + either(p.Failed == "", ", and succeeded", either(p.Hung, ", and did not end", ", and failed"))})
	}
	if c, ok := r.CancelOf(recipient); ok && c.To != 0 {
		all = append(all, moment{at: c.To, kind: result.MomentEvent, text: "the cancellation " + either(facts.Acknowledged(c), "was acknowledged", "failed")})
	}
	for i, a := range attempts {
		kind := either(a.Stored, result.MomentStored, result.MomentNotStored)
		if i < maxAttempts-1 || i == len(attempts)-1 {
			if opened, waited, late := r.Senders.LateGreeting(a); late {
				text := fmt.Sprintf("the connection of attempt %d is opened, and waits %.2f s for the greeting", i+1, waited.Seconds())
				all = append(all, moment{at: opened, kind: result.MomentEvent, text: text})
			}
			at, interrupted := outcomeAt(r, a)
			if interrupted {
				all = append(all, moment{at: a.From, kind: result.MomentEvent, text: fmt.Sprintf("attempt %d begins", i+1)})
			}
			all = append(all, moment{at: at, kind: kind, text: fmt.Sprintf("attempt %d: %s", i+1, describe(a)+howLong(r, a, attempts[i+1:])), sender: describeSender(r, a)})
		}
		if !missing {
			end = cmp.Or(a.To, r.Closed)
		}
	}
	if len(attempts) == 0 && len(all) == 0 {
		all = append(all, moment{at: start, kind: result.MomentEvent, text: "the workload began"})
	}
	if trigger != nil && !hasAttempt(attempts, *trigger) {
		all = append(all, moment{at: trigger.From, kind: result.MomentNotStored, text: describeOther(*trigger, recipient), sender: describeSender(r, *trigger)})
	}
	if a, ok := facts.UnnamedBefore(r.Record, r.History, recipient, attempts); ok && trigger == nil && !missing { // for a missing one, they follow the timeline
		all = append(all, moment{at: a.From, kind: result.MomentEvent, text: unnamedFailed + ": " + describe(a), sender: describeSender(r, a)})
	}
	if facts.WaitedWhileRefused(r.Record, recipient, attempts) {
		all = append(all, moment{at: r.Repaired, kind: result.MomentEvent, text: "the mail server stopped refusing connections"})
	}
	if p, ok := r.CaseOf(recipient); ok { // what came later was meant for other customers
		start, end = min(start, p.From), min(end, p.To+facts.RecordingTime.Nanoseconds())
		if p.AtStep() {
			ownSQL := p.Fails() && p.Row().SQL != "" && p.Row().Detail == "" // the table has the writes of a COMMIT
			all = append(all, moment{at: p.From, kind: result.MomentEvent, text: p.String() + either(ownSQL, " ("+p.Row().SQL+")", "")})
		}
		if !p.Overtakes(recipient) {
			all = append(all, overtakingMoments(r, p)...)
		}
	}
	chain, _ := r.ChainOf(recipient)
	for _, f := range chain.Faults {
		all = append(all, moment{at: f.From, kind: result.MomentEvent, text: f.Text})
	}
	stop := facts.StopOf(r)
	behindStop := missing && slices.Contains(stop.Customers, recipient)
	if stop.HasCase && behindStop && !stop.Case.Met(recipient) {
		all = append(all, moment{at: stop.At, kind: result.MomentEvent, text: stop.Case.String()})
	}
	for _, e := range r.ProcessEvents {
		during := e.At >= start && e.At <= end
		hasRoom := during && len(all) < 2*maxAttempts
		if hasRoom && !r.Routine(e) && !r.InCrashLoop(e, start) {
			all = append(all, moment{at: e.At, kind: result.MomentEvent, text: strings.TrimSpace(e.Process + " " + string(e.Kind))})
		}
	}
	if missing { // it was awaited beyond its own case
		end = r.Closed
	}
	steps := slices.DeleteFunc(slices.Clone(r.Steps), func(s record.Step) bool { return s.At < start || s.At > end })
	if len(steps) > 0 && (!missing || r.ClockMoved()) {
		last := steps[len(steps)-1]
		all = append(all, moment{at: last.At, kind: result.MomentEvent, text: "the application's clock had been moved forward by " + About(last.Ahead-r.ClockAhead(start))})
		if missing { // the last step is not the end of the wait
			all = append(all, moment{at: r.Closed, kind: result.MomentEvent, text: "the run ended"})
		}
	}
	slices.SortStableFunc(all, func(a, b moment) int { return cmp.Compare(a.at, b.at) })
	moments := make([]result.Moment, len(all))
	for i, m := range all {
		moments[i] = result.Moment{Seconds: time.Duration(m.at - all[0].at).Seconds(), Kind: m.kind, Text: m.text, Sender: m.sender}
	}
	return moments
}

// overtakingMoments tell of the second order, if its email arrived while the step of a case was held.
func overtakingMoments(r *facts.Run, p facts.Case) []moment {
	order, _ := r.OrderOf(p.Overtaker)
	stored, arrived := facts.Find(r.AttemptsTo[p.Overtaker], func(a facts.Attempt) bool { return a.Stored && a.From < p.To })
	if p.Overtaker == "" || !arrived {
		return nil
	}
	return []moment{
		{at: order.From, kind: result.MomentEvent, text: p.Overtaker + " orders meanwhile"},
		{at: stored.From, kind: result.MomentEvent, text: "the email of that later order is sent"},
		{at: p.To, kind: result.MomentEvent, text: p.Row().Name + " goes on"},
	}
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

// howLong ends the text of an attempt whose place in a timeline does not say when its reply came: it was slow, the fake
// read it late, or a later one began meanwhile.
func howLong(r *facts.Run, a facts.Attempt, later []facts.Attempt) string {
	if r.ReadAfterEnd(a) {
		return " (it had gone when the fake read the request)"
	}
	if took := facts.Since(a.To, a.From); took >= facts.RecordingTime {
		return " (the attempt took " + About(took) + ")"
	}
	if len(later) > 0 && later[0].From < a.To {
		return fmt.Sprintf(" (the attempt took %.2f s)", facts.Since(a.To, a.From).Seconds())
	}
	return ""
}

// describeSender is "worker, child 4711, connection 3", and "" if the record does not have the connection.
func describeSender(r *facts.Run, a facts.Attempt) string {
	c, known := r.ConnectionOf(a)
	if !known {
		return ""
	}
	return strings.TrimPrefix(fmt.Sprintf("%s, connection %d", r.Senders.Of(a), facts.ConnectionNumber(c)), ", ")
}

// maxDialogues limits the attempts of an email whose dialogue is shown: the first ones, and the last.
const maxDialogues = 4

// dialogue is what was said in some attempts. Its times count from the beginning of each.
func dialogue(r *facts.Run, attempts []facts.Attempt) (lines []string) {
	for i, a := range attempts {
		said := r.Senders.DialogueOf(a)
		if len(said) == 0 || i >= maxDialogues-1 && i < len(attempts)-1 {
			continue
		}
		lines = append(lines, fmt.Sprintf("attempt %d [%s]", i+1, describeSender(r, a)))
		for _, l := range said {
			isLastReply := l.Kind == ledger.LineServer && (l.Text == a.Reply || a.HTTP())
			unread := either(a.PeerGone && isLastReply, " (the sender had already gone)", "")
			lines = append(lines, fmt.Sprintf("%+7.2f s  %s%s", facts.Since(l.At, said[0].At).Seconds(), describeLine(l), unread))
		}
	}
	return lines
}

func describeLine(l ledger.Line) string {
	switch {
	case l.Kind == ledger.LineOpened:
		return "the sender connects"
	case l.Kind == ledger.LineClient:
		return "C: " + l.Text
	case l.Kind == ledger.LineServer:
		return "S: " + l.Text
	case l.Text == ledger.LineClient:
		return "the sender closes the connection"
	case l.Text == ledger.LineServer:
		return "the mail server closes the connection"
	}
	return "the connection is closed"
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
	case facts.WasReset(a):
		return outcome + "; mailproof reset the connection without a reply"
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
