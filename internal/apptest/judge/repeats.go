package judge

import (
	"slices"

	"mailproof/internal/apptest/facts"
	"mailproof/internal/apptest/record"
)

const (
	uniqueKey = "Store the id of the order or event under a unique constraint, in the transaction that stores its email, and queue the email only if that insert added a row. " +
		"A SELECT before the INSERT lets two requests pass; a set in memory ends with its process, and a unique job id with its job."
	markWithEmail = "Mark an order as seen only in the transaction that stores its email. Or let a repeat finish what the first request left undone."
	keyByOrder    = "Build each key that removes duplicates from the order's id and the kind of email, not from the customer or the text: " +
		"unique constraints, \"already sent\" flags, job ids, and the provider's Idempotency-Key."
)

var occasionTexts = map[record.Occasion]string{
	record.AtOnce:       "at the same time",
	record.AfterSuccess: "right after the first request",
	record.AfterEmail:   "after the email had arrived",
	record.AfterRestart: "after a restart",
	record.AfterFailure: "after it had failed",
}

func describeRepeat(p record.Repeat) string {
	if p.InPlaceOf != "" {
		return "the customer placed a new order " + occasionTexts[p.When]
	}
	return "the same order was sent again " + occasionTexts[p.When]
}

// whyOrderedTwice explains an avoidable duplicate, if a repeat of its order does.
func whyOrderedTwice(r *facts.Run, first, second facts.Attempt) (cause, bool) {
	p, repeated := facts.LastRepeat(r.Repeats, facts.RecipientOf(first), second.From)
	knew := r.GotReply(first) && !facts.Misled(first) && !r.Interrupted(first, second)
	return because(orderDoubled, describeRepeat(p), uniqueKey), repeated && p.InPlaceOf == "" && knew
}

// whyMissingAfterRepeat explains a missing email, if a second run of order does.
func whyMissingAfterRepeat(r *facts.Run, customer string, attempts []facts.Attempt, stopped []string) (cause, bool) {
	p, _ := facts.LastRepeat(r.Repeats, customer, r.Closed)
	switch {
	case r.Returned(customer):
		detail := describeRepeat(p)
		if slices.ContainsFunc(r.AttemptsTo[customer], func(a facts.Attempt) bool { return a.Deduplicated || a.Transport == "resend" && a.Code == 409 }) {
			detail += "; the provider had already seen its Idempotency-Key"
		}
		return because(returnIgnored, detail, keyByOrder), len(r.Emails[customer]) > 0
	case p.When != record.AfterFailure, p.Failed != "":
		return cause{}, false
	case len(attempts) > 0 && (!r.InRequest || attempts[len(attempts)-1].From >= p.From): // its sender has lost it
		return cause{}, false
	case len(stopped) > 0:
		return whyStopped(r, stopped[0]), true
	}
	return inCase(r, customer, because(retryIgnored, "the order failed and its retry succeeded, but no attempt followed", markWithEmail)), true
}
