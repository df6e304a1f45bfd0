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
	// statusHint is part of a name that may be that of a status, beside those of [consentHint].
	statusHint   = regexp.MustCompile(`statu[st]|estado|lifecycle|^(is)?a[ck]tive?$`)
	otherChannel = regexp.MustCompile(`sms|phone|push|whatsapp`)
	// noStatus has values that may look like one: the id 1, the country NO, the name Si.
	noStatus = oneOf(`(subscriber|contact|customer|member|user|list|group)?(id|key|hash|number) nr no row index created \w*(name|count|total|rating|score)
		country(code)? land`)
	reasonColumn = oneOf(`(bounce|suppression)?(reason|type|error|code) grund`)
	postalColumn = oneOf(`\w*(city|country(code)?|zip(code)?|post(al)?code|street)`)
	// endColumn has a time only for those who have left.
	endColumn = oneOf(`(date)?(left|ended|cancell?ed|churned|removed|bounced|complained)(at|on|date|time)`)
	// traitColumn describes a person or an entry, and may have few values.
	traitColumn = oneOf(`gender sex geschlecht title salutation anrede \w*(state|source|timezone|language|locale|domain) region province ort stadt
		origin quelle company firma organi[sz]ation currency orders campaign notes? comments?`)
)

// looksLikeStatus judges a column by its name, its cells and the names beside it.
func (c *column) looksLikeStatus(beside []string) bool {
	k := key(c.name[strings.LastIndex(strings.TrimRight(c.name, "."), ".")+1:]) // of a nested member
	marksSome := c.any(isMark) && (c.empty > 0 || !c.all(isMark))
	if matches(bouncedColumn, complainedColumn, deactivatedColumn)(k) && marksSome {
		return true
	}
	if f, _ := fieldOf(k, Request{}); f != unused || noStatus.MatchString(k) {
		return false
	}
	switch {
	case c.any(saysSubscribed):
		return true
	case endColumn.MatchString(k) && c.filled > 0:
		return true
	case originColumn.MatchString(k) && c.all(saysReason):
		return false
	case reasonColumn.MatchString(k):
		return c.any(saysStay)
	case !matches(traitColumn, postalColumn)(k) && c.divides():
		return true
	case strings.HasSuffix(k, "state") && !c.all(isCode) && !slices.ContainsFunc(beside, matches(postalColumn)):
		return true
	}
	return matches(statusHint, consentHint)(c.name) || c.any(saysLeft|saysState) || every(c.values, matches(yesValue, noValue))
}

// maxGroups are the distinct values of a status in a language that is not known.
const maxGroups = 4

// divides reports that the cells sort the rows into groups, as a status does in any language.
func (c *column) divides() bool {
	if c.any(saysStatus) || (c.all(isFlag) && !c.any(isLongNumber)) {
		return true
	}
	values := make([]string, len(c.values))
	for i, cell := range c.values {
		values[i] = strings.ToLower(cell)
	}
	slices.Sort(values)
	values = slices.Compact(values)
	groups := len(values) + min(c.empty, 1) // the empty cells are one
	if groups < 2 || groups > maxGroups || c.any(isLongNumber) {
		return false
	}
	return len(values) < c.filled || c.any(isAnswerText) || slices.ContainsFunc(values, func(v string) bool {
		negates := func(w string) bool { return w != v && strings.HasSuffix(w, v) } // aktywny, nieaktywny
		return key(v) == "" || len(v) > 1 && (matches(yesValue, noValue)(v) || slices.ContainsFunc(values, negates))
	})
}

// every is false without cells.
func every(cells []string, is func(string) bool) bool {
	return len(cells) > 0 && !slices.ContainsFunc(cells, func(cell string) bool { return !is(cell) })
}

// importColumns reads a list to its end, and returns the columns that are neither ignored nor that of the addresses.
// If none is known by its name, one that looks like a status is an error, unless all its cells say "has left".
func importColumns(l *lines) ([]importColumn, error) {
	isNoAddress := func(i int) bool { return l.columns.fields == nil || l.columns.fields[i] != fieldTo }
	all, err := survey(l.read, isNoAddress, func(Line) {})
	if err != nil {
		return nil, err
	}
	var judged []importColumn
	var names, doubts []string
	for i, c := range all {
		names = append(names, c.name)
		if isNoAddress(i) && !l.request.ignores(c.name) {
			judged = append(judged, importColumn{index: i, name: c.name, read: readerOf(c.name)})
		}
	}
	hasStatus := slices.ContainsFunc(judged, func(c importColumn) bool { return c.read != nil })
	for i := range judged {
		switch c := all[judged[i].index]; {
		case judged[i].read != nil:
		case hasStatus:
			judged[i].read = secondOpinion(c.name)
		case matches(endColumn)(c.name) && c.empty == 0 && c.all(isMark):
			judged[i].read = readOptOutTime
		case !c.looksLikeStatus(names):
			judged[i].read = saysNothing
		case c.empty == 0 && c.all(saysLeft) && !matches(otherChannel)(c.name):
			judged[i].read = readWord
		default:
			doubts = append(doubts, fmt.Sprintf("\n  column %.100q has %s: rename it, or add --ignore-column %.100[1]q", c.name, c.samples(c.refusal)))
		}
	}
	if len(doubts) > 0 {
		return nil, valuesError{
			text: "these columns may say who is still subscribed, and are not understood, so nothing was stored:",
			values: strings.Join(doubts, "") + "\nIf a column says so, rename it to Status, Subscribed or Unsubscribed. " +
				"Ignore them only if all recipients on the list have unsubscribed",
		}
	}
	return judged, nil
}

// saysNothing reads a column that may only have the reason of a suppression.
func saysNothing(string) consent { return silent }

// secondOpinion reads a column beside a known status. It suppresses nobody, but can dispute that a reader is
// subscribed. It reads any column, because [status.suggestsLeft] finds a complaint by the cell alone.
func secondOpinion(column string) statusReader {
	read := saysNothing
	switch kind := kindOf(column); {
	case kind != unrelatedColumn:
		read = importReader(kind)
	case matches(endColumn, bouncedColumn, complainedColumn, deactivatedColumn)(column):
		read = readOptOutTime
	case matches(reasonColumn, originColumn)(column):
		read = byReason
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
