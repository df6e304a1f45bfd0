package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"mailproof/internal/apptest/facts"
)

// whoRepeated says what the ledger shows about the sender of a duplicate, "" if nothing.
func whoRepeated(first, second facts.Attempt) string {
	switch {
	case first.Invocation != "" && first.Invocation == second.Invocation:
		return "the SDK repeated the request by itself"
	case first.Transport != second.Transport:
		return fmt.Sprintf("sent over %s, and again over %s", first.Transport, second.Transport)
	}
	return ""
}

// whyUnavoidable is the detail of a duplicate over an API whose sender could not know.
func whyUnavoidable(first, second facts.Attempt) string {
	who := whoRepeated(first, second)
	switch {
	case !first.HTTP():
		return who
	case facts.Misled(first):
		return fmt.Sprintf("it was stored, but the reply was %d; %s", first.Code, cmp.Or(who, "the request was repeated"))
	case !first.ReplyWritten && !first.PeerGone:
		return "the reply was lost; " + cmp.Or(who, "the request was repeated")
	}
	return who
}

// overHTTP puts the cause of an avoidable duplicate into the words of an API.
func overHTTP(c cause, first, second facts.Attempt) cause {
	if who := whoRepeated(first, second); who != "" {
		c.detail += "; " + who
	}
	if !first.HTTP() {
		return c
	}
	words := strings.NewReplacer("the 250", "the reply")
	c.detail, c.advice = words.Replace(c.detail), words.Replace(c.advice)
	if c.id == shortTimeout && first.PeerGone {
		c.advice = "This API has no idempotency key, so each request sends an email. Wait longer for the reply. Some SDKs repeat a request by themselves after their own time limit: raise it."
	}
	return c
}

// afterOtherChannel replaces the cause of a duplicate if what failed in between was the same customer's
// message on another channel.
func afterOtherChannel(r *facts.Run, first, second facts.Attempt, otherwise cause) cause {
	for _, a := range failedBetween(r, first, second) {
		if a.Recipient == first.Recipient && facts.IsSMS(a.Subject) != facts.IsSMS(first.Subject) {
			return cause{
				id:     channelRepeated,
				detail: "it had arrived, and was sent again after this customer's message over " + a.Transport + " failed",
				advice: "Give the email and the SMS a job each, or note each as sent by itself, so that a retry repeats only the one that failed.",
			}
		}
	}
	return otherwise
}

// providerNotes say which ways of sending were seen, and what the fake could not serve.
func providerNotes(l Learned, records []Record) (notes []string) {
	var ways []string
	for _, r := range l.Runs {
		for _, a := range r.Rows {
			if a.Stored && !slices.Contains(ways, a.Transport) {
				ways = append(ways, a.Transport)
			}
		}
	}
	if slices.Sort(ways); len(ways) > 1 {
		notes = append(notes, fmt.Sprintf("The application sends over %s. Most faults of the mail server are tried on each of them, and the report shows what happened on each. The other faults are tried on only one.", strings.Join(ways, " and ")))
	}
	for _, r := range slices.Concat(l.Runs, records) {
		for _, sentence := range r.Unanswered {
			if !slices.Contains(notes, sentence) && len(notes) < maxUnserved {
				notes = append(notes, sentence)
			}
		}
	}
	return notes
}

const maxUnserved = 8
