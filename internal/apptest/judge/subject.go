package judge

import (
	"maps"
	"slices"
	"strings"
)

// kind describes the subjects of one kind of email: a shape, in which anyWords may stand.
type kind string

const anyWords = "\x00"

// fits reports whether a shape is of this kind.
func (k kind) fits(shape string) bool {
	parts := strings.Split(string(k), anyWords)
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

// telling is false for a kind that any subject fits.
func (k kind) telling() bool { return k != anyWords }

func fitsAny(kinds []kind, shape string) bool {
	return slices.ContainsFunc(kinds, func(k kind) bool { return k.fits(shape) })
}

// kindOf keeps the words that all subjects have in the same place.
func kindOf(subjects ...string) kind {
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
		return kind(shape(strings.Join(first[:front], " ")) + anyWords + shape(strings.Join(first[max(front, len(first)-back):], " ")))
	}
	var words []string
	for i, w := range first {
		if !differs[i] {
			words = append(words, shape(w))
		} else if i == 0 || !differs[i-1] {
			words = append(words, anyWords)
		}
	}
	return kind(strings.Join(words, " "))
}

// sameWord is false for two codes: the next one may have no digit.
func sameWord(a, b string) bool { return a == b || shape(a) == shape(b) && shape(a) != "#" }

// likeness counts the words that two subjects share; an equal shape outweighs them.
func likeness(a, b string) (n int) {
	if a, b = shape(a), shape(b); a == b {
		return 1 << 20
	}
	theirs := strings.Fields(b)
	for _, w := range strings.Fields(a) {
		if slices.Contains(theirs, w) {
			n++
		}
	}
	return n
}

// families finds the kinds whose subjects differ from customer to customer by words, such as a
// name: three or more customers each have one subject that begins, or ends, with the same words.
func families(subjects map[string][]string) (kinds []kind) {
	type member struct{ recipient, shape string }
	groups := map[string][]member{}
	for _, recipient := range slices.Sorted(maps.Keys(subjects)) {
		for _, subject := range subjects[recipient] {
			m := member{recipient, shape(subject)}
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
		if len(shapes) >= several && len(recipients) == len(members) {
			kinds = append(kinds, kindOf(slices.Sorted(maps.Keys(shapes))...))
		}
	}
	return kinds
}

// several is the least number of cases from which a rule is learned.
const several = 3
