package campaign

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"mailproof/system/delivery"
)

// statusReader reads the cells of one column of an import.
type statusReader func(cell string) consent

// readerOf returns nil for a column that is about something else. The columns of CRMs are not enough for an import,
// which suppresses an address for good.
func readerOf(column string) statusReader {
	if !matches(leftAtColumn, leftColumn, subscribedColumn, statusColumn)(column) {
		return nil
	}
	return importReader(kindOf(column))
}

// importReader takes no 0 under a status for a refusal: it may be any code.
func importReader(kind columnKind) statusReader {
	if kind == subscriptionColumn || kind == plainStatusColumn {
		return readWord
	}
	return kind.read
}

// isCRMValue reports a flag as a database writes it.
func isCRMValue(cell string) bool {
	lower := lowerCell(cell)
	return crmYesValue.MatchString(lower) || crmNoValue.MatchString(lower) || lower == "allow"
}

// status is a cell of a column that says whether a reader is subscribed.
type status struct {
	column, cell string
	says         consent
}

// String shows the value, unless a shifted cell has put an address there.
func (s status) String() string {
	if strings.Contains(s.cell, "@") {
		return fmt.Sprintf("%.60q holds an address", s.column)
	}
	return fmt.Sprintf("%.60q is %.30q", s.column, trim(s.cell))
}

func (s status) suggestsLeft() bool {
	return s.says == left || s.says == mayHaveLeft || reasonValues[delivery.ReasonComplained].MatchString(key(s.cell))
}

var errConflict = errors.New("the columns disagree")

// checkAgreement lets neither column win: an account may be active without marketing, and a reader who has come back
// may keep an old date.
func checkAgreement(statuses []status) error {
	stays := slices.IndexFunc(statuses, func(s status) bool { return s.says == subscribed })
	leaves := slices.IndexFunc(statuses, status.suggestsLeft)
	if stays < 0 || leaves < 0 {
		return nil
	}
	return fmt.Errorf("%w: %s, but %s. If this recipient must get no marketing, correct the row or, to ignore that column in every row, add --ignore-column %.60q",
		errConflict, statuses[stays], statuses[leaves], statuses[stays].column)
}

// withoutFlagsBesideBounce drops a database's flag, such as unsubscribed = f, from the row of a dead address. Both are
// true, and a list that a release has imported must stay valid.
func withoutFlagsBesideBounce(statuses []status) []status {
	isBounce := func(s status) bool { return s.says == left && reasonIn(s.cell) == delivery.ReasonBounced }
	if !slices.ContainsFunc(statuses, isBounce) {
		return statuses
	}
	return slices.DeleteFunc(slices.Clone(statuses), func(s status) bool { return s.says == subscribed && isCRMValue(s.cell) })
}

// checkLeft refuses a row that has a status, unless that is known to mean "has left".
func checkLeft(statuses []status) error {
	statuses = withoutFlagsBesideBounce(statuses)
	if err := checkAgreement(statuses); err != nil {
		return err
	}
	var doubt error
	hasLeft := false
	for _, s := range statuses {
		switch s.says {
		case subscribed:
			return fmt.Errorf("%s, so this recipient is subscribed: remove the row", s)
		case silent, mayHaveLeft:
		case left:
			hasLeft = true
		default:
			doubt = cmp.Or(doubt, fmt.Errorf("%s, which is not known to mean that the recipient has unsubscribed: "+
				"remove the row or, if all recipients on the list have unsubscribed, add --ignore-column %.60q", s, s.column))
		}
	}
	if hasLeft {
		return nil
	}
	return doubt
}

// importColumn is a column of an import that is judged.
type importColumn struct {
	index int
	name  string
	read  statusReader
}

func statusesOf(cells []string, columns []importColumn) []status {
	statuses := make([]status, len(columns))
	for i, c := range columns {
		cell := cellAt(cells, c.index)
		statuses[i] = status{c.name, cell, c.read(cell)}
	}
	return statuses
}
