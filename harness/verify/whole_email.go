package verify

import (
	"cmp"
	"fmt"
	"html"
	"maps"
	"net/mail"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/decode"
	"mailproof/harness/evidence"
)

// checkWholeEmail compares an attempt with the email that was asked for. Of an email that was not
// kept, only its sender and subject are known.
func checkWholeEmail(clock runClock, config *systemConfig, m *Mail, o *evidence.Op, a *evidence.Attempt, r *Report) {
	if a.DotAt == 0 {
		return
	}
	// A campaign may list one reader in several spellings.
	if !slices.ContainsFunc(m.Ops, func(o *evidence.Op) bool { return trimAddress(o.Recipient) == trimAddress(a.Recipient) }) {
		r.Breach(m.Key, "attempt %d was made to %s, the customer wrote %s", a.ID, a.Recipient, o.Recipient)
		return
	}
	signed := signature.FindString(decodedHeader(a, "List-Unsubscribe"))
	usersWording := config.hasUserTemplate(o)
	for _, p := range pairs(o.Email, a) {
		if usersWording && p.ofTemplate {
			continue
		}
		want := strings.ReplaceAll(p.want, evidence.TheRecipient, a.Recipient)
		if strings.Contains(want, evidence.TheKey) || strings.Contains(want, evidence.TheKeyInURL) {
			want = strings.NewReplacer(evidence.TheKey, m.Key, evidence.TheKeyInURL, url.QueryEscape(m.Key)).Replace(want)
			want = strings.ReplaceAll(strings.ReplaceAll(want, evidence.TheSignature, cmp.Or(signed, evidence.TheSignature)), evidence.AnySignature, signed)
		}
		if p.got != want {
			r.Breach(m.Key, "%s of attempt %d %s", p.what, a.ID, difference(p.got, want))
			return
		}
	}
	if a.Headers != nil {
		checkDate(clock, m, a, r)
	}
}

var signature = regexp.MustCompile(`&sig=[0-9a-f]{32}`)

// pair is one part of an email as it is, and as it should be.
type pair struct {
	what, got, want string
	ofTemplate      bool // the template decides it
}

func pairs(want *evidence.Email, a *evidence.Attempt) []pair {
	all := []pair{{"the sender", a.Sender, want.Headers["From"], false}, {"the subject", a.Subject, want.Headers["Subject"], true}}
	if len(a.Texts) != 2 {
		return all
	}
	for _, name := range slices.Sorted(maps.Keys(want.Headers)) {
		all = append(all, pair{"header " + name, decodedHeader(a, name), want.Headers[name], name == "Subject" || name == "Content-Type"})
	}
	return append(all,
		pair{"the list of parts", strings.Join(a.Parts, ", "), strings.Join(want.Parts, ", "), true},
		pair{"the plain text", strings.ReplaceAll(a.Texts[0], "\r\n", "\n"), want.Text, true},
		pair{"the HTML", strings.Join(blocksOf(a.Texts[1]), "\n"), strings.Join(want.HTML, "\n"), true})
}

// decodedHeader returns a header in the form of [evidence.Email]. One that cannot be decoded stays as it is.
func decodedHeader(a *evidence.Attempt, name string) string {
	value := strings.Join(a.Headers[name], "\n")
	switch {
	case name == "Subject" && value != a.Subject: // encoded by the sender, or by the mail API
		return decode.Header(value)
	case a.Transport != "smtp": // a mail API gets its fields as plain text
	case name == "From" || name == "To":
		if to, err := mail.ParseAddress(value); err == nil && to.Name != "" {
			return to.Name + " <" + to.Address + ">"
		} else if err == nil {
			return to.Address
		}
	case name == "Content-Type":
		value, _, _ = strings.Cut(value, ";")
	default:
		return decode.Header(value)
	}
	return value
}

var htmlTag = regexp.MustCompile(`<(/?[!\w]+)(?: (lang|href)="([^"]*)")?[^>]*>`)

// blocksOf returns what a reader sees of HTML, in the form of [evidence.Email]. A customer's text
// that was not escaped becomes a tag here, and is then missing.
func blocksOf(markup string) (blocks []string) {
	flat := htmlTag.ReplaceAllStringFunc(strings.Join(strings.Fields(markup), " "), func(tag string) string {
		parts := htmlTag.FindStringSubmatch(tag)
		switch name := strings.TrimPrefix(parts[1], "/"); {
		case parts[2] == "href":
			return "[" + parts[3] + "]"
		case parts[2] == "lang":
			return "\nlang=" + parts[3] + "\n"
		case name == "a" || name == "strong":
			return ""
		}
		return "\n"
	})
	for block := range strings.SplitSeq(flat, "\n") {
		if block = strings.TrimSpace(block); block != "" {
			blocks = append(blocks, html.UnescapeString(block))
		}
	}
	return blocks
}

// difference names the first line that differs.
func difference(got, want string) string {
	have, should := strings.Split(got, "\n"), strings.Split(want, "\n")
	for len(have) > 1 && len(should) > 1 && have[0] == should[0] {
		have, should = have[1:], should[1:]
	}
	if have[0] == should[0] { // one of them ends here
		return fmt.Sprintf("ends with %q, and the request asks for %q", strings.Join(have, "\n"), strings.Join(should, "\n"))
	}
	return fmt.Sprintf("has %q, and the request asks for %q", have[0], should[0])
}

// dateTolerance covers a header without fractions of a second, and a clock that is corrected.
const dateTolerance = time.Minute

func checkDate(clock runClock, m *Mail, a *evidence.Attempt, r *Report) {
	text := strings.Join(a.Headers["Date"], "\n")
	date, err := mail.ParseDate(text)
	if at := clock.monotonic(date); err != nil || at < m.Ops[0].Call-int64(dateTolerance) || at > a.To+int64(dateTolerance) {
		r.Breach(m.Key, "the date of attempt %d is %q, and should lie between the request and the attempt", a.ID, text)
	}
}
