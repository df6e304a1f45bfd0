package application

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"sort"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"mailproof/internal/textfile"
)

// MostFileBytes limits mailproof.yaml.
const MostFileBytes = 256 << 10

// readSmall reads a file. It refuses a pipe or a device, which may never end, and which the test
// could not read again for each fault.
func readSmall(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is no regular file: save the text in the application's folder", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	data, err := io.ReadAll(io.LimitReader(f, MostFileBytes+1))
	if len(data) > MostFileBytes {
		return nil, fmt.Errorf("%s is larger than the limit of %d KiB: is it the right file?", path, MostFileBytes>>10)
	}
	return data, err
}

// at is an error at a line, if that is known.
func at(line int, format string, args ...any) error {
	if line == 0 {
		return fmt.Errorf(format, args...)
	}
	return fmt.Errorf("line %d: %s", line, fmt.Sprintf(format, args...))
}

// parse returns the only document of a YAML text, nil if there is none.
func parse(data []byte) (*yaml.Node, error) {
	lines := strings.SplitAfter(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(textfile.Decode(data))), "\n")
	for i, line := range lines {
		if !utf8.ValidString(line) || strings.ContainsFunc(line, func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }) {
			return nil, at(i+1, "this is not text in UTF-8: save the file in that encoding")
		}
		if indent := line[:len(line)-len(strings.TrimLeftFunc(line, unicode.IsSpace))]; indent == line || line[len(indent)] == '#' && strings.Trim(indent, " ") != "" {
			lines[i] = blanked(line, indent)
		}
	}
	documents, err := documentsOf(strings.Join(lines, ""))
	switch {
	case err != nil:
		return nil, explain(lines, err)
	case len(documents) > 1:
		return nil, at(documents[1].Line, "a second document begins here: remove the --- above")
	case len(documents) == 0:
		return nil, nil
	}
	return documents[0], nil
}

// blanked is an empty line or a comment without the tabs before it, which YAML would refuse.
func blanked(line, indent string) string {
	return strings.Map(func(r rune) rune {
		if r == '\n' {
			return r
		}
		return ' '
	}, indent) + line[len(indent):]
}

func documentsOf(text string) (documents []*yaml.Node, err error) {
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document yaml.Node
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return documents, nil
		} else if err != nil {
			return nil, err
		}
		if len(document.Content) > 0 && !isEmpty(document.Content[0]) {
			documents = append(documents, document.Content[0])
		}
	}
}

var (
	parserPrefix = regexp.MustCompile(`^yaml: (line \d+: )?`)
	// oddSpace stands in the indentation, or behind the colon of a name.
	oddSpace = regexp.MustCompile(`^ *([\w-]+:)?[\x{a0}\x{2000}-\x{200b}\x{202f}\x{3000}]`)
)

// explain names the line and the cause of an error of the parser. The parser's own line is often
// that of the block around the mistake, so this looks for the shortest text with the same error.
func explain(lines []string, err error) error {
	i := sort.Search(len(lines)-1, func(i int) bool {
		_, same := documentsOf(strings.Join(lines[:i+1], ""))
		return same != nil && same.Error() == err.Error()
	})
	said := parserPrefix.ReplaceAllString(err.Error(), "")
	for i > 0 && strings.TrimSpace(lines[i]) == "" {
		i--
	}
	if earlier := slices.IndexFunc(lines[:i], oddSpace.MatchString); earlier >= 0 {
		i = earlier // the parser notices it only at the next name
	}
	line := strings.TrimRight(lines[i], "\n")
	return at(i+1, "%s\n  %s", cause(line, said), clip(line))
}

// causes explain what the parser says about a line. The first that fits both is right.
var causes = []struct{ line, said, text string }{
	{`^ *\t`, ``, "a tab indents this line: use spaces"},
	{"^```", ``, "this line belongs to Markdown: remove it, and the last one"},
	{oddSpace.String(), ``, retypeSpace},
	{``, `unknown escape|expected hexdecimal`, `a backslash inside "…" begins an escape: use '…', or write \\`},
	{``, `unexpected end of stream|unexpected document indicator`, "a quote is not closed"},
	{``, `unknown anchor|expected alphabetic`, "a value that begins with * or & needs quotes"},
	{``, `cannot start any token`, "a value that begins with @, % or ` needs quotes"},
	{``, `expected ',' or|expected node content`, `a { or [ is not closed, or a value inside it needs quotes because it has one of , : ? [ ] { }`},
	{`:\s+("[^"]*"|'[^']*'|\[.*\]|\{.*\})\s*[^\s#]`, ``, "text follows the closing quote or bracket: put the whole value in '…', or on its own line below |"},
	{`:\s.*:(\s|$)`, `mapping values`, `a value that has ": " in it needs quotes around all of it, or its own line below |`},
	{`^\s*[\w-]+(:\S|=|\s+[^:]*$)`, ``, "write a colon and a space behind the name"},
	{``, `mapping values|expected key|expected '-'|expected ':'|block sequence|expected <document start>`, "this line is not indented like the others of its block, or the line above has no colon and space behind its name"},
}

func cause(line, said string) string {
	for _, c := range causes {
		if regexp.MustCompile(c.line).MatchString(line) && regexp.MustCompile(c.said).MatchString(said) {
			return c.text
		}
	}
	return "this is not YAML: " + said
}

func clip(line string) string {
	const most = 200
	if letters := []rune(line); len(letters) > most {
		return string(letters[:most]) + "…"
	}
	return line
}
