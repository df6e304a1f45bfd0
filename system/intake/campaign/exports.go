package campaign

import (
	"fmt"
	"slices"
	"strings"
)

// nullMarks are what databases and data frames write for an empty cell. Their case counts: Null and Nan are names.
var nullMarks = strings.Fields(`NULL null \N (null) (NULL) [NULL] [null] <null> <nil> NaN nan NaT <NA>`)

// missingMarks mean the same in a name or an opt-out. Elsewhere they may be meant, as in "Allergies: None".
var missingMarks = strings.Fields(`None (none) undefined NA N/A n/a #N/A (blank) (empty)`)

func isEmpty(cell string) bool { return !filled(cell) || slices.Contains(nullMarks, trim(cell)) }

func isMissingMark(cell string) bool {
	return slices.Contains(nullMarks, trim(cell)) || slices.Contains(missingMarks, trim(cell))
}

// realName returns "" for a name such as None, or "NULL NULL" of two columns that were joined.
func realName(name string) string {
	if every(strings.Fields(name), isMissingMark) {
		return ""
	}
	return name
}

// withoutPadding drops the end of each row of a file that a spreadsheet has read as one column and saved. Its header
// reads email,name;;; and its rows end likewise.
func (c columns) withoutPadding(cells []string) []string {
	last := len(c.names) - 1
	padding := c.names[last][len(strings.TrimRight(c.names[last], separators)):]
	if last < len(cells) {
		cells[last] = strings.TrimRight(cells[last], padding)
	}
	return cells
}

// flagColumn is an unused column that has had nothing but yes and no so far. It may say who has opted out.
type flagColumn struct {
	index  int
	filled bool // one of its cells was not empty
}

// watchFlags drops the columns in which this row has another value.
func (t *table) watchFlags(cells []string) {
	remaining := t.flags[:0]
	for _, flag := range t.flags {
		cell := cellAt(cells, flag.index)
		if filled(cell) && !isMissingMark(cell) {
			if _, ok := parseBool(cell); !ok {
				continue
			}
			flag.filled = true
		}
		remaining = append(remaining, flag)
	}
	t.flags = remaining
}

// warnOfFlags is called after the last row.
func (t *table) warnOfFlags() {
	for _, flag := range t.flags {
		if flag.filled {
			t.notes.add(fmt.Sprintf("column %.60q has only yes and no, and stops no email: if it says who wants marketing, "+
				"rename it to Consent or Do Not Email", t.columns.names[flag.index]))
		}
	}
}
