package facts

import (
	"maps"
	"slices"
	"strings"

	"mailproof/apptest/record"
)

// Kind describes the subjects of one kind of email: a shape, in which anyWords may stand.
type Kind string

// AnyWords stands in a [Kind] for the words that differ.
const AnyWords = "\x00"

// Fits reports whether a shape is of this kind.
func (k Kind) Fits(shape string) bool {
	parts := strings.Split(string(k), AnyWords)
	if len(parts) == 1 {
		return shape == parts[0]
	}
	rest, ok := strings.CutPrefix(shape, parts[0])
	for _, part := range parts[1 : len(parts)-1] {
		_, after, found := strings.Cut(rest, part)
		rest, ok = after, ok && found
	}
	return ok && strings.HasSuffix(rest, parts[len(parts)-1])
}

// Telling is false for a kind that any subject fits.
func (k Kind) Telling() bool { return k != AnyWords }

func FitsAny(kinds []Kind, shape string) bool {
	return slices.ContainsFunc(kinds, func(k Kind) bool { return k.Fits(shape) })
}

// shareKind reports whether two shapes have one of the kinds, other than that which any subject fits.
func shareKind(kinds []Kind, a, b string) bool {
	return slices.ContainsFunc(kinds, func(k Kind) bool { return k.Telling() && k.Fits(a) && k.Fits(b) })
}

// kindOf keeps the words that all subjects have in the same place.
func kindOf(subjects ...string) Kind {
	first := strings.Fields(subjects[0])
	front, back, aligned := len(first), len(first), true
	differs := make([]bool, len(first))
	for _, subject := range subjects[1:] {
		other := strings.Fields(subject)
		front, back, aligned = min(front, len(other)), min(back, len(other)), aligned && len(other) == len(first)
		for i := range min(len(first), len(other)) {
			if !sameWord(first[i], other[i]) {
				front, differs[i] = min(front, i), true
			}
			if !sameWord(first[len(first)-1-i], other[len(other)-1-i]) {
				back = min(back, i)
			}
		}
	}
	if !aligned {
		return Kind(Shape(strings.Join(first[:front], " ")) + AnyWords + Shape(strings.Join(first[max(front, len(first)-back):], " ")))
	}
	var words []string
	for i, w := range first {
		if !differs[i] {
			words = append(words, Shape(w))
		} else if i == 0 || !differs[i-1] {
			words = append(words, AnyWords)
		}
	}
	return Kind(strings.Join(words, " "))
}

// sameWord is false for two codes: the next one may have no digit.
func sameWord(a, b string) bool { return a == b || Shape(a) == Shape(b) && Shape(a) != "#" }

// likeness counts the words that two subjects share; an equal shape outweighs them.
func likeness(a, b string) int {
	if a, b = Shape(a), Shape(b); a == b {
		return 1 << 20
	}
	theirs := strings.Fields(b)
	return len(Filter(strings.Fields(a), func(w string) bool { return slices.Contains(theirs, w) }))
}

// families finds the kinds whose subjects differ from customer to customer by words, such as a
// name: three or more customers each have one subject that begins, or ends, with the same words.
func families(subjects map[string][]string) (kinds []Kind) {
	type member struct{ recipient, shape string }
	groups := map[string][]member{}
	for _, recipient := range slices.Sorted(maps.Keys(subjects)) {
		for _, subject := range subjects[recipient] {
			m := member{recipient, Shape(subject)}
			words := strings.Fields(m.shape)
			if n := min(2, len(words)-1); n > 0 {
				for _, key := range []string{"<" + strings.Join(words[:n], " "), ">" + strings.Join(words[len(words)-n:], " ")} {
					groups[key] = append(groups[key], m)
				}
			}
		}
	}
	for _, members := range groups {
		recipients, shapes := map[string]bool{}, map[string]bool{}
		for _, m := range members {
			recipients[m.recipient], shapes[m.shape] = true, true
		}
		if len(shapes) >= Several && len(recipients) == len(members) {
			kinds = append(kinds, kindOf(slices.Sorted(maps.Keys(shapes))...))
		}
	}
	return kinds
}

// Several is the least number of cases from which a rule is learned.
const Several = 3

// noText is the [record.Content.Shape] of an email whose text is empty, or only white space.
var noText = record.ContentOf([]byte("Subject: x\r\n\r\n")).Shape

// texts are the shapes of the texts that were seen without a fault, for each shape of a subject.
type texts map[string][]string

func textsOf(runs []record.Record) texts {
	all := texts{}
	for _, r := range runs {
		for _, a := range r.Rows {
			if c, read := r.Contents[a.ID]; read {
				if subject := Shape(a.Subject); !slices.Contains(all[subject], c.Shape) {
					all[subject] = append(all[subject], c.Shape)
				}
			}
		}
	}
	return all
}

// needsText reports whether an email with this subject is wrong without a text. It is not if such emails have
// none without a fault. If the subject is new, it is not if any email has none.
func needsText(usual texts, kinds []Kind, subject string) bool {
	if subject == "" {
		return true
	}
	seen := usual[subject]
	if seen == nil { // a name or a random word is in the subject
		for other, texts := range usual {
			if shareKind(kinds, subject, other) {
				seen = append(seen, texts...)
			}
		}
	}
	if seen == nil {
		seen = slices.Concat(slices.Collect(maps.Values(usual))...)
	}
	return seen != nil && !slices.Contains(seen, noText)
}

// ExampleOf returns the first subject of a kind that was seen without a fault.
func ExampleOf(faultFree []*Record, k Kind) string {
	for _, r := range faultFree {
		if a, ok := Find(r.Rows, func(a Attempt) bool { return a.Stored && k.Fits(Shape(a.Subject)) }); ok {
			return strings.TrimSpace(a.Subject)
		}
	}
	return strings.ReplaceAll(string(k), AnyWords, "…")
}
