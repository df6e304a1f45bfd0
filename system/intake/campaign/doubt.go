package campaign

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"mailproof/system/delivery"
)

// An import must not suppress a subscriber, so it also looks at the columns that [readerOf] does not know.
var (
	statusHint = regexp.MustCompile(`statu[st]|estado|consent|subscri|unsub|opt(ed)?(in|out)|newsletter|marketing|permission|gdpr|dsgvo|` +
		`lifecycle|donot|mailable|contactable|suppress|bl[ao]cklist|einwillig|zustimm|werbung|abonn|a[bn](ge)?meld|inscri|suscri|nieuwsbrief|^(is)?a[ck]tive?$`)
	otherChannel = regexp.MustCompile(`sms|phone|push|whatsapp`)
	// noStatus has values that may look like one: the id 1, the country NO, the name Si.
	noStatus = oneOf(`(subscriber|contact|customer|member|user|list|group)?(id|key|hash|number) nr no row index created \w*(name|count|total|rating|score)
		country(code)? land`)
	reasonColumn = oneOf(`(bounce|suppression)?(reason|type|error|code) grund`)
	postalColumn = oneOf(`\w*(city|country(code)?|zip(code)?|post(al)?code|street)`)
	// endColumn has a time only for those who have left.
	endColumn  = oneOf(`(date)?(left|ended|cancell?ed|churned|removed|bounced|complained)(at|on|date|time)`)
	stateCode  = regexp.MustCompile(`^[A-Z]{2,3}$`)
	stateValue = oneOf(`subscriber inactive inaktiv enabled disabled pending unconfirmed cancell?ed granted denied revoked withdrawn churned lapsed former on off`)
	stayValue  = oneOf(`subscriber member`)
	flagValue  = oneOf(`t f j in out`)
	// statusPhrase is part of a value such as "Opted out by phone".
	statusPhrase = regexp.MustCompile(`subscribed|opt(ed)?out|optedin|donot(e?mail|contact)|a[bn]gemeldet`)
	// traitColumn describes a person or an entry, and may have few values.
	traitColumn = oneOf(`gender sex geschlecht title salutation anrede \w*(state|source|timezone|language|locale|domain) region province ort stadt
		origin quelle company firma organi[sz]ation currency orders campaign notes? comments?`)
	// longNumber is part of a date, an id or a phone number.
	longNumber = regexp.MustCompile(`(\d.*){3}`)
)

// looksLikeStatus judges a column by its name, some of its cells and the names beside it.
func looksLikeStatus(name string, cells, beside []string) bool {
	k := key(name[strings.LastIndex(strings.TrimRight(name, "."), ".")+1:]) // of a nested member
	if f, _ := fieldOf(k, Request{}); f != unused || noStatus.MatchString(k) {
		return false
	}
	rows := len(cells)
	cells = slices.DeleteFunc(slices.Clone(cells), func(cell string) bool { return !filled(cell) || key(cell) == "null" })
	switch {
	case slices.ContainsFunc(cells, func(cell string) bool { return byWord(cell) == subscribed }):
		return true
	case endColumn.MatchString(k) && len(cells) > 0:
		return true
	case originColumn.MatchString(k) && every(cells, isReason):
		return false
	case reasonColumn.MatchString(k):
		return slices.ContainsFunc(cells, matches(stayValue))
	case !matches(traitColumn, postalColumn)(k) && divides(cells, rows):
		return true
	case strings.HasSuffix(k, "state") && !every(cells, stateCode.MatchString) && !slices.ContainsFunc(beside, matches(postalColumn)):
		return true
	}
	return statusHint.MatchString(key(name)) || slices.ContainsFunc(cells, matches(leftValue, stateValue)) || every(cells, matches(yesValue, noValue))
}

// divides reports that the filled cells of so many rows sort them into groups, as a status does in any language.
func divides(cells []string, rows int) bool {
	if slices.ContainsFunc(cells, matches(statusPhrase)) || every(cells, matches(yesValue, noValue, flagValue)) {
		return true
	}
	values := make([]string, len(cells))
	for i, cell := range cells {
		values[i] = strings.ToLower(trim(cell))
	}
	slices.Sort(values)
	values = slices.Compact(values)
	groups := len(values) + min(rows-len(cells), 1) // the empty cells are one
	if groups < 2 || groups > 4 || slices.ContainsFunc(values, longNumber.MatchString) {
		return false
	}
	return len(values) < len(cells) || slices.ContainsFunc(values, func(v string) bool {
		negates := func(w string) bool { return w != v && strings.HasSuffix(w, v) } // aktywny, nieaktywny
		return key(v) == "" || len(v) > 1 && (matches(yesValue, noValue)(v) || slices.ContainsFunc(values, negates))
	})
}

func matches(patterns ...*regexp.Regexp) func(string) bool {
	return func(text string) bool {
		k := key(text)
		return slices.ContainsFunc(patterns, func(p *regexp.Regexp) bool { return p.MatchString(k) })
	}
}

// every is false without cells.
func every(cells []string, is func(string) bool) bool {
	return len(cells) > 0 && !slices.ContainsFunc(cells, func(cell string) bool { return !is(cell) })
}

// column of a list to import, with its first cells.
type column struct {
	name  string
	cells []string
}

// importReaders returns the reader of each column, or nil. If none is known by its name, one that
// looks like a status is an error, unless all its cells say "has left".
func (r Request) importReaders(columns []column) ([]statusReader, error) {
	readers, names, known := make([]statusReader, len(columns)), make([]string, len(columns)), false
	for i, c := range columns {
		if names[i] = c.name; !r.ignores(c.name) {
			readers[i] = readerOf(c.name)
			known = known || readers[i] != nil
		}
	}
	for i, c := range columns {
		switch {
		case readers[i] != nil, r.ignores(c.name):
		case known:
			readers[i] = secondOpinion(c.name)
		case endColumn.MatchString(key(c.name)) && every(c.cells, func(cell string) bool { return byTime(cell) == left }):
			readers[i] = byTime
		case !looksLikeStatus(c.name, c.cells, names):
			readers[i] = func(cell string) consent { // for the rows further down
				if byWord(cell) == subscribed {
					return subscribed
				}
				return silent
			}
		case every(c.cells, matches(leftValue)) && !otherChannel.MatchString(key(c.name)):
			readers[i] = byWord
		default:
			return nil, fmt.Errorf("column %.60q may say who is still subscribed, and is not understood. If it does, rename it to Status, "+
				"Subscribed or Unsubscribed. If all recipients on the list have unsubscribed, add --ignore-column %.60[1]q", c.name)
		}
	}
	return readers, nil
}

// secondOpinion reads a column beside a known status. It suppresses nobody, but can dispute that a reader is
// subscribed. It reads any column, because [status.suggestsLeft] finds a complaint by the cell alone.
func secondOpinion(column string) statusReader {
	read := crmReaderOf(column)
	switch {
	case read != nil:
	case matches(endColumn)(column):
		read = byTime
	case matches(reasonColumn, originColumn)(column):
		read = byReason
	case matches(bouncedColumn, complainedColumn)(column):
		read = byTime // which also reads "yes" and a count
	default:
		read = func(string) consent { return silent }
	}
	return func(cell string) consent {
		if read(cell) == left {
			return mayHaveLeft
		}
		return silent
	}
}

// byReason says nothing of "manual" and "imported", which may also be how a subscriber was added.
func byReason(cell string) consent {
	if reason := reasonIn(cell); reason != "" && reason != delivery.ReasonImported {
		return left
	}
	return silent
}

func (r Request) ignores(name string) bool {
	for ignored := range strings.Lines(r.ignoreColumns) {
		if key(ignored) == key(name) {
			return true
		}
	}
	return r.anyStatus
}

// useImportStatus sets the readers of all columns but that of the addresses.
func (t *table) useImportStatus(to int, r Request) error {
	columns := make([]column, len(t.columns.names))
	for i, name := range t.columns.names {
		columns[i].name = name
	}
	for _, row := range t.head {
		cells, err := t.cells(row, t.seps)
		if err != nil || !strings.Contains(row.text, "@") { // it is refused or skipped in its turn
			continue
		}
		for i := range columns {
			columns[i].cells = append(columns[i].cells, cellAt(cells, i))
		}
	}
	readers, err := r.importReaders(slices.Delete(columns, to, to+1))
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	t.columns.status = slices.Insert(readers, to, nil)
	return nil
}
