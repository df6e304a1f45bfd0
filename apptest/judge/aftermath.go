package judge

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/facts"
	"mailproof/fakes/ledger"
	"mailproof/internal/plural"
)

// maxStatements limits those that are shown, of the failed ones and of the others.
const maxStatements = 2

// explainedByRetries are the defects that only say which fault came before a loss. What followed can say more.
var explainedByRetries = []defect{notRetried, jobLost, lostInOutage, lostUnexplained}

// addAftermath shows what the application did after it lost an email. A statement with the email's address that
// fails permanently becomes its cause. The verdict stays as it is.
func addAftermath(r *facts.Run, f *finding) {
	w := facts.WindowOfLoss(r, f.mail.Recipient, f.attempts)
	if f.id == sendingStops {
		w = facts.WindowOfStop(r, f.mail.Recipient)
	}
	next := facts.AftermathOf(r, w, f.attempts)
	f.mail.Next = slices.Concat(describeWrites(r, *f, w), describeAftermath(r, f.mail.Recipient, next), describeConduct(r, *f, w), describeLog(r, w))
	if next.Blocking != nil && slices.Contains(explainedByRetries, f.id) {
		// It has no place, because every fault that causes a retry shows the same defect.
		f.cause = because(retryFails, f.detail+"; then "+next.Blocking.Name+" failed for this customer").formerly(append([]defect{f.id}, f.formerIDs...)...)
		f.mail.Detail = f.detail
	}
}

func describeAftermath(r *facts.Run, recipient string, next facts.Aftermath) (lines []string) {
	name := func(s facts.Statement) string {
		return s.Name + either(facts.Names(s, recipient), "", ", for this or another email,")
	}
	if n := len(next.Unnamed); n > 0 {
		first, last := next.Unnamed[0], next.Unnamed[n-1]
		lines = append(lines, unnamedFailed+howOften(r, n, first.From, last.From)+": "+describe(last))
	}
	if next.Refused > 0 {
		lines = append(lines, fmt.Sprintf("connections refused in the whole run: %d, for this or other emails", next.Refused))
	}
	for _, s := range next.Failed[:min(len(next.Failed), maxStatements)] {
		lines = append(lines, fmt.Sprintf("%s failed%s: %s (%s)", name(s), howOften(r, s.Count, s.From, s.To), s.Error, s.SQL))
	}
	for _, s := range next.Deleted[:min(len(next.Deleted), maxStatements)] {
		lines = append(lines, fmt.Sprintf("%s removed %s (%s)", name(s), plural.Count(int(s.Rows), "row"), s.SQL))
	}
	return lines
}

// maxWrites limits the statements that are shown near an order.
const maxWrites = 5

// describeWrites shows what happened around the order of an email whose loss no fault explains.
func describeWrites(r *facts.Run, f finding, window facts.Window) (lines []string) {
	o, ordered := r.OrderOf(f.mail.Recipient)
	unexplained := f.id == lostUnexplained && !f.interrupted && f.shown() != missingAfterConnection
	if !ordered || (f.id != lostWithoutFault && !unexplained) {
		return nil
	}
	if a, ok := facts.Find(r.Attempts, func(a facts.Attempt) bool { return a.From < o.To && a.To > o.From && facts.RecipientOf(a) != o.Email }); ok {
		lines = append(lines, "while it was ordered, the email to "+a.Recipient+" was being sent")
	}
	near := facts.Filter(facts.WritesNear(r, o.Email), func(w facts.Write) bool { return w.From < window.Until })
	for _, w := range near[:min(len(near), maxWrites)] {
		text := fmt.Sprintf("%.2f s after the order began, %s changed %s", w.After.Seconds(), w.Name, plural.Count(int(w.Rows), "row"))
		if facts.Names(w.Statement, o.Email) {
			text += ", with this customer's address"
		} else if !facts.IsInsert(w.Statement) {
			text += "; since its previous change, the application had sent " + Emails(w.Sent)
		}
		lines = append(lines, text+" ("+w.SQL+")")
	}
	for _, s := range r.WritesOfRepeat[:min(len(r.WritesOfRepeat), maxWrites)] {
		lines = append(lines, "the statements of this run were not seen; a second run, which lost nothing, made "+s.Name+" ("+s.SQL+")")
	}
	return lines
}

// lostAt is the instant after which a missing email got no further, and the words for it.
func lostAt(r *facts.Run, f finding) (at int64, when string) {
	if f.id == sendingStops {
		at = facts.StopOf(r).At
		if len(r.Attempts) > 0 {
			at = max(at, r.Attempts[len(r.Attempts)-1].From)
		}
		return at, "after the stop"
	}
	return facts.LostAt(r.Record, f.mail.Recipient, f.attempts), either(len(f.attempts) > 0, "after the last attempt", "while this email waited")
}

// describeConduct says whether each sender went on, and the process after whose step the sending stopped.
func describeConduct(r *facts.Run, f finding, w facts.Window) []string {
	processes := facts.SendingProcesses(r.Model, r.Record)
	if stop := facts.StopOf(r); stop.HasCase && f.id == sendingStops && stop.Case.Process() != facts.OrderCommand {
		processes = union(processes, stop.Case.Taker())
	}
	at, when := lostAt(r, f)
	conduct := r.Senders.ConductAfter(at, r.Closed, processes)
	until := ""
	if w.Ends() && f.id != sendingStops { // a stop lasts to the end of the run
		// A sender that did nothing until the next fault may have had nothing to do.
		conduct = facts.Filter(r.Senders.ConductAfter(at, w.Until, processes), func(c facts.Conduct) bool {
			return slices.ContainsFunc(c.Attempts, func(a facts.Attempt) bool { return a.Stored || a.To < w.Until })
		})
		until = " before the next fault"
	}
	return facts.Map(conduct, func(c facts.Conduct) string {
		sent := facts.Filter(c.Attempts, func(a facts.Attempt) bool { return a.Stored })
		if recipients := union(nil, facts.Map(sent, facts.RecipientOf)...); len(recipients) > 0 {
			return fmt.Sprintf("%s went on %s, and sent email to %s%s", c.Process, when, plural.Count(len(recipients), "recipient"), until)
		}
		if n := max(c.Connections, len(c.Attempts)); n > 0 {
			return fmt.Sprintf("%s went on trying the mail server, and sent nothing%s (attempts or connections: %d)", c.Process, until, n)
		}
		// It may still have written to a connection that was open.
		text := c.Process + " began no further attempt or connection at the mail server"
		if r.Unconnected > 0 { // nothing shows who has tried those
			text += ", except perhaps connections that were refused"
		}
		return text + describeLastConnection(c.Last) + describeActivity(r, c)
	})
}

func describeLastConnection(c facts.Connection) string {
	n := len(c.Lines)
	switch {
	case n < 2:
		return ""
	case c.Lines[n-1].Kind != ledger.LineClosed:
		return fmt.Sprintf(", and its connection %d stayed open after %q", facts.ConnectionNumber(c), c.Lines[n-1].Text)
	case facts.Dropped(c):
		return fmt.Sprintf(" once the server had closed its connection %d, after %q", facts.ConnectionNumber(c), c.Lines[n-2].Text)
	}
	return ""
}

func describeActivity(r *facts.Run, c facts.Conduct) (text string) {
	if c.Starts > 0 {
		text = "; it was started again" + either(c.Starts > 1, fmt.Sprintf(" %d times", c.Starts), "")
	}
	lasted := About(facts.Since(r.Closed, c.From))
	switch {
	case c.From == 0:
	case len(c.Requests) > 0:
		text += "; in the last " + lasted + " it still made requests at the services: " + strings.Join(c.Requests, ", ")
	case c.Asleep:
		text += "; it still runs, but in the last " + lasted + " it did not wake up once"
	case c.Proxied:
		text += "; in the last " + lasted + " it made no request at the services either" + either(c.Running, ", although it runs", "")
	case c.Running:
		text += "; it still runs"
	}
	return text
}

// describeLog is [quoteLog] for a missing email, where silence says something too.
func describeLog(r *facts.Run, w facts.Window) []string {
	if l := r.NewLogLine; l != nil && r.Logged == nil { // the record is too old to say when and by whom it was logged
		return []string{fmt.Sprintf("most frequent new line in %s (%d in the whole run): %s", l.File, l.Count, l.Text)}
	}
	quoted := quoteLog(r, w)
	if quoted == nil && len(r.Activities) > 0 && !r.FaultFree() {
		return []string{"at that time, its processes logged nothing new that may be about this email"}
	}
	return quoted
}

// quoteLog calls a line new only under a fault: a run without one is compared with no other.
func quoteLog(r *facts.Run, w facts.Window) []string {
	q := facts.QuoteIn(r, w)
	if q == nil {
		return nil
	}
	times := either(q.Count > 1, fmt.Sprintf(", %d times", q.Count), "")
	return []string{fmt.Sprintf("%s in %s%s: %s", either(r.FaultFree(), "line", "new line"), q.File, times, q.Text)}
}

// howOften is " 10 times within 2 s" on the application's clock, and "" for once.
func howOften(r *facts.Run, n int, from, to int64) string {
	return either(n == 1, "", fmt.Sprintf(" %d times within %s", n, About(max(time.Second, r.Elapsed(from, to)))))
}
