package campaign

import (
	"context"
	"errors"
	"fmt"
	"io"
)

// wholeList is a campaign's list that was read to its end. Nothing of it is stored before [wholeList.judge] has
// succeeded, because the last row may decide about the first.
type wholeList struct {
	request  Request
	spool    *spool
	audience *audience // set by judge
}

// judge reads a list twice: for what its columns say, and to check each line. It calls each for every line that gets an
// email, reports every invalid one, and returns how many are skipped. The error of invalid lines wraps the first.
func (w *wholeList) judge(ctx context.Context, n *notes, each func(Line)) (optedOut int, err error) {
	l, err := openLines(w.spool.open(ctx), w.request, &notes{})
	if err != nil {
		return 0, err
	}
	w.audience, err = audienceOf(l)
	if err != nil {
		return 0, w.reportLastLine(err, n)
	}
	l, err = w.open(ctx, n)
	if err != nil {
		return 0, err
	}
	var first *LineError
	flags := newUnusedFlags(w.request.Common)
	emails := 0
	for err == nil {
		var one Line
		one, err = l.nextChecked()
		if err == nil {
			emails++
			flags.add(one.Data)
			each(one)
			continue
		}
		if first == nil {
			first, _ = errors.AsType[*LineError](err)
		}
		err = w.request.Report.passOver(err, n)
	}
	switch {
	case !errors.Is(err, io.EOF):
		return l.optedOut, err
	case first != nil:
		return l.optedOut, w.invalidLines(first)
	case emails > 0:
		return l.optedOut, flags.refuse()
	}
	return l.optedOut, nil
}

// reportLastLine takes the error of the first reading. Without the rest of a table, its other lines cannot be judged.
func (w *wholeList) reportLastLine(err error, n *notes) error {
	last, ok := errors.AsType[lastLine](err)
	if !ok {
		return err
	}
	_ = w.request.Report.passOver(last, n) // io.EOF
	return w.invalidLines(last.LineError)
}

func (w *wholeList) invalidLines(first *LineError) error {
	return fmt.Errorf("nothing was stored because of invalid lines: %d, the first is %w", w.request.Report.Bad, first)
}

// open starts a further reading.
func (w *wholeList) open(ctx context.Context, n *notes) (*lines, error) {
	l, err := openLines(w.spool.open(ctx), w.request, n)
	if err != nil {
		return nil, err
	}
	l.audience = w.audience
	return l, nil
}
