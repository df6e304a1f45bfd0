package inbox

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"regexp"
	"slices"
	"strings"

	"mailproof/apptest/content"
	"mailproof/apptest/facts"
)

// Spoiled maps the secrets of an email to wrong values of the same form. The zero value changes nothing.
type Spoiled map[string]string

var (
	linkWord    = regexp.MustCompile(`%[[:xdigit:]]{2}|[\w-]+`)
	base64Block = regexp.MustCompile(`(?m)(?:^[A-Za-z0-9+/]{40,}\r?\n)+(?:^[A-Za-z0-9+/]+=*\r?$)?`)
)

// minSecret is the length below which a value is taken for an id. Changing one of its digits would give another valid one.
const minSecret = 4

func linkWords(link string) []string {
	words := linkWord.FindAllString(origin.ReplaceAllString(link, ""), -1)
	return slices.DeleteFunc(words, func(w string) bool { return w[0] == '%' })
}

// Spoil changes the codes of an email, and in each link the customer's own tokens, or else the longest word that is
// the customer's own. The route stays valid: a wrong one would fail where a wrong token may not.
func (b *Inbox) Spoil(id int64) Spoiled {
	secrets := slices.Clone(b.mails[id].codes)
	for _, link := range b.mails[id].links {
		own := facts.Filter(linkWords(link), b.isOwn)
		if tokens := facts.Filter(own, content.IsToken); len(tokens) > 0 {
			secrets = append(secrets, tokens...)
			continue
		}
		if others := facts.Filter(own, func(w string) bool { return facts.CustomerNumber(w+"@") == 0 }); len(others) > 0 {
			own = others
		}
		if len(own) > 0 {
			secrets = append(secrets, slices.MaxFunc(own, func(a, b string) int { return len(a) - len(b) }))
		}
	}
	wrong := Spoiled{}
	for _, secret := range secrets {
		if wrong[secret] = changeOne(secret); len(secret) < minSecret || b.holders[wrong[secret]] != nil {
			wrong[secret] = secret + "0971"
		}
	}
	return wrong
}

// changeOne replaces one character by the next of its class, so that hex stays hex. It takes none at the end:
// base64 may ignore some bits there.
func changeOne(value string) string {
	for i := (len(value) - 1) * 3 / 4; i >= 0; i-- {
		for _, class := range []string{"0123456789", "abcdef", "ABCDEF", "ghijklmnopqrstuvwxyz", "GHIJKLMNOPQRSTUVWXYZ"} {
			if at := strings.IndexByte(class, value[i]); at >= 0 {
				return value[:i] + string(class[(at+1)%len(class)]) + value[i+1:]
			}
		}
	}
	return value + "0"
}

// Link returns a link with wrong secrets.
func (s Spoiled) Link(link string) string {
	host := origin.FindString(link)
	return host + linkWord.ReplaceAllStringFunc(link[len(host):], func(w string) string { return cmp.Or(s[w], w) })
}

// Code returns the wrong code.
func (s Spoiled) Code(code string) string { return cmp.Or(s[code], code) }

// Email returns an email with wrong secrets. It also finds one in base64, and across the line breaks of quoted-printable.
func (s Spoiled) Email(raw []byte) []byte {
	for secret, wrong := range s {
		if len(secret) < minSecret {
			continue
		}
		pattern := regexp.MustCompile(strings.Join(facts.Map(strings.Split(secret, ""), regexp.QuoteMeta), `(?:=\r?\n)?`))
		raw = base64Block.ReplaceAllFunc(pattern.ReplaceAllLiteral(raw, []byte(wrong)), func(block []byte) []byte {
			text, err := base64.StdEncoding.DecodeString(string(block))
			if err != nil || !bytes.Contains(text, []byte(secret)) {
				return block
			}
			lineEnd := block[len(bytes.TrimRight(block, "\r\n")):]
			return append(base64.StdEncoding.AppendEncode(nil, bytes.ReplaceAll(text, []byte(secret), []byte(wrong))), lineEnd...)
		})
	}
	return raw
}
