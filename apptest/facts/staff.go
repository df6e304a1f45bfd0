package facts

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// role matches addresses that usually belong to those who run an application.
var role = regexp.MustCompile(`^(?:admins?|administrator|root|ops|operators?|oncall|postmaster|webmaster|support|staff|team|alerts?|errors?|archive|audit|billing|sales|office)@`)

// findStaff looks for the recipients that are no customers: those who get a copy of the customers'
// emails, or notices of a kind that customers do not get. Whom order or expect names is a customer
// whatever is found here.
func (m *Model) findStaff(runs [2]map[string][]*Email) {
	for i, run := range runs {
		var counts []int
		recipients := map[string]int{} // of each shape
		for _, emails := range run {
			counts = append(counts, Copies(emails))
			seen := map[string]bool{}
			for _, e := range emails {
				if !seen[e.Shape] {
					seen[e.Shape], recipients[e.Shape] = true, recipients[e.Shape]+1
				}
			}
		}
		slices.Sort(counts)
		for recipient, emails := range run {
			n, many := Copies(emails), len(run) > Several
			often := many && n >= Several*counts[len(counts)/2]
			ownKinds := many && !slices.ContainsFunc(emails, func(e *Email) bool { return recipients[e.Shape] > max(1, len(run)/Several) })
			changing := n != Copies(runs[1-i][recipient]) && n+Copies(runs[1-i][recipient]) > Several
			archive := often && (m.Expect || copiesOthers(recipient, run))
			named := role.MatchString(recipient) && (m.Expect || ownKinds)
			notified := often || changing || insider(emails[0], run)
			switch {
			case ridesAlong(recipient, run), archive, named, ownKinds && notified:
				m.IsStaff[recipient] = true
			case ownKinds && recipients[emails[0].Shape] == 1 && 2*len(recipients) < len(run):
				for _, e := range emails {
					m.lone = append(m.lone, Kind(e.Shape))
				}
			}
		}
	}
}

// Copies counts those of all emails.
func Copies(emails []*Email) (n int) {
	for _, e := range emails {
		n += len(e.Copies)
	}
	return n
}

// insider reports whether an email goes to the domain of its sender, although most others do not.
func insider(e *Email, run map[string][]*Email) bool {
	_, domain, _ := strings.Cut(strings.ToLower(e.Copies[0].Sender), "@")
	inside := func(recipient string) bool { return strings.HasSuffix(recipient, "@"+domain) }
	return inside(e.Recipient) && Several*len(Filter(slices.Collect(maps.Keys(run)), inside)) <= len(run)
}

// ridesAlong reports whether each email of a recipient also went to somebody who gets far fewer.
func ridesAlong(recipient string, run map[string][]*Email) bool {
	getsFewer := func(other string) bool { return 2*Copies(run[other]) <= Copies(run[recipient]) }
	return !slices.ContainsFunc(run[recipient], func(e *Email) bool { return !slices.ContainsFunc(e.With, getsFewer) })
}

// copiesOthers reports whether a recipient gets, by itself, a copy of an email of most others.
func copiesOthers(recipient string, run map[string][]*Email) bool {
	own := map[string]bool{}
	for _, e := range run[recipient] {
		own[e.Content.Text] = true
	}
	n := len(Filter(slices.Collect(maps.Keys(run)), func(other string) bool {
		return other != recipient && slices.ContainsFunc(run[other], func(e *Email) bool { return own[e.Content.Text] })
	}))
	return 2*n > len(run) && Copies(run[recipient]) >= n
}

func (m *Model) findUnpromised(first, second map[string][]*Email) {
	subjects := func(emails []*Email) []string {
		return distinct(Map(emails, func(e *Email) string { return e.Subject }))
	}
	maps.DeleteFunc(first, func(recipient string, _ []*Email) bool { return m.IsCustomer(recipient) })
	m.usualUnpromised, m.fixedSubjects = slices.Concat(slices.Collect(maps.Values(first))...), map[string][]string{}
	for recipient, emails := range first {
		if own := subjects(emails); len(own) == len(emails) && slices.Equal(own, subjects(second[recipient])) {
			m.fixedSubjects[recipient] = own
		}
	}
}

// Unpromised lists the emails that no order has promised: to staff, to other people of an order, and in bulk.
func Unpromised(r *Run) []*Email {
	return slices.Concat(Filter(r.Others, func(e *Email) bool { return !r.IsCustomer(e.Recipient) }), r.bulk)
}

// SentOnce reports whether such an unpromised email has only one cause. The run without a fault shows that if
// each order has its own. A bulk email has, unless all go to a few test addresses.
func SentOnce(r *Run, e *Email) bool {
	texts, emails, repeated, accompanies := map[string]bool{}, 0, false, false
	for _, o := range r.usualUnpromised {
		if 2*likeness(o.Subject, e.Subject) > max(len(strings.Fields(o.Subject)), len(strings.Fields(e.Subject))) {
			texts[o.Subject+o.Mark], emails = true, emails+1
			repeated, accompanies = repeated || len(o.Copies) > 1, accompanies || len(o.With) > 0
		}
	}
	if emails == 0 {
		return slices.Contains(r.bulk, e) && len(r.bulk) >= Several
	}
	orders := max(Several, len(r.Usual))
	causedByOrders := emails >= orders || accompanies
	return len(texts) >= orders || causedByOrders && !repeated
}
