package mailbox

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/net/html"
	"golang.org/x/text/unicode/norm"

	"mailproof/fakes/decode"
)

// ShownSnippet is the beginning of the body as the page shows it. Mailpit's parser may read it otherwise.
func (m *Message) ShownSnippet() string {
	if snippet := m.snippet.Load(); snippet != nil {
		return *snippet
	}
	raw, _ := m.stored()
	email := m.box.Decode(raw)
	snippet := shorten(cmp.Or(collapse(renderedText(email.HTML)), collapse(email.Text)))
	m.snippet.Store(&snippet)
	return snippet
}

// shownSearchText is what a bare term searches on the page: all that the page shows of the email.
func (m *Message) shownSearchText() string {
	raw, _ := m.stored()
	email := m.box.Decode(raw)
	texts := append(addressesAndSubject(m.fields(raw)), textsOf(email)...)
	for _, a := range email.Attachments {
		if a.Type == "message/rfc822" || a.Type == "message/global" {
			texts = append(texts, textsOf(m.box.Decode(a.Data))...)
		}
	}
	return normalize(asRead(strings.Join(texts, " ")))
}

// textsOf leaves out the headers that describe the MIME structure, whose words are in every email.
func textsOf(email decode.Message) []string {
	texts := append(email.Links(), email.Text, renderedText(email.HTML))
	for _, name := range slices.Sorted(maps.Keys(email.Header)) {
		if strings.HasPrefix(name, "Content-") || name == "Mime-Version" {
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

// renderedText is the text of HTML as a browser shows it: only a line break or a block separates words.
func renderedText(source string) string {
	var text strings.Builder
	z := html.NewTokenizer(strings.NewReader(source))
	hidden := false
	for kind := z.Next(); kind != html.ErrorToken; kind = z.Next() {
		token := z.Token()
		switch {
		case kind == html.TextToken && !hidden:
			text.WriteString(token.Data)
		case kind == html.TextToken, kind == html.CommentToken:
		case token.Data == "noscript":
			z.NextIsNotRawText() // the page runs no scripts, so it shows the content
			continue
		case token.Data == "br", token.Data == "img", slices.Contains(blockElements, token.Data):
			text.WriteByte(' ')
		}
		hidden = kind == html.StartTagToken && slices.Contains(hiddenElements, token.Data)
	}
	return text.String()
}

// asRead removes the differences that a reader cannot see, such as soft hyphens and decomposed accents.
func asRead(text string) string {
	return norm.NFC.String(strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Cf, r) {
			return -1
		}
		return r
	}, text))
}
