package campaign

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// AddressList is a list of which only the addresses count, in any format of [Request.Lines].
type AddressList struct {
	Lines                   io.Reader
	Encoding, AddressColumn string // as in [Request]
	// AnyStatus is for a list that is not one of readers who have left.
	AnyStatus bool
}

// Read calls each for every valid address. It goes on after an invalid line: report gets those, and the warnings.
//
// If the list has a column such as Status, a row is invalid unless that says that the reader has left.
func (a AddressList) Read(report *Report, each func(address string) error) error {
	n := &notes{}
	defer n.writeTo(report)
	l, err := openLines(Request{Lines: a.Lines, Encoding: a.Encoding, AddressColumn: a.AddressColumn, onlyAddresses: true, anyStatus: a.AnyStatus}, n)
	for err == nil {
		var one Line
		if one, err = l.next(); err == nil {
			err = each(one.To)
		} else {
			err = report.passOver(err, n)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// parseAddress takes the address of a JSON object, whatever else it holds.
func (r Request) parseAddress(raw string) (l Line, err error) {
	var object map[string]any
	if err := decodeOne(raw, &object); err != nil {
		return l, err
	}
	found := 0
	var statuses []status
	for _, name := range slices.Sorted(maps.Keys(object)) {
		value := object[name]
		if read := readerOf(name); read != nil && !r.anyStatus {
			cell := "null"
			if value != nil {
				cell = fmt.Sprint(value)
			}
			statuses = append(statuses, status{name, cell, read(cell)})
		}
		if text, ok := value.(string); ok && strings.Contains(text, "@") && (addressName.MatchString(key(name)) || key(name) == "address") {
			l.To = text
			found++
		}
	}
	if found != 1 {
		return l, errors.New(`the object needs one address, in "to", "email" or "address"`)
	}
	return l, checkLeft(statuses)
}
