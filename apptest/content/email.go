package content

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"strings"

	"mailproof/fakes/decode"
)

// Limits of an [Email]. A longer value is cut, and ends with its digest.
const (
	mostWordBytes = 4 << 10 // of each body
	mostLinkBytes = 6 << 10
	mostFiles     = 30
	mostCodes     = 10
	maxAmounts    = 40
	longestValue  = 80
	maxHeader     = 800
)

// Email is what a record keeps of an email. Later releases must read it: add only optional fields.
type Email struct {
	// Subject, Text and HTML are the visible words without links, with a space between them.
	Subject string `json:"subject,omitempty"`
	Text    string `json:"text,omitempty"`
	HTML    string `json:"html,omitempty"`
	// Closed is true if the HTML has its end tag.
	Closed bool     `json:"closed,omitempty"`
	Links  []string `json:"links,omitempty"`
	// Codes are only those that the email calls so.
	Codes []string `json:"codes,omitempty"`
	Files []File   `json:"files,omitempty"`
	// MoreLinks is true if some did not fit.
	MoreLinks bool `json:"more_links,omitempty"`
	// Amounts are the numbers that stand beside a currency. Older records lack them, and the flaws.
	Amounts []string `json:"amounts,omitempty"`
	Flaws   Flaws    `json:"flaws,omitzero"`
	// Headers has the words of those that may hold a customer's name, address or token. Older records lack them.
	Headers map[string]string `json:"headers,omitempty"`
}

// File is an attachment or an inline image.
type File struct {
	Name   string `json:"name,omitempty"`
	Type   string `json:"type"`
	Digest string `json:"digest"`
	Size   int    `json:"size"`
	// Whole is true if it begins and ends as a known format does.
	Whole bool `json:"whole,omitempty"`
}

// formats are the first bytes of a file, and some of its last.
var formats = map[string]string{
	"%PDF": "%%EOF", "\x89PNG": "IEND", "\xff\xd8\xff": "\xff\xd9", "PK\x03\x04": "PK\x05\x06", "BEGIN:VCALENDAR": "END:VCALENDAR",
}

// Of reduces an email to about 25 KiB at most.
func Of(m decode.Message) *Email {
	subject, text, html := m.Prose()
	e := &Email{Subject: words(subject), Text: words(text), HTML: words(html), Closed: strings.Contains(strings.ToLower(m.HTML), "</html>")}
	e.Amounts, e.Flaws, e.Headers = amounts(subject+"\n"+text+"\n"+html), flawsOf(m), map[string]string{}
	for _, name := range []string{"From", "To", "Cc", "Reply-To", "List-Unsubscribe"} {
		if value := decode.Header(strings.Join(m.Header[name], " ")); value != "" {
			e.Headers[name] = words(value[:min(len(value), maxHeader)])
		}
	}
	size := 0
	for _, link := range m.Links() {
		if size += len(link) + len(`"",`); size > mostLinkBytes {
			e.MoreLinks = true
			break
		}
		e.Links = append(e.Links, strings.Clone(link))
	}
	if codes, named := m.Codes(); named {
		for _, code := range codes[:min(len(codes), mostCodes)] {
			e.Codes = append(e.Codes, short(code))
		}
	}
	for _, a := range m.Attachments[:min(len(m.Attachments), mostFiles)] {
		f := File{Name: short(a.Name), Type: short(a.Type), Digest: digest(a.Data), Size: len(a.Data)}
		for first, last := range formats {
			f.Whole = f.Whole || bytes.HasPrefix(a.Data, []byte(first)) && bytes.Contains(a.Data[max(0, f.Size-64):], []byte(last))
		}
		e.Files = append(e.Files, f)
	}
	return e
}

const (
	currency = `(?:\p{Sc}|\b(?:USD|EUR|GBP|CHF|JPY|CNY|INR|BRL|CAD|AUD|NZD|MXN|SEK|NOK|DKK|PLN|CZK|HUF|RON|RUB|UAH|TRY|TL|KRW|ZAR|AED|SAR|IDR|Rp|Rs|kr|Ft|[Ll]ei|[Ee]uros?|dollars?)\b|zł|Kč|руб|лв|грн|円|元|원|บาท|ر\.س|ريال|درهم)`
	number   = `\p{Nd}{1,12}(?:[.,'٫٬]\p{Nd}{1,3}|[ \x{a0}\x{202f}]\d{3}\b){0,5}`
)

// amountForms has the closest bond first: a currency may stand between its amount and another number.
var amountForms = []*regexp.Regexp{
	regexp.MustCompile(`\p{Sc}` + number),
	regexp.MustCompile(currency + `\p{Zs}[\d,.']{1,15}[.,]\d\d(?:\.?\s|$)`),
	regexp.MustCompile(number + `\p{Zs}?` + currency),
	regexp.MustCompile(currency + `\p{Zs}?` + number),
}

// timeOfDay may stand before an amount, whose thousands or currency follow a space.
var timeOfDay = regexp.MustCompile(`\b\d\d?(?::\d\d){1,2}\b`)

func amounts(text string) (all []string) {
	text = timeOfDay.ReplaceAllString(text, "\n")
	for _, form := range amountForms {
		text = form.ReplaceAllStringFunc(text, func(found string) string {
			if len(all) < maxAmounts {
				all = append(all, strings.Clone(strings.TrimRight(found, ". \r\n")))
			}
			return "\n"
		})
	}
	return all
}

func words(text string) string {
	var out strings.Builder
	for _, w := range word.FindAllString(halves.ReplaceAllString(text, "$1$2"), mostWordBytes) {
		if out.Len() > mostWordBytes {
			return out.String() + "…"
		}
		out.WriteString(short(strings.ReplaceAll(w, " ", "_")) + " ")
	}
	return strings.TrimSpace(out.String())
}

func short(value string) string {
	if len(value) <= longestValue {
		return strings.Clone(value)
	}
	return strings.ToValidUTF8(value[:longestValue/2], "") + "…" + digest([]byte(value))
}

func digest(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:8])
}
