package spelling

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"strings"
)

const (
	maxSuggestions = 3
	minSimilarity  = 0.25
	// A further name is suggested only if its similarity is at least this share of the best one's.
	runnerUp = 0.75
)

// Suggest returns the end of an error about an unknown word, such as `; did you mean "a" or "b"?`. It
// returns "" if no known name is similar.
func Suggest(word string, known iter.Seq[string]) string {
	if meant := Nearest(word, known); meant != "" {
		return "; did you mean " + strconv.Quote(meant) + "?"
	}
	own := bigrams(word)
	score := map[string]float64{}
	for name := range known {
		score[name] = similarity(own, bigrams(name))
	}
	names := slices.SortedFunc(known, func(a, b string) int { return cmp.Or(cmp.Compare(score[b], score[a]), cmp.Compare(a, b)) })
	var quoted []string
	for _, name := range names[:min(len(names), maxSuggestions)] {
		if score[name] >= max(minSimilarity, runnerUp*score[names[0]]) {
			quoted = append(quoted, strconv.Quote(name))
		}
	}
	if len(quoted) == 0 {
		return ""
	}
	return "; did you mean " + strings.Join(quoted, " or ") + "?"
}

var separators = strings.NewReplacer("_", "-", " ", "-")

// bigrams returns the pairs of adjacent letters. They hardly depend on the order of a name's words.
func bigrams(name string) map[string]bool {
	name = "-" + separators.Replace(strings.ToLower(name)) + "-"
	pairs := map[string]bool{}
	for i := range len(name) - 1 {
		pairs[name[i:i+2]] = true
	}
	return pairs
}

// similarity is the Sørensen–Dice coefficient, from 0 to 1.
func similarity(a, b map[string]bool) float64 {
	shared := 0
	for pair := range a {
		if b[pair] {
			shared++
		}
	}
	return 2 * float64(shared) / float64(len(a)+len(b))
}
