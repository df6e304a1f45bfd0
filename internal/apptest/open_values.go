package apptest

import (
	"regexp"
	"slices"
	"strings"

	"mailproof/fakes/decode"
	"mailproof/internal/apptest/content"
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
	optOut = regexp.MustCompile(`(?i)unsub|opt[-_ ]?out|\b(preferences|cancel|decline|revoke)\b|no more of|stop (receiving|these)|` +
		`abmeld|abbestell|austragen|d[ée]sabonn|d[ée]sinscri|de baja|cancelar|descadastr|disiscri|afmeld|uitschrijv|avregistrera|wypisz|отпис|配信停止|配信解除|退订|수신 ?거부`)
	action = regexp.MustCompile(`(?i)confirm|verif|activat|reset|magic|invit|accept|log[-_ ]?in|sign[-_ ]?in|download`)
	origin = regexp.MustCompile(`^\w+://[^/?#]*`)
)

func (b *inbox) add(a row, raw []byte) {
	if b.mails == nil {
		*b = inbox{map[int64]candidates{}, map[string]bool{}, map[string]map[string]bool{}}
	}
	m := decode.Email(raw)
	codes, _ := m.Codes()
	labels := content.Labels(m)
	c := candidates{
		links: ranked(m.Links(), func(link string) int { return linkScore(link, labels[link], m.Header.Get("List-Unsubscribe")) }),
		codes: ranked(codes, func(string) int { return 0 }),
	}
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

// linkScore judges a link by its own path and label. It is negative for one that must not be followed.
func linkScore(link, label, listUnsubscribe string) int {
	path := origin.ReplaceAllString(link, "")
	switch {
	case optOut.MatchString(path), strings.Contains(listUnsubscribe, "<"+link+">"):
		return -1
	case action.MatchString(path):
		return 2
	case optOut.MatchString(label):
		return -1
	case action.MatchString(label):
		return 1
	}
	return 0
}

// choose prefers a link with the customer's own token, and then any value that most customers do not get.
func (b *inbox) choose(id int64) (link, code string) {
	hasOwnToken := func(link string) bool { return slices.ContainsFunc(content.Tokens(link), b.isOwn) }
	return preferred(b.mails[id].links, hasOwnToken, b.isOwn), preferred(b.mails[id].codes, b.isOwn)
}

// isOwn reports whether most recipients do not get a value.
func (b *inbox) isOwn(value string) bool { return 2*len(b.holders[value]) <= max(2, len(b.recipients)) }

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
