package control

// todaysWord translates the deprecated word for a verdict.
func todaysWord(verdict string) string {
	if verdict == "doubled" {
		return "duplicated"
	}
	return verdict
}

// withEarlierWord repeats the count of duplicated keys under the deprecated word: without it, a test
// that asks for that word would see no duplicate and pass.
func withEarlierWord(counts map[string]int) map[string]int {
	if n := counts["duplicated"]; n > 0 {
		counts["doubled"] = n
	}
	return counts
}
