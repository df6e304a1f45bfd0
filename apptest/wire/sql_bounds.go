package wire

import "slices"

// hasLowerBound reports whether a query asks for the rows beyond some value, as in WHERE id > $1. A query that
// looks up one row by its id does not, whatever else it compares.
func (t tokens) hasLowerBound() bool {
	if t.looksUpID() {
		return false
	}
	from := t.index("FROM")
	for i := from + 1; from >= 0 && i < len(t); i++ {
		if t.word(i) == "BETWEEN" || t.isLowerBound(i) || t.isMirroredLowerBound(i) {
			return true
		}
	}
	return false
}

// isLowerBound reports whether token i is the > or >= between columns and a value that may be a position.
func (t tokens) isLowerBound(i int) bool {
	endsRow := t.word(i-1) == ")" && t.word(i-2) != "("
	isColumn := t[i-1].name && !t.isNow(i-1)
	if t.word(i) != ">" || (!isColumn && !endsRow) {
		return false
	}
	value := i + 1
	if t.word(value) == "=" {
		value++
	}
	if t.isNow(value) { // an expiry, unless it looks back
		return slices.Contains([]string{t.word(value + 1), t.word(value + 3)}, "-")
	}
	return t.word(value) != "0"
}

// isMirroredLowerBound reports whether token i is the < or <= between a position and a column. The position is a value,
// a subquery, or a column of another table: two columns of one row, such as tries < max_tries, have none.
func (t tokens) isMirroredLowerBound(i int) bool {
	column := i + 1
	if t.word(column) == "=" {
		column++
	}
	table := ""
	if t.word(column+1) == "." {
		table = t[column].identifier()
		column += 2
	}
	isColumn := column < len(t) && t[column].name && !t.isNow(column) && t.word(column+1) != "("
	if t.word(i) != "<" || !isColumn {
		return false
	}
	switch {
	case t.word(i-1) == ")":
		return t.word(t.opening(i-1)+1) == "SELECT"
	case t[i-1].name:
		return table != "" && t.word(i-2) == "." && t[i-3].identifier() != table
	}
	beginsCondition := slices.Contains([]string{"WHERE", "ON", "AND", "OR", "("}, t.word(i-2))
	return beginsCondition && t.word(i-1) != "0"
}

// opening returns the parenthesis that token i closes, or -1.
func (t tokens) opening(i int) int {
	for depth := 0; i >= 0; i-- {
		switch t.word(i) {
		case ")":
			depth++
		case "(":
			depth--
		}
		if depth == 0 {
			break
		}
	}
	return i
}

func (t tokens) isNow(i int) bool { return t.word(i) == "NOW" || t.word(i) == "CURRENT_TIMESTAMP" }

// looksUpID reports whether the outer query compares the column id with a value.
func (t tokens) looksUpID() bool {
	for i := 1; i+2 < len(t) && t.word(i) != "SELECT"; i++ {
		if t[i].name && t[i].identifier() == "id" && t.word(i+1) == "=" && !t[i+2].name {
			return true
		}
	}
	return false
}
