// Package inbox reads emails as a customer does: it chooses the link to follow and the code to enter, and makes wrong
// ones of the same form.
package inbox

import (
	"regexp"
	"slices"
	"strings"

	"mailproof/apptest/content"
	"mailproof/apptest/facts"
	"mailproof/fakes/decode"
	"mailproof/fakes/ledger"
)

// longestValue limits the bytes of $LINK and $CODE.
const longestValue = 8 << 10

// Inbox chooses $LINK and $CODE among the links and codes of an email. The zero value is empty.
type Inbox struct {
	mails      map[int64]candidates
	recipients map[string]bool
	holders    map[string]map[string]bool // the recipients of each value
}

// candidates have the most likely first.
type candidates struct{ links, codes []string }

var origin = regexp.MustCompile(`^\w+://[^/?#]*`)

// Has reports whether the email of an attempt was added.
func (b *Inbox) Has(id int64) bool {
	_, added := b.mails[id]
	return added
}

// Add reads the email of an attempt.
func (b *Inbox) Add(a ledger.Attempt, raw []byte) {
	if b.mails == nil {
		*b = Inbox{map[int64]candidates{}, map[string]bool{}, map[string]map[string]bool{}}
	}
	m := decode.Email(raw)
	codes, _ := m.Codes()
	c := candidates{links: usable(m.ActionLinks()), codes: usable(codes)}
	b.mails[a.ID], b.recipients[facts.RecipientOf(a)] = c, true
	values := slices.Concat(c.links, c.codes)
	for _, link := range c.links {
		values = slices.Concat(values, content.Tokens(link), linkWords(link))
	}
	for _, value := range values {
		if b.holders[value] == nil {
			b.holders[value] = map[string]bool{}
		}
		b.holders[value][facts.RecipientOf(a)] = true
	}
}

// Choose prefers a link with the customer's own token, and then any value that most customers do not get.
func (b *Inbox) Choose(id int64) (link, code string) {
	hasOwnToken := func(link string) bool { return slices.ContainsFunc(content.Tokens(link), b.isOwn) }
	return preferred(b.mails[id].links, hasOwnToken, b.isOwn), preferred(b.mails[id].codes, b.isOwn)
}

// isOwn reports whether most recipients do not get a value.
func (b *Inbox) isOwn(value string) bool { return 2*len(b.holders[value]) <= max(2, len(b.recipients)) }

// preferred is the first value that passes the earliest test, or else the first of all.
func preferred(values []string, tests ...func(string) bool) string {
	for _, test := range tests {
		if i := slices.IndexFunc(values, test); i >= 0 {
			return values[i]
		}
	}
	if len(values) == 0 {
		return ""
	}
	return values[0]
}

// usable drops the values that no variable can hold, and those that a program would take for an option.
func usable(values []string) []string {
	return slices.DeleteFunc(values, func(v string) bool {
		return len(v) > longestValue || strings.ContainsRune(v, 0) || strings.HasPrefix(v, "-")
	})
}
