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
	// Bad counts the invalid lines. BadLines are the first 1,000.
	Bad      int         `json:"bad,omitempty"`
	BadLines []LineError `json:"bad_lines,omitempty"`
	// Conflicts counts those invalid lines of an import whose columns disagree on whether the reader is subscribed.
	Conflicts int `json:"conflicts,omitempty"`
	// OnBadLine, if set, gets every invalid line, and BadLines stays empty.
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

// check is a dry run: it judges the list as [Service.Send] does, and stores nothing.
// Receipt.Read counts the valid lines. The error is that of the first invalid one.
func check(ctx context.Context, r Request, now time.Time, suppressions Suppressions) (Receipt, error) {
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
	spool, err := newSpool(r.Lines)
	if err != nil {
		return receipt, err
	}
	defer spool.close()
	list := wholeList{request: r, spool: spool}
	receipt.OptedOut, err = list.judge(ctx, n, func(one Line) {
		receipt.Read++
		counts.add(ctx, r.ID, one.To)
	})
	counts.flush(ctx)
	receipt.New = counts.all.count - counts.existing.count
	receipt.Known = receipt.Read - receipt.New
	receipt.Suppressed = counts.suppressed.count
	receipt.Read += receipt.OptedOut
	return receipt, err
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
