package judge

import (
	"regexp"
	"slices"
	"strings"
)

// role matches addresses that usually belong to those who run an application.
var role = regexp.MustCompile(`^(?:admins?|administrator|root|ops|operators?|oncall|postmaster|webmaster|support|staff|team|alerts?|errors?|archive|audit|billing|sales|office)@`)

// findStaff looks for the recipients that are no customers: those who get a copy of the customers'
// emails, or notices of a kind that customers do not get. Whom order or expect names is a customer
// whatever is found here.
func (m *Model) findStaff(runs [2]map[string][]*email) {
	for i, run := range runs {
		var counts []int
		readers := map[string]int{} // of each shape
		for _, emails := range run {
			counts = append(counts, copies(emails))
			seen := map[string]bool{}
			for _, e := range emails {
				if !seen[e.shape] {
					seen[e.shape], readers[e.shape] = true, readers[e.shape]+1
				}
			}
		}
		slices.Sort(counts)
		for recipient, emails := range run {
			n, many := copies(emails), len(run) > several
			often := many && n >= several*counts[len(counts)/2]
			ownKinds := many && !slices.ContainsFunc(emails, func(e *email) bool { return readers[e.shape] > max(1, len(run)/several) })
			changing := n != copies(runs[1-i][recipient]) && n+copies(runs[1-i][recipient]) > several
			switch {
			case ridesAlong(recipient, run), often && (m.Expect || copiesOthers(recipient, run)), m.Expect && role.MatchString(recipient),
				ownKinds && (often || changing || role.MatchString(recipient) || insider(emails[0], run)):
				m.staff[recipient] = true
			case ownKinds && readers[emails[0].shape] == 1 && 2*len(readers) < len(run):
				for _, e := range emails {
					m.lone = append(m.lone, kind(e.shape))
				}
			}
		}
	}
}

func copies(emails []*email) (n int) {
	for _, e := range emails {
		n += len(e.copies)
	}
	return n
}

// insider reports whether an email goes to the domain of its sender, although most others do not.
func insider(e *email, run map[string][]*email) bool {
	_, domain, _ := strings.Cut(strings.ToLower(e.copies[0].Sender), "@")
	n := 0
	for recipient := range run {
		if strings.HasSuffix(recipient, "@"+domain) {
			n++
		}
	}
	return strings.HasSuffix(e.recipient, "@"+domain) && several*n <= len(run)
}

// ridesAlong reports whether each email of a recipient also went to somebody who gets far fewer.
func ridesAlong(recipient string, run map[string][]*email) bool {
	n := copies(run[recipient])
	for _, e := range run[recipient] {
		if !slices.ContainsFunc(e.with, func(other string) bool { return 2*copies(run[other]) <= n }) {
			return false
		}
	}
	return true
}

// copiesOthers reports whether a recipient gets, by itself, a copy of an email of most others.
func copiesOthers(recipient string, run map[string][]*email) bool {
	own := map[string]bool{}
	for _, e := range run[recipient] {
		own[e.content.Text] = true
	}
	n := 0
	for other, emails := range run {
		if other != recipient && slices.ContainsFunc(emails, func(e *email) bool { return own[e.content.Text] }) {
			n++
		}
	}
	return 2*n > len(run) && copies(run[recipient]) >= n
}
