package campaign

import (
	"errors"
	"fmt"
	"io"
	"strings"
)

// AddressList is a list of which only the addresses count, in any format of [Request.Lines].
type AddressList struct {
	Lines                   io.Reader
	Encoding, AddressColumn string // as in [Request]
}

// Read calls each for every valid address. It goes on after an invalid line: report gets those, and the warnings.
//
// A row that a column marks as subscribed is invalid, because the list is one of readers who have left.
func (a AddressList) Read(report *Report, each func(address string) error) error {
	n := &notes{}
	defer n.writeTo(report)
	l, err := openLines(Request{Lines: a.Lines, Encoding: a.Encoding, AddressColumn: a.AddressColumn, onlyAddresses: true}, n)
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

// saysSubscribed is the opposite of saysNoMarketing. An empty or unknown value is neither.
func saysSubscribed(column, cell string) bool {
	switch cell = key(cell); column {
	case "unsubscribed", "optout", "optedout":
		return cell == "no" || cell == "false" || cell == "0"
	case "subscribed", "acceptsmarketing", "acceptsemailmarketing":
		return cell == "yes" || cell == "true" || cell == "1"
	case "status", "emailmarketingstatus", "subscriptionstatus":
		return cell == "subscribed"
	}
	return false
}

func stillSubscribed(column string) error {
	return fmt.Errorf("%.60q says that this reader is subscribed: remove the row", column)
}

// parseAddress takes the address of a JSON object, whatever else it holds.
func parseAddress(raw string) (l Line, err error) {
	var object map[string]any
	if err := decodeOne(raw, &object); err != nil {
		return l, err
	}
	found := 0
	for name, value := range object {
		if saysSubscribed(key(name), fmt.Sprint(value)) {
			return l, stillSubscribed(name)
		}
		if text, ok := value.(string); ok && strings.Contains(text, "@") && (addressName.MatchString(key(name)) || key(name) == "address") {
			l.To = text
			found++
		}
	}
	if found != 1 {
		return l, errors.New(`the object needs one address, in "to", "email" or "address"`)
	}
	return l, nil
}
