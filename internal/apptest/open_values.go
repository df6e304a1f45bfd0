package apptest

import (
	"html"
	"regexp"
	"slices"
	"strings"

	"mailproof/fakes/decode"
	"mailproof/internal/apptest/facts"
)

// longestValue limits the bytes of $LINK and $CODE.
const longestValue = 8 << 10

// inbox chooses $LINK and $CODE among the links and codes of an email. The zero value is empty.
type inbox struct {
	mails      map[int64]candidates
	recipients map[string]bool
	holders    map[string]map[string]bool // the recipients of each value
}

// candidates have the most likely first.
type candidates struct{ links, codes []string }

var (
	// Following one of these would change what the application sends, or revoke the token.
	optOut    = regexp.MustCompile(`(?i)unsub|opt[-_ ]?out|\b(preferences|cancel|decline|revoke)\b`)
	action    = regexp.MustCompile(`(?i)confirm|verif|activat|reset|magic|invit|accept|log[-_ ]?in|sign[-_ ]?in|download`)
	tokenLike = regexp.MustCompile(`(?i)token|[\w-]{16}`)
	origin    = regexp.MustCompile(`^\w+://[^/?#]*`)
	// phraseEnd ends what is said about another link.
	phraseEnd = regexp.MustCompile(`(?s)^.*(://\S+|[.!?]\s)`)
	markup    = regexp.MustCompile(`<[^>]*>`)
)

func (b *inbox) add(a row, raw []byte) {
	if b.mails == nil {
		*b = inbox{map[int64]candidates{}, map[string]bool{}, map[string]map[string]bool{}}
	}
	m := decode.Email(raw)
	page := html.UnescapeString(m.HTML)
	codes, _ := m.Codes()
	c := candidates{
		links: ranked(m.Links(), func(link string) int {
			path := origin.ReplaceAllString(link, "")
			label := path + " " + phraseBefore(m.Text, link) + " " + anchorText(page, link)
			if optOut.MatchString(path) || optOut.MatchString(label) && !action.MatchString(path) || strings.Contains(m.Header.Get("List-Unsubscribe"), "<"+link+">") {
				return -1
			}
			return 2*matches(action, label) + matches(tokenLike, path)
		}),
		codes: ranked(codes, func(string) int { return 0 }),
	}
	b.mails[a.ID], b.recipients[facts.RecipientOf(a)] = c, true
	for _, value := range slices.Concat(c.links, c.codes) {
		if b.holders[value] == nil {
			b.holders[value] = map[string]bool{}
		}
		b.holders[value][facts.RecipientOf(a)] = true
	}
}

// choose prefers the customer's own values to those that most customers get.
func (b *inbox) choose(id int64) (link, code string) {
	best := func(values []string) string {
		if len(values) == 0 {
			return ""
		}
		return values[max(0, slices.IndexFunc(values, func(v string) bool { return 2*len(b.holders[v]) <= len(b.recipients) }))]
	}
	return best(b.mails[id].links), best(b.mails[id].codes)
}

// ranked sorts values by their score. It drops those with a negative one, those that no variable can hold,
// and those that a program would take for an option.
func ranked(values []string, score func(string) int) []string {
	scores := map[string]int{}
	values = slices.DeleteFunc(values, func(v string) bool {
		scores[v] = score(v)
		return scores[v] < 0 || len(v) > longestValue || strings.ContainsRune(v, 0) || strings.HasPrefix(v, "-")
	})
	slices.SortStableFunc(values, func(a, b string) int { return scores[b] - scores[a] })
	return values
}

func matches(pattern *regexp.Regexp, text string) int {
	return len(pattern.FindAllStringIndex(text, 1))
}

// phraseBefore returns the words that lead up to a value.
func phraseBefore(text, value string) string {
	const longest = 80
	at := max(0, strings.Index(text, value))
	return phraseEnd.ReplaceAllString(text[max(0, at-longest):at], "")
}

func anchorText(page, link string) string {
	_, rest, _ := strings.Cut(page, link+`"`)
	text, _, _ := strings.Cut(rest, "</a>")
	return markup.ReplaceAllString("<"+text, "")
}
