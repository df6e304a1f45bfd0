package render

import (
	"errors"
	"fmt"
	netmail "net/mail"
	"strings"
	"unicode/utf8"

	"mailproof/system/contract/address"
	"mailproof/system/platform/plaintext"
	"mailproof/system/provider"
)

// mailbox is an address, and a display name that is one line or empty.
type mailbox struct{ name, address string }

// ParseFrom reads a sender: "hello@shop.test" or "My Shop <hello@shop.test>". The name may be in
// quotes, and needs none for a comma. The envelope takes the address alone.
func ParseFrom(from string) (name, address string, err error) {
	m, err := parseMailbox(from)
	if err != nil {
		return "", "", err
	}
	if _, domain, _ := strings.CutLast(m.address, "@"); !plaintext.IsASCII([]byte(domain)) {
		return "", "", fmt.Errorf("%q is no domain for Message-IDs: write it in ASCII (xn--…)", domain)
	}
	return m.name, m.address, nil
}

// parseReplyTo returns the zero mailbox for "".
func parseReplyTo(s string) (mailbox, error) {
	if s == "" {
		return mailbox{}, nil
	}
	m, err := parseMailbox(s)
	switch m.address = address.Punycode(m.address); {
	case err != nil:
		return mailbox{}, err
	case strings.Contains(m.name, "@") && !strings.HasPrefix(strings.TrimSpace(s), `"`):
		return mailbox{}, errors.New("write one address; a name with @ needs quotes")
	case !plaintext.IsASCII([]byte(m.address)):
		return mailbox{}, errors.New("the address has no ASCII form, so a server without SMTPUTF8 could not take the email")
	}
	return m, nil
}

func trimInvisible(s string) string { return strings.TrimFunc(s, address.IsInvisible) }

func parseMailbox(s string) (mailbox, error) {
	name := ""
	address := trimInvisible(s)
	if before, after, ok := strings.CutLast(address, "<"); ok && strings.HasSuffix(after, ">") {
		name = strings.TrimSpace(before)
		address = trimInvisible(strings.TrimSuffix(after, ">"))
	}
	if _, err := provider.ParseAddrSpec(address); err != nil {
		return mailbox{}, fmt.Errorf("%w; write hello@shop.test or My Shop <hello@shop.test>", err)
	}
	if strings.HasPrefix(name, `"`) || strings.HasPrefix(name, "=?") {
		if parsed, err := netmail.ParseAddress(name + " <a@b>"); err == nil {
			name = parsed.Name
		}
	}
	switch {
	case !utf8.ValidString(name) || strings.ContainsAny(name, "\r\n<>\\") || strings.Contains(name, "=?"):
		return mailbox{}, errors.New(`the name must be one line of UTF-8 without <, >, \ and =?, before one address`)
	case utf8.RuneCountInString(name) > maxField:
		return mailbox{}, fmt.Errorf("the name has more than %d characters", maxField)
	}
	return mailbox{oneLine(name), address}, nil
}

// header is the mailbox in an email's header, with its name in ASCII.
func (m mailbox) header() string {
	if !plaintext.IsASCII([]byte(m.name)) {
		return m.encoded()
	}
	return m.plain()
}

// plain is the mailbox for a mail API, which encodes the name itself.
func (m mailbox) plain() string {
	switch {
	case m.name == "":
		return m.address
	case strings.Contains(m.name, "=?"): // clients would decode it, even in quotes
		return m.encoded()
	case strings.ContainsAny(m.name, `()<>[]:;@\,."`): // RFC 5322 3.2.3
		return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(m.name) + `" <` + m.address + ">"
	}
	return m.name + " <" + m.address + ">"
}

func (m mailbox) encoded() string {
	return strings.Join(encodedWords(m.name), " ") + " <" + m.address + ">"
}
