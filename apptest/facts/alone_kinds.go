package facts

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"mailproof/apptest/content"
)

// MaxSingleOrders limits the customers who order alone, because each needs a fresh copy of the application.
const MaxSingleOrders = 4

// wording is what the emails of a customer share with those of any other. So it has no personal name and no number.
type wording struct {
	outline content.Pieces // the words of the subjects, and the types of the attachments
	body    content.Pieces
}

func (w wording) distance(other wording) int {
	return w.outline.Distance(other.outline) + w.body.Distance(other.body)
}

// sameKind lets a quarter of the bodies' words differ, as for another product.
func (w wording) sameKind(other wording) bool {
	return maps.Equal(w.outline, other.outline) && 4*w.body.Distance(other.body) <= len(w.body)+len(other.body)
}

// wordings has that of each customer of the first fault-free run, by $N.
func (m *Model) wordings() map[int]wording {
	all := map[int]wording{}
	for recipient, emails := range m.EmailsOf(m.FaultFreeRuns[0].Unswept()) {
		emails = Filter(emails, func(e *Email) bool { return e.Content.Parts != nil })
		if n := CustomerNumber(recipient); n > 0 && m.Usual[recipient] != nil && len(emails) > 0 {
			all[n] = wordingOf(emails)
		}
	}
	each := slices.Collect(maps.Values(all))
	keepShared(Map(each, func(w wording) content.Pieces { return w.outline }))
	keepShared(Map(each, func(w wording) content.Pieces { return w.body }))
	return all
}

func wordingOf(emails []*Email) wording {
	var outline, body []string
	for _, e := range emails {
		parts := e.Content.Parts
		outline = append(outline, strings.Fields(Shape(parts.Subject))...)
		for i, file := range parts.Files {
			outline = append(outline, fmt.Sprintf("file %d: %s", i, file.Type))
		}
		body = append(body, strings.Fields(Shape(parts.Text+" "+parts.HTML))...)
	}
	return wording{outline: content.Set(outline), body: content.Set(body)}
}

// keepShared deletes the pieces that only one of the sets has.
func keepShared(sets []content.Pieces) {
	holders := map[string]int{}
	for _, set := range sets {
		for piece := range set {
			holders[piece]++
		}
	}
	for _, set := range sets {
		maps.DeleteFunc(set, func(piece string, _ bool) bool { return holders[piece] == 1 })
	}
}

// UnsampledKinds has the $N of one customer for each kind of email that no single order has shown. It is empty unless
// one has got an email.
//
// It is a farthest-first traversal: the next customer is the one whose wording is farthest from all that were chosen.
// So with two languages, and five products in the subject, the other language comes before the other products.
func (m *Model) UnsampledKinds() (chosen []int) {
	if len(m.AloneEmails) == 0 {
		return nil
	}
	wordings := m.wordings()
	samples := Map(AloneCustomers(m.AloneEmails), func(n int) wording { return wordings[n] })
	distance := func(n int) int { return slices.Min(Map(samples, wordings[n].distance)) }
	left := sampleCandidates(slices.Sorted(maps.Keys(wordings)))
	for {
		left = slices.DeleteFunc(left, func(n int) bool { return slices.ContainsFunc(samples, wordings[n].sameKind) })
		if len(left) == 0 {
			return chosen
		}
		next := slices.MaxFunc(left, func(a, b int) int { return cmp.Compare(distance(a), distance(b)) })
		chosen = append(chosen, next)
		samples = append(samples, wordings[next])
	}
}

// sampleCandidates puts the best of some sorted customers first. A late one follows many whose values it may get, but
// the last one's values are often those that leak. The first one is left out: its $N looks like a row id.
func sampleCandidates(customers []int) []int {
	if len(customers) < 2 {
		return nil
	}
	slices.Reverse(customers[1 : len(customers)-1])
	return customers[1:]
}
