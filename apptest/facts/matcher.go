package facts

import (
	"slices"
	"strings"

	"mailproof/apptest/content"
	"mailproof/apptest/record"
)

// matcher gives the emails of one customer to that customer's promises.
type matcher struct {
	model      *Model
	rec        *Record
	history    *History
	isReminder func(Attempt) bool // see [Run.IsReminder]

	own []Delivery // one for each promise
	// Of the emails that no promise needs, the customer should not have got unexpected, and others are of another kind.
	unexpected, others []*Email
}

// match pairs emails and promises, the surest pairs first.
func (m *matcher) match(promises []Promise, emails []*Email) {
	m.own = make([]Delivery, len(promises))
	for i, p := range promises {
		m.own[i].Promise = p
	}
	left := slices.Clone(emails)
	for _, matches := range m.matchers() {
		for _, optional := range []bool{false, true} {
			for i := range m.own {
				if m.own[i].Email != nil || m.own[i].Optional != optional {
					continue
				}
				if at := slices.IndexFunc(left, func(e *Email) bool { return matches(m.own[i].Promise, e) }); at >= 0 {
					m.own[i].Email = new(*left[at])
					left = slices.Delete(left, at, at+1)
				}
			}
		}
	}
	m.splitTwins()
	for _, e := range left {
		m.surplus(e)
	}
	for _, d := range m.own {
		if d.Email != nil {
			d.Copies = append(d.Copies[:1:1], slices.DeleteFunc(slices.Clone(d.Copies[1:]), m.isReminder)...)
		}
	}
}

// matchers say whether an email keeps a promise.
func (m *matcher) matchers() []func(Promise, *Email) bool {
	return []func(Promise, *Email) bool{
		func(p Promise, e *Email) bool { return p.FixedSubject && p.Subject == e.Subject && p.mark == e.Mark },
		func(p Promise, e *Email) bool { return p.named && m.model.SameEmail && p.Subject == e.Mark },
		func(p Promise, e *Email) bool { return p.FixedSubject && p.Subject == e.Subject },
		// Ids shift when an order fails, and dates when the clock is moved.
		func(p Promise, e *Email) bool { return !p.named && p.Subject != "" && Shape(p.Subject) == e.Shape },
		func(p Promise, e *Email) bool { return !p.named && p.kind.Telling() && p.kind.Fits(e.Shape) },
		func(p Promise, e *Email) bool {
			return !p.named && !p.kind.Telling() && FitsAny(m.model.Kinds, e.Shape)
		},
		m.ofSecondOrder,
		// Two runs may have had the same words by chance.
		func(p Promise, e *Email) bool {
			return !p.named && slices.ContainsFunc(m.model.varying, func(k Kind) bool { return k.Fits(e.Shape) && k.Fits(Shape(p.Subject)) })
		},
		func(p Promise, e *Email) bool { return !p.kind.Telling() && !m.isReminder(e.Copies[0]) },
	}
}

// splitTwins gives a copy to each promise of an email that is sent several times, word for word.
func (m *matcher) splitTwins() {
	for i := range m.own {
		from := slices.IndexFunc(m.own, func(d Delivery) bool {
			spare := d.Email != nil && len(d.Copies) > 1
			return spare && (d.Promise.Subject == m.own[i].Promise.Subject || m.ofSecondOrder(m.own[i].Promise, d.Email))
		})
		if !m.own[i].twin || m.own[i].Email != nil || from < 0 {
			continue
		}
		all := m.own[from].Copies
		at := len(m.own[from].Copies) - 1
		for at > 1 && m.history.Unavoidable(all[at-1], all[at]) {
			at--
		}
		m.own[i].Email = new(*m.own[from].Email)
		m.own[from].Copies = all[:at:at]
		m.own[i].Copies = all[at:]
	}
}

// surplus places an email that no promise needs. It is a copy if the application wrote it anew, with
// another code or time.
func (m *matcher) surplus(e *Email) {
	if m.isReminder(e.Copies[0]) {
		return
	}
	alike := slices.DeleteFunc(slices.Clone(m.own), func(d Delivery) bool { return d.Email == nil || !m.rewritten(d, e) })
	lacking := slices.IndexFunc(m.own, func(d Delivery) bool { return d.Email == nil && !d.Optional && m.mayReplace(d.Promise, e) })
	listedKind := func(l record.Line) bool { return l.Name != "" && Shape(l.Name) == e.Shape }
	named := slices.ContainsFunc(m.own, func(d Delivery) bool { return d.named })
	switch {
	case len(alike) > 0:
		// The benefit of the doubt: of several emails, it repeats one that had to be repeated.
		d := alike[max(0, slices.IndexFunc(alike, func(d Delivery) bool {
			last := d.Copies[len(d.Copies)-1]
			return last.From < e.Copies[0].From && m.history.Unavoidable(last, e.Copies[0])
		}))]
		d.Copies = slices.SortedStableFunc(slices.Values(slices.Concat(d.Copies, e.Copies)), ByTime)
	case lacking >= 0:
		m.own[lacking].Email = new(*e)
		m.own[lacking].Changed = true
	case named && !FitsAny(m.model.Merged, e.Shape) && m.rec.lists(listedKind):
		e.Why = "expect does not list it for this recipient"
		m.unexpected = append(m.unexpected, e)
	default:
		m.others = append(m.others, e)
	}
}

// mayReplace reports whether an email can be that of a promise with another subject: it is no other known email.
func (m *matcher) mayReplace(p Promise, e *Email) bool {
	otherKind := !p.kind.Fits(e.Shape) && FitsAny(m.model.Kinds, e.Shape)
	otherEmail := otherKind || m.rec.lists(func(l record.Line) bool { return l.Name != "" && l.Name == e.Subject })
	return len(m.model.Usual) > 0 && IsSMS(p.Subject) == IsSMS(e.Subject) && !otherEmail
}

// rewritten reports whether e is the email of a delivery once more.
func (m *matcher) rewritten(d Delivery, e *Email) bool {
	id, usual, first := e.Copies[0].MessageID, d.Promise.Subject, d.Email.Subject
	neverVaries, threeSubjects := d.FixedSubject && d.mark != "", len(distinct([]string{usual, first, e.Subject})) == 3
	switch {
	case id != "" && id == d.Copies[0].MessageID && d.Shape == e.Shape:
		return true
	case IsSMS(e.Subject) != IsSMS(first):
		return false
	case e.Subject == first && e.Copies[0].Transport != d.Copies[0].Transport && !m.model.repeatsSubject:
		return true // after a fail-over, each provider builds the text in its own way
	case FitsAny(m.model.Merged, e.Shape), FitsAny(m.model.lone, e.Shape), len(m.model.Usual) == 0, d.named && first != e.Subject:
		return false
	case neverVaries && threeSubjects && !m.rec.Resent(e.Recipient):
		return false // two parts of a digest that is usually one
	}
	fitsPromise := d.kind.Fits(e.Shape) && (d.kind.Telling() || strings.Count(d.Shape, " ") == strings.Count(e.Shape, " "))
	sameSubject := d.Shape == e.Shape || shareKind(m.model.varying, d.Shape, e.Shape) || fitsPromise
	sameText := d.Form == "" || d.Form == e.Content.Shape
	retried := sameWords(d.Content.Parts, e.Content.Parts) && m.history.Unavoidable(d.Copies[len(d.Copies)-1], e.Copies[0])
	return sameSubject && (sameText || retried)
}

// ofSecondOrder reports whether an email can keep a promise to a returning customer. Its subject may have words
// of the customer and words of the order.
func (m *matcher) ofSecondOrder(p Promise, e *Email) bool {
	return p.second && slices.ContainsFunc(m.model.Kinds, func(k Kind) bool { return k.Fits(e.Shape) && k.Fits(Shape(p.Subject)) })
}

// sameWords reports whether two emails differ only in their links and files.
func sameWords(a, b *content.Email) bool {
	kept := a != nil && b != nil
	return kept && a.Text+a.HTML != "" && slices.Equal(a.Words(), b.Words())
}
