package campaign

import (
	"context"
	"errors"
	"fmt"
	"io"

	"mailproof/system/delivery"
)

// AddressList is a list of which only the addresses count, in any format of [Request.Lines].
type AddressList struct {
	Lines                   io.Reader
	Encoding, AddressColumn string // as in [Request]
	// AnyStatus is for a list that is not one of readers who have left.
	AnyStatus bool
	// IgnoreColumns do not say who is subscribed, whatever they look like.
	IgnoreColumns []string
}

// Read calls each for every valid address. It goes on after an invalid line: report gets those, and the warnings.
//
// If the list has a column such as Status, a row is invalid unless that says that the reader has left.
// If a column only looks like that, or if the list cannot be read to its end, each is not called at all.
func (a AddressList) Read(ctx context.Context, report *Report, each func(address string) error) error {
	return a.read(ctx, report, func(one Line) error {
		if one.To == "" {
			report.bad(LineError{Line: one.number, Reason: "the entry has only a hash, and this command needs an address"})
			return nil
		}
		return each(one.To)
	})
}

// ReadSuppressions is [AddressList.Read] with the reason of each row, or "" if it names no known one. Only the
// entries that notifyd has exported have a hash and a time, and they may lack the address.
func (a AddressList) ReadSuppressions(ctx context.Context, report *Report, each func(delivery.Suppression) error) error {
	return a.read(ctx, report, func(one Line) error {
		one.suppression.Address = one.To
		return each(one.suppression)
	})
}

func (a AddressList) read(ctx context.Context, report *Report, each func(Line) error) error {
	n := &notes{}
	defer n.writeTo(report)
	list, err := newSpool(a.Lines)
	if err != nil {
		return err
	}
	defer list.close()
	l, err := a.open(ctx, list, n)
	if last, ok := errors.AsType[lastLine](err); ok {
		report.bad(*last.LineError)
		return fmt.Errorf("the list was not read beyond line %d, so nothing was changed: correct it, and repeat the command", last.Line)
	}
	if err != nil {
		return err
	}
	for {
		one, err := l.next()
		if errors.Is(err, io.EOF) {
			return nil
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

// open judges the columns by all rows, and starts a second reading.
func (a AddressList) open(ctx context.Context, list *spool, n *notes) (*lines, error) {
	r := Request{Encoding: a.Encoding, AddressColumn: a.AddressColumn, IgnoreColumns: a.IgnoreColumns, onlyAddresses: true}
	l, err := openLines(list.open(ctx), r, &notes{})
	if err != nil {
		return nil, err
	}
	var statuses []importColumn
	if a.AnyStatus {
		_, err = survey(l.read, func(int) bool { return false }, func(Line) {})
	} else {
		statuses, err = importColumns(l)
	}
	if err != nil {
		return nil, err
	}
	l, err = openLines(list.open(ctx), r, n)
	if err != nil {
		return nil, err
	}
	l.statuses = statuses
	return l, nil
}
