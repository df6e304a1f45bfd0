// Package smtpreply reads what a mail server replied, in a session or as a bounce quotes it.
package smtpreply

import (
	"fmt"
	"regexp"
	"strings"

	"mailproof/system/contract/address"
)

// Reply is an SMTP reply.
type Reply struct {
	Code     int
	Enhanced string // "5.1.1", or ""
	Text     string
}

const maxWording = 2000 // bytes of a reply that are looked at

var (
	addressOrURL = regexp.MustCompile(`\S*(@|://)\S*`)
	codeOfALine  = regexp.MustCompile(`(?m)^[45]\.\d{1,3}\.\d{1,3} `)
)

// Wording is the reply in one line of small letters: code, enhanced code, text. Customers
// choose their address, and servers quote it, so its words must not match a pattern. It
// becomes {to}, unless the reply names the sender too. Its domain becomes {domain}.
func (r Reply) Wording(from, to string) string {
	text := codeOfALine.ReplaceAllString(strings.ToLower(r.Text), "")
	if strings.Contains(text, "xn--") { // the server quotes the address as it was sent
		to = address.Punycode(to)
	}
	from, to = strings.ToLower(from), strings.ToLower(to)
	if at := strings.LastIndexByte(to, '@'); at >= 0 {
		local, domain := to[:at], to[at+1:]
		text = strings.ReplaceAll(text, to, " {to} ")
		if from != "" && (from == to || strings.Contains(text, from)) {
			text = strings.ReplaceAll(text, "{to}", "")
		}
		text = addressOrURL.ReplaceAllString(text, "")
		for _, quoted := range []string{"<" + local + ">", "'" + local + "'", `"` + local + `"`, local + "..."} {
			text = strings.ReplaceAll(text, quoted, " {to} ")
		}
		if strings.Contains(domain, ".") && !strings.HasSuffix(from, "@"+domain) {
			text = strings.ReplaceAll(text, domain, "{domain}")
		}
	}
	text = fmt.Sprintf("%d %s %s", r.Code, r.Enhanced, text[:min(len(text), maxWording)])
	words := strings.Fields(strings.NewReplacer("<", " ", ">", " ").Replace(text))
	return strings.Join(words, " ") + " "
}
