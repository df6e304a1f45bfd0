package postfixlog

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"mailproof/system/platform/logging"
)

var errNoPostfix = errors.New("no line is Postfix's")

// maxQuote is how many bytes of a line an error quotes.
const maxQuote = 200

// anyAddress matches an email address, even one that is quoted or escaped, and an IPv4 or a bracketed IP address.
var anyAddress = regexp.MustCompile(`("[^"]{0,64}"|[^\s<>=",]*)(@|%40)[^\s<>",]*|\b\d{1,3}(\.\d{1,3}){3}\b|\[[[:xdigit:]]*:[[:xdigit:]:.]*\]`)

// errFormat explains an input without a line of Postfix, from its first line.
func errFormat(first string) error {
	const works = `The reader needs syslog's text format, such as "Jan 02 13:09:07 mx postfix/smtpd[170]: connect from …", ` +
		`as Postfix's maillog_file and "journalctl -o short" write it`
	isControl := func(r rune) bool { return unicode.IsControl(r) && r != '\t' && r != '\x1b' }
	start := strings.ToValidUTF8(first[:min(len(first), 16)], "\x00")
	if strings.ContainsFunc(start[:min(len(start), 16-utf8.UTFMax)], isControl) {
		return fmt.Errorf("%w. %s. The input is not text in UTF-8: decompress or convert it first", errNoPostfix, works)
	}
	format := ""
	if strings.HasPrefix(first, "{") {
		format = ", which is JSON"
	}
	quote := logging.Plain(anyAddress.ReplaceAllString(first, "***"), maxQuote)
	return fmt.Errorf("%w. %s. The first line is %q%s", errNoPostfix, works, quote, format)
}
