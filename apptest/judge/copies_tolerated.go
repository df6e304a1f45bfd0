package judge

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"mailproof/apptest/facts"
	"mailproof/harness/verify"
	"mailproof/internal/plural"
)

// toleratedCopy is a duplicate that counts as unavoidable, although no reply was lost and its sender did not end.
type toleratedCopy struct {
	seen  string // completes "The email was sent again"
	usual string // its usual causes, as a sentence
}

const (
	usuallyLease = "Usually a lease or a visibility timeout has ended while its holder was still sending."
	usuallyJob   = "Usually the job was handed out again because the record of the send was lost."
	// From outside, nothing tells which step or service records the send.
	mayBeRecord = "mailproof cannot see whether that has affected the record of the send. " +
		"If not, the duplicate is avoidable: note the email as sent before any other step, and let no later error repeat it."
)

// minLease tells a job that was taken over from two jobs that ran side by side.
const minLease = time.Second

// toleratedNotes say what was seen of such duplicates, in one note for those with the same usual causes.
func (j *judgement) toleratedNotes() (notes []string) {
	all := j.toleratedCopies()
	for _, usual := range []string{usuallyLease, usuallyJob, mayBeRecord} {
		group := facts.Filter(all, func(c toleratedCopy) bool { return c.usual == usual })
		if len(group) == 0 {
			continue
		}
		seen := union(nil, facts.Map(group, func(c toleratedCopy) string { return c.seen })...)
		notes = append(notes, fmt.Sprintf("No lost reply of the mail server and no dead sender explains %s. %s sent again %s. %s",
			plural.Count(len(group), "tolerated duplicate"), either(len(group) == 1, "The email was", "Emails were"), someOf(seen, "; "), usual))
	}
	return notes
}

func (j *judgement) toleratedCopies() (all []toleratedCopy) {
	for _, f := range facts.Filter(j.findings, of(unavoidable, afterLongWait)) {
		if f.verdict != verify.Pass {
			continue
		}
		copies := storedOf(f.attempts)
		for i := 1; i < len(copies); i++ {
			first := copies[i-1]
			second := copies[i]
			if j.Unavoidable(first, second) && !facts.QueuedTwice(j.Run, copies[:i], second) && !j.Senders.ReplyOrSenderLost(first, second) {
				all = append(all, j.describeTolerated(first, second))
			}
		}
	}
	return all
}

func (j *judgement) describeTolerated(first, second facts.Attempt) toleratedCopy {
	r := j.Run
	gap := facts.Since(second.From, first.From)
	unanswered := first.To == 0 || second.From < first.To
	broken, metCase := caseOfCopy(r, second)
	switch {
	case unanswered && gap >= minLease:
		seen := fmt.Sprintf("after %s, while the first attempt still waited for its reply", About(gap))
		if r.GotReply(first) && r.WentOn(first) {
			seen += fmt.Sprintf(" (its sender then got %d, and went on using the connection)", first.Code)
		}
		return toleratedCopy{seen, usuallyLease}
	case metCase:
		return toleratedCopy{"after " + cmp.Or(broken.Past(), "the faults of the schedule") + j.stepsAfterSend(broken), mayBeRecord}
	case r.Happened(first.From, second.From, facts.Paused):
		return toleratedCopy{fmt.Sprintf("after %s, while a process was paused", About(gap)), usuallyLease}
	case r.Happened(first.From, second.From, facts.Killed):
		return toleratedCopy{"after another process than the sender was killed", usuallyJob}
	}
	return toleratedCopy{fmt.Sprintf("%s after the beginning of an attempt that the mail server accepted", About(gap)), usuallyJob}
}

// stepsAfterSend names what a sender does in a broken service after its email, "" if no run of the test has learned that.
func (j *judgement) stepsAfterSend(broken facts.Case) string {
	var steps []string
	for _, other := range j.beside {
		steps = union(steps, facts.StepsAfterSend(other.Breaks, broken.Label)...)
	}
	if len(steps) == 0 {
		return ""
	}
	return " (its steps after a send: " + Some(steps) + ")"
}

// caseOfCopy returns the broken step or service that the order of a duplicate had met, or else the last one before it.
func caseOfCopy(r *facts.Run, second facts.Attempt) (facts.Case, bool) {
	if own, met := r.CaseOf(facts.RecipientOf(second)); met && own.From <= second.From {
		return own, true
	}
	for _, c := range slices.Backward(r.Cases) {
		if c.From <= second.From {
			return c, true
		}
	}
	return facts.Case{}, false
}
