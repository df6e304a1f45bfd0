// Package compare finds lost, duplicate and unexpected emails of any
// application: it compares a list of keys (or recipients), each of which should
// have arrived once, with the ledger of a fake mail server.
//
// It imports nothing of this module but fakes/ledger and fakes/visible.
package compare

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"sort"
	"strings"

	"mailproof/fakes/ledger"
	"mailproof/fakes/visible"
)

// By is what the expected lines name.
type By string

const (
	Key       By = "key"
	Recipient By = "recipient"
)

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
}

// ErrNothing is returned when there is nothing to compare: an empty list or an
// empty ledger proves nothing.
var ErrNothing = errors.New("nothing to compare")

// ReadKeys reads one key a line; empty lines and lines that begin with # are
// left out. A key that is listed twice is an error: it should arrive once.
func ReadKeys(r io.Reader) ([]string, error) {
	var keys []string
	seen := map[string]int{}
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 1<<20)
	for n := 1; lines.Scan(); n++ {
		k := strings.TrimSpace(lines.Text())
		if k == "" || strings.HasPrefix(k, "#") {
			continue
		}
		if seen[k] > 0 {
			return nil, fmt.Errorf("keys: %q stands on line %d and on line %d", k, seen[k], n)
		}
		seen[k] = n
		keys = append(keys, k)
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("keys: %w", err)
	}
	return keys, nil
}

// Ledger compares what should have arrived once with what the ledger recorded.
// The expected lines are keys if the ledger knows any of them as one, else recipients.
func Ledger(expected []string, rows []ledger.Attempt) (Report, error) {
	if len(expected) == 0 {
		return Report{}, fmt.Errorf("%w: no keys", ErrNothing)
	}
	if len(rows) == 0 {
		return Report{}, fmt.Errorf("%w: the ledger is empty", ErrNothing)
	}
	r := Report{By: detect(expected, rows), Expected: len(expected)}
	mails := group(rows, r.By)
	wanted := map[string]bool{}
	for _, name := range expected {
		wanted[name] = true
		r.place(fold(name, mails[name]))
	}
	for name, attempts := range mails {
		m := fold(name, attempts)
		if !wanted[name] && m.Copies > 0 {
			m.Why = "arrived and was not expected"
			r.Unexpected = append(r.Unexpected, m)
		}
	}
	sort.Slice(r.Unexpected, func(i, j int) bool { return r.Unexpected[i].Name < r.Unexpected[j].Name })
	return r, nil
}

func detect(expected []string, rows []ledger.Attempt) By {
	known := map[string]bool{}
	for _, a := range rows {
		known[name(a, Key)] = true
	}
	for _, e := range expected {
		if known[e] {
			return Key
		}
	}
	return Recipient
}

// name is what the row's email is called; "" when the attempt ended before its email could be named.
func name(a ledger.Attempt, by By) string {
	if by == Recipient {
		return a.Recipient
	}
	if a.Key == "" && a.DotAt == 0 { // the email was not read
		return ""
	}
	return a.Identity()
}

func group(rows []ledger.Attempt, by By) map[string][]ledger.Attempt {
	mails := map[string][]ledger.Attempt{}
	for _, a := range rows {
		if n := name(a, by); n != "" {
			mails[n] = append(mails[n], a)
		}
	}
	for _, attempts := range mails {
		sort.SliceStable(attempts, func(i, j int) bool { return attempts[i].ID < attempts[j].ID })
	}
	return mails
}

func fold(name string, attempts []ledger.Attempt) Mail {
	m := Mail{Name: name, Attempts: attempts}
	perRecipient := map[string]int{}
	for _, a := range attempts {
		if a.Stored {
			perRecipient[a.Recipient]++
			m.Copies = max(m.Copies, perRecipient[a.Recipient])
		}
		m.Breach = m.Breach || a.Breach
		m.Replies = append(m.Replies, shortReply(a))
	}
	return m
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
// did.
func (r Report) OK() bool {
	return len(r.Lost) == 0 && len(r.Duplicated) == 0 && len(r.Unexpected) == 0
}

// Write prints the report for people: counts first, then each email that is
// wrong.
func (r Report) Write(w io.Writer) error {
	p := &printer{w: w}
	p.f("%d expected by %s: %d once, %d lost, %d duplicated (%d avoidable), %d unexpected\n",
		r.Expected, r.By, r.Once, len(r.Lost), len(r.Duplicated), r.Avoidable, len(r.Unexpected))
	p.mails("lost", r.Lost)
	p.mails("duplicated", r.Duplicated)
	p.mails("unexpected", r.Unexpected)
	if r.OK() {
		p.f("pass: each arrived exactly once\n")
	} else {
		p.f("fail\n")
	}
	return p.err
}

type printer struct {
	w   io.Writer
	err error
}

func (p *printer) f(format string, args ...any) {
	if p.err == nil {
		_, p.err = io.WriteString(p.w, visible.Text(fmt.Sprintf(format, args...)))
	}
}

func (p *printer) mails(kind string, mails []Mail) {
	for _, m := range mails {
		p.f("%s  %s  copies %d, replies: %s\n    %s\n", kind, m.Name, m.Copies, cmp.Or(strings.Join(m.Replies, ", "), "nothing"), m.Why)
		for _, a := range m.Attempts {
			p.f("    attempt %d by %s to %s: %s, %s%s\n", a.ID, cmp.Or(a.Client, "?"), cmp.Or(a.Recipient, "?"),
				keptOr(a), fullReply(a), fault(a))
		}
	}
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
