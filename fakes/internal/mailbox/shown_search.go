package mailbox

import (
	"maps"
	"net/mail"
	"regexp"
	"slices"
	"strings"

	"mailproof/fakes/decode"
	"mailproof/fakes/internal/fold"
	"mailproof/fakes/internal/markup"
)

// ParseShownQuery reads a search of the page. It has Mailpit's grammar, but its terms find an email as the page
// shows it, and each of them needs a value.
func ParseShownQuery(search, zone string) (Query, error) {
	q, err := parseQuery(search, func(word string) (term, error) { return parseShownTerm(word, zone) })
	if err != nil {
		return q, err
	}
	q.asShown = true
	return q, q.CheckComplete()
}

// asRead is applied to each term of the page, and to each text that it searches.
func asRead(text string) string { return normalize(fold.Text(text)) }

func parseShownTerm(word, zone string) (term, error) {
	word = fold.Text(word)
	name, value, prefixed := strings.Cut(word, ":")
	value = asRead(value)
	textsOf := shownFields[name]
	switch {
	case word == "has:attachment", word == "has:attachments":
		return term{match: func(c *candidate) bool { return c.Shown().Attachments > 0 }, slow: true}, nil
	case word == "has:inline", word == "has:inlines":
		return term{match: func(c *candidate) bool { return c.Shown().pictures > 0 }, slow: true}, nil
	case asRead(word) == "":
		return term{}, nil
	case !prefixed || textsOf == nil:
		return parseTerm(word, zone)
	case value == "":
		return term{}, nil
	}
	matches := func(text string) bool { return strings.Contains(asRead(text), value) }
	if name == "tag" {
		matches = func(tag string) bool { return asRead(tag) == value }
	}
	return term{match: func(c *candidate) bool { return slices.ContainsFunc(textsOf(c.Message), matches) }}, nil
}

// shownFields are the texts that each prefix searches.
var shownFields = map[string]func(*Message) []string{
	"from":       shownSender,
	"to":         shownRecipients,
	"cc":         func(m *Message) []string { return namesAndAddresses(m.Header().Cc...) },
	"bcc":        func(m *Message) []string { return namesAndAddresses(m.Header().Bcc...) },
	"reply-to":   func(m *Message) []string { return namesAndAddresses(m.Header().ReplyTo...) },
	"subject":    func(m *Message) []string { return []string{m.Header().Subject} },
	"message-id": func(m *Message) []string { return []string{m.Header().MessageID} },
	"tag":        (*Message).Tags,
	"addressed": func(m *Message) []string {
		h := m.Header()
		return append(shownSender(m), namesAndAddresses(slices.Concat(h.To, h.Cc, h.Bcc, h.ReplyTo)...)...)
	},
}

// shownSender goes by the envelope if the header names no sender.
func shownSender(m *Message) []string {
	if from := m.Header().From; from != (mail.Address{}) {
		return namesAndAddresses(&from)
	}
	return []string{m.Sender}
}

// shownRecipients goes by the envelope if the header has nobody in To.
func shownRecipients(m *Message) []string {
	h := m.Header()
	if len(h.To) == 0 {
		return namesAndAddresses(h.Bcc...)
	}
	return namesAndAddresses(h.To...)
}

func namesAndAddresses(list ...*mail.Address) (texts []string) {
	for _, a := range list {
		texts = append(texts, a.Name, a.Address)
	}
	return texts
}

// shownSearchText is what a bare term searches on the page: all that people have written into the email.
func (m *Message) shownSearchText() string {
	raw, _ := m.stored()
	email := m.box.Decode(raw)
	texts := append(addressesAndSubject(m.fields(raw)), writtenTexts(email)...)
	texts = append(texts, m.Shown().Snippet) // as in a mail client, it begins with a hidden preheader
	for _, a := range email.Attachments {
		if a.Type == "message/rfc822" || a.Type == "message/global" {
			texts = append(texts, writtenTexts(m.box.Decode(a.Data))...)
		}
	}
	return asRead(strings.Join(texts, " "))
}

// machineHeader is a header that libraries and servers write. Its words are in every email, and its dates and
// random ids would match any short number.
var machineHeader = regexp.MustCompile(`(?i)^(?:content|mime|arc|list|thread|x-spam|x-ms|x-google|x-amz)-|` +
	`(?:^|-)(?:date|time|timestamp|received|signature|mailer|priority|ip|uuid|(?:message|request|correlation|trace|ref|feedback)-?id)$|` +
	`^(?:received-spf|authentication-results|in-reply-to|references|user-agent|auto-submitted|precedence|importance|traceparent)$`)

func writtenTexts(email decode.Message) []string {
	email.HTML, _ = markup.SplitHidden(email.HTML)
	texts := append(email.Links(), email.Text, renderedText(email.HTML))
	for _, name := range slices.Sorted(maps.Keys(email.Header)) {
		if machineHeader.MatchString(name) {
			continue
		}
		for _, value := range email.Header[name] {
			texts = append(texts, decode.Header(value))
		}
	}
	for _, a := range email.Attachments {
		texts = append(texts, a.Name, a.Text())
	}
	return texts
}
