package script

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"mailproof/internal/jsonc"
)

// syntaxMistake returns the offset and the cause of the first mistake; "" if the text is JSON.
func syntaxMistake(text []byte) (int, string) {
	err := json.Unmarshal(text, new(jsontext.Value), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	syntax, ok := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case !ok:
		return invalidUTF8(text)
	case errors.Is(err, io.ErrUnexpectedEOF):
		return len(bytes.TrimRight(text, " \t\r\n")), "the text ends too early: a closing } or ] is missing"
	}
	found, _ := utf8.DecodeRune(text[syntax.ByteOffset:])
	return int(syntax.ByteOffset), causeOf(syntax.Err.Error(), found)
}

// causeOf turns the complaint of jsontext about a character into what the writer must change.
func causeOf(complaint string, found rune) string {
	says := func(part string) bool { return strings.Contains(complaint, part) }
	switch {
	case says("escape"):
		return `a backslash inside quotes must be written \\`
	case found == 0:
		return "this is not a text file: save it as UTF-8"
	case says("exceeded max depth"):
		return "too many brackets inside each other"
	case says("in string") && found == '\t':
		return `a tab inside quotes must be written \t`
	case says("in string"):
		return "a closing quote is missing"
	case strings.ContainsRune("'`“”„‘’«»", found):
		return fmt.Sprintf(`JSON needs straight double quotes ("), not %c`, found)
	case says("after top-level value"):
		return "nothing may follow after top-level brackets; several rules go in one list, [{…}, {…}]"
	case says("after object value"), says("after array element"):
		return causeAfterValue(found)
	case says("after object name"):
		return "a colon is missing after a name"
	case strings.ContainsRune(",]}:", found):
		return fmt.Sprintf("a name or a value is missing before %c", found)
	}
	return "names and texts must be in double quotes, and a number begins with a digit"
}

func causeAfterValue(found rune) string {
	switch found {
	case '"', '{', '[':
		return "a comma is missing between two elements"
	case ']', '}':
		return fmt.Sprintf("this %c closes the other kind of bracket: one is missing or wrong before it", found)
	}
	return fmt.Sprintf(`%q cannot follow a value: elements are separated by commas, and a value such as "2s" or "1-3" needs double quotes`, found)
}

// invalidUTF8 finds bytes that encoding/json would replace without a word: such a pattern never matches.
func invalidUTF8(text []byte) (int, string) {
	for at := 0; at < len(text); {
		r, size := utf8.DecodeRune(text[at:])
		if r == utf8.RuneError && size == 1 {
			return at, "this is not UTF-8: save the file as UTF-8"
		}
		at += size
	}
	return 0, ""
}

// lineAt counts from 1. Lines end with LF, CRLF or CR.
func lineAt(text []byte, offset int) int {
	before := text[:offset]
	return 1 + bytes.Count(before, []byte("\n")) + bytes.Count(before, []byte("\r")) - bytes.Count(text[:min(offset+1, len(text))], []byte("\r\n"))
}

// excerpt is the beginning of a value, for a message.
func excerpt(v jsonc.Value) string {
	return fmt.Sprintf("%.40s", strings.Join(strings.Fields(string(v.Text[:min(len(v.Text), 400)])), " "))
}
