// Package plural makes English words agree with a number. It imports nothing of this module.
package plural

import "strconv"

// Word returns the form that goes with n.
func Word(n int, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

// Count puts n before a noun whose plural ends in s.
func Count(n int, noun string) string { return Irregular(n, noun, noun+"s") }

// Irregular is [Count] for any other words, such as "copy" and "copies".
func Irregular(n int, one, many string) string { return strconv.Itoa(n) + " " + Word(n, one, many) }
