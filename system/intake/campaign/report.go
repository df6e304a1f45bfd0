package campaign

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"mailproof/system/delivery"
)

const (
	maxBadLines = 1000
	maxWarnings = 50
)

// Report is what a call has to say beside its [Receipt]. It names lines, and no recipients.
type Report struct {
	DryRun bool `json:"dry_run,omitempty"`
	// Warnings are about what was accepted, but may not be what the sender meant.
	Warnings []string `json:"warnings,omitempty"`
	// Bad counts the invalid lines of a dry run. BadLines are the first 1,000.
	Bad      int         `json:"bad,omitempty"`
	BadLines []LineError `json:"bad_lines,omitempty"`
	// Conflicts counts those invalid lines of an import whose columns disagree on whether the reader is subscribed.
	Conflicts int `json:"conflicts,omitempty"`
	// OnBadLine, if set, gets every invalid line of a dry run, and BadLines stays empty.
	OnBadLine func(LineError) `json:"-"`
}

func (r *Report) bad(e LineError) {
	r.Bad++
	if r.OnBadLine != nil {
		r.OnBadLine(e)
	} else if len(r.BadLines) < maxBadLines {
		r.BadLines = append(r.BadLines, e)
	}
}

// passOver reports an invalid line. It returns nil if the next line can be read.
func (r *Report) passOver(err error, n *notes) error {
	bad, ok := errors.AsType[*LineError](err)
	if !ok {
		return err
	}
	r.bad(*bad)
	if errors.As(err, &conflictingLine{}) {
		r.Conflicts++
	}
	if errors.As(err, &lastLine{}) {
		n.line(bad.Line, "the list could not be checked beyond this line")
		return io.EOF
	}
	return nil
}

// check is a dry run: it reads the whole list as [Service.Send] does, and stores nothing.
// Receipt.Read counts the valid lines. The error is that of the first invalid one.
func check(ctx context.Context, r Request, now time.Time, suppressions Suppressions) (Receipt, error) {
	if r.Report == nil {
		r.Report = &Report{}
	}
	r.Report.DryRun = true
	receipt, n := Receipt{Campaign: r.ID}, &notes{}
	defer n.writeTo(r.Report)
	if err := r.validate(now, n); err != nil {
		return receipt, err
	}
	counts := tally{store: suppressions, notes: n}
	if counts.isPurged(ctx, r.ID) {
		return receipt, delivery.ErrCampaignPurged
	}
	l, err := openLines(r, n)
	if err != nil {
		return receipt, err
	}
	defer l.close()
	var first *LineError
	for err == nil {
		var one Line
		if one, err = l.next(); err == nil {
			receipt.Read++
			counts.add(ctx, r.ID, one.To)
			continue
		}
		if first == nil {
			first, _ = errors.AsType[*LineError](err)
		}
		err = r.Report.passOver(err, n)
	}
	counts.flush(ctx)
	receipt.New = counts.all.count - counts.existing.count
	receipt.Known = receipt.Read - receipt.New
	receipt.Suppressed = counts.suppressed.count
	l.countOptedOut(&receipt)
	switch {
	case !errors.Is(err, io.EOF):
		return receipt, err
	case first != nil:
		return receipt, fmt.Errorf("invalid lines: %d, the first is %w", r.Report.Bad, first)
	}
	return receipt, nil
}

// notes collects the warnings of a call: each once, with its first line and a count.
type notes struct {
	mu   sync.Mutex
	list []note
}

type note struct {
	text              string
	first, last, more int
}

// add notes something about the whole call.
func (n *notes) add(text string) { n.line(0, text) }

func (n *notes) line(number int, text string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	at := func() int { return slices.IndexFunc(n.list, func(o note) bool { return o.text == text }) }
	if len(n.list) >= maxWarnings && at() < 0 {
		text = "further warnings, which are not shown"
	}
	i := at()
	if i < 0 {
		n.list = append(n.list, note{text: text, first: number, last: number})
	} else if o := &n.list[i]; number != o.last {
		o.first, o.last, o.more = min(o.first, number), number, o.more+1
	}
}

// writeTo is called when the call has ended.
func (n *notes) writeTo(r *Report) {
	if r == nil {
		return
	}
	for _, o := range n.list {
		switch {
		case o.more > 0:
			o.text = fmt.Sprintf("line %d and %d more: %s", o.first, o.more, o.text)
		case o.first > 0:
			o.text = fmt.Sprintf("line %d: %s", o.first, o.text)
		}
		r.Warnings = append(r.Warnings, o.text)
	}
}
