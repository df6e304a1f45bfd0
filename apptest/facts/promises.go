package facts

import (
	"slices"
	"strings"

	"mailproof/apptest/application"
	"mailproof/apptest/record"
)

// Promise is an email that a recipient must or may get.
type Promise struct {
	Recipient, Subject string
	kind               Kind
	// mark and Form are the Mark and the shape of the text, if each run has the same.
	mark, Form   string
	FixedSubject bool // each run has this subject
	named        bool // expect says the subject
	twin         bool // another promise has the same subject and text
	Optional     bool
	second       bool // it is for the second order of a returning customer
}

// AnyEmail is what is promised to a customer of whom nothing else is known.
func AnyEmail(recipient string) Promise { return Promise{Recipient: recipient, kind: AnyWords} }

func required(p Promise) bool { return !p.Optional }

// promiseBook collects the emails that each recipient of a run must or may get.
type promiseBook struct {
	model *Model
	rec   *Record
	all   map[string][]Promise // by recipient
}

// promisesIn returns them. A customer who must get none has an entry without promises. While the orders are being
// placed, all of them count.
func promisesIn(m *Model, rec *Record) map[string][]Promise {
	b := promiseBook{model: m, rec: rec, all: map[string][]Promise{}}
	b.addAll()
	return b.all
}

func (b *promiseBook) addAll() {
	switch {
	case b.rec.Listed != nil:
		b.addListed(b.rec.Listed, false)
		b.addListed(b.rec.Unlisted, true)
	case !b.model.Order || b.rec.Ordered == 0:
		for recipient := range b.model.Usual {
			b.all[recipient] = b.model.promisesTo(recipient, false)
		}
	}
	for _, o := range b.rec.Orders {
		switch owed := !failed(o) && b.model.IsCustomer(o.Email) && !b.model.Cancelled[o.Email]; {
		case b.rec.Listed == nil:
			b.all[o.Email] = b.model.promisesTo(o.Email, o.Failed != "")
		case owed && !slices.ContainsFunc(b.all[o.Email], required):
			b.all[o.Email] = b.model.promisesTo(o.Email, false) // the application has forgotten an order that it had confirmed
		case b.all[o.Email] == nil:
			b.all[o.Email] = nil
		}
	}
	b.addRepeats()
	for _, recipient := range b.rec.Excused {
		for i := range b.all[strings.ToLower(recipient)] {
			b.all[strings.ToLower(recipient)][i].Optional = true
		}
	}
}

// addListed adds the lines of expect. A line that is there twice means two emails only for an
// application that sends a subject twice: a query may print a row twice.
func (b *promiseBook) addListed(lines []record.Line, optional bool) {
	times, listsSMS := map[record.Line]int{}, false
	for _, line := range lines {
		times[line]++
		listsSMS = listsSMS || IsSMS(line.Name)
	}
	for _, line := range lines {
		n := times[line]
		if delete(times, line); n == 0 {
			continue
		}
		own := b.model.promisesTo(line.Recipient, optional)
		if line.Name == "" || line.Name == application.SMS {
			own = ofChannel(own, line, listsSMS)
		} else {
			own = slices.DeleteFunc(own, func(p Promise) bool { return p.Subject != line.Name })
			if len(own) == 0 || n > 1 {
				own = []Promise{{Recipient: line.Recipient, Subject: line.Name, kind: Kind(Shape(line.Name)), FixedSubject: true, Optional: optional}}
			}
			for i := range own {
				own[i].named, own[i].FixedSubject = true, true
			}
		}
		if b.model.repeatsSubject && len(own) == 1 && n > 1 {
			own[0].twin = true
			own = slices.Repeat(own, n)
		}
		b.all[line.Recipient] = append(b.all[line.Recipient], own...)
	}
}

// addRepeats replaces the promises of the customers who ordered more than once. expect still says which kinds of
// email they get, but not how many: it reads the tables in which an order may be doubled or dropped.
func (b *promiseBook) addRepeats() {
	for _, o := range b.rec.Orders {
		p, repeated := LastRepeat(b.rec.Repeats, o.Email, b.rec.Closed)
		listed := b.all[o.Email]
		if p.When == record.AfterStep || p.When == record.AfterVoidStep {
			b.all[o.Email] = slices.Concat(b.promisesOfFirst(p, listed), b.promisesOfSecond(p, listed))
			continue
		}
		owedNothing := !b.rec.confirmed(o) && !slices.ContainsFunc(listed, required)
		if !repeated || owedNothing {
			continue
		}
		if UsedBeforeRepeat(b.rec, o.Email) { // the customer is served, so the repeat need not send anything
			b.all[o.Email] = b.model.promisesTo(o.Email, true)
			continue
		}
		b.all[o.Email] = ofKinds(b.model.promisesTo(o.Email, false), listed)
		if p.InPlaceOf == "" {
			continue
		}
		b.all[o.Email] = append(b.all[o.Email], b.promisesOfSecond(p, listed)...)
	}
}

// promisesOfFirst returns the emails of the order that a broken step has met before its customer ordered again.
func (b *promiseBook) promisesOfFirst(p record.Repeat, listed []Promise) []Promise {
	if p.When == record.AfterVoidStep && b.model.Expect {
		return nil
	}
	return ofKinds(b.model.promisesTo(p.Email, p.When == record.AfterVoidStep), listed)
}

// promisesOfSecond returns the emails of a returning customer's new order.
func (b *promiseBook) promisesOfSecond(p record.Repeat, listed []Promise) (all []Promise) {
	for _, next := range ofKinds(b.model.promisesTo(p.InPlaceOf, !b.rec.Owes(p)), listed) {
		next.Recipient = p.Email
		next.second = true
		next.twin = true
		next.FixedSubject = false
		next.mark = ""
		next.Form = ""
		all = append(all, next)
	}
	return all
}

// ofKinds keeps the usual emails whose subjects expect names, or all if it names none of them.
func ofKinds(usual, listed []Promise) []Promise {
	kept := slices.DeleteFunc(slices.Clone(usual), func(p Promise) bool {
		return !slices.ContainsFunc(listed, func(l Promise) bool { return !l.named || p.kind.Fits(Shape(l.Subject)) })
	})
	if len(kept) == 0 {
		return usual
	}
	return kept
}

// ofChannel keeps the promises that a line without a name stands for. If expect lists no text
// message at all, a customer's address stands for those too.
func ofChannel(own []Promise, line record.Line, listsSMS bool) []Promise {
	kept := slices.DeleteFunc(slices.Clone(own), func(p Promise) bool { return listsSMS && IsSMS(p.Subject) != IsSMS(line.Name) })
	if len(kept) == 0 {
		p := AnyEmail(line.Recipient)
		p.Optional = own[0].Optional
		return []Promise{p}
	}
	return kept
}
