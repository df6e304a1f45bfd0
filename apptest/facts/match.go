package facts

import (
	"cmp"
	"slices"
	"strings"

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

// OnlyExtended reports whether a changed email has its usual text, and its usual subject with more words.
func OnlyExtended(m *Model, d Delivery) bool {
	usual := Shape(d.Promise.Subject)
	return d.Shape != usual && strings.Contains(d.Shape, usual) && slices.Contains(m.Texts[usual], d.Content.Shape)
}

// MeantFor returns the other customer whose email this is, "" if nothing shows that.
func MeantFor(r *Run, e *Email) string {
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
	case owner != "" && (slices.Contains(sharers, owner) || stillOwns(r, owner, e)):
		return owner
	case len(sharers) == 0 || batches:
		return ""
	}
	// A mailer that keeps its recipients adds the right one last.
	newest := slices.MaxFunc(append(sharers, e.Recipient), func(a, b string) int { return cmp.Compare(firstTried(r.History, a), firstTried(r.History, b)) })
	if newest == e.Recipient {
		return ""
	}
	return newest
}

// stillOwns reports whether a subject or text is that of its usual customer in this run too. It is
// not if ids have shifted, or if one was given again after a rollback. Test data that is picked from a list by $N
// repeats for a newcomer.
func stillOwns(r *Run, owner string, e *Email) bool {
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
func firstTried(h *History, recipient string) int64 {
	return h.Attempts[slices.IndexFunc(h.Attempts, func(a Attempt) bool { return RecipientOf(a) == recipient })].ID
}
