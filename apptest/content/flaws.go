package content

import (
	"html"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"mailproof/fakes/decode"
)

// Flaws are wrong in an email without any comparison. Each is an excerpt, "" if the email does not have it.
type Flaws struct {
	// Markup is HTML that the recipient sees as text.
	Markup string `json:"markup,omitempty"`
	// Template is syntax that was not filled in.
	Template string `json:"template,omitempty"`
	// Garbled is UTF-8 that was read as Latin-1, or a character that was lost.
	Garbled string `json:"garbled,omitempty"`
	// Picture is a cid: URL whose part the email lacks.
	Picture string `json:"picture,omitempty"`
	// TouchedLink is the end of a link in the plain text, with the punctuation that follows it directly.
	TouchedLink string `json:"touched_link,omitempty"`
}

const (
	elements   = `a|b|i|p|em|h[1-6]|ul|ol|li|td|tr|div|span|body|html|table|strong`
	identifier = `[\pL_][\pL\d_.]*`
	// In a link, these may be percent-encoded, and twice in a link inside a link.
	opening = `(?:\{|%(?:25)?7B){2}`
	closing = `(?:\}|%(?:25)?7D){2}`
	space   = `(?:[\s+]|%(?:25)?20)`
)

var (
	document = regexp.MustCompile(`(?i)<!doctype html|<html[\s>]`)
	endTag   = regexp.MustCompile(`(?i)</(?:` + elements + `)>|<br ?/?>`)
	anchor   = regexp.MustCompile(`(?is)<a\s[^>]*href=.*?</a>`)
	oneBlock = regexp.MustCompile(`(?is)^\s*<(?:` + elements + `)[\s>].*</(?:` + elements + `)>\s*$`)

	quotedInText = regexp.MustCompile("(?s)```.*?```|`[^`\n]+`")
	quotedInHTML = regexp.MustCompile(`(?is)<code\b[^>]*>(.*?)</code>`)

	syntax = regexp.MustCompile(strings.Join([]string{
		`\{\{\{?-?\s*[#/.$]?[\pL_][^{}\n]{0,80}\}\}`,                          // Handlebars, Jinja, Liquid, Blade, Go
		`\{%-?\s*[a-z][^{}\n]{0,80}%\}`,                                       // Jinja, Liquid, Twig
		`<%[=-][^<>\n]{1,80}%>`,                                               // ERB, EJS
		`[$#%]\{` + identifier + `\}`,                                         // JavaScript, Ruby, Java
		`(?:^|[^/\\^\p{Latin}\d])\{(?:\p{Lu}?[\p{Ll}\p{Lo}_][\pL\d_.]+|\d)\}`, // Python, C#; not the path of an API, nor TeX
		`%\(` + identifier + `\)[sd]`,                                         // Python
		`(?m:(?:^|[ #])%(?:\d\$)?[sd](?:$|[\s,.!]))`,                          // printf
		`%![a-z]?\([A-Z][^)\n]*\)|<no value>|\[object Object\]`,               // what Go and JavaScript print instead
	}, "|"))
	syntaxInLink = regexp.MustCompile("(?i)" + strings.Join([]string{
		opening + space + `*[a-z_][\w.]*` + space + `*` + closing,
		opening + `-?` + space + `*(?:[a-z]+` + space + `+)*(?:[.$]|%24|%2E).{0,120}?` + closing, // Go, also with a function or a pipeline
		`(?:[$#]|=)\{[a-z_][\w.]*\}`,
	}, "|"))
	// ofProvider are the placeholders that SendGrid, SES, Postmark, Resend, Brevo and Mailjet fill.
	ofProvider = regexp.MustCompile(`(?i)\{\{\{?\s*(?:(?:pm|ses|var|data):|amazonSES|RESEND_|Sender_|(?:contact|params)\.|(?:unsubscribe(?:_preferences)?|mirror|update_profile|weblink)\s*\})`)
	// templateHeaders ask a provider to fill the email. The first is set by the fakes of the APIs.
	templateHeaders = []string{
		"X-Mailproof-Template", "X-SMTPAPI", "X-MC-MergeVars", "X-MC-Template", "X-Mailgun-Template-Name", "X-MJ-TemplateLanguage", "X-MSYS-API", "X-SIB-API",
	}
)

func flawsOf(m decode.Message) Flaws {
	plain := m.Text[:min(len(m.Text), maxSearched)]
	page := m.HTML[:min(len(m.HTML), maxSearched)]
	for _, quoted := range quotedInHTML.FindAllStringSubmatch(page, 20) { // the text has the same code, without a mark
		if code := html.UnescapeString(quoted[1]); strings.ContainsAny(code, "{<%") {
			plain = strings.ReplaceAll(plain, code, " ")
		}
	}
	m.Text, m.HTML = quotedInText.ReplaceAllString(plain, " "), quotedInHTML.ReplaceAllString(page, " ")
	subject, _, visible := m.Prose()
	f := Flaws{Garbled: garbled(subject + "\n" + m.Text + "\n" + visible), TouchedLink: touchedLink(m.Text)}
	if m.Header.Get(templateHeaders[0]) == "" { // or else the text is the data of a template
		f.Markup = markup(m, visible)
		f.Picture = missingPicture(page, m.Attachments)
	}
	if !slices.ContainsFunc(templateHeaders, func(name string) bool { return m.Header.Get(name) != "" }) {
		f.Template = unfilled(subject+"\n"+m.Text+"\n"+visible, strings.Join(m.Links(), "\n"))
	}
	return f
}

// markup looks at the body that a mail program shows. A few tags in it may be what a person has typed.
func markup(m decode.Message, visible string) string {
	text, minTags := m.Text, 2
	if m.HasHTML {
		text, minTags = visible, 4
	}
	linked := !m.HasHTML && anchor.MatchString(text)
	tagged := len(endTag.FindAllStringIndex(text, minTags)) == minTags || oneBlock.MatchString(text)
	if linked || tagged || document.MatchString(text) {
		return excerpt(text[strings.Index(text, "<"):])
	}
	return ""
}

func unfilled(text, links string) string {
	for _, found := range slices.Concat(syntax.FindAllString(text, 100), syntaxInLink.FindAllString(links, 100)) {
		if !ofProvider.MatchString(found) {
			return excerpt(found)
		}
	}
	return ""
}

// garbled finds characters whose bytes in Windows-1252 are a character of UTF-8. Correct texts have such pairs too,
// as in "groß“" and "IRMÃ”", so the pair must stand where no language puts it.
func garbled(text string) string {
	runes, lastEnd := []rune(text), -1
	for i, r := range runes {
		n := misread(runes[i:])
		lost := r == utf8.RuneError && i+1 < len(runes) && unicode.IsLetter(runes[i+1])
		if lost || n > 0 && (i == lastEnd || outOfPlace(runes[:i], runes[i:i+n])) {
			from := i
			for from > max(0, i-20) && !unicode.IsSpace(runes[from-1]) {
				from--
			}
			return excerpt(string(runes[from:min(len(runes), i+20)]))
		}
		if n > 0 {
			lastEnd = i + n
		}
	}
	return ""
}

// misread is how many of the first characters are the bytes of one, or 0.
func misread(runes []rune) int {
	var data []byte
	for _, r := range runes[:min(len(runes), utf8.UTFMax)] {
		b, ok := charmap.Windows1252.EncodeRune(r)
		if r < 0x100 {
			b, ok = byte(r), true
		}
		if !ok || b < utf8.RuneSelf {
			break
		}
		data = append(data, b)
	}
	if _, n := utf8.DecodeRune(data); n > 1 {
		return n
	}
	return 0
}

func outOfPlace(before, pair []rune) bool {
	last := ' '
	if len(before) > 0 {
		last = before[len(before)-1]
	}
	switch pair[0] {
	case 'â', 'ð', 'ï': // punctuation, symbols and emoji
		return !unicode.IsSpace(pair[1]) && pair[1] != '…'
	case 'Â', 'Ã':
		return !unicode.IsUpper(last) || !strings.ContainsRune("\u00a0”“’»…–—®™", pair[1])
	}
	return unicode.IsUpper(pair[0]) && unicode.IsLower(last)
}

// excerpt is the beginning of a text, on one line.
func excerpt(text string) string {
	const maxRunes = 60
	runes := []rune(strings.Join(strings.Fields(text[:min(len(text), 4096)]), " "))
	if len(runes) > maxRunes {
		return string(runes[:maxRunes]) + Any
	}
	return string(runes)
}
