package judge

import (
	"fmt"
	"slices"

	"mailproof/harness/faults"
	"mailproof/harness/targets/application"
	"mailproof/internal/apptest/record"
)

// What is different when a customer runs order more than once. All runs with one $N are one order, whose
// emails are owed once if any of them succeeds. A run with another $N is owed its own.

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

func sayRepeat(p record.Repeat) string {
	if p.InPlaceOf != "" {
		return "the customer placed a new order " + occasionTexts[p.When]
	}
	return "the same order was sent again " + occasionTexts[p.When]
}

// lastRepeat returns a customer's last one that began before an instant.
func lastRepeat(all []record.Repeat, customer string, before int64) (record.Repeat, bool) {
	for _, p := range slices.Backward(all) {
		if p.Email == customer && p.From <= before {
			return p, true
		}
	}
	return record.Repeat{}, false
}

// resent reports whether a customer's order was sent again with the same $N.
func (r *Run) resent(customer string) bool {
	return slices.ContainsFunc(r.Repeats, func(p record.Repeat) bool { return p.Email == customer && p.InPlaceOf == "" })
}

// returned reports whether a customer has placed a second order.
func (r *Run) returned(customer string) bool {
	return slices.ContainsFunc(r.Repeats, func(p record.Repeat) bool { return p.Email == customer && p.InPlaceOf != "" })
}

// NumberFor is $N for the next try to open an email. One that follows a customer's second order may be
// for either, so the tries take turns.
func (r *Run) NumberFor(a row) int {
	tries := slices.DeleteFunc(slices.Clone(r.Opens), func(o record.Open) bool { return o.Row != a.ID })
	if p, _ := lastRepeat(r.Repeats, RecipientOf(a), a.From); p.InPlaceOf != "" && len(tries)%2 == 0 {
		return application.Number(p.InPlaceOf)
	}
	return application.Number(RecipientOf(a))
}

// confirmed reports whether an order has succeeded, at first or when it was sent again.
func (r *Run) confirmed(o record.Order) bool {
	return o.Failed == "" || slices.ContainsFunc(r.Repeats, func(p record.Repeat) bool { return p.Email == o.Email && p.InPlaceOf == "" && p.Failed == "" })
}

// Unconfirmed lists the customers who have a reason to send their order again.
func (m *Model) Unconfirmed(r *Run) (customers []string) {
	for _, o := range r.Orders {
		if _, cancelled := r.CancelOf(o.Email); !r.confirmed(o) && !cancelled && m.IsCustomer(o.Email) && !r.excuses(row{Recipient: o.Email}) {
			customers = append(customers, o.Email)
		}
	}
	return customers
}

// Owes reports whether the application has taken the order of a returning customer: it succeeded, or it failed
// because the provider refused its email.
func (r *Run) Owes(p record.Repeat) bool {
	return p.Failed == "" || slices.ContainsFunc(r.Rows, func(a row) bool { return RecipientOf(a) == p.Email && a.From >= p.From && permanent(a) })
}

// Hung counts the runs of order that mailproof had to end.
func (r *Run) Hung() int {
	all := slices.Clone(r.Orders)
	for _, p := range r.Repeats {
		all = append(all, p.Order)
	}
	return len(slices.DeleteFunc(all, func(o record.Order) bool { return !o.Hung }))
}

// Repeated is the witness of a fault in which customers order twice.
func (r *Run) Repeated() string {
	refused := slices.DeleteFunc(slices.Clone(r.Repeats), func(p record.Repeat) bool { return p.Failed == "" })
	return fmt.Sprintf("second requests: %d, of which the application refused %d", len(r.Repeats), len(refused))
}

// recovered counts the failed orders that succeeded when they were sent again.
func (r *Run) recovered() int {
	return len(slices.DeleteFunc(slices.Clone(r.Orders), func(o record.Order) bool { return o.Failed == "" || !r.confirmed(o) }))
}

// addRepeats replaces the promises of the customers who ordered more than once. expect still says which kinds of
// email they get, but not how many: it reads the tables in which an order may be doubled or dropped.
func (m *Model) addRepeats(all map[string][]promise, r *Run) {
	for _, o := range r.Orders {
		p, repeated := lastRepeat(r.Repeats, o.Email, r.Closed)
		listed := all[o.Email]
		if !repeated || !r.confirmed(o) && !slices.ContainsFunc(listed, required) {
			continue
		}
		if all[o.Email] = ofKinds(m.of(o.Email, false), listed); p.InPlaceOf == "" {
			continue
		}
		for _, next := range ofKinds(m.of(p.InPlaceOf, !r.Owes(p)), listed) {
			next.recipient, next.second, next.twin, next.fixed, next.mark, next.form = o.Email, true, true, false, "", ""
			all[o.Email] = append(all[o.Email], next)
		}
	}
}

// ofKinds keeps the usual emails whose subjects expect names, or all if it names none of them.
func ofKinds(usual, listed []promise) []promise {
	kept := slices.DeleteFunc(slices.Clone(usual), func(p promise) bool {
		return !slices.ContainsFunc(listed, func(l promise) bool { return !l.named || p.kind.fits(shape(l.subject)) })
	})
	if len(kept) == 0 {
		return usual
	}
	return kept
}

// ofSecondOrder reports whether an email can keep a promise to a returning customer. Its subject may have words
// of the customer and words of the order.
func (t *tally) ofSecondOrder(p promise, e *email) bool {
	return p.second && slices.ContainsFunc(t.kinds, func(k kind) bool { return k.fits(e.shape) && k.fits(shape(p.subject)) })
}

// byRetry reports whether a duplicate followed the retry of its order, and a broken step is no excuse for it: the
// step was not the sender's, came before the first copy, or belonged to a later email.
func (h *history) byRetry(c faults.Case, first, second row) bool {
	p, retried := lastRepeat(h.repeats, RecipientOf(first), second.From)
	ofLater := !met(c, p.Email) && h.movedOn(first, c.From) && Since(second.From, p.To) < noting
	return retried && !record.BrokeService(c) && (!c.Sends || first.From > c.To || ofLater)
}

// whyOrderedTwice explains an avoidable duplicate, if a repeat of its order does.
func (t *tally) whyOrderedTwice(first, second row) (cause, bool) {
	h := t.history
	p, repeated := lastRepeat(h.repeats, RecipientOf(first), second.From)
	knew := h.answered(first) && !misled(first) && !h.interrupted(first, second)
	return because(orderDoubled, sayRepeat(p), uniqueKey), repeated && p.InPlaceOf == "" && knew
}

// whyMissingAfterRepeat explains a missing email, if a second run of order does.
func (t *tally) whyMissingAfterRepeat(customer string, attempts []row, stopped []string) (cause, bool) {
	p, _ := lastRepeat(t.record.Repeats, customer, t.record.Closed)
	switch {
	case t.record.returned(customer):
		detail := sayRepeat(p)
		if slices.ContainsFunc(t.history.of[customer], func(a row) bool { return a.Deduplicated || a.Transport == "resend" && a.Code == 409 }) {
			detail += "; the provider had already seen its Idempotency-Key"
		}
		return because(returnIgnored, detail, keyByOrder), len(t.emails[customer]) > 0
	case p.When != record.AfterFailure, p.Failed != "":
		return cause{}, false
	case len(attempts) > 0 && (!t.inRequest || attempts[len(attempts)-1].From >= p.From): // its sender has lost it
		return cause{}, false
	case len(stopped) > 0:
		return t.whyStopped(stopped[0]), true
	}
	return t.inCase(customer, because(retryIgnored, "the order failed and its retry succeeded, but no attempt followed", markWithEmail)), true
}
