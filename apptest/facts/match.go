package facts

import (
	"cmp"
	"slices"
	"strings"

	"mailproof/apptest/content"
	"mailproof/apptest/record"
)

// Email is one email to one recipient, with all its copies.
type Email struct {
	Recipient, Subject, Shape string
	// Mark tells emails with one subject apart: the value of same-email, or else the text.
	Mark    string
	Content record.Content
	With    []string  // the other recipients of its copies
	Copies  []Attempt // the stored attempts, by time
	// Why says, for an email that nobody should get, what shows it.
	Why string
}

// EmailsOf groups the stored attempts of each recipient.
func (m *Model) EmailsOf(r *Record) map[string][]*Email {
	together := map[Transaction][]string{}
	copies := Filter(r.Rows, stored)
	slices.SortStableFunc(copies, ByTime)
	for _, a := range copies {
		together[TransactionOf(a)] = append(together[TransactionOf(a)], RecipientOf(a))
	}
	all, known := map[string][]*Email{}, map[[3]string]*Email{}
	for _, a := range copies {
		e := &Email{Recipient: RecipientOf(a), Subject: strings.TrimSpace(a.Subject), Content: r.Contents[a.ID]}
		e.Mark = e.Content.Text
		if m.SameEmail && a.Key != "" && a.Transport != "resend" {
			e.Mark = a.Key
		} else if m.KnownBySubject(e) {
			e.Mark = e.Content.Shape
		}
		if key := [3]string{e.Recipient, e.Subject, e.Mark}; known[key] == nil {
			e.Shape, known[key] = Shape(e.Subject), e
			all[e.Recipient] = append(all[e.Recipient], e)
		} else {
			e = known[key]
		}
		e.Copies = append(e.Copies, a)
		for _, other := range together[TransactionOf(a)] {
			if other != e.Recipient && !slices.Contains(e.With, other) {
				e.With = append(e.With, other)
			}
		}
	}
	return all
}

// IsReminder reports whether moving the clock causes such an attempt without any fault too.
func (r *Run) IsReminder(a Attempt) bool {
	return r.ClockAhead(a.From) > r.Delay && FitsAny(r.Reminders, Shape(a.Subject))
}

// unpromised sorts the emails of a recipient to whom none was promised.
func (r *Run) unpromised(recipient string) {
	_, ordered := r.Promises[recipient]
	for _, e := range r.Emails[recipient] {
		byClock := r.tomorrow[recipient] && !r.Expect || r.ClockAhead(e.Copies[0].From) > r.Delay
		companion := r.Accompanied && len(e.With) > 0
		noCustomer := r.Order || role.MatchString(recipient) || companion
		switch {
		case byClock && FitsAny(r.Later, e.Shape):
		case r.IsStaff[recipient], !FitsAny(r.Kinds, e.Shape), !ordered && noCustomer:
			r.Others = append(r.Others, e)
		case !r.Expect:
			r.Strangers = append(r.Strangers, e)
		default:
			e.Why = "expect does not list it"
			r.Unexpected = append(r.Unexpected, e)
		}
	}
}

// deliver matches the emails of a customer with the promises, the surest pairs first.
func (r *Run) deliver(recipient string) {
	var left []*Email
	for _, e := range r.Emails[recipient] {
		if owner := r.MeantFor(e); owner != "" && !r.IsReminder(e.Copies[0]) {
			e.Why = "it is the email of " + owner
			r.Unexpected = append(r.Unexpected, e)
		} else {
			left = append(left, e)
		}
	}
	own := make([]Delivery, len(r.Promises[recipient]))
	for i, p := range r.Promises[recipient] {
		own[i].Promise = p
	}
	for _, matches := range r.matchers() {
		for _, optional := range []bool{false, true} {
			for i := range own {
				if own[i].Email != nil || own[i].Optional != optional {
					continue
				}
				if at := slices.IndexFunc(left, func(e *Email) bool { return matches(own[i].Promise, e) }); at >= 0 {
					own[i].Email = new(*left[at])
					left = slices.Delete(left, at, at+1)
				}
			}
		}
	}
	r.splitTwins(own)
	for _, e := range left {
		r.surplus(own, e)
	}
	for _, d := range own {
		if d.Email != nil {
			d.Copies = append(d.Copies[:1:1], slices.DeleteFunc(slices.Clone(d.Copies[1:]), r.IsReminder)...)
		}
	}
	r.Deliveries = append(r.Deliveries, own...)
}

// matchers say whether an email keeps a promise.
func (r *Run) matchers() []func(Promise, *Email) bool {
	return []func(Promise, *Email) bool{
		func(p Promise, e *Email) bool { return p.FixedSubject && p.Subject == e.Subject && p.mark == e.Mark },
		func(p Promise, e *Email) bool { return p.named && r.SameEmail && p.Subject == e.Mark },
		func(p Promise, e *Email) bool { return p.FixedSubject && p.Subject == e.Subject },
		// Ids shift when an order fails, and dates when the clock is moved.
		func(p Promise, e *Email) bool { return !p.named && p.Subject != "" && Shape(p.Subject) == e.Shape },
		func(p Promise, e *Email) bool { return !p.named && p.kind.Telling() && p.kind.Fits(e.Shape) },
		func(p Promise, e *Email) bool { return !p.named && !p.kind.Telling() && FitsAny(r.Kinds, e.Shape) },
		r.ofSecondOrder,
		// Two runs may have had the same words by chance.
		func(p Promise, e *Email) bool {
			return !p.named && slices.ContainsFunc(r.varying, func(k Kind) bool { return k.Fits(e.Shape) && k.Fits(Shape(p.Subject)) })
		},
		func(p Promise, e *Email) bool { return !p.kind.Telling() && !r.IsReminder(e.Copies[0]) },
	}
}

// splitTwins gives a copy to each promise of an email that is sent several times, word for word.
func (r *Run) splitTwins(own []Delivery) {
	for i := range own {
		from := slices.IndexFunc(own, func(d Delivery) bool {
			spare := d.Email != nil && len(d.Copies) > 1
			return spare && (d.Promise.Subject == own[i].Promise.Subject || r.ofSecondOrder(own[i].Promise, d.Email))
		})
		if !own[i].twin || own[i].Email != nil || from < 0 {
			continue
		}
		all, at := own[from].Copies, len(own[from].Copies)-1
		for at > 1 && r.Unavoidable(all[at-1], all[at]) {
			at--
		}
		own[i].Email = new(*own[from].Email)
		own[from].Copies, own[i].Copies = all[:at:at], all[at:]
	}
}

// surplus places an email that no promise needs. It is a copy if the application wrote it anew, with
// another code or time.
func (r *Run) surplus(own []Delivery, e *Email) {
	if r.IsReminder(e.Copies[0]) {
		return
	}
	alike := slices.DeleteFunc(slices.Clone(own), func(d Delivery) bool { return d.Email == nil || !r.rewritten(d, e) })
	lacking := slices.IndexFunc(own, func(d Delivery) bool { return d.Email == nil && !d.Optional && r.mayReplace(d.Promise, e) })
	listedKind := func(l record.Line) bool { return l.Name != "" && Shape(l.Name) == e.Shape }
	named := slices.ContainsFunc(own, func(d Delivery) bool { return d.named })
	switch {
	case len(alike) > 0:
		// The benefit of the doubt: of several emails, it repeats one that had to be repeated.
		d := alike[max(0, slices.IndexFunc(alike, func(d Delivery) bool {
			last := d.Copies[len(d.Copies)-1]
			return last.From < e.Copies[0].From && r.Unavoidable(last, e.Copies[0])
		}))]
		d.Copies = slices.SortedStableFunc(slices.Values(slices.Concat(d.Copies, e.Copies)), ByTime)
	case lacking >= 0:
		own[lacking].Email, own[lacking].Changed = new(*e), true
	case named && !FitsAny(r.Merged, e.Shape) && r.lists(listedKind):
		e.Why = "expect does not list it for this recipient"
		r.Unexpected = append(r.Unexpected, e)
	default:
		r.Others = append(r.Others, e)
	}
}

// mayReplace reports whether an email can be that of a promise with another subject: it is no other known email.
func (r *Run) mayReplace(p Promise, e *Email) bool {
	otherKind := !p.kind.Fits(e.Shape) && FitsAny(r.Kinds, e.Shape)
	otherEmail := otherKind || r.lists(func(l record.Line) bool { return l.Name != "" && l.Name == e.Subject })
	return len(r.Usual) > 0 && IsSMS(p.Subject) == IsSMS(e.Subject) && !otherEmail
}

// OnlyExtended reports whether a changed email has its usual text, and its usual subject with more words.
func (r *Run) OnlyExtended(d Delivery) bool {
	usual := Shape(d.Promise.Subject)
	return d.Shape != usual && strings.Contains(d.Shape, usual) && slices.Contains(r.Texts[usual], d.Content.Shape)
}

// rewritten reports whether e is the email of a delivery once more.
func (r *Run) rewritten(d Delivery, e *Email) bool {
	id, usual, first := e.Copies[0].MessageID, d.Promise.Subject, d.Email.Subject
	neverVaries, threeSubjects := d.FixedSubject && d.mark != "", len(distinct([]string{usual, first, e.Subject})) == 3
	switch {
	case id != "" && id == d.Copies[0].MessageID && d.Shape == e.Shape:
		return true
	case IsSMS(e.Subject) != IsSMS(first):
		return false
	case e.Subject == first && e.Copies[0].Transport != d.Copies[0].Transport && !r.repeatsSubject:
		return true // after a fail-over, each provider builds the text in its own way
	case FitsAny(r.Merged, e.Shape), FitsAny(r.lone, e.Shape), len(r.Usual) == 0, d.named && first != e.Subject:
		return false
	case neverVaries && threeSubjects && !r.Resent(e.Recipient):
		return false // two parts of a digest that is usually one
	}
	fitsPromise := d.kind.Fits(e.Shape) && (d.kind.Telling() || strings.Count(d.Shape, " ") == strings.Count(e.Shape, " "))
	sameSubject := d.Shape == e.Shape || shareKind(r.varying, d.Shape, e.Shape) || fitsPromise
	sameText := d.Form == "" || d.Form == e.Content.Shape
	retried := sameWords(d.Content.Parts, e.Content.Parts) && r.Unavoidable(d.Copies[len(d.Copies)-1], e.Copies[0])
	return sameSubject && (sameText || retried)
}

// MeantFor returns the other customer whose email this is, "" if nothing shows that.
func (r *Run) MeantFor(e *Email) string {
	customer := func(address string) bool { _, is := r.Promises[address]; return is }
	if len(r.Usual) == 0 && !r.Order {
		return ""
	}
	if other := onlyAnother(e.Content.To, e.Recipient, customer); other != "" && !r.toOthers {
		return other
	}
	if other := onlyAnother(e.Content.Named, e.Recipient, customer); other != "" && !r.nameOthers && len(r.Usual) > 0 {
		return other
	}
	if slices.ContainsFunc(r.Promises[e.Recipient], func(p Promise) bool { return p.named && p.Subject == e.Subject && r.owner[e.Mark] == "" }) {
		return ""
	}
	owner := cmp.Or(r.owner[e.Subject], r.owner[e.Mark])
	sharers := Filter(e.With, func(other string) bool { return customer(other) })
	switch batches := r.share || r.alike || len(r.Usual) == 0; {
	case owner == e.Recipient:
		return ""
	case owner != "" && (slices.Contains(sharers, owner) || r.stillOwns(owner, e)):
		return owner
	case len(sharers) == 0 || batches:
		return ""
	}
	// A mailer that keeps its recipients adds the right one last.
	newest := slices.MaxFunc(append(sharers, e.Recipient), func(a, b string) int { return cmp.Compare(r.firstTried(a), r.firstTried(b)) })
	if newest == e.Recipient {
		return ""
	}
	return newest
}

// stillOwns reports whether a subject or text is that of its usual customer in this run too. It is
// not if ids have shifted, or if one was given again after a rollback. Test data that is picked from a list by $N
// repeats for a newcomer.
func (r *Run) stillOwns(owner string, e *Email) bool {
	if r.isNewcomer(e.Recipient) {
		return false
	}
	alike := func(recipient string) []*Email {
		return slices.DeleteFunc(slices.Clone(r.Emails[recipient]), func(o *Email) bool { return o.Shape != e.Shape })
	}
	shifted := r.WorkloadFailed != "" || r.OrdersFailed()+len(r.Repeats) > 0 || r.Ever(Killed, Terminated)
	hasOwn := slices.ContainsFunc(alike(e.Recipient), func(o *Email) bool { return cmp.Or(r.owner[o.Subject], r.owner[o.Mark]) == e.Recipient })
	theirs := alike(owner)
	if i := slices.IndexFunc(theirs, func(o *Email) bool { return o.Subject == e.Subject && o.Mark == e.Mark }); i >= 0 {
		return hasOwn || !shifted && r.GotReply(theirs[i].Copies[0])
	}
	misdirected := len(theirs) == 0 && hasOwn && slices.ContainsFunc(r.Promises[owner], required)
	return misdirected && !shifted && r.GotReply(r.Emails[e.Recipient][0].Copies[0])
}

// firstTried is the ID of the first attempt to a recipient.
func (r *Run) firstTried(recipient string) int64 {
	return r.Attempts[slices.IndexFunc(r.Attempts, func(a Attempt) bool { return RecipientOf(a) == recipient })].ID
}

// sameWords reports whether two emails differ only in their links and files.
func sameWords(a, b *content.Email) bool {
	kept := a != nil && b != nil
	return kept && a.Text+a.HTML != "" && slices.Equal(a.Words(), b.Words())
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
