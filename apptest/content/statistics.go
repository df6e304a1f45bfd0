package content

import (
	"math"
	"slices"
)

// spaceOf estimates how many values like these are possible. It multiplies the numbers of characters seen at each
// position, so a prefix or a counter adds little.
func spaceOf(values map[string]bool) float64 {
	space := 1.0
	for i := 1; i <= 64; i++ {
		seen := map[byte]bool{}
		for v := range values {
			if len(v) >= i {
				seen[v[len(v)-i]] = true
			}
		}
		space *= float64(max(1, len(seen)))
	}
	return space
}

// BeyondChance reports whether so many equal values are unlikely among some pairs that were drawn from a space.
func BeyondChance(equal int, pairs, space float64) bool {
	const unlikely = 2e-5
	orderings, _ := math.Lgamma(float64(equal + 1))
	return float64(equal)*math.Log(pairs/space)-orderings < math.Log(unlikely)
}

// PiledUp returns for each of some sets, such as the files of emails, what it has taken over from an earlier one.
// It is nil unless most sets add something to all that the earlier one had added and taken over, several times in a row.
// Optional parts and constant ones do not go on like that.
func PiledUp(sets [][]string) (gained map[int][]string) {
	origin, taken, chain := map[string]int{}, map[int][]string{}, map[int]int{}
	gained, adding, longest := map[int][]string{}, 0, 0
	for i, set := range sets {
		from := -1
		for _, v := range set {
			if at, old := origin[v]; old && at != i {
				taken[i], from = append(taken[i], v), max(from, at)
			} else {
				origin[v] = i
			}
		}
		if len(taken[i]) == len(set) {
			continue
		}
		adding++
		if from < 0 || slices.ContainsFunc(taken[from], func(v string) bool { return !slices.Contains(set, v) }) {
			continue
		}
		if chain[i] = chain[from] + 1; chain[i] > 1 { // what the first of a chain passes on may be a constant
			gained[i], longest = slices.DeleteFunc(slices.Clone(taken[i]), func(v string) bool { return origin[v] != from }), max(longest, chain[i])
		}
	}
	if longest < several || 2*(len(gained)+2) <= adding {
		return nil
	}
	return gained
}

// PiledFiles has the digest of an earlier file for each stored message in which the files of its kind pile up.
func PiledFiles(messages []*Message) map[*Message]string {
	byTemplate, sets, piled := map[*Template][]*Message{}, map[*Template][][]string{}, map[*Message]string{}
	for _, s := range messages {
		var digests []string
		for _, f := range s.Files {
			digests = append(digests, f.Digest)
		}
		if s.Stored {
			byTemplate[s.Template], sets[s.Template] = append(byTemplate[s.Template], s), append(sets[s.Template], digests)
		}
	}
	for t, group := range byTemplate {
		for i, gained := range PiledUp(sets[t]) {
			piled[group[i]] = gained[0]
		}
	}
	return piled
}
