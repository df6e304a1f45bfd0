package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"mailproof/harness/targets/application"
	"mailproof/internal/apptest/record"
)

// What is different when an application sends through a provider's API, or in several ways.

func IsSMS(subject string) bool { return strings.HasPrefix(subject, application.SMS) }

// ofChannel keeps the promises that a line without a name stands for. If expect lists no text
// message at all, a customer's address stands for those too.
func ofChannel(own []promise, line record.Line, listsSMS bool) []promise {
	kept := slices.DeleteFunc(slices.Clone(own), func(p promise) bool { return listsSMS && IsSMS(p.subject) != IsSMS(line.Name) })
	if len(kept) == 0 {
		p := anyEmail(line.Recipient)
		p.optional = own[0].optional
		return []promise{p}
	}
	return kept
}

// misled reports whether a reply said that a stored email had failed.
func misled(a row) bool { return a.HTTP() && a.Stored && a.Code >= 500 }

// failedInBatch reports whether an email failed inside a reply with status 200.
func failedInBatch(a row) bool { return a.HTTP() && a.Code >= 400 && strings.HasPrefix(a.Reply, "200") }

// whoRepeated says what the ledger shows about the sender of a duplicate, "" if nothing.
func whoRepeated(first, second row) string {
	switch {
	case first.Invocation != "" && first.Invocation == second.Invocation:
		return "the SDK repeated the request by itself"
	case first.Transport != second.Transport:
		return fmt.Sprintf("sent over %s, and again over %s", first.Transport, second.Transport)
	}
	return ""
}

// whyUnavoidable is the detail of a duplicate over an API whose sender could not know.
func whyUnavoidable(first, second row) string {
	who := whoRepeated(first, second)
	switch {
	case !first.HTTP():
		return who
	case misled(first):
		return fmt.Sprintf("it was stored, but the reply was %d; %s", first.Code, cmp.Or(who, "the request was repeated"))
	case !first.ReplyWritten && !first.PeerGone:
		return "the reply was lost; " + cmp.Or(who, "the request was repeated")
	}
	return who
}

// overHTTP puts the cause of an avoidable duplicate into the words of an API.
func overHTTP(c cause, first, second row) cause {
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
func (t *tally) afterOtherChannel(first, second row, otherwise cause) cause {
	for _, a := range t.history.rows {
		failed := a.Fault != "" && (!a.Stored || !t.history.answered(a) || misled(a))
		if failed && a.From >= first.From && a.From <= second.From && a.Recipient == first.Recipient && IsSMS(a.Subject) != IsSMS(first.Subject) {
			return cause{
				id:     channelRepeated,
				detail: "it had arrived, and was sent again after this customer's message over " + a.Transport + " failed",
				advice: "Give the email and the SMS a job each, or note each as sent by itself, so that a retry repeats only the one that failed.",
			}
		}
	}
	return otherwise
}

// shownReply is a reply in a timeline. The body of an API's success has only ids, and is left out.
func shownReply(a row) string {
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
			if !slices.Contains(notes, sentence) && len(notes) < mostUnanswered {
				notes = append(notes, sentence)
			}
		}
	}
	return notes
}

const mostUnanswered = 8
