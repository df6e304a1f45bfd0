package main

import (
	"fmt"
	"strings"
)

// shellWord quotes a path if a shell would not take it for one word.
func shellWord(path string) string {
	if !strings.ContainsAny(path, " \t\n\"'\\$`&|;<>()[]{}*?!#~") {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}

// typed writes flags as a person types them, from pairs of a name and its value. It leaves out
// what is false or empty, and repeats the name for each value of a list.
func typed(pairs ...any) []string {
	var words []string
	for i := 0; i < len(pairs); i += 2 {
		name := fmt.Sprint(pairs[i])
		switch value := pairs[i+1].(type) {
		case bool:
			if value {
				words = append(words, name)
			}
		case []string:
			for _, v := range value {
				words = append(words, name, v)
			}
		default:
			if v := fmt.Sprint(value); v != "" {
				words = append(words, name, v)
			}
		}
	}
	return words
}
