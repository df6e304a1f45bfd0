// Package spelling finds the name that somebody has mistyped. It imports only the standard library.
package spelling

import (
	"iter"
	"slices"
	"strings"
)

// Nearest returns the known name that differs from word by one letter or by two swapped ones, or "".
func Nearest(word string, known iter.Seq[string]) string {
	var near []string
	for name := range known {
		a := strings.ToLower(word)
		b := strings.ToLower(name)
		for a != "" && b != "" && a[0] == b[0] {
			a, b = a[1:], b[1:]
		}
		for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
			a, b = a[:len(a)-1], b[:len(b)-1]
		}
		swapped := len(a) == 2 && b == string([]byte{a[1], a[0]})
		if swapped || len(name) > 3 && len(a) <= 1 && len(b) <= 1 {
			near = append(near, name)
		}
	}
	if len(near) == 0 {
		return ""
	}
	return slices.Min(near)
}
