package judge

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/internal/apptest/record"
	"mailproof/reports"
)

const writeIfUnchanged = "The application may have read the email before the cancellation, and written it back or put it into a queue afterwards. " +
	"Change its state only if it is still what was read: UPDATE … WHERE state = 'pending'."

const checkEachAttempt = "Look whether the order still holds just before each attempt: also before a retry, and for each email of a batch. " +
	"It is not enough to look when the email is put into the queue. If a cancellation needs longer to reach the sender, raise grace."

// purpose is what an attempt to a customer who has cancelled is for.
type purpose int

const (
	forOrder purpose = iota // it is an email that customers get who do not cancel
	forNotice
	forEither // nothing tells the two apart
)

// setAside takes from a run what is not matched with promises: notices of a cancellation, and bulk emails.
// Who may have cancelled need not get the emails.
func (t *tally) setAside() {
	t.setBulkAside()
	t.setFollowUpsAside()
	for _, c := range t.record.Cancels {
		listed := slices.ContainsFunc(t.record.Listed, func(l record.Line) bool { return l.Recipient == c.Email })
		if Acknowledged(c) || !listed {
			t.promises[c.Email] = t.of(c.Email, true)
		}
		t.emails[c.Email] = slices.DeleteFunc(t.emails[c.Email], func(e *email) bool {
			notice := e.copies[0].From >= c.From && !t.reminder(e.copies[0]) && t.purposeOf(e.copies[0], c) != forOrder
			if notice {
				t.others = append(t.others, e)
			}
			return notice
		})
	}
}

// purposeOf tells the email of an order from the notice of its cancellation, which may have the same subject.
func (t *tally) purposeOf(a row, c record.Cancel) purpose {
	before := func(same func(b row) bool) bool {
		return slices.ContainsFunc(t.history.of[c.Email], func(b row) bool { return b.From < c.From && b.DotAt != 0 && same(b) })
	}
	if before(func(b row) bool { return a.BodyHash != "" && b.BodyHash == a.BodyHash }) {
		return forOrder
	}
	subject, result := shape(a.Subject), forNotice
	content, read := t.record.Contents[a.ID]
	for _, p := range t.of(c.Email, true) {
		exact := shape(p.subject) == subject
		if !exact && !p.kind.fits(subject) {
			continue
		}
		exact = exact || before(func(b row) bool { return b.Subject == a.Subject })
		switch texts := t.textsOfKind(p); {
		case read && slices.Contains(texts, content.Shape):
			return forOrder
		case read && (p.form != "" || len(texts) == 1) && content.Shape != noText: // the order's email always has another text
		case exact && read:
			return forOrder
		default:
			result = forEither
		}
	}
	return result
}

// textsOfKind are the shapes of the texts that such an email has for customers who do not cancel.
func (t *tally) textsOfKind(p promise) (all []string) {
	fits := func(subject string) bool { return subject == shape(p.subject) || p.kind.fits(subject) }
	for subject, texts := range t.texts {
		if fits(subject) {
			all = append(all, texts...)
		}
	}
	for _, a := range t.record.Rows { // a retry may have other words than a first attempt
		_, cancelled := t.record.CancelOf(RecipientOf(a))
		if content, read := t.record.Contents[a.ID]; read && !cancelled && t.usual[RecipientOf(a)] != nil && fits(shape(a.Subject)) {
			all = append(all, content.Shape)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(all)))
}

// stillWanted reports whether expect names this email of a cancelled order, but not all its emails: a
// receipt may have to be sent although the ticket must not.
func (t *tally) stillWanted(a row) bool {
	own := slices.DeleteFunc(slices.Clone(t.record.Listed), func(l record.Line) bool { return l.Recipient != RecipientOf(a) })
	return len(own) < len(t.usual[RecipientOf(a)]) && slices.ContainsFunc(own, func(l record.Line) bool { return l.Name != "" && l.Name == strings.TrimSpace(a.Subject) })
}

// afterGrace returns the attempts for a purpose that began too long after an acknowledged cancellation.
func (t *tally) afterGrace(c record.Cancel, wanted purpose) []row {
	return slices.DeleteFunc(slices.Clone(t.history.of[c.Email]), func(a row) bool {
		return !Acknowledged(c) || Healthy(t.record.Events, c.To, a.From) <= t.Grace ||
			a.DotAt == 0 || t.reminder(a) || t.stillWanted(a) || t.purposeOf(a, c) != wanted
	})
}

// underWay reports whether an email of the customer had arrived, or was being sent, when the cancellation was answered.
func (t *tally) underWay(c record.Cancel) bool {
	return slices.ContainsFunc(t.history.of[c.Email], func(a row) bool { return a.From < c.To && (a.Stored || a.To == 0 || a.To > c.From) })
}

// tenths rounds a time for a sentence.
func tenths(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }

// checkCancelled finds the emails that were tried too long after a cancellation.
func (t *tally) checkCancelled() (all []finding) {
	for _, c := range t.record.Cancels {
		late := because(afterCancel, fmt.Sprintf("an attempt began more than the grace of %s after the cancellation was acknowledged", t.Grace), checkEachAttempt)
		if c.Step != "" {
			late.detail, late.advice = "the customer cancelled "+c.Step+"; "+late.detail, writeIfUnchanged+" "+late.advice
		}
		seen := map[string]bool{}
		for _, a := range t.afterGrace(c, forOrder) {
			if seen[a.Subject] {
				continue
			}
			seen[a.Subject] = true
			attempts := slices.DeleteFunc(slices.Clone(t.history.of[c.Email]), func(b row) bool {
				return b.DotAt != 0 && (b.Subject != a.Subject || t.purposeOf(b, c) == forNotice)
			})
			all = append(all, t.found(unwanted, late, reports.MailUnexpected, c.Email, strings.TrimSpace(a.Subject), attempts))
		}
	}
	return all
}

func (t *tally) cancelNotes() (notes []string) {
	var acknowledged, inTime, reminded int
	for _, c := range t.record.Cancels {
		if !Acknowledged(c) {
			continue
		}
		acknowledged++
		own := t.history.of[c.Email]
		if len(t.afterGrace(c, forOrder)) == 0 && slices.ContainsFunc(own, func(a row) bool { return a.StoredAt > c.To && !t.reminder(a) && t.purposeOf(a, c) == forOrder }) {
			inTime++
		}
		if slices.ContainsFunc(own, func(a row) bool { return a.Stored && t.reminder(a) }) {
			reminded++
		}
	}
	if acknowledged > 0 {
		notes = append(notes, fmt.Sprintf("Cancellations that the application acknowledged: %d of %d.", acknowledged, len(t.record.Cancels)))
	}
	if inTime > 0 {
		notes = append(notes, fmt.Sprintf("%s arrived after the cancellation. That is allowed: the attempt began before the grace of %s was over.", Emails(inTime), t.Grace))
	}
	if reminded > 0 {
		notes = append(notes, fmt.Sprintf("%d of the customers who had cancelled got a reminder when the clock was moved. mailproof cannot tell whether they should.", reminded))
	}
	return notes
}

func (t *tally) cancelFailed() (string, bool) {
	r := t.record
	if len(r.Cancels) == 0 || slices.ContainsFunc(r.Cancels, Acknowledged) || r.Schedule != nil { // there, another fault may be the cause
		return "", false
	}
	return "cancel failed for each customer, so nobody had cancelled: " + r.Cancels[0].Failed, true
}

func (t *tally) cancelRefused() (string, bool) {
	_, failed := t.cancelFailed()
	return "the application refuses a cancellation while the email is being sent, or after it: cancel failed (see cancel.log)",
		failed && !slices.ContainsFunc(t.record.Cancels, func(c record.Cancel) bool { return c.Broken || c.Step == "" && !t.underWay(c) })
}

func (t *tally) cancelUnclear() (string, bool) {
	r := t.record
	for _, c := range r.Cancels {
		if unclear := t.afterGrace(c, forEither); len(unclear) > 0 {
			return fmt.Sprintf("%s was sent %q after the cancellation and its grace. Neither the subject nor the text shows whether that is "+
				"the email of the order or a notice of the cancellation", c.Email, unclear[0].Subject), true
		}
		if Acknowledged(c) && Healthy(r.Events, c.To, r.Closed) <= t.Grace {
			return fmt.Sprintf("the grace of %s had not passed at the end of the run: a process or service of the application was not healthy", t.Grace), true
		}
	}
	return "", false
}
