package campaign

import (
	"slices"
	"strings"
	"unicode"
)

// nullMarks are what databases and data frames write for an empty cell. Their case counts: Null and Nan are names.
var nullMarks = strings.Fields(`NULL null \N (null) (NULL) [NULL] [null] <null> <nil> NaN nan NaT <NA>`)

// missingMarks mean the same in a name or an opt-out. Elsewhere they may be meant, as in "Allergies: None".
var missingMarks = strings.Fields(`None (none) undefined NA N/A n/a #N/A (blank) (empty)`)

func isEmpty(cell string) bool { return !filled(cell) || slices.Contains(nullMarks, trim(cell)) }

func isMissingMark(cell string) bool {
	return slices.Contains(nullMarks, trim(cell)) || slices.Contains(missingMarks, trim(cell))
}

// isMissing is [isEmpty] for a column that is about consent.
func isMissing(cell string) bool { return !filled(cell) || isMissingMark(cell) }

// realName returns "" for a name such as None, "NULL NULL" of two columns that were joined, or an order's #1001.
func realName(name string) string {
	isID := !strings.ContainsFunc(name, unicode.IsLetter) || strings.HasPrefix(name, "#")
	if isID || every(strings.Fields(name), isMissingMark) {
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
