package mailbox

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"mailproof/fakes/internal/address"
)

// Query is a search in Mailpit's grammar. All its terms must match, so the zero Query matches everything.
type Query struct {
	terms []term
	// Recipients are the texts that the search expects in a recipient, in lower case.
	Recipients []string

	asShown    bool   // bare terms search what the page shows, not what Mailpit would
	incomplete string // a term that was ignored, because it has no value
}

type term struct {
	match   func(*candidate) bool
	negated bool
	slow    bool // it parses the content
}

// candidate is a message during one search.
type candidate struct {
	*Message
	asShown  bool
	searched *string // its text, if a term needed it
}

// text returns where the searchable text is cached, and what makes it.
func (c *candidate) text() (cache *atomic.Pointer[string], extract func(*Message) string) {
	if c.asShown {
		return &c.shownText, (*Message).shownSearchText
	}
	return &c.mailpitText, (*Message).searchText
}

func (c *candidate) contains(text string) bool {
	if c.searched == nil {
		cache, extract := c.text()
		c.searched = cache.Load()
		if c.searched == nil {
			c.searched = new(extract(c.Message))
		}
	}
	return strings.Contains(*c.searched, text)
}

func (q Query) match(c *candidate) bool {
	for _, t := range q.terms {
		if t.match(c) == t.negated {
			return false
		}
	}
	return true
}

// maxCachedText bounds each kind of searchable text in memory. The newest messages keep theirs.
const maxCachedText = 64 << 20

// Search returns the matches, newest first.
func (b *Box) Search(q Query) []*Message { return b.search(q, maxCachedText) }

func (b *Box) search(q Query, room int) []*Message {
	var found []*Message
	var c candidate
	for _, m := range slices.Backward(b.All()) {
		c = candidate{Message: m, asShown: q.asShown}
		cache, _ := c.text()
		c.searched = cache.Load()
		if q.match(&c) {
			found = append(found, m)
		}
		if c.searched == nil {
			continue
		}
		if room -= len(*c.searched); room < 0 {
			c.searched = nil
		}
		cache.Store(c.searched)
	}
	return found
}

// And adds a condition.
func (q Query) And(match func(*Message) bool) Query {
	q.terms = append([]term{{match: func(c *candidate) bool { return match(c.Message) }}}, q.terms...)
	return q
}

// CheckComplete returns an error for a term without a value. Mailpit ignores such a term, and so may match everything.
func (q Query) CheckComplete() error {
	if q.incomplete != "" {
		return fmt.Errorf("the term %q has nothing to search for", q.incomplete)
	}
	return nil
}

const maxTerms = 100

// ParseQuery reads a search. Dates without a zone are in the named one, or else in the local one.
func ParseQuery(search, zone string) (Query, error) {
	return parseQuery(search, func(word string) (term, error) { return parseTerm(word, zone) })
}

func parseQuery(search string, parse func(word string) (term, error)) (Query, error) {
	var q Query
	words := split(search)
	if len(words) > maxTerms {
		return q, fmt.Errorf("the search has %d terms, and the limit is %d", len(words), maxTerms)
	}
	var slow []term
	for _, word := range words {
		if normalize(word) == "" {
			continue
		}
		negated := len(word) > 1 && (word[0] == '-' || word[0] == '!')
		if negated {
			word = word[1:]
		}
		t, err := parse(word)
		t.negated = negated
		switch {
		case err != nil:
			return q, err
		case t.match == nil: // a prefix without a value
			q.incomplete = word
		case t.slow:
			slow = append(slow, t)
		default:
			q.terms = append(q.terms, t)
		}
		if name, value, _ := strings.Cut(normalize(word), ":"); !negated && slices.Contains(recipientPrefixes, name) {
			q.Recipients = append(q.Recipients, strings.TrimSpace(value))
		} else if !negated && value == "" && strings.Contains(name, "@") {
			q.Recipients = append(q.Recipients, name)
		}
	}
	q.terms = append(q.terms, slow...)
	if len(q.terms) == 0 {
		q.incomplete = strings.TrimSpace(search)
	}
	return q, nil
}

var recipientPrefixes = []string{"to", "cc", "bcc", "addressed"}

// split cuts at spaces outside double quotes, and removes the quotes. A backslash has a meaning only in the quoted
// local part of an address.
func split(search string) (words []string) {
	var word strings.Builder
	endWord := func() {
		if word.Len() > 0 {
			words = append(words, strings.TrimSpace(word.String()))
		}
		word.Reset()
	}
	for quoted := false; search != ""; {
		if local, rest, found := address.CutQuoted(search); found && !quoted {
			word.WriteString(local)
			search = rest
		}
		switch c := search[0]; {
		case c == '"':
			quoted = !quoted
		case c == ' ' && !quoted:
			endWord()
		default:
			word.WriteByte(c)
		}
		search = search[1:]
	}
	endWord()
	return words
}

// flags are the terms without a value.
var flags = map[string]term{
	"is:read":         {match: func(c *candidate) bool { return c.Read() }},
	"is:unread":       {match: func(c *candidate) bool { return !c.Read() }},
	"is:tagged":       {match: func(c *candidate) bool { return len(c.Tags()) > 0 }},
	"is:duplicate":    {match: func(c *candidate) bool { return c.Copy() > 1 }, slow: true},
	"has:attachment":  {match: hasAttachment, slow: true},
	"has:attachments": {match: hasAttachment, slow: true},
	"has:inline":      {match: hasInline, slow: true},
	"has:inlines":     {match: hasInline, slow: true},
}

func hasAttachment(c *candidate) bool { return c.Summary().Attachments > 0 }

func hasInline(c *candidate) bool { return c.Summary().inline > 0 }

// prefixes are the terms whose value is a text, which they get normalized.
var prefixes = map[string]func(c *candidate, value string) bool{
	"from":       func(c *candidate, v string) bool { return strings.Contains(c.Header().from, v) },
	"to":         func(c *candidate, v string) bool { return strings.Contains(c.Header().to, v) },
	"cc":         func(c *candidate, v string) bool { return strings.Contains(c.Header().cc, v) },
	"bcc":        func(c *candidate, v string) bool { return strings.Contains(c.Header().bcc, v) },
	"reply-to":   func(c *candidate, v string) bool { return strings.Contains(c.Header().replyTo, v) },
	"subject":    func(c *candidate, v string) bool { return strings.Contains(c.Header().subject, v) },
	"message-id": func(c *candidate, v string) bool { return strings.Contains(strings.ToLower(c.Header().MessageID), v) },
	"tag":        func(c *candidate, v string) bool { return c.HasTag(v) },
	"transport":  func(c *candidate, v string) bool { return c.Transport == v },
	"addressed": func(c *candidate, v string) bool {
		h := c.Header()
		return slices.ContainsFunc([]string{h.to, h.from, h.cc, h.bcc, h.replyTo}, func(s string) bool { return strings.Contains(s, v) })
	},
}

func parseTerm(word, zone string) (term, error) {
	lower := strings.ToLower(word)
	if t, ok := flags[lower]; ok {
		return t, nil
	}
	name, value, prefixed := strings.Cut(lower, ":")
	if name != "subject" {
		value = normalize(value)
	}
	isDate := name == "before" || name == "after"
	switch match, size := prefixes[name], parseSize(value); {
	case !prefixed:
	case value == "" && (match != nil || isDate):
		return term{}, nil
	case match != nil:
		return term{match: func(c *candidate) bool { return match(c, value) }}, nil
	case isDate:
		return dateTerm(name, value, zone)
	case name == "larger" && size > 0:
		return term{match: func(c *candidate) bool { return c.RawSize() > size }}, nil
	case name == "smaller" && size > 0:
		return term{match: func(c *candidate) bool { return c.RawSize() < size }}, nil
	}
	text := normalize(word)
	return term{match: func(c *candidate) bool { return c.contains(text) }, slow: true}, nil
}

func dateTerm(name, value, zone string) (term, error) {
	t, err := ParseDate(value, zone)
	if name == "before" {
		return term{match: func(c *candidate) bool { return c.At.UnixMilli() <= t.UnixMilli() }}, err
	}
	return term{match: func(c *candidate) bool { return c.At.UnixMilli() >= t.UnixMilli() }}, err
}

var sizePattern = regexp.MustCompile(`^(\d+(?:\.\d+)?) ?(?:([km])b?)?$`)

// parseSize reads 2000, 2kb or 1.5m, and returns 0 for anything else.
func parseSize(text string) int64 {
	m := sizePattern.FindStringSubmatch(text)
	if m == nil {
		return 0
	}
	n, _ := strconv.ParseFloat(m[1], 64) // too large is infinite
	switch m[2] {
	case "k":
		n *= 1 << 10
	case "m":
		n *= 1 << 20
	}
	return int64(min(n, 1<<62))
}
