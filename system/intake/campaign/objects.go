package campaign

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// maxMembers bounds the distinct names of a list's JSON members.
const maxMembers = 1000

// objects reads the JSON objects of an import like the rows of a table: each member is a column, and a missing one is
// an empty cell.
type objects struct {
	request Request
	names   []string // in the order in which they first appear
}

// parse takes the address of a JSON object, whatever else it holds.
func (o *objects) parse(raw string) (l Line, err error) {
	if entry, ok := parseExported(raw); ok {
		if o.request.ignores("reason") {
			entry.Reason = ""
		}
		return Line{To: entry.Address, suppression: entry}, nil
	}
	var object map[string]any
	if err := decodeOne(raw, &object); err != nil {
		return l, err
	}
	found := 0
	for name, value := range object {
		if text, ok := value.(string); ok && strings.Contains(text, "@") && (addressName.MatchString(key(name)) || key(name) == "address") {
			l.To = text
			found++
			delete(object, name)
		}
	}
	if found != 1 {
		return l, whyNoAddress(object, found)
	}
	l.cells, err = o.cellsOf(object)
	l.names = o.names
	return l, err
}

func (o *objects) cellsOf(object map[string]any) ([]string, error) {
	cells := make([]string, len(o.names))
	for _, m := range membersOf(object) {
		i := slices.Index(o.names, m.name)
		switch {
		case i >= 0:
			cells[i] = m.value
		case len(o.names) == maxMembers:
			return nil, fmt.Errorf("the objects have more than %d different members: pass only the address and its status, for example through jq", maxMembers)
		default:
			o.names = append(o.names, m.name)
			cells = append(cells, m.value)
		}
	}
	return cells, nil
}

// whyNoAddress explains an object in which so many addresses were found, and not one.
func whyNoAddress(object map[string]any, found int) error {
	const need = `the object needs one address, in "to", "email" or "address"`
	if found > 0 {
		return errors.New(need)
	}
	if object["hash"] != nil {
		return errForeignHash
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		if _, isList := object[name].([]any); isList {
			return fmt.Errorf("%s: if %.60q holds the list, pass only that, for example through jq '.%.60[2]q'", need, name)
		}
	}
	return errors.New(need)
}

type member struct{ name, value string }

// membersOf names a nested member by its path: it may be the status of something else.
func membersOf(object map[string]any) (members []member) {
	for _, name := range slices.Sorted(maps.Keys(object)) {
		short := fmt.Sprintf("%.100s", name)
		switch value := object[name].(type) {
		case nil:
			members = append(members, member{short, "null"})
		case map[string]any:
			for _, m := range membersOf(value) {
				members = append(members, member{fmt.Sprintf("%s.%.100s", short, m.name), m.value})
			}
		default:
			members = append(members, member{short, fmt.Sprint(value)})
		}
	}
	return members
}
