package dialect

import (
	"io"
	"mime"
	"net/mail"
	"slices"
	"strings"
	"unicode"
)

// addresses reads names in any charset, because only the addresses are used.
var addresses = mail.AddressParser{WordDecoder: &mime.WordDecoder{CharsetReader: func(_ string, r io.Reader) (io.Reader, error) { return r, nil }}}

// bare is the address of "Name <address>". Providers accept more names than RFC 5322 does.
func bare(s string) string {
	s = strings.TrimSpace(s)
	if i := strings.LastIndexByte(s, '<'); i >= 0 && strings.HasSuffix(s, ">") {
		return strings.TrimSpace(s[i+1 : len(s)-1])
	}
	if strings.HasSuffix(s, ")") { // address (Name)
		if a, err := addresses.Parse(s); err == nil {
			return a.Address
		}
	}
	return s
}

// isAddress accepts what could be delivered, not only what RFC 5322 allows.
func isAddress(s string) bool {
	at := strings.LastIndexByte(s, '@')
	if at <= 0 || at == len(s)-1 || len(s) > 320 || strings.ContainsAny(s, "\r\n") {
		return false
	}
	const special = " \t,;<>@"
	return !strings.ContainsAny(s[at+1:], special) && (s[0] == '"' || !strings.ContainsAny(s[:at], special))
}

// splitAtDomain returns the two parts of a bare address. Without an @, all of it is the local part.
func splitAtDomain(address string) (local, domain string) {
	at := strings.LastIndexByte(address, '@')
	if at < 0 {
		return address, ""
	}
	return address[:at], address[at+1:]
}

// hasStrayDot reports whether a part of an address has a dot at an end, or two in a row (RFC 5322 3.2.3).
func hasStrayDot(part string) bool {
	return !strings.HasPrefix(part, `"`) && slices.Contains(strings.Split(part, "."), "")
}

func isASCII(s string) bool {
	return !strings.ContainsFunc(s, func(c rune) bool { return c > unicode.MaxASCII })
}

// named writes an address with its name, if it has one.
func named(name, address string) string {
	if name == "" {
		return address
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(name) + `" <` + address + ">"
}

// formatAddress writes "Name <address>" for a header. An API takes the name as plain text, which may need
// encoding or quotes there.
func formatAddress(s string) string {
	s = strings.TrimSpace(s)
	start := strings.LastIndexByte(s, '<')
	if start <= 0 || !strings.HasSuffix(s, ">") {
		return s
	}
	name, quoted := unquote(strings.TrimSpace(s[:start]))
	if encoded := encodeWords(name); encoded != name {
		return encoded + " " + s[start:]
	}
	if !quoted && strings.ContainsAny(name, `()<>[]:;@\,"`) {
		return named(name, bare(s))
	}
	return s
}

func formatAddresses(list []string) string {
	formatted := make([]string, len(list))
	for i, address := range list {
		formatted[i] = formatAddress(address)
	}
	return strings.Join(formatted, ", ")
}

var unescape = strings.NewReplacer(`\\`, `\`, `\"`, `"`)

// unquote returns the text of a name, and whether it stood in quotes.
func unquote(name string) (string, bool) {
	if len(name) < 2 || name[0] != '"' || name[len(name)-1] != '"' {
		return name, false
	}
	return unescape.Replace(name[1 : len(name)-1]), true
}

// maxListed is more addresses than any provider allows, so that a list need not be read to its end.
const maxListed = 2000

// splitAddresses splits lists at the commas and semicolons that are not inside quotes or parentheses.
func splitAddresses(lists ...string) []string {
	var all []string
	for _, list := range lists {
		for list != "" && len(all) < maxListed {
			end := firstAddress(list)
			if a := strings.TrimSpace(list[:end]); a != "" {
				all = append(all, a)
			}
			list = list[min(end+1, len(list)):]
		}
	}
	return all
}

// firstAddress returns the length of the first address of a list.
func firstAddress(list string) int {
	var closing byte
	for i := 0; i < len(list); i++ {
		switch c := list[i]; {
		case c == '\\':
			i++
		case closing != 0:
			if c == closing {
				closing = 0
			}
		case c == '"':
			closing = '"'
		case c == '(':
			closing = ')'
		case c == ',' || c == ';':
			return i
		}
	}
	return len(list)
}

// headerAddresses reads the values of a header, which may have groups (RFC 5322 3.4).
func headerAddresses(values []string) []string {
	var all []string
	for _, v := range values {
		list, err := addresses.ParseList(v)
		if err != nil {
			all = append(all, splitAddresses(v)...)
		}
		for _, a := range list {
			all = append(all, a.Address)
		}
	}
	return all
}
