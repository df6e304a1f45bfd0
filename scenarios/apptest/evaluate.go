package apptest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/ledger"
	"mailproof/harness/targets/application"
	"mailproof/harness/verify"
	"mailproof/reports"
)

// noting is how long after a reply a sender may take to note it. If it is killed within that time,
// the duplicate that follows is unavoidable.
const noting = time.Second

// Judge says what the customers received in a run. It reads nothing but its arguments.
func Judge(l Learned, record Record) reports.ApplicationFault {
	t := l.tester()
	r := &run{
		tester: t, expected: set(record.Expected), rows: record.Rows, events: record.Events, cutOff: record.CutOff,
		witness: record.Witness, pending: record.Pending,
	}
	if record.WorkloadFailed != "" {
		r.workload = errors.New(record.WorkloadFailed)
	}
	result := reports.ApplicationFault{
		Name: record.Fault, Text: record.Text, Verdict: verify.Pass, Witness: r.witness, Expected: len(r.expected),
		Seconds: record.Seconds, Command: record.Command,
	}
	if record.Skipped != "" {
		result.Verdict, result.Reason = verify.SkippedRun, record.Skipped
		return result
	}
	r.evaluate(&result)
	t.decide(&result, r)
	if result.Lost > 0 {
		result.Advice = append(result.Advice, record.IfLost)
	}
	if result.Late > 0 {
		result.Advice = append(result.Advice, sendSooner)
	}
	switch {
	case result.Avoidable > 0 && t.transport == "resend":
		result.Advice = append(result.Advice, sameKey)
	case result.Avoidable+result.Again > 0:
		result.Advice = append(result.Advice, record.IfAvoidable)
	}
	if result.Unavoidable > 0 {
		result.Advice = append(result.Advice, noDuplicates)
	}
	return result
}

// decide turns counts into a verdict. Reasons to doubt a loss are checked before the loss.
func (t *tester) decide(result *reports.ApplicationFault, r *run) {
	allow := t.settings.Allow
	switch {
	case r.witness == "":
		result.Verdict, result.Reason = verify.Invalid, "the fault had no effect: no email was being sent at that moment"
	case len(r.expected) == 0:
		result.Verdict, result.Reason = verify.Invalid, "expect printed nothing, so a lost email would not be noticed"
	case allow.Avoidable.Exceeded(result.Avoidable), allow.Unavoidable.Exceeded(result.Unavoidable):
		result.Verdict = verify.Fail
	case !t.settings.Expect && len(r.unexpected) > 0:
		result.Verdict = verify.Invalid
		result.Reason = fmt.Sprintf(`emails arrived that the runs without a fault did not send, so others may be missing unnoticed: %s
If they come late without a fault too, raise quiet (%s) or set pending. If not, set expect to a command that prints the emails of a run`,
			some(r.unexpected), t.settings.Quiet)
	case result.Again > 0 && allow.Avoidable.Exceeded(result.Avoidable+result.Again):
		result.Verdict = verify.Fail
		result.Reason = fmt.Sprintf("all emails arrived, and their sender could know it, but it will send %d of them again", result.Again)
	case !allow.Lost.Exceeded(result.Lost + result.Late):
	case r.workload != nil && t.settings.Processes:
		result.Verdict = verify.Invalid
		result.Reason = fmt.Sprintf("the workload failed, so emails may be missing that were never ordered. Set kill: no for the process that it talks to, or let it try again. %v", r.workload)
	case allow.Lost.Exceeded(result.Lost):
		result.Verdict = verify.Fail
	default:
		result.Verdict = verify.Undecided
		result.Reason = fmt.Sprintf("%d emails had not arrived after %s, but the application still has to send them. Raise within to see whether they arrive",
			result.Late, t.settings.Within)
	}
	if r.cutOff > 0 {
		result.Reason = strings.TrimPrefix(fmt.Sprintf("%s; the workload had not ended after %s and was killed: emails that it had not ordered yet count as lost",
			result.Reason, r.cutOff.Round(time.Second)), "; ")
	}
}

// evaluate counts the expected emails and the duplicates.
func (r *run) evaluate(result *reports.ApplicationFault) {
	all := r.emails()
	h := newHistory(r.rows, r.events)
	customers, arrived := map[string]bool{}, map[email]bool{}
	for e := range r.expected {
		customers[e.recipient] = true
		if all[e] == nil {
			all[e] = []ledger.Attempt{} // never tried
		}
	}
	for e, attempts := range all {
		if !customers[e.recipient] {
			continue // such as a report of each error, to the operators
		}
		stored := slices.DeleteFunc(slices.Clone(attempts), func(a ledger.Attempt) bool { return !a.Stored })
		if len(stored) > 0 {
			arrived[e] = true
		}
		avoidable := 0
		for i := 1; i < len(stored); i++ {
			if !h.unavoidable(stored[i-1], stored[i]) {
				avoidable++
			}
		}
		result.Avoidable += avoidable
		result.Unavoidable += max(0, len(stored)-1) - avoidable
		if what := problemOf(len(stored), avoidable); what != "" {
			result.Emails = append(result.Emails, reports.ApplicationMail{
				Recipient: e.recipient, Name: e.name, What: what, Timeline: h.timeline(attempts),
			})
		}
	}
	r.unexpected = missing(arrived, r.expected)
	result.Arrived = len(arrived) - len(r.unexpected)
	absent := result.Expected - result.Arrived
	result.Late = min(absent, r.pending)
	result.Lost = absent - result.Late
	if absent == 0 && h.allKnown() {
		result.Again = r.pending
	}
	// What is worst comes first; each kind by recipient.
	slices.SortFunc(result.Emails, func(a, b reports.ApplicationMail) int {
		if rank(a.What) != rank(b.What) {
			return rank(a.What) - rank(b.What)
		}
		return strings.Compare(a.Recipient+a.Name, b.Recipient+b.Name)
	})
	result.Emails = result.Emails[:min(len(result.Emails), mostEmails)]
}

// mostEmails limits the timelines per fault.
const mostEmails = 20

// problemOf names what is wrong with an email, "" for nothing.
func problemOf(copies, avoidable int) string {
	switch {
	case copies == 0:
		return problems[0]
	case avoidable > 0:
		return problems[1]
	case copies > 1:
		return problems[2]
	}
	return ""
}

var problems = []string{"not arrived", "duplicated, avoidable", "duplicated, unavoidable"} // the worst first

func rank(what string) int { return slices.Index(problems, what) }

// history is the evidence of a run, from which follows what a sender could know.
type history struct {
	rows     []ledger.Attempt // by beginning
	events   []application.Event
	parallel int // most attempts at the same time
}

func newHistory(rows []ledger.Attempt, events []application.Event) *history {
	h := &history{rows: slices.Clone(rows), events: events}
	slices.SortFunc(h.rows, func(a, b ledger.Attempt) int { return int(a.From - b.From) })
	for i, a := range h.rows {
		open := 1
		for _, earlier := range h.rows[:i] {
			if earlier.To == 0 || earlier.To > a.From {
				open++
			}
		}
		h.parallel = max(h.parallel, open)
	}
	return h
}

// unavoidable reports whether the sender could not know that the first attempt had stored the
// email. Either the reply was lost, or the sender was killed before it could record it. A pause
// that lasted until the second attempt counts too.
func (h *history) unavoidable(first, second ledger.Attempt) bool {
	if first.Transport == "resend" {
		return false // with the same Idempotency-Key, there is no second copy
	}
	if !first.ReplyWritten && !first.PeerGone {
		return true
	}
	for i, e := range h.events {
		if e.At < first.From || e.At > second.From {
			continue
		}
		switch e.What {
		case application.Killed:
			if first.To == 0 || e.At < first.To || (e.At-first.To < noting.Nanoseconds() && !h.movedOn(first, e.At)) {
				return true
			}
		case application.Paused:
			if second.From < h.resumed(i) {
				return true
			}
		}
	}
	return false
}

// interrupted reports whether a process was killed or paused before it could note the reply.
func interrupted(a ledger.Attempt, events []application.Event) bool {
	return slices.ContainsFunc(events, func(e application.Event) bool {
		return (e.What == application.Killed || e.What == application.Paused) && e.At >= a.From && e.At <= a.To+noting.Nanoseconds()
	})
}

// allKnown reports whether every sender could know the outcome of each email.
func (h *history) allKnown() bool {
	return !slices.ContainsFunc(h.rows, func(a ledger.Attempt) bool { return a.Stored && (!a.ReplyWritten || a.PeerGone) }) &&
		!slices.ContainsFunc(h.events, func(e application.Event) bool { return e.What == application.Killed || e.What == application.Paused })
}

// movedOn reports whether the sender began the next email after an attempt, before it was killed:
// then it had the time to note the reply.
func (h *history) movedOn(a ledger.Attempt, killed int64) bool {
	later := 0
	for _, other := range h.rows {
		if other.From >= a.To && other.From < killed {
			later++
		}
	}
	return later >= h.parallel
}

// resumed is when the process of a pause was continued.
func (h *history) resumed(pause int) int64 {
	for _, e := range h.events[pause:] {
		if e.What == application.Resumed && e.Process == h.events[pause].Process {
			return e.At
		}
	}
	return 1<<63 - 1
}

// timeline lists the attempts of one email, and the events of processes meanwhile.
func (h *history) timeline(attempts []ledger.Attempt) []string {
	if len(attempts) == 0 {
		return []string{"the application never tried to send it"}
	}
	type moment struct {
		at   int64
		text string
	}
	start, end := attempts[0].From, attempts[len(attempts)-1].To
	var all []moment
	for i, a := range attempts {
		all = append(all, moment{a.From, fmt.Sprintf("attempt %d: %s", i+1, describe(a))})
	}
	for _, e := range h.events {
		if e.At >= start && (end == 0 || e.At <= end) {
			all = append(all, moment{e.At, strings.TrimSpace(e.Process + " " + e.What)})
		}
	}
	slices.SortStableFunc(all, func(a, b moment) int { return int(a.at - b.at) })
	lines := make([]string, len(all))
	for i, m := range all {
		lines[i] = fmt.Sprintf("%+7.2f s  %s", time.Duration(m.at-start).Seconds(), m.text)
	}
	return lines
}

// describe says what became of an attempt, and what its sender could read.
func describe(a ledger.Attempt) string {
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
		return fmt.Sprintf("%s, reply %q", outcome, a.Reply)
	case a.Fault != "":
		return outcome + "; mailproof closed the connection without a reply"
	}
	return outcome + "; the connection was closed before the email was complete"
}
