package campaign

import (
	"fmt"
	"slices"
	"strings"
)

// missingMarks are what databases, data frames and scripts write for a missing value. They only cause a warning, and
// their case counts: Null, Nan and Na are also names.
var missingMarks = strings.Fields(`NULL Null null \N (null) (NULL) [NULL] [null] <null> nil <nil> None (none) undefined
	NaN nan NaT NA <NA> N/A n/a #N/A (blank) (empty)`)

func isMissingMark(cell string) bool { return slices.Contains(missingMarks, trim(cell)) }

// warnOfMissingMarks looks at the values of a line that its email may show.
func (l *lines) warnOfMissingMarks(one Line) {
	check := func(field, value string) {
		if isMissingMark(value) {
			l.notes.line(one.number, fmt.Sprintf("%s has %s, which the email shows as it is: if it marks a missing value, remove it", field, trim(value)))
		}
	}
	for part := range strings.FieldsSeq(one.Data.Name) { // it may be made of two columns
		check("the name", part)
	}
	check("the headline", one.Data.Headline)
	check("the text", one.Data.Text)
	if one.Data.Fields == "" {
		return
	}
	values, _ := one.Data.Fields.Decode() // the line is valid
	for _, field := range l.templateFields {
		if value, isText := values[field].(string); isText {
			check("the field "+field, value)
		}
	}
}

// warnOfSecondSeparator finds the header email,name;;; of a file that a spreadsheet has read as one column and saved.
func (t *table) warnOfSecondSeparator() {
	last := t.columns.names[len(t.columns.names)-1]
	if end := last[len(strings.TrimRight(last, separators)):]; end != "" {
		t.notes.add(fmt.Sprintf("the header ends in %.20q, but the separator is %q: if the rows end so too, that is read as a part of their last cell", end, t.seps))
	}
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
		cell := statusCell(cells, flag.index)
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
