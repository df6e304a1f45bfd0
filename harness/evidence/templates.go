package evidence

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// UserTemplates are the templates that the user gave the harness, which has no model of their wording.
// They are read from the user's folder, so the system under test has no say in what is compared.
type UserTemplates struct {
	// Names are as in [Email.Template], in order.
	Names []string `json:"names"`
	// Words are the [Words] of their files. Any customer's email may have them.
	Words []string `json:"words"`
}

// Has reports whether the template of this name is the user's.
func (t UserTemplates) Has(name string) bool { return slices.Contains(t.Names, name) }

// SMSTemplate returns the [Email.Template] of a template's SMS, which is replaced apart from its email.
func SMSTemplate(name string) string { return name + " (SMS)" }

// shortestWord is in bytes. A shorter word says nothing about whose it is.
const shortestWord = 4

var percentEncoded = regexp.MustCompile(`%[0-9a-f]{2}`)

// Words returns the distinct words and numbers of a text, in lower case and in order.
func Words(text string) []string {
	text = percentEncoded.ReplaceAllString(strings.ToLower(text), " ")
	words := strings.FieldsFunc(text, func(r rune) bool { return !unicode.In(r, unicode.Letter, unicode.Mark, unicode.Number) })
	words = slices.DeleteFunc(words, func(word string) bool { return len(word) < shortestWord })
	slices.Sort(words)
	return slices.Compact(words)
}
