package decode

import (
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/html"

	"mailproof/fakes/internal/markup"
)

// maxSearched is how many bytes of each body are searched for links and codes.
const maxSearched = 1 << 20

var (
	noPage = regexp.MustCompile(`(?i)^(?:#|$|(?:mailto|tel|sms|cid|data|javascript):)`)
	// Times, dates and prices are one word. Scripts without spaces put a code directly beside their own letters.
	word = regexp.MustCompile(`\d[\dT-]*(?:[:/,.]\d+)+\w*|` +
		`[\p{Latin}\d]+(?:(?:[-_]+|[.@+'])[\p{Latin}\d]+)*|[^\P{L}\p{Latin}]+`)

	codeName  = regexp.MustCompile(`(?i)code\b|\b(?:otp|pin|tan|token|passwor[dt]|key|kod)\b|c[oó]digo|codice|код|码|碼|コード|코드`)
	notACode  = regexp.MustCompile(`(?i)(?:\b(?:order|invoice|booking|zip|(?:zip|post|postal) ?code)|[#$€£©])\W{0,3}$`)
	codeLike  = regexp.MustCompile(`^(?:\d{4,10}|[A-Z\d]{5,}|[A-Z\d]{3,}(?:-[A-Z\d]{3,})+|[\w.-]{16,})$`)
	moment    = regexp.MustCompile(`^(?:1[5-9]\d{8}(?:\d{3}){0,3}(?:\.\d+)?$|20\d\d-?[01]\d-?[0-3]\d(?:$|[T_][\d.Z-]*$|\d{4,}$))|\d:\d\d`)
	year      = regexp.MustCompile(`^20[2-4]\d$`)
	usZipCode = regexp.MustCompile(`, [A-Z]{2} \d{5}(?:-\d{4})?$`)
	halves    = regexp.MustCompile(`\b(\d{3}) (\d{3})\b`)
	// A row of numbers is one code if its groups have the same length. Single digits may stand in a cell each.
	numbers = regexp.MustCompile(`\b\d+(?:[-:/.,]\d+)*(?:\p{Zs}\d+(?:[-:/.,]\d+)*)+\b`)
	groups  = regexp.MustCompile(`^(?:\d\d(?:\pZ\d\d){2,3}|\d{3}(?:\pZ\d{3}){1,2}|\d{4}\pZ\d{4}|\d{5}\pZ\d{5})$`)
	cells   = regexp.MustCompile(`\b\d(?: \d){3,9}\b`)

	// A generated password may have no digit. It is told from a word by its mix of capitals and small letters.
	password  = regexp.MustCompile(`(?i)passwor[dt]\W*(?:is\W*)?$`)
	mixedCase = regexp.MustCompile(`^[a-zA-Z]*(?:[a-z][A-Z]|[A-Z]{2}[a-z])[a-zA-Z]*$`)

	// What stands directly before a code, or after it.
	introduction = regexp.MustCompile(`(?::| is|(?i:\b(?:use|enter) (?:the |this )?code)) [*"'“]*$`)
	instruction  = regexp.MustCompile(`(?i)\b(?:use|enter|type) [*"'“]*$`)
	purpose      = regexp.MustCompile(`(?i)^[*"'”]* (?:to (?:sign|log|verify|confirm|reset|activate|complete|finish|continue)|as your)`)
	coupon       = regexp.MustCompile(`(?i)(?:promo|coupon|discount|voucher|gift|referral|gutschein|rabatt|% off)[^.!]{0,25}$`)
	discount     = regexp.MustCompile(`(?i)^[^.!]{0,25}(?:% off|at checkout|discount)`)
)

// Links returns each link once, in order of appearance: those of the text, then those of the HTML with its
// entities decoded. Images, style sheets and mailto: are no links. A link may lack its scheme.
func (m Message) Links() []string {
	links, _ := cutLinks(m.Text)
	more, _ := readHTML(m.HTML, "")
	return distinct(append(links, more...))
}

// Codes returns what a recipient may have to type, each once, in order of appearance. If some stand beside a
// word such as "code" or "PIN", it returns only those, and named is true. Coupons come last.
// Nothing inside a link is a code. Hidden elements of the HTML count as its end.
func (m Message) Codes() (codes []string, named bool) {
	shown, hidden := markup.SplitHidden(m.HTML[:min(len(m.HTML), maxSearched)])
	m.HTML = shown + hidden
	codes, others := findCodes(m.prose("\n"))
	if len(codes) > 0 {
		return codes, true
	}
	return others, false
}

// Prose returns what a recipient reads, without links: the subject, the text, and the visible text of the HTML.
// Like [Message.Links] and [Message.Codes], it reads the first MiB of each.
func (m Message) Prose() (subject, text, html string) { return m.prose("") }

func (m Message) prose(betweenBlocks string) (subject, text, html string) {
	_, subject = cutLinks(Header(m.Header.Get("Subject")))
	_, text = cutLinks(m.Text)
	_, html = readHTML(m.HTML, betweenBlocks)
	return subject, text, html
}

// joinDigits makes one word of a code that is written in groups, and one line of the text.
func joinDigits(text string) string {
	join := func(digits string) string { return strings.Join(strings.Fields(digits), "") }
	text = numbers.ReplaceAllStringFunc(text, func(row string) string {
		if groups.MatchString(row) {
			return join(row)
		}
		return row
	})
	return halves.ReplaceAllString(cells.ReplaceAllStringFunc(strings.Join(strings.Fields(text), " "), join), "$1$2")
}

func findCodes(texts ...string) (named, others []string) {
	var coupons []string
	for _, text := range texts {
		text = joinDigits(text)
		used := 0 // a name belongs to one code
		for _, at := range word.FindAllStringIndex(text, -1) {
			w := text[at[0]:at[1]]
			digit := strings.ContainsAny(w, "0123456789")
			if len(w) < 4 || !digit && w[1:] == strings.ToLower(w[1:]) || moment.MatchString(w) {
				continue
			}
			before, after := text[max(used, at[0]-80):at[0]], text[at[1]:min(len(text), at[1]+40)]
			name := codeName.MatchString(before) || strings.HasPrefix(after, " is ") && codeName.MatchString(after)
			direct := name && introduction.MatchString(before)
			name = name || instruction.MatchString(before) && purpose.MatchString(after)
			isPassword := direct && password.MatchString(before) && mixedCase.MatchString(w)
			switch plausible := digit && codeLike.MatchString(w) && !year.MatchString(w); {
			case notACode.MatchString(before):
			case name && plausible, isPassword, direct && (codeLike.MatchString(w) || digit && !strings.ContainsAny(w, "@.,/")):
				if used = at[1]; coupon.MatchString(before) || discount.MatchString(after) {
					coupons = append(coupons, w)
				} else {
					named = append(named, w)
				}
			case plausible && !usZipCode.MatchString(before+w):
				others = append(others, w)
			}
		}
	}
	return distinct(append(named, coupons...)), distinct(others)
}

// readHTML returns the links, and the visible text without them.
func readHTML(source, betweenBlocks string) (links []string, text string) {
	var out strings.Builder
	hidden, inLink := false, false
	for z := html.NewTokenizer(strings.NewReader(source[:min(len(source), maxSearched)])); z.Next() != html.ErrorToken; {
		t := z.Token()
		if t.Type == html.TextToken && !hidden {
			found, rest := cutLinks(t.Data)
			if out.WriteString(rest + " "); !inLink {
				links = append(links, found...)
			}
			continue
		}
		hidden = t.Type == html.StartTagToken && slices.Contains([]string{"style", "script", "title"}, t.Data)
		if markup.IsBlock(t) {
			out.WriteString(betweenBlocks)
		}
		if t.Data != "a" {
			continue
		}
		inLink = t.Type == html.StartTagToken
		if link := href(t); !noPage.MatchString(link) {
			links = append(links, link)
		}
	}
	return links, out.String()
}

func distinct(all []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(all, func(s string) bool {
		again := seen[s]
		seen[s] = true
		return again
	})
}
