package campaign

import (
	"bufio"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"mailproof/system/contract"
	"mailproof/system/contract/address"
)

const (
	separators = "\t;,|"
	// headRows are searched for the header.
	headRows = 50
)

// row is a line of a table, or several if a quoted cell has line breaks.
type row struct {
	number int
	text   string
}

// table reads CSV, TSV and plain addresses.
type table struct {
	text    *text
	notes   *notes
	seps    string // that may divide the cells; one once it is known
	head    []row  // read ahead
	headErr error  // what ended the reading ahead early
	columns columns
	buffer  *bufio.Reader // spares encoding/csv a new one for each row
}

func openTable(t *text, r Request, n *notes) (*table, error) {
	tb := &table{text: t, notes: n, seps: separators, buffer: bufio.NewReader(nil)}
	tb.readHead()
	if errors.Is(tb.headErr, ErrBody) {
		return nil, tb.headErr
	}
	if tb.headErr != nil && t.encodingError() != nil { // the header may be in the part that cannot be read
		tb.head = nil
		return tb, nil
	}
	if err := tb.findHeader(r); err != nil {
		return nil, err
	}
	return tb, nil
}

// sepLine is Excel's way to name the separator.
var sepLine = regexp.MustCompile(`(?i)^"?sep=([[:punct:]\t ])"?[,;\t ]*$`)

func (t *table) readHead() {
	for size := 0; len(t.head) < headRows && size < maxLine; {
		var r row
		if r, t.headErr = t.readRow(); t.headErr != nil {
			return
		}
		if m := sepLine.FindStringSubmatch(r.text); m != nil && len(t.head) == 0 {
			t.seps = m[1]
			continue
		}
		t.head, size = append(t.head, r), size+len(r.text)
	}
}

// readRow returns the next row that is not empty. encoding/csv cannot do this: it
// reads an unclosed quote to the end of the list, whatever its size.
func (t *table) readRow() (row, error) {
	for {
		line, err := t.text.line()
		if err != nil {
			return row{}, err
		}
		number, parts, size := t.text.number, []string{line}, len(line)
		for open := endsInQuotes(line, t.seps, false); open; open = endsInQuotes(line, t.seps, true) {
			line, err = t.text.line()
			if size += len(line) + 1; errors.Is(err, io.EOF) || size > maxLine {
				err = lastLine{&LineError{Line: number, Reason: `a cell begins with a quote (") that is not closed`}}
			}
			if err != nil {
				return row{}, err
			}
			parts = append(parts, line)
		}
		text := strings.Join(parts, "\n")
		if strings.ContainsFunc(text, func(r rune) bool { return !address.IsInvisible(r) && r != '"' && !strings.ContainsRune(t.seps, r) }) {
			return row{number, text}, nil
		}
	}
}

// endsInQuotes reports whether a quoted cell goes on in the next line.
func endsInQuotes(line, seps string, open bool) bool {
	mayOpen := !open // at the start of a cell, or at the second quote of ""
	for _, c := range []byte(line) {
		switch {
		case c == '"' && (open || mayOpen):
			open, mayOpen = !open, open
		case !open:
			mayOpen = strings.IndexByte(seps, c) >= 0 || mayOpen && c == ' '
		}
	}
	return open
}

var (
	// quotedName is `"Müller, Anna" <anna@x>`, which is no valid cell.
	quotedName = regexp.MustCompile(`"([^"]*)"( *<[^<>"]*>)`)
	// paddedQuote has blanks between a quote and a separator.
	paddedQuote = regexp.MustCompile(`(^|[\t;,|]) +"|" +([\t;,|]|$)`)
)

// cells divides a row. What is no valid CSV is read as people type it, if it is one line.
func (t *table) cells(r row, sep string) ([]string, error) {
	if !strings.Contains(r.text, `"`) {
		return strings.Split(r.text, sep), nil
	}
	read := func(text string, lazy bool) ([]string, error) {
		t.buffer.Reset(strings.NewReader(text))
		c := csv.NewReader(t.buffer)
		c.Comma, c.LazyQuotes, c.TrimLeadingSpace = rune(sep[0]), lazy, sep != "\t" && sep != " "
		return c.Read()
	}
	cells, err := read(r.text, false)
	if errors.Is(err, csv.ErrQuote) && !strings.Contains(r.text, "\n") {
		r.text = paddedQuote.ReplaceAllString(quotedName.ReplaceAllString(r.text, `"$1$2"`), `$1"$2`)
		cells, err = read(r.text, false)
	}
	if errors.Is(err, csv.ErrBareQuote) && !strings.Contains(r.text, sep+`"`) {
		cells, err = read(r.text, true)
	}
	if err != nil {
		return nil, errors.New(`a quote (") is in the wrong place: put the whole cell in quotes, and write each quote in it twice`)
	}
	return cells, nil
}

func (t *table) nextRow() (row, error) {
	if len(t.head) > 0 {
		r := t.head[0]
		t.head = t.head[1:]
		return r, nil
	}
	if t.headErr != nil {
		return row{}, t.headErr
	}
	return t.readRow()
}

func (t *table) next() (Line, error) {
	for {
		r, err := t.nextRow()
		if err != nil {
			return Line{}, err
		}
		if r.text == t.columns.header { // of the next page or file
			continue
		}
		if strings.HasPrefix(r.text, "# ") && !strings.ContainsAny(r.text, t.seps) {
			t.notes.line(r.number, "skipped as a comment")
			continue
		}
		one := Line{number: r.number}
		if len(t.columns.names) > 1 {
			err = t.divide(&one, r)
		} else {
			one.To, err = t.onlyCell(r)
		}
		if err != nil {
			return one, one.invalid(err)
		}
		return one, nil
	}
}

// onlyCell reads a row of a list that has nothing but addresses.
func (t *table) onlyCell(r row) (string, error) {
	cell := strings.Trim(trim(r.text), t.seps+" ")
	if cells, err := t.cells(row{text: cell}, ","); err == nil && !slices.ContainsFunc(cells[1:], filled) {
		cell = cells[0]
	}
	// "Müller, Anna <anna@x>" and "anna@x,test" are one cell.
	before, _, _ := strings.Cut(cell, "<")
	if strings.Count(cell, "@") == 1 && strings.ContainsAny(strings.ReplaceAll(before, ", ", ""), t.seps) {
		return "", errors.New("more than an address: remove the rest, or name the columns in a first row such as email,name")
	}
	return cell, nil
}

func filled(cell string) bool { return trim(cell) != "" }

// formulaError is what a spreadsheet saves for a formula that failed.
var formulaError = regexp.MustCompile(`^#(N/A|NV|NAME\?|(REF|VALUE|DIV/0|NUM|NULL|ERROR|SPILL|WERT|BEZUG)!)$`)

// divide gives a line its cells, and the address as it is written.
func (t *table) divide(one *Line, r row) error {
	c := t.columns
	cells, err := t.cells(r, t.seps)
	if err != nil {
		return err
	}
	if len(cells) > len(c.names) && slices.ContainsFunc(cells[len(c.names):], filled) {
		return fmt.Errorf("%d cells, but the header has %d: put a cell that holds %q in quotes", len(cells), len(c.names), t.seps)
	}
	one.names = c.names
	one.cells = c.withoutPadding(cells)
	one.To = cellAt(one.cells, slices.Index(c.fields, fieldTo))
	return nil
}

// fill takes the fields of a line from its cells.
func (c columns) fill(one *Line) error {
	var err error
	var v [fields]string
	own := map[string]string{}
	for i, cell := range one.cells[:min(len(one.cells), len(c.names))] {
		f := c.fields[i]
		if f == unused && c.own[i] == "" {
			continue
		}
		v[f], err = c.value(i, cell)
		if err != nil {
			return err
		}
		if c.own[i] != "" && v[f] != "" {
			own[c.own[i]] = v[f]
		}
	}
	d := &one.Data
	one.To, d.Name, d.Locale, d.Headline, d.Text, d.Link = v[fieldTo], fullName(v), v[fieldLocale], v[fieldHeadline], v[fieldText], v[fieldLink]
	if strings.Contains(d.Name, "\n") && strings.Contains(d.Name, "@") {
		return errors.New(`the name holds other rows: a quote (") is not closed`)
	}
	if len(own) == 0 {
		return nil
	}
	raw, err := marshal(own)
	d.Fields = contract.Fields(raw)
	return err
}

// value returns what a cell of column i means, which is "" for a mark such as NULL.
func (c columns) value(i int, cell string) (string, error) {
	cell = strings.TrimSpace(cell)
	switch {
	case formulaError.MatchString(cell):
		return "", fmt.Errorf("column %q holds the error of a formula, %s", c.names[i], cell)
	case isEmpty(cell):
		return "", nil
	case slices.Contains([]field{fieldName, fieldFirst, fieldLast}, c.fields[i]):
		return realName(cell), nil
	}
	return cell, nil
}

// fullName knows that beside a first name, "Name" may be the whole name or the last.
func fullName(v [fields]string) string {
	first, name := v[fieldFirst], v[fieldName]
	switch {
	case name == "":
		return strings.TrimSpace(first + " " + v[fieldLast])
	case v[fieldLast] != "", strings.Contains(name, first) && (name == first || strings.Contains(name, " ")):
		return name
	}
	return strings.TrimSpace(first + " " + name)
}
