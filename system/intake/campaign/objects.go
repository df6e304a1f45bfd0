package campaign

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// judgeObjects reads the JSON objects of an import like the rows of a table: the first ones show which
// members say who is subscribed, and a missing member is an empty cell.
func (r Request) judgeObjects(read format) (format, error) {
	type result struct {
		one Line
		err error
	}
	var head []result
	cells := map[string][]string{}
	for len(head) < headRows {
		one, err := read()
		head = append(head, result{one, err})
		if err != nil && (!errors.As(err, new(*LineError)) || errors.As(err, new(lastLine))) {
			break
		}
		if one.members != nil {
			for _, m := range *one.members {
				cells[m.name] = append(cells[m.name], m.cells...)
			}
		}
	}
	var columns []column
	for _, name := range slices.Sorted(maps.Keys(cells)) {
		columns = append(columns, column{name, cells[name]})
	}
	readers, err := r.importReaders(columns)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return func() (one Line, err error) {
		if len(head) > 0 {
			one, err, head = head[0].one, head[0].err, head[1:]
		} else {
			one, err = read()
		}
		if err != nil || one.members == nil {
			return one, err
		}
		members := *one.members
		statuses := statusesOf(members, columns, readers)
		err = checkLeft(statuses)
		if slices.ContainsFunc(members, func(m column) bool { return cells[m.name] == nil }) {
			own, ownErr := r.checkAlone(members)
			statuses = append(statuses, own...)
			err = cmp.Or(checkAgreement(withoutFlagsBesideBounce(statuses)), err, ownErr)
		}
		one.suppression.Reason = reasonOf(statuses)
		if err != nil {
			return one, one.invalid(err)
		}
		return one, nil
	}, nil
}

// checkAlone judges an object with members that the first ones did not have.
func (r Request) checkAlone(members []column) ([]status, error) {
	readers, err := r.importReaders(members)
	if err != nil {
		return nil, err
	}
	statuses := statusesOf(members, members, readers)
	return statuses, checkLeft(statuses)
}

// statusesOf reads an object, with a reader or nil for each column.
func statusesOf(members, columns []column, readers []statusReader) []status {
	cells := make(map[string]string, len(members))
	for _, m := range members {
		cells[m.name] = m.cells[0]
	}
	var statuses []status
	for i, c := range columns {
		if read := readers[i]; read != nil {
			statuses = append(statuses, status{c.name, cells[c.name], read(cells[c.name])})
		}
	}
	return statuses
}
