// Package compare finds lost, duplicate and unexpected emails of any
// application: it compares a list of keys (or recipients), each of which should
// have arrived once, with the ledger of a fake mail server.
//
// It imports nothing of this module but the other packages of fakes/ and internal/textfile.
package compare

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"sort"
	"strings"

	"mailproof/fakes/ledger"
	"mailproof/internal/visible"
)

// By is what the expected lines name.
type By string

const (
	Key       By = "key"
	Recipient By = "recipient"
	// Auto is Key if the ledger knows any line as a key, else Recipient.
	Auto By = "auto"
)

// Check returns an error for a value that is none of the three.
func (by By) Check() error {
	if by != Key && by != Recipient && by != Auto {
		return errors.New("want key, recipient or auto")
	}
	return nil
}

// Mail is one expected or unexpected email and what became of it.
type Mail struct {
	Name   string
	Copies int
	// Replies is what the sender read, in order: "250", "451", "nothing".
	Replies []string
	// Breach: a rule made the server break the protocol, so the sender is not at fault.
	Breach bool
	// Why in a sentence.
	Why string
	// Avoidable: the sender could know that the email had arrived, and sent it again.
	Avoidable bool
	// Attempts, oldest first.
	Attempts []ledger.Attempt
}

// Report is the result.
type Report struct {
	By         By
	Expected   int
	Once       int
	Lost       []Mail
	Duplicated []Mail
	// Avoidable counts those that their sender could have avoided.
	Avoidable int
	// Unexpected arrived and was not on the list.
	Unexpected []Mail
	// Breaches counts the lost and duplicated emails for which a rule made the server break the protocol.
	Breaches int
	// Attempts in all; those whose sender read no reply; and those that came after their email had been accepted.
	Attempts, Silent, Needless int
	// Running attempts still wait for their reply. Each may yet store an email or make its sender try again.
	Running []ledger.Attempt
}

// ErrNothing is returned when there is nothing to compare: an empty list or an
// empty ledger proves nothing.
var ErrNothing = errors.New("nothing to compare")

// LedgerBy compares what should have arrived once with what the ledger recorded. With [Auto], the
// expected lines are keys if the ledger knows any of them as one, else recipients. An email without a
// key may be listed by its Message-ID. A line that is a mistake gives a *[ListError].
func LedgerBy(expected []string, rows []ledger.Attempt, by By) (Report, error) {
	switch err := by.Check(); {
	case err != nil:
		return Report{}, fmt.Errorf("compare by %q: %w", by, err)
	case len(expected) == 0:
		return Report{}, fmt.Errorf("%w: no keys", ErrNothing)
	case len(rows) == 0:
		return Report{}, fmt.Errorf("%w: the ledger is empty", ErrNothing)
	}
	x := newIndex(expected)
	if by == Auto {
		by = x.detect(rows)
	}
	mails := x.group(rows, by)
	if err := x.check(mails, rows, by); err != nil {
		return Report{}, err
	}
	r := Report{By: by, Expected: len(expected)}
	for _, a := range rows {
		if runs(a) {
			r.Running = append(r.Running, a)
		}
	}
	for _, name := range expected {
		r.place(fold(name, mails[name], by))
	}
	for name, attempts := range mails {
		r.count(attempts)
		if m := fold(name, attempts, by); !x.exact[name] && m.Copies > 0 {
			m.Why = "arrived and was not expected"
			r.Unexpected = append(r.Unexpected, m)
		}
	}
	sort.Slice(r.Unexpected, func(i, j int) bool { return r.Unexpected[i].Name < r.Unexpected[j].Name })
	return r, nil
}

// runs reports whether the outcome of an attempt is still open. A row without a start and a stage
// was not written by a fake, so its missing seq says nothing.
func runs(a ledger.Attempt) bool {
	return a.Open() && !replyReceived(a) && (a.From != 0 || a.Stage != "")
}

func fold(name string, attempts []ledger.Attempt, by By) Mail {
	m := Mail{Name: name, Attempts: attempts}
	copies := map[string]int{}
	for _, a := range attempts {
		to := a.Recipient
		if by == Recipient {
			to = name // in whatever spelling
		}
		if a.Stored {
			copies[to]++
			m.Copies = max(m.Copies, copies[to])
		}
		m.Breach = m.Breach || a.Breach
		m.Replies = append(m.Replies, shortReply(a))
	}
	return m
}

// count adds the attempts of one email to the totals.
func (r *Report) count(attempts []ledger.Attempt) {
	accepted := map[string]bool{}
	for _, a := range attempts {
		r.Attempts++
		if accepted[a.Recipient] {
			r.Needless++
		}
		switch {
		case !replyReceived(a):
			r.Silent++
		case a.Code >= 200 && a.Code < 300:
			accepted[a.Recipient] = true
		}
	}
}

// replyReceived reports whether the sender can have read the reply. A successful write is not
// enough: the kernel also accepts it after the sender was killed.
func replyReceived(a ledger.Attempt) bool { return a.ReplyWritten && !a.PeerGone }

func shortReply(a ledger.Attempt) string {
	switch {
	case a.Open():
		return "nothing yet"
	case !replyReceived(a):
		return "nothing"
	case a.Code > 0:
		return fmt.Sprint(a.Code)
	}
	return "an answer"
}

func (r *Report) place(m Mail) {
	switch {
	case m.Copies == 1:
		r.Once++
		return
	case m.Copies > 1:
		if m.Why, m.Avoidable = whyDuplicated(m); m.Avoidable {
			r.Avoidable++
		}
		r.Duplicated = append(r.Duplicated, m)
	default:
		m.Why = whyLost(m)
		r.Lost = append(r.Lost, m)
	}
	if m.Breach {
		r.Breaches++
	}
}

func whyLost(m Mail) string {
	switch {
	case len(m.Attempts) == 0:
		return "never tried, or rejected before the server had read its key"
	case m.Breach:
		return "the server answered 250 and discarded it, by script"
	}
	switch last := m.Replies[len(m.Replies)-1]; {
	case last == "nothing yet":
		return "an attempt still runs: release what is held, and wait until the sender has finished"
	case last == "nothing":
		return "given up after an attempt that was answered with nothing, and nothing was stored"
	case strings.HasPrefix(last, "5"):
		return "rejected permanently with " + last
	default:
		return "given up after " + last
	}
}

func whyDuplicated(m Mail) (why string, avoidable bool) {
	stored := 0
	for i, a := range m.Attempts {
		if !a.Stored {
			continue
		}
		if stored++; stored < m.Copies {
			switch {
			case a.Breach:
				return "sent again after " + m.Replies[i] + ", which the server said although it had stored it, by script", false
			case replyReceived(a) && a.Code < 300:
				return "sent again after a 250", true
			case a.ReplyWritten && a.PeerGone:
				return "sent again after the sender of a stored email was gone before its answer (avoidable, if nobody killed it)", false
			}
		}
	}
	return "sent again after the answer to a stored email was lost", false
}

// OK reports whether every expected email arrived exactly once and nothing else
// did, and no attempt still runs.
func (r Report) OK() bool { return !r.Failed() && len(r.Running) == 0 }

// Failed reports whether an email is lost, duplicated or unexpected.
func (r Report) Failed() bool { return len(r.Lost)+len(r.Duplicated)+len(r.Unexpected) > 0 }

// Conclusion is the last line of the report: pass, fail, or undecided with its cause.
func (r Report) Conclusion() string {
	switch {
	case r.Failed():
		return "fail"
	case r.OK():
		return "pass: each arrived exactly once"
	}
	a, more := r.Running[0], ""
	if len(r.Running) > 1 {
		more = fmt.Sprintf(", and so do %d more", len(r.Running)-1)
	}
	return fmt.Sprintf("undecided: attempt %d to %s still runs at stage %s%s; release what is held, wait for GET /quiet, and export the ledger again",
		a.ID, cmp.Or(a.Recipient, "?"), a.Stage, more)
}

// WriteAtMost prints the report for people: counts first, then the emails that are wrong. It lists at
// most limit of each kind, or all for 0.
func (r Report) WriteAtMost(w io.Writer, limit int) error {
	p := &printer{w: w, limit: limit}
	p.f("%d expected by %s: %d once, %d lost, %d duplicated (%d avoidable), %d unexpected\n",
		r.Expected, r.By, r.Once, len(r.Lost), len(r.Duplicated), r.Avoidable, len(r.Unexpected))
	p.mails("lost", r.Lost)
	p.mails("duplicated", r.Duplicated)
	p.mails("unexpected", r.Unexpected)
	p.f("%s\n", r.Conclusion())
	return p.err
}

type printer struct {
	w     io.Writer
	limit int
	err   error
}

func (p *printer) f(format string, args ...any) {
	if p.err == nil {
		_, p.err = io.WriteString(p.w, visible.Text(fmt.Sprintf(format, args...)))
	}
}

func (p *printer) mails(kind string, mails []Mail) {
	for i, m := range mails {
		if p.limit > 0 && i == p.limit {
			p.f("  … and %d more %s\n", len(mails)-i, kind)
			return
		}
		p.f("%s  %s  copies %d, replies: %s\n%s", kind, m.Name, m.Copies, cmp.Or(strings.Join(m.Replies, ", "), "nothing"), m.Timeline())
	}
}

// Timeline is Why and one line for each attempt, indented.
func (m Mail) Timeline() string {
	lines := []string{m.Why}
	for _, a := range m.Attempts {
		lines = append(lines, fmt.Sprintf("attempt %d by %s to %s: %s, %s%s", a.ID, cmp.Or(a.Client, "?"), cmp.Or(a.Recipient, "?"),
			keptOr(a), fullReply(a), fault(a)))
	}
	return "    " + strings.Join(lines, "\n    ") + "\n"
}

func keptOr(a ledger.Attempt) string {
	switch {
	case a.Stored:
		return "stored"
	case a.Deduplicated:
		return "recognised, not stored again"
	}
	return "not stored (reached " + a.Stage + ")"
}

func fullReply(a ledger.Attempt) string {
	switch {
	case replyReceived(a):
		return "reply \"" + a.Reply + "\""
	case a.ReplyWritten:
		return "gone when \"" + a.Reply + "\" was written"
	}
	return "no reply"
}

func fault(a ledger.Attempt) string {
	if a.Fault == "" {
		return ""
	}
	return " [" + a.Fault + "]"
}
