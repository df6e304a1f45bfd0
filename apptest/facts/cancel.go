package facts

import (
	"slices"
	"strings"

	"mailproof/apptest/record"
)

// Purpose is what an attempt to a customer who has cancelled is for.
type Purpose int

const (
	ForOrder Purpose = iota // it is an email that customers get who do not cancel
	ForNotice
	ForEither // nothing tells the two apart
)

// PurposeOf tells the email of an order from the notice of its cancellation, which may have the same subject.
func PurposeOf(r *Run, a Attempt, c record.Cancel) Purpose {
	before := func(same func(b Attempt) bool) bool {
		return slices.ContainsFunc(r.AttemptsTo[c.Email], func(b Attempt) bool { return b.From < c.From && b.DotAt != 0 && same(b) })
	}
	if before(func(b Attempt) bool { return a.BodyHash != "" && b.BodyHash == a.BodyHash }) {
		return ForOrder
	}
	subject, result := Shape(a.Subject), ForNotice
	content, read := r.Contents[a.ID]
	for _, p := range r.promisesTo(c.Email, true) {
		exact := Shape(p.Subject) == subject
		if !exact && !p.kind.Fits(subject) {
			continue
		}
		exact = exact || before(func(b Attempt) bool { return b.Subject == a.Subject })
		texts := textsOfKind(r.Model, r.Record, p)
		switch oneText := p.Form != "" || len(texts) == 1; {
		case read && slices.Contains(texts, content.Shape):
			return ForOrder
		case read && oneText && content.Shape != noText: // the order's email always has another text
		case exact && read:
			return ForOrder
		default:
			result = ForEither
		}
	}
	return result
}

// textsOfKind are the shapes of the texts that such an email has for customers who do not cancel.
func textsOfKind(m *Model, rec *Record, p Promise) (all []string) {
	fits := func(subject string) bool { return subject == Shape(p.Subject) || p.kind.Fits(subject) }
	for subject, texts := range m.Texts {
		if fits(subject) {
			all = append(all, texts...)
		}
	}
	for _, a := range rec.Rows { // a retry may have other words than a first attempt
		_, cancelled := rec.CancelOf(RecipientOf(a))
		stays := !cancelled && m.IsCustomer(RecipientOf(a))
		if content, read := rec.Contents[a.ID]; read && stays && fits(Shape(a.Subject)) {
			all = append(all, content.Shape)
		}
	}
	return distinct(all)
}

// StillWanted reports whether expect names this email of a cancelled order, but not all its emails: a
// receipt may have to be sent although the ticket must not.
func StillWanted(m *Model, rec *Record, a Attempt) bool {
	own := slices.DeleteFunc(slices.Clone(rec.Listed), func(l record.Line) bool { return l.Recipient != RecipientOf(a) })
	return len(own) < len(m.UsualOf(RecipientOf(a))) && slices.ContainsFunc(own, func(l record.Line) bool { return l.Name != "" && l.Name == strings.TrimSpace(a.Subject) })
}
