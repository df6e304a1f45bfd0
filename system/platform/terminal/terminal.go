// Package terminal escapes text of others, such as the reply of a mail server,
// where people read it: in the output of commands, in logs and in HTTP answers.
//
// It guarantees that such text cannot control a terminal, change the direction of
// the text around it, or add a row to a table. JSON stays valid and keeps its values.
//
// [Actor] names the person at the terminal.
package terminal

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Writer returns a writer that escapes what is written to w, except line breaks
// and tabs.
func Writer(w io.Writer) io.Writer { return writer{w} }

type writer struct{ io.Writer }

func (w writer) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.Writer, Text(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Row writes one row of a table for text/tabwriter.
func Row(w io.Writer, cells ...any) {
	texts := make([]string, len(cells))
	for i, c := range cells {
		texts[i] = escape(fmt.Sprint(c), "")
	}
	fmt.Fprintln(w, strings.Join(texts, "\t"))
}

// Text escapes a text, except line breaks and tabs.
func Text(s string) string { return escape(s, "\n\t") }

// escape replaces what is not visible by \uXXXX, as JSON writes it.
func escape(s, keep string) string {
	hidden := func(r rune) bool { return !unicode.IsGraphic(r) && !strings.ContainsRune(keep, r) }
	if utf8.ValidString(s) && !strings.ContainsFunc(s, hidden) {
		return s
	}
	var b strings.Builder
	for _, r := range s { // a byte that is not UTF-8 gives U+FFFD
		if !hidden(r) {
			b.WriteRune(r)
			continue
		}
		for _, unit := range utf16.Encode([]rune{r}) {
			fmt.Fprintf(&b, `\u%04x`, unit)
		}
	}
	return b.String()
}
