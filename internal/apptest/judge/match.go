package judge

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"mailproof/fakes/ledger"
	"mailproof/harness/targets/application"
	"mailproof/internal/apptest/record"
)

// row is one attempt to hand over an email to one recipient.
type row = ledger.Attempt

// email is one email to one recipient, with all its copies.
type email struct {
	recipient, subject, shape string
	// mark tells emails with one subject apart: the value of same-email, or else the text.
	mark    string
	content record.Content
	with    []string // the other recipients of its copies
	copies  []row    // the stored attempts, by time
	// why says, for an email that nobody should get, what shows it.
	why string
}

// transaction is the same for the rows of all recipients of one attempt.
type transaction struct {
	transport, hash string
	session, dot    int64
}

func transactionOf(a row) transaction {
	return transaction{a.Transport, a.BodyHash, a.Session, a.DotAt}
}

func RecipientOf(a row) string { return strings.ToLower(a.Recipient) }

// emailsOf groups the stored attempts of each recipient.
func (m *Model) emailsOf(r *Run) map[string][]*email {
	together := map[transaction][]string{}
	stored := slices.DeleteFunc(slices.Clone(r.Rows), func(a row) bool { return !a.Stored })
	slices.SortStableFunc(stored, byTime)
	for _, a := range stored {
		together[transactionOf(a)] = append(together[transactionOf(a)], RecipientOf(a))
	}
	all, known := map[string][]*email{}, map[[3]string]*email{}
	for _, a := range stored {
		e := &email{recipient: RecipientOf(a), subject: strings.TrimSpace(a.Subject), content: r.Contents[a.ID]}
		e.mark = e.content.Text
		if m.SameEmail && a.Key != "" && a.Transport != "resend" {
			e.mark = a.Key
		}
		if key := [3]string{e.recipient, e.subject, e.mark}; known[key] == nil {
			e.shape, known[key] = shape(e.subject), e
			all[e.recipient] = append(all[e.recipient], e)
		} else {
			e = known[key]
		}
		e.copies = append(e.copies, a)
		for _, other := range together[transactionOf(a)] {
			if other != e.recipient && !slices.Contains(e.with, other) {
				e.with = append(e.with, other)
			}
		}
	}
	return all
}

func byTime(a, b row) int { return cmp.Compare(a.From, b.From) }

// delivery is a promise, and what became of it.
type delivery struct {
	promise
	*email // nil if it has not arrived
}

// tally is what became of the promises of a run, and what else arrived.
type tally struct {
	*Model
	record     *Run
	history    *history
	promises   map[string][]promise
	emails     map[string][]*email
	deliveries []delivery
	// unexpected emails went to somebody who should not get them. strangers look like those of customers,
	// but nothing says whether they were ordered. others are of another kind.
	unexpected, strangers, others []*email
}

// count gives each email that arrived to its promise.
func (m *Model) count(r *Run) *tally {
	t := &tally{Model: m, record: r, history: newHistory(r.Rows, r.Events), promises: m.promised(r), emails: m.emailsOf(r)}
	t.history.cases, t.history.chained, t.history.repeats = r.cases(), r.Schedule != nil, r.Repeats
	t.history.parallel = max(t.history.parallel, m.parallel)
	t.setAside()
	recipients := slices.AppendSeq(slices.Collect(maps.Keys(t.promises)), maps.Keys(t.emails))
	// customer2 comes before customer10.
	slices.SortFunc(recipients, func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) })
	for _, recipient := range slices.Compact(recipients) {
		if len(t.promises[recipient]) == 0 {
			t.unpromised(recipient)
		} else {
			t.deliver(recipient)
		}
	}
	return t
}

// missing returns the promises that were not kept.
func (t *tally) missing() []delivery {
	return slices.DeleteFunc(slices.Clone(t.deliveries), func(d delivery) bool { return d.email != nil || d.optional })
}

// reminder reports whether moving the clock causes such an attempt without any fault too.
func (t *tally) reminder(a row) bool {
	return t.record.ahead(a.From) > t.Delay && fitsAny(t.reminders, shape(a.Subject))
}

// unpromised sorts the emails of a recipient to whom none was promised.
func (t *tally) unpromised(recipient string) {
	_, ordered := t.promises[recipient]
	for _, e := range t.emails[recipient] {
		switch {
		case fitsAny(t.later, e.shape) && (t.tomorrow[recipient] && !t.Expect || t.record.ahead(e.copies[0].From) > t.Delay):
		case t.staff[recipient], !fitsAny(t.kinds, e.shape), !ordered && (t.Order || role.MatchString(recipient) || t.accompanied && len(e.with) > 0):
			t.others = append(t.others, e)
		case !t.Expect:
			t.strangers = append(t.strangers, e)
		default:
			e.why = "expect does not list it: its order was cancelled or rolled back"
			t.unexpected = append(t.unexpected, e)
		}
	}
}

// deliver matches the emails of a customer with the promises, the surest pairs first.
func (t *tally) deliver(recipient string) {
	var left []*email
	for _, e := range t.emails[recipient] {
		if owner := t.meantFor(e); owner != "" && !t.reminder(e.copies[0]) {
			e.why = "it is the email of " + owner
			t.unexpected = append(t.unexpected, e)
		} else {
			left = append(left, e)
		}
	}
	own := make([]delivery, len(t.promises[recipient]))
	for i, p := range t.promises[recipient] {
		own[i].promise = p
	}
	for _, matches := range t.rules() {
		for _, optional := range []bool{false, true} {
			for i := range own {
				if own[i].email != nil || own[i].optional != optional {
					continue
				}
				if at := slices.IndexFunc(left, func(e *email) bool { return matches(own[i].promise, e) }); at >= 0 {
					own[i].email = new(*left[at])
					left = slices.Delete(left, at, at+1)
				}
			}
		}
	}
	t.splitTwins(own)
	for _, e := range left {
		t.surplus(own, e)
	}
	for _, d := range own {
		if d.email != nil {
			d.copies = append(d.copies[:1:1], slices.DeleteFunc(slices.Clone(d.copies[1:]), t.reminder)...)
		}
	}
	t.deliveries = append(t.deliveries, own...)
}

// rules say whether an email keeps a promise.
func (t *tally) rules() []func(promise, *email) bool {
	return []func(promise, *email) bool{
		func(p promise, e *email) bool { return p.fixed && p.subject == e.subject && p.mark == e.mark },
		func(p promise, e *email) bool { return p.named && t.SameEmail && p.subject == e.mark },
		func(p promise, e *email) bool { return p.fixed && p.subject == e.subject },
		// Ids shift when an order fails, and dates when the clock is moved.
		func(p promise, e *email) bool { return !p.named && p.subject != "" && shape(p.subject) == e.shape },
		func(p promise, e *email) bool { return !p.named && p.kind.telling() && p.kind.fits(e.shape) },
		func(p promise, e *email) bool { return !p.named && !p.kind.telling() && fitsAny(t.kinds, e.shape) },
		t.ofSecondOrder,
		// Two runs may have had the same words by chance.
		func(p promise, e *email) bool {
			return !p.named && slices.ContainsFunc(t.varying, func(k kind) bool { return k.fits(e.shape) && k.fits(shape(p.subject)) })
		},
		func(p promise, e *email) bool { return !p.kind.telling() && !t.reminder(e.copies[0]) },
	}
}

// splitTwins gives a copy to each promise of an email that is sent several times, word for word.
func (t *tally) splitTwins(own []delivery) {
	for i := range own {
		from := slices.IndexFunc(own, func(d delivery) bool {
			return d.email != nil && len(d.copies) > 1 && (d.promise.subject == own[i].promise.subject || t.ofSecondOrder(own[i].promise, d.email))
		})
		if !own[i].twin || own[i].email != nil || from < 0 {
			continue
		}
		all, at := own[from].copies, len(own[from].copies)-1
		for at > 1 && t.history.unavoidable(all[at-1], all[at]) {
			at--
		}
		own[i].email = new(*own[from].email)
		own[from].copies, own[i].copies = all[:at:at], all[at:]
	}
}

// surplus places an email that no promise needs. It is a copy if the application wrote it anew, with
// another code or time.
func (t *tally) surplus(own []delivery, e *email) {
	if t.reminder(e.copies[0]) {
		return
	}
	alike := slices.DeleteFunc(slices.Clone(own), func(d delivery) bool { return d.email == nil || !t.rewritten(d, e) })
	named := slices.ContainsFunc(own, func(d delivery) bool { return d.named })
	switch {
	case len(alike) > 0:
		// The benefit of the doubt: of several emails, it repeats one that had to be repeated.
		d := alike[max(0, slices.IndexFunc(alike, func(d delivery) bool {
			last := d.copies[len(d.copies)-1]
			return last.From < e.copies[0].From && t.history.unavoidable(last, e.copies[0])
		}))]
		d.copies = slices.SortedStableFunc(slices.Values(slices.Concat(d.copies, e.copies)), byTime)
	case named && !fitsAny(t.merged, e.shape) && slices.ContainsFunc(slices.Concat(t.record.Listed, t.record.Unlisted), func(l record.Line) bool {
		return l.Name != "" && shape(l.Name) == e.shape
	}):
		e.why = "expect does not list it for this recipient"
		t.unexpected = append(t.unexpected, e)
	default:
		t.others = append(t.others, e)
	}
}

// rewritten reports whether e is the email of a delivery once more.
func (t *tally) rewritten(d delivery, e *email) bool {
	switch id := e.copies[0].MessageID; {
	case id != "" && id == d.copies[0].MessageID && d.shape == e.shape:
		return true
	case IsSMS(e.subject) != IsSMS(d.email.subject):
		return false
	case e.subject == d.email.subject && e.copies[0].Transport != d.copies[0].Transport && !t.repeats:
		return true // after a fail-over, each provider builds the text in its own way
	case fitsAny(t.merged, e.shape), fitsAny(t.lone, e.shape), len(t.usual) == 0:
		return false
	case !t.record.resent(e.recipient) && d.fixed && d.promise.mark != "" && d.promise.subject != d.email.subject && d.promise.subject != e.subject && d.email.subject != e.subject:
		return false // two parts of a digest that is usually one
	case d.named && d.email.subject != e.subject:
		return false
	case d.shape == e.shape:
	case slices.ContainsFunc(t.varying, func(k kind) bool { return k.telling() && k.fits(e.shape) && k.fits(d.shape) }):
	case !d.kind.fits(e.shape), !d.kind.telling() && strings.Count(d.shape, " ") != strings.Count(e.shape, " "):
		return false
	}
	return d.form == "" || d.form == e.content.Shape || sameWords(d.content.Parts, e.content.Parts) && t.history.unavoidable(d.copies[len(d.copies)-1], e.copies[0])
}

// meantFor returns the other customer whose email this is, "" if nothing shows that.
func (t *tally) meantFor(e *email) string {
	customer := func(address string) bool { _, is := t.promises[address]; return is }
	if len(t.usual) == 0 && !t.Order {
		return ""
	}
	if other := onlyAnother(e.content.To, e.recipient, customer); other != "" && !t.toOthers {
		return other
	}
	if other := onlyAnother(e.content.Named, e.recipient, customer); other != "" && !t.nameOthers && len(t.usual) > 0 {
		return other
	}
	if slices.ContainsFunc(t.promises[e.recipient], func(p promise) bool { return p.named && p.subject == e.subject && t.owner[e.mark] == "" }) {
		return ""
	}
	owner := cmp.Or(t.owner[e.subject], t.owner[e.mark])
	sharers := slices.DeleteFunc(slices.Clone(e.with), func(other string) bool { return !customer(other) })
	switch {
	case owner == e.recipient:
		return ""
	case owner != "" && (slices.Contains(sharers, owner) || t.stillOwns(owner, e)):
		return owner
	case len(sharers) == 0 || t.share || t.alike || len(t.usual) == 0:
		return ""
	}
	// A mailer that keeps its recipients adds the right one last.
	newest := slices.MaxFunc(append(sharers, e.recipient), func(a, b string) int { return cmp.Compare(t.firstTried(a), t.firstTried(b)) })
	if newest == e.recipient {
		return ""
	}
	return newest
}

// stillOwns reports whether a subject or text is that of its usual customer in this run too. It is
// not if ids have shifted, or if one was given again after a rollback.
func (t *tally) stillOwns(owner string, e *email) bool {
	alike := func(recipient string) []*email {
		return slices.DeleteFunc(slices.Clone(t.emails[recipient]), func(o *email) bool { return o.shape != e.shape })
	}
	shifted := t.record.WorkloadFailed != "" || t.record.ordersFailed()+len(t.record.Repeats) > 0 || t.history.ever(application.Killed, application.Terminated)
	hasOwn := slices.ContainsFunc(alike(e.recipient), func(o *email) bool { return cmp.Or(t.owner[o.subject], t.owner[o.mark]) == e.recipient })
	theirs := alike(owner)
	if i := slices.IndexFunc(theirs, func(o *email) bool { return o.subject == e.subject && o.mark == e.mark }); i >= 0 {
		return hasOwn || !shifted && t.history.answered(theirs[i].copies[0])
	}
	return len(theirs) == 0 && hasOwn && !shifted && t.history.answered(t.emails[e.recipient][0].copies[0]) && slices.ContainsFunc(t.promises[owner], required)
}

// firstTried is the ID of the first attempt to a recipient.
func (t *tally) firstTried(recipient string) int64 {
	return t.history.rows[slices.IndexFunc(t.history.rows, func(a row) bool { return RecipientOf(a) == recipient })].ID
}

// attempts returns all that belong to a delivery. One that ended before its subject was read may
// belong to each email of its recipient.
func (t *tally) attempts(d delivery) []row {
	var all []row
	subject := d.promise.subject
	if d.email != nil {
		all, subject = slices.Clone(d.copies), d.email.subject
	}
	for _, a := range t.history.of[d.promise.recipient] {
		own := strings.TrimSpace(a.Subject) == subject || (!d.fixed || len(t.promises[d.promise.recipient]) == 1) && d.kind.fits(shape(a.Subject))
		if !a.Stored && (a.DotAt == 0 || own) {
			all = append(all, a)
		}
	}
	slices.SortStableFunc(all, byTime)
	return all
}
