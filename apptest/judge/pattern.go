package judge

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/internal/plural"
)

// patternOf counts what the emails of one finding have in common, and compares them with others. It names no cause.
func (j *judgement) patternOf(found []finding) []string {
	emails := facts.Filter(found, func(f finding) bool { return f.mail != nil })
	return union(nil, extentOf(j.Run, emails), j.uncounted(found), copyPatternOf(j.Run, emails).String(), j.compareRetries(found[0]), found[0].evidence)
}

// extentOf is [whichOrders], unless a sample would pass for a count.
func extentOf(r *facts.Run, found []finding) string {
	samples := len(facts.Filter(found, isSampled))
	switch samples {
	case 0:
		return whichOrders(r, found)
	case len(found):
		return fmt.Sprintf("Only %s could be compared; others may be affected.", nameCustomers(facts.AloneCustomers(r.AloneEmails)))
	}
	return fmt.Sprintf("%s Some values could be compared only for %s.", whichOrders(r, found), nameCustomers(facts.AloneCustomers(r.AloneEmails)))
}

func isSampled(f finding) bool { return f.sampled }

// nameCustomers is "customer 18", or "customers 16, 18".
func nameCustomers(numbers []int) string {
	return either(len(numbers) == 1, "customer ", "customers ") + Some(facts.Map(numbers, strconv.Itoa))
}

// whichOrders says whether every order is affected, the last ones, or some. It is "" without orders.
func whichOrders(r *facts.Run, found []finding) string {
	orders := facts.Filter(r.Orders, func(o record.Order) bool { return r.IsCustomer(o.Email) || len(r.Promises[o.Email]) > 0 })
	var affected []int // their positions
	for i, o := range orders {
		if slices.ContainsFunc(found, func(f finding) bool { return f.mail.Recipient == o.Email }) {
			affected = append(affected, i)
		}
	}
	n := len(affected)
	switch {
	case n == 0, r.Fault == facts.SingleOrder:
		return ""
	case n == len(orders):
		return fmt.Sprintf("Every order is affected: %d of %d.", n, n)
	case n == 1 && areSeveralEmailsToOneRecipient(found):
		return fmt.Sprintf("1 of %d orders is affected: these emails are for the same customer.", len(orders))
	case n == 1:
		return fmt.Sprintf("1 of %d orders is affected.", len(orders))
	case affected[0] == len(orders)-n:
		return fmt.Sprintf("The last %d of %d orders are affected, and none before them.", n, len(orders))
	}
	numbers := facts.Map(affected, func(i int) string { return fmt.Sprint(facts.CustomerNumber(orders[i].Email)) })
	inARow := either(affected[n-1]-affected[0] == n-1, ", one after the other", "")
	return fmt.Sprintf("%d of %d orders are affected%s: customers %s.", n, len(orders), inARow, Some(numbers))
}

func areSeveralEmailsToOneRecipient(found []finding) bool {
	first := found[0].mail
	hasOtherSubject := slices.ContainsFunc(found, func(f finding) bool { return f.mail.Name != first.Name })
	hasOtherRecipient := slices.ContainsFunc(found, func(f finding) bool { return f.mail.Recipient != first.Recipient })
	return hasOtherSubject && !hasOtherRecipient
}

// uncounted says that a finding about avoidable copies leaves out the unavoidable ones of its run. It is "" without those.
func (j *judgement) uncounted(found []finding) string {
	n := sum(j.findings, of(unavoidable))
	if n == 0 || !of(avoidable, queuedTwice)(found[0]) {
		return ""
	}
	return fmt.Sprintf("This leaves out %s.", plural.Count(n, "unavoidable duplicate"))
}

// copyPattern counts, over the emails that came more than once, how each copy followed the one before.
type copyPattern struct {
	senders []string // that made any of the copies

	pairs         int
	otherSender   int // the second came from another process or child; known counts the pairs whose senders are known
	known         int
	atOnce        int
	oneConnection int
	backToBack    int // no attempt of another email began between them
	sameID        int // of those withID, which both have a Message-ID
	withID        int
	gaps          []time.Duration
}

func copyPatternOf(r *facts.Run, found []finding) (p copyPattern) {
	for _, f := range facts.Filter(found, of(avoidable, queuedTwice, unavoidable)) {
		copies := storedOf(f.attempts)
		for i := 1; i < len(copies); i++ {
			p.add(r, f.attempts, copies[i-1], copies[i])
		}
	}
	slices.Sort(p.gaps)
	return p
}

// add counts two copies that follow each other. own are all attempts of their email.
func (p *copyPattern) add(r *facts.Run, own []facts.Attempt, first, second facts.Attempt) {
	count := func(n *int, is bool) {
		if is {
			*n++
		}
	}
	one := r.Senders.Of(first)
	other := r.Senders.Of(second)
	known, withID := one != facts.Sender{} && other != facts.Sender{}, first.MessageID != "" && second.MessageID != ""
	p.pairs++
	p.senders = union(p.senders, one.String(), other.String())
	p.gaps = append(p.gaps, facts.Since(second.From, first.From))
	count(&p.known, known)
	count(&p.otherSender, known && one != other)
	count(&p.atOnce, r.Senders.AtOnce(first, second))
	count(&p.oneConnection, first.Session == second.Session)
	count(&p.withID, withID)
	count(&p.sameID, withID && first.MessageID == second.MessageID)
	count(&p.backToBack, !slices.ContainsFunc(r.Attempts, func(a facts.Attempt) bool {
		return first.From < a.From && a.From < second.From && !hasAttempt(own, a)
	}))
}

// String is "" if no email came more than once.
func (p copyPattern) String() string {
	if p.pairs == 0 {
		return ""
	}
	text := ""
	share := func(n, of int) string { return either(n == of, "", fmt.Sprintf(" for %d of %d extra copies", n, of)) }
	switch {
	case p.otherSender > 0:
		text += fmt.Sprintf(" The next copy came from another sender%s (the senders: %s).", share(p.otherSender, p.known), someOf(p.senders, "; "))
	case p.known > 0:
		text += fmt.Sprintf(" All copies of an email came from one sender%s (%s)%s.", share(p.known, p.pairs), someOf(p.senders, "; "), either(p.oneConnection == p.pairs, ", on one connection", ""))
	}
	gap := "and began " + apart(p.gaps)
	switch {
	case p.atOnce > 0:
		text += fmt.Sprintf(" The copies were sent side by side%s, %s.", share(p.atOnce, p.pairs), gap)
	case p.backToBack == p.pairs:
		text += " They were sent in turn, with no other email between them, " + gap + "."
	default:
		text += " They were sent in turn, with other emails between them" + share(p.pairs-p.backToBack, p.pairs) + ", " + gap + "."
	}
	if p.withID > 0 {
		text += either(p.sameID > 0, " They have the same Message-ID"+share(p.sameID, p.withID)+".", " Each has a Message-ID of its own.")
	}
	return strings.TrimSpace(text)
}

// apart gives the range of sorted gaps, and the median of more than two.
func apart(gaps []time.Duration) string {
	seconds := func(d time.Duration) string { return fmt.Sprintf("%.2f", d.Seconds()) }
	n := len(gaps)
	shortest := seconds(gaps[0])
	longest := seconds(gaps[n-1])
	switch {
	case shortest == longest:
		return shortest + " s apart"
	case n == 2:
		return shortest + " and " + longest + " s apart"
	}
	median := (gaps[(n-1)/2] + gaps[n/2]) / 2
	return fmt.Sprintf("%s to %s s apart (median %s s)", shortest, longest, seconds(median))
}

// compareRetries says that the application retried one temporary error in this test, and not the one that an email got.
// It is "" unless both were seen.
func (j *judgement) compareRetries(f finding) string {
	if f.id != notRetried || hasRetry(f) || len(f.attempts) != 1 {
		return ""
	}
	own := f.attempts[0]
	if !j.RejectedForNow(own) || len(facts.UnnamedAfter(j.History, own.From)) > 0 { // such an attempt may be its retry
		return ""
	}
	var retried []string
	for _, run := range append(slices.Clone(j.beside), j) {
		for _, d := range run.Arrived() {
			if first := run.AttemptsOf(d)[0]; run.RejectedForNow(first) {
				retried = union(retried, rejection(first))
			}
		}
	}
	if len(retried) == 0 || slices.Contains(retried, rejection(own)) {
		return ""
	}
	return fmt.Sprintf("In this test, a retry was seen after %s, but not after %s.", retried[0], rejection(own))
}

// rejection is the code and the stage: "451 at RCPT".
func rejection(a facts.Attempt) string {
	switch {
	case a.HTTP():
		return fmt.Sprint("status ", a.Code)
	case a.DotAt > 0:
		return fmt.Sprint(a.Code, " at the final dot")
	}
	return fmt.Sprint(a.Code, " at RCPT")
}
