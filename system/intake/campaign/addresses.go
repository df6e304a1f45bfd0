package campaign

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"mailproof/system/delivery"
)

// AddressList is a list of which only the addresses count, in any format of [Request.Lines].
type AddressList struct {
	Lines                   io.Reader
	Encoding, AddressColumn string // as in [Request]
	// AnyStatus is for a list that is not one of readers who have left.
	AnyStatus bool
	// IgnoreColumns do not say who is subscribed, whatever they look like. Each name ends with a line break.
	IgnoreColumns string
}

// Read calls each for every valid address. It goes on after an invalid line: report gets those, and the warnings.
//
// If the list has a column such as Status, a row is invalid unless that says that the reader has left.
// A column that only looks like that makes the list invalid.
func (a AddressList) Read(report *Report, each func(address string) error) error {
	return a.read(report, func(one Line) error {
		if one.To == "" {
			report.bad(LineError{Line: one.number, Reason: "the entry has only a hash, and this command needs an address"})
			return nil
		}
		return each(one.To)
	})
}

// ReadSuppressions is [AddressList.Read] with the reason of each row, or "" if it names no known one. Only the
// entries that notifyd has exported have a hash and a time, and they may lack the address.
func (a AddressList) ReadSuppressions(report *Report, each func(delivery.Suppression) error) error {
	return a.read(report, func(one Line) error {
		one.suppression.Address = one.To
		return each(one.suppression)
	})
}

func (a AddressList) read(report *Report, each func(Line) error) error {
	n := &notes{}
	defer n.writeTo(report)
	l, err := openLines(Request{
		Lines: a.Lines, Encoding: a.Encoding, AddressColumn: a.AddressColumn, onlyAddresses: true, anyStatus: a.AnyStatus, ignoreColumns: a.IgnoreColumns,
	}, n)
	if err != nil {
		return err
	}
	defer l.close()
	for {
		one, err := l.next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if last, ok := errors.AsType[lastLine](err); ok {
			report.bad(*last.LineError)
			return fmt.Errorf("the list was not read beyond line %d: correct it, and repeat the command", last.Line)
		}
		if err == nil {
			err = each(one)
		} else {
			err = report.passOver(err, n)
		}
		if err != nil {
			return err
		}
	}
}

// parseAddress takes the address of a JSON object, whatever else it holds.
func (r Request) parseAddress(raw string) (l Line, err error) {
	if entry, ok := parseExported(raw); ok {
		if r.ignores("reason") {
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
	columns := membersOf(object)
	l.members = &columns
	return l, nil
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

// membersOf returns each member as a column. A nested one is named by its path: it may be the status of something else.
func membersOf(object map[string]any) (columns []column) {
	for _, name := range slices.Sorted(maps.Keys(object)) {
		switch value := object[name].(type) {
		case nil:
			columns = append(columns, column{name, []string{"null"}})
		case map[string]any:
			for _, c := range membersOf(value) {
				columns = append(columns, column{fmt.Sprintf("%.100s.%.100s", name, c.name), c.cells})
			}
		default:
			columns = append(columns, column{name, []string{fmt.Sprint(value)}})
		}
	}
	return columns
}
