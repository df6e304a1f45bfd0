package compare

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/mail"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"mailproof/fakes/internal/address"
	"mailproof/internal/textfile"
)

// maxLine bounds a line of a list, in bytes.
const maxLine = 1 << 20

// List is the keys or recipients of a file.
type List struct {
	Names []string
	// Line of each name, from 1.
	Line map[string]int
}

// ReadList reads one key a line, in UTF-8 or UTF-16 and with any line ends. Empty lines and lines that
// begin with # are left out. A key that is listed twice is an error: it should arrive once.
func ReadList(r io.Reader) (List, error) {
	list := List{Line: map[string]int{}}
	lines := bufio.NewScanner(textfile.UTF8(r))
	lines.Buffer(nil, maxLine)
	lines.Split(scanLine)
	n := 1
	for ; lines.Scan(); n++ {
		if err := list.add(strings.TrimFunc(lines.Text(), invisible), n); err != nil {
			return List{}, err
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return List{}, fmt.Errorf("line %d: it is longer than the limit of %d MiB", n, maxLine>>20)
	}
	return list, lines.Err()
}

func (l *List) add(name string, line int) error {
	switch {
	case strings.Trim(name, "\",; \t") == "" || strings.HasPrefix(name, "#"): // a spreadsheet's empty row has separators
		return nil
	case !utf8.ValidString(name) && strings.ContainsRune(normal(name), utf8.RuneError): // not only in the name of a person
		return fmt.Errorf("line %d: this is not UTF-8: save the file as UTF-8", line)
	case l.Line[name] > 0:
		return fmt.Errorf("%.100q appears on line %d and on line %d", name, l.Line[name], line)
	}
	l.Line[name] = line
	l.Names = append(l.Names, name)
	return nil
}

// scanLine splits at LF, CRLF and CR.
func scanLine(data []byte, atEOF bool) (int, []byte, error) {
	switch i := bytes.IndexAny(data, "\r\n\x00"); {
	case i < 0:
		return bufio.ScanLines(data, atEOF)
	case data[i] == 0:
		return 0, nil, errors.New("this is not a text file: save it as plain text, with one key or recipient a line")
	case data[i] == '\r' && i+1 == len(data) && !atEOF:
		return 0, nil, nil // an LF may follow
	case bytes.HasPrefix(data[i:], []byte("\r\n")):
		return i + 2, data[:i], nil
	default:
		return i + 1, data[:i], nil
	}
}

// invisible also holds for byte-order marks, zero-width spaces and the end-of-file mark of DOS.
func invisible(r rune) bool { return unicode.IsSpace(r) || unicode.In(r, unicode.Cf, unicode.Cc) }

// normal is equal for all ways to write one key or address: with capitals, in quotes, with a
// separator at its end, as "Name <address>", as a link, or with a quoted local part.
func normal(name string) string {
	return norm.NFC.String(address.Unquote(strings.TrimPrefix(bareAddress(unwrap(name)), "mailto:")))
}

// unwrap returns a line in lower case, without the separators and quotes that a spreadsheet puts around it.
func unwrap(name string) string {
	s := strings.ToLower(name) // it also replaces what is not UTF-8
	s = strings.TrimFunc(s, func(r rune) bool { return r == ',' || r == ';' || invisible(r) })
	for _, quote := range []string{`"`, "'"} {
		if len(s) > 1 && strings.HasPrefix(s, quote) && strings.HasSuffix(s, quote) && !strings.Contains(strings.ReplaceAll(s[1:len(s)-1], quote+quote, ""), quote) {
			s = strings.TrimFunc(strings.ReplaceAll(s[1:len(s)-1], quote+quote, quote), invisible)
		}
	}
	return s
}

// bareAddress returns the address of "Name <address>" or "address (Name)", and any other text as it is.
func bareAddress(s string) string {
	if !strings.HasSuffix(s, ">") && !strings.HasSuffix(s, ")") {
		return s
	}
	if a, err := mail.ParseAddress(s); err == nil {
		return a.Address
	}
	// People write names that RFC 5322 forbids: Lee, Ann <ann@x.test>.
	person, rest, ok := strings.Cut(s, "<")
	if bare := strings.TrimSpace(strings.TrimSuffix(rest, ">")); ok && isAddress(bare) && (!strings.Contains(person, "@") || strings.TrimSpace(person) == bare) {
		return bare
	}
	return s
}

// isRecipient reports whether a line is one address, in any of the ways to write it.
func isRecipient(line string) bool {
	_, err := mail.ParseAddress(unwrap(line))
	return err == nil || isAddress(normal(line))
}

func isAddress(s string) bool {
	return strings.Count(s, "@") == 1 && !strings.ContainsAny(s, " \t,;|<>")
}

// isTitle reports whether a name is a usual title of a column.
func isTitle(name string) bool {
	return slices.Contains([]string{"key", "keys", "id", "dedupe_key", "idempotency_key", "message_id", "email", "e-mail", "recipient", "address"}, normal(name))
}
