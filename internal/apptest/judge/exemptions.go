package judge

import "mailproof/internal/apptest/facts"

// exemption is a named reason why a candidate for a finding is none. Each must have a story in the tests.
type exemption[T any] struct {
	name    string
	applies func(r *facts.Run, candidate T) bool
}

// exemptions are all those of one check.
type exemptions[T any] []exemption[T]

// find names the first exemption that applies, "" if none does.
func (all exemptions[T]) find(r *facts.Run, candidate T) string {
	for _, e := range all {
		if e.applies(r, candidate) {
			return e.name
		}
	}
	return ""
}

// findings has one for each candidate. That of an exempt one holds only the name of its exemption.
func (all exemptions[T]) findings(r *facts.Run, candidates []T, describe func(T) finding) (found []finding) {
	for _, c := range candidates {
		if name := all.find(r, c); name != "" {
			found = append(found, finding{exemption: name})
		} else {
			found = append(found, describe(c))
		}
	}
	return found
}
