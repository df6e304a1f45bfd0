package record

import (
	"regexp"
	"slices"
	"strings"
)

// The shape of a log line has a hash for each word, and anyValue for each number, id, address or date.
const (
	anyValue      = "#"
	wordHashBytes = 6
	// maxShapeWords limits a shape. The further words of a line count as one.
	maxShapeWords = 80
)

var (
	logValue = regexp.MustCompile(`[\w.+-]+@[\w.-]+|[\w-]*\d(?:[\w-]|[.,:]\d)*`)
	// namedID matches a value that its key calls an id. It need not have a digit, as in Sidekiq's tid=gqx or TID-ovk.
	namedID = regexp.MustCompile(`\b((?:(?i:[tpj]?id|uuid|thread|\w+_id)|\w+Id)(?:="?|": ?"))[\w-]+|\b[TJ]ID-\w+`)
	logWord = regexp.MustCompile(`#|[\pL_][\pL\pM_-]*`)
)

// wordsOfLine has anyValue in place of each value.
func wordsOfLine(line string) []string {
	line = logValue.ReplaceAllString(line, anyValue)
	line = namedID.ReplaceAllString(line, "${1}"+anyValue)
	words := logWord.FindAllString(line, -1)
	for i, word := range words {
		words[i] = Shape(word) // it may be a day or a month
	}
	if len(words) > maxShapeWords {
		return append(words[:maxShapeWords], fixedWords(words[maxShapeWords:]))
	}
	return words
}

// shapeOfLine is "" for a line that says nothing by itself.
func shapeOfLine(line string) string {
	if stackTrace.MatchString(line) || !anyWord.MatchString(line) {
		return ""
	}
	words := wordsOfLine(line)
	for i, word := range words {
		if word != anyValue {
			words[i] = hash(word)[:wordHashBytes]
		}
	}
	return strings.Join(words, " ")
}

func fixedWords(words []string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(words), func(word string) bool { return word == anyValue }), " ")
}

// usualLines are those of the fault-free runs.
//
// A value may look like a word, as the name of a thread does. It shows itself by standing where a usual line has a
// value, or where the fault-free runs differ: after "[abc] done" in one and "[xyz] done" in the other, "[klm] done" is
// not new. But "job start" and "job done" are in both, so "job retry" is.
type usualLines struct {
	fixed    map[string]bool // the fixed words of each
	patterns [][]string      // their shapes, and those that have anyValue where the runs differ
	decided  map[string]bool // the results of has, by shape
}

func usualLinesOf(faultFree []Record) usualLines {
	u := usualLines{fixed: map[string]bool{}, decided: map[string]bool{}}
	var runs [][]string
	for _, r := range faultFree {
		runs = append(runs, r.LogShapes)
		for _, shape := range r.LogShapes {
			pattern := strings.Fields(shape)
			u.fixed[fixedWords(pattern)] = true
			u.patterns = append(u.patterns, pattern)
		}
	}
	for shape := range sharedShapes(runs) {
		u.patterns = append(u.patterns, strings.Fields(shape))
	}
	return u
}

// sharedShapes returns those that all runs have, if each word that some run lacks is taken for a value.
func sharedShapes(runs [][]string) map[string]bool {
	sharedWords := inAllRuns(runs, strings.Fields)
	return inAllRuns(runs, func(shape string) []string {
		words := strings.Fields(shape)
		for i, word := range words {
			if !sharedWords[word] {
				words[i] = anyValue
			}
		}
		return []string{strings.Join(words, " ")}
	})
}

// inAllRuns returns the keys that some shape of each run has.
func inAllRuns(runs [][]string, keysOf func(shape string) []string) (shared map[string]bool) {
	for i, shapes := range runs {
		kept := map[string]bool{}
		for _, shape := range shapes {
			for _, key := range keysOf(shape) {
				if i == 0 || shared[key] {
					kept[key] = true
				}
			}
		}
		shared = kept
	}
	return shared
}

// has reports whether a line, which has this shape, differs from a usual one only in its values.
func (u usualLines) has(line, shape string) bool {
	usual, known := u.decided[shape]
	if !known {
		words := wordsOfLine(line)
		hashes := strings.Fields(shape)
		fits := func(pattern []string) bool { return fitsPattern(pattern, hashes, words) }
		usual = u.fixed[fixedWords(hashes)] || slices.ContainsFunc(u.patterns, fits)
		u.decided[shape] = usual
	}
	return usual
}

// fitsPattern lets at most half of a line's words stand for values, and none such as "failed".
func fitsPattern(pattern, hashes, words []string) bool {
	if len(pattern) != len(hashes) {
		return false
	}
	var fixed, values int
	for i, want := range pattern {
		switch {
		case want == anyValue && hashes[i] == anyValue:
		case want == hashes[i]:
			fixed++
		case want == anyValue && !errorWord.MatchString(words[i]):
			values++
		default:
			return false
		}
	}
	return values <= fixed
}
