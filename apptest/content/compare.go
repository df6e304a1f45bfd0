package content

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

var (
	price = regexp.MustCompile(`^\d+(?:,\d\d)*(?:[.,]\d{3})*[.,]\d\d$`)
	// clockOrDay is 14.30 or 28.12, which some languages write for a time or a date.
	clockOrDay = regexp.MustCompile(`^(?:[1-9]|[012]\d|3[01])\.[0-5]\d$`)
	nonDigit   = regexp.MustCompile(`\P{Nd}`)
	symbol     = regexp.MustCompile(`\p{Sc}`)
	accents    = regexp.MustCompile(`[^[:ascii:]]`)
)

// WordFacts say what other runs show about the words of an email.
type WordFacts struct {
	// Fixed is false for a word that is drawn anew, such as a code of letters or the tip of the day.
	Fixed func(word string) bool
	// Own is true for a word that only this recipient gets, such as a name or an order number.
	Own func(word string) bool
}

// Difference shows where a later version of an email has lost an amount or its wording: as it was, and as it is.
// Both are "" if there is no such place. Dates, tokens and added text are no difference.
func Difference(before, after *Email, usual WordFacts) (was, is string) {
	lost, added := otherAmounts(before, after), otherAmounts(after, before)
	lost = slices.DeleteFunc(lost, func(amount string) bool { return ofDrawnItem(amount, before, after, usual) })
	if len(lost) > 0 && len(after.Amounts) <= len(before.Amounts) { // with a further item, the total changes too
		return lost[0], strings.Join(added[:min(1, len(added))], "")
	}
	for _, texts := range [][2]string{{before.Subject, after.Subject}, {before.Text, after.Text}, {before.HTML, after.HTML}} {
		old, now := strings.Fields(texts[0]), strings.Fields(texts[1])
		if at := firstLoss(old, now, usual); at >= 0 {
			return around(old, at), around(now, at)
		}
	}
	return "", ""
}

// otherAmounts are those of a that b lacks, in whichever format.
func otherAmounts(a, b *Email) []string {
	return slices.DeleteFunc(slices.Clone(a.Amounts), func(amount string) bool {
		return slices.ContainsFunc(b.Amounts, func(other string) bool {
			own, theirs := symbol.FindString(amount), symbol.FindString(other)
			sameCurrency := own == theirs || own == "" || theirs == ""
			return sameCurrency && digitsOf(amount) == digitsOf(other)
		})
	})
}

func digitsOf(text string) string { return nonDigit.ReplaceAllString(text, "") }

// ofDrawnItem reports whether an amount went with the words beside it, which differ from run to run:
// it is the price of a recommended product.
func ofDrawnItem(amount string, before, after *Email, usual WordFacts) bool {
	const near = 6 // words
	old, kept := before.Words(), Set(after.Words())
	drawn := func(w string) bool { return !kept[w] && !usual.Fixed(w) && !HasDigit(w) && !IsToken(w) }
	at := slices.IndexFunc(old, func(w string) bool { return digitsOf(w) == digitsOf(amount) })
	return at >= 0 && slices.ContainsFunc(old[max(0, at-near):min(len(old), at+near/2)], drawn)
}

// misspelt reports whether a text has a word with something else in place of its accents.
func misspelt(word string, old, now []string) bool {
	spelling := regexp.MustCompile(" " + accents.ReplaceAllLiteralString(regexp.QuoteMeta(word), ".{0,8}?") + " ")
	before, after := " "+strings.Join(old, " ")+" ", " "+strings.Join(now, " ")+" "
	return slices.ContainsFunc(spelling.FindAllString(after, -1), func(found string) bool { return !strings.Contains(before, found) })
}

// firstLoss is the position of the first word whose loss changes a text, or -1.
func firstLoss(old, now []string, usual WordFacts) int {
	const paragraph = 8 // different words
	if slices.Contains(now, Any) {
		old = old[:min(len(old), len(now)/2)] // added text may have pushed the rest beyond what is kept
	}
	kept, fixed, lost, first := Set(now), map[string]bool{}, map[string]bool{}, -1
	replacedNumber := func(w string) bool { return HasDigit(w) && !kept[w] }
	lostAccents := !slices.ContainsFunc(now, notASCII)
	lostPrices := count(now, price.MatchString) <= count(old, price.MatchString)
	lostNumbers := count(now, HasDigit) < count(old, HasDigit)
	for i, w := range old {
		isPrice := price.MatchString(w) && !clockOrDay.MatchString(w)
		// In any language, the names of a day and a month stand beside the numbers of a date.
		inDate := slices.ContainsFunc(old[max(0, i-2):min(len(old), i+3)], replacedNumber)
		switch {
		case !usual.Fixed(w):
		case isPrice && lostPrices && !kept[w]:
			return i
		case lostNumbers && replacedNumber(w) && usual.Own(w):
			if first >= 0 { // the change began earlier
				return first
			}
			return i
		case inDate:
		case kept[w]:
			fixed[w] = true
		case usual.Own(w), lostAccents && notASCII(w) && misspelt(w, old, now):
			return i
		default:
			if fixed[w], lost[w] = true, true; first < 0 {
				first = i
			}
		}
	}
	if 2*len(lost) > len(fixed) || len(lost) >= paragraph {
		return first
	}
	return -1
}

func notASCII(word string) bool {
	return strings.ContainsFunc(word, func(r rune) bool { return r > unicode.MaxASCII && unicode.IsLetter(r) })
}

func count(words []string, is func(string) bool) (n int) {
	for _, w := range words {
		if is(w) {
			n++
		}
	}
	return n
}

func around(words []string, at int) string {
	from := max(0, min(at, len(words))-3)
	return excerpt(strings.Join(words[from:min(len(words), at+8)], " "))
}

// ReplacedSecret shows a link or code that a second copy has replaced, "" if there is none.
func ReplacedSecret(first, second *Email) string {
	if first == nil || second == nil {
		return ""
	}
	only := func(a, b *Email) []Part {
		theirs := b.Parts(nil)
		return slices.DeleteFunc(a.Parts(nil), func(p Part) bool {
			secret := p.Code || p.Type == InLink && p.Name != ""
			return !secret || p.Incidental() || slices.ContainsFunc(theirs, func(q Part) bool { return p.Value == q.Value })
		})
	}
	if was, is := only(first, second), only(second, first); len(was) > 0 && len(is) > 0 {
		if was[0].Describe() == is[0].Describe() { // a long link is cut before the difference
			return fmt.Sprintf("%s with %q, then with %q", was[0].Describe(), was[0].Value, is[0].Value)
		}
		return was[0].Describe() + ", then " + is[0].Describe()
	}
	return ""
}

// IsOneEnd reports whether some words are the beginning or the end of a text that has several others.
func IsOneEnd(words, whole []string) bool {
	if len(words) < 2 || len(Set(whole))-len(Set(words)) < several {
		return false
	}
	return slices.Equal(words, whole[:min(len(words), len(whole))]) || slices.Equal(words, whole[max(0, len(whole)-len(words)):])
}

// Set has each of the words.
func Set(words []string) map[string]bool {
	set := map[string]bool{}
	for _, w := range words {
		set[w] = true
	}
	return set
}

// Distance counts the words, links and files that only one of two emails has.
func (e *Email) Distance(other *Email) int { return PiecesOf(e).Distance(PiecesOf(other)) }

// Pieces are the words, links and files of an email. They save time where it is compared with many others.
type Pieces map[string]bool

// PiecesOf returns those of e.
func PiecesOf(e *Email) Pieces {
	all := Set(slices.Concat(e.Words(), e.Links))
	for _, f := range e.Files {
		all[f.Name], all[f.Digest] = true, true
	}
	return all
}

// Distance is [Email.Distance].
func (own Pieces) Distance(theirs Pieces) (n int) {
	for piece := range own {
		if theirs[piece] {
			n -= 2
		}
	}
	return n + len(own) + len(theirs)
}
