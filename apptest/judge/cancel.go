package judge

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
)

var remindedAfterCancel = because(afterCancel, "it names the cancelled order, and is the reminder that customers get who have not cancelled").as(remindedDespiteCancellation)

// cancelledAttempt is one to a customer who has run the command cancel.
type cancelledAttempt struct {
	facts.Attempt
	cancel record.Cancel
}

var cancelExemptions = exemptions[cancelledAttempt]{
	{"cancel-not-acknowledged", func(_ *facts.Run, a cancelledAttempt) bool { return !facts.Acknowledged(a.cancel) }},
	{"within-grace", func(r *facts.Run, a cancelledAttempt) bool {
		return r.HealthyTime(graceBegan(r.Record, r.History, a.cancel), a.From) <= r.Grace
	}},
	{"no-body-sent", func(_ *facts.Run, a cancelledAttempt) bool { return a.DotAt == 0 }},
	{"reminder-after-cancel", func(r *facts.Run, a cancelledAttempt) bool {
		return r.IsReminder(a.Attempt) && !facts.RemindsOfOrder(r.Model, r.Record, a.Attempt)
	}},
	{"still-listed", func(r *facts.Run, a cancelledAttempt) bool { return facts.StillWanted(r.Model, r.Record, a.Attempt) }},
	{"cancel-notice", func(r *facts.Run, a cancelledAttempt) bool {
		return !r.IsReminder(a.Attempt) && facts.PurposeOf(r, a.Attempt, a.cancel) == facts.ForNotice
	}},
	{cancelNoticeOrNot, func(r *facts.Run, a cancelledAttempt) bool {
		return !r.IsReminder(a.Attempt) && facts.PurposeOf(r, a.Attempt, a.cancel) == facts.ForEither
	}},
}

const cancelNoticeOrNot = "may-be-cancel-notice"

// attemptsWith returns those to a customer who has cancelled that have this exemption, or none.
func attemptsWith(r *facts.Run, c record.Cancel, exemption string) []facts.Attempt {
	return facts.Filter(r.AttemptsTo[c.Email], func(a facts.Attempt) bool { return cancelExemptions.find(r, cancelledAttempt{a, c}) == exemption })
}

// tenths rounds a time for a sentence.
func tenths(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }

// checkCancelled finds the emails that were tried too long after a cancellation.
func checkCancelled(r *facts.Run) (all []finding) {
	for _, c := range r.Cancels {
		late := because(afterCancel, fmt.Sprintf("an attempt began more than the grace of %s after the cancellation was acknowledged", r.Grace))
		if c.Step != "" {
			late.detail = "the customer cancelled " + c.Step + "; " + late.detail
		}
		seen := map[string]bool{}
		for _, a := range r.AttemptsTo[c.Email] {
			if name := cancelExemptions.find(r, cancelledAttempt{a, c}); name != "" {
				all = append(all, finding{exemption: name})
				continue
			} else if seen[a.Subject] {
				continue
			}
			seen[a.Subject] = true
			if r.IsReminder(a) {
				all = append(all, newFinding(r, unwanted, remindedAfterCancel, result.MailUnexpected, c.Email, strings.TrimSpace(a.Subject), []facts.Attempt{a}))
				continue
			}
			attempts := slices.DeleteFunc(slices.Clone(r.AttemptsTo[c.Email]), func(b facts.Attempt) bool {
				return b.DotAt != 0 && (b.Subject != a.Subject || facts.PurposeOf(r, b, c) == facts.ForNotice)
			})
			all = append(all, newFinding(r, unwanted, late, result.MailUnexpected, c.Email, strings.TrimSpace(a.Subject), attempts))
		}
	}
	return all
}

func cancelNotes(r *facts.Run) (notes []string) {
	var acknowledged, inTime, reminded int
	var example string // of a reminder
	for _, c := range r.Cancels {
		if !facts.Acknowledged(c) {
			continue
		}
		acknowledged++
		own := r.AttemptsTo[c.Email]
		if len(attemptsWith(r, c, "")) == 0 && slices.ContainsFunc(own, func(a facts.Attempt) bool {
			return a.StoredAt > c.To && !r.IsReminder(a) && facts.PurposeOf(r, a, c) == facts.ForOrder
		}) {
			inTime++
		}
		if a, ok := facts.Find(own, func(a facts.Attempt) bool {
			return a.Stored && r.IsReminder(a) && !facts.RemindsOfOrder(r.Model, r.Record, a)
		}); ok {
			reminded++
			example = a.Subject
		}
	}
	if acknowledged > 0 {
		notes = append(notes, fmt.Sprintf("Cancellations that the application acknowledged: %d of %d.", acknowledged, len(r.Cancels)))
	}
	if inTime > 0 {
		notes = append(notes, fmt.Sprintf("%s arrived after the cancellation. That is allowed: the attempt began before the grace of %s was over.", Emails(inTime), r.Grace))
	}
	if reminded > 0 {
		notes = append(notes, fmt.Sprintf("%d of the customers who had cancelled got an email such as %q when the clock was moved. "+
			"It may be a notice or a general email, so mailproof cannot tell whether they should.", reminded, example))
	}
	return notes
}

func (j *judgement) cancelFailed() (string, bool) {
	if len(j.Cancels) == 0 || slices.ContainsFunc(j.Cancels, facts.Acknowledged) || j.Schedule != nil { // there, another fault may be the cause
		return "", false
	}
	return "cancel failed for each customer, so nobody had cancelled: " + j.Cancels[0].Failed, true
}

func (j *judgement) cancelRefused() (string, bool) {
	_, failed := j.cancelFailed()
	unexplained := func(c record.Cancel) bool { return c.Broken || (c.Step == "" && !underWay(j.History, c)) }
	return "the application refuses a cancellation while the email is being sent, or after it: cancel failed (see cancel.log)",
		failed && !slices.ContainsFunc(j.Cancels, unexplained)
}

func (j *judgement) cancelUnclear() (string, bool) {
	for _, c := range j.Cancels {
		if unclear := attemptsWith(j.Run, c, cancelNoticeOrNot); len(unclear) > 0 {
			return fmt.Sprintf("%s was sent %q after the cancellation and its grace. Neither the subject nor the text shows whether that is "+
				"the email of the order or a notice of the cancellation", c.Email, unclear[0].Subject), true
		}
		if facts.Acknowledged(c) && j.HealthyTime(c.To, j.Closed) <= j.Grace {
			return fmt.Sprintf("the grace of %s had not passed at the end of the run: a process or service of the application was not healthy", j.Grace), true
		}
	}
	return "", false
}

// underWay reports whether an email of the customer had arrived, or was being sent, when the cancellation was answered.
func underWay(h *facts.History, c record.Cancel) bool {
	overlaps := func(a facts.Attempt) bool { return a.Stored || a.To == 0 || a.To > c.From }
	return slices.ContainsFunc(h.AttemptsTo[c.Email], func(a facts.Attempt) bool { return a.From < c.To && overlaps(a) })
}

// graceBegan is when a cancellation was acknowledged. If the sender was kept down then, it is that sender's first
// attempt during the fault: nothing else shows how long it took to start.
func graceBegan(rec *facts.Record, h *facts.History, c record.Cancel) int64 {
	if !h.Happened(0, c.From, facts.KeptDown) {
		return c.To
	}
	first, _ := facts.Find(h.Attempts, func(a facts.Attempt) bool { return c.To < a.From && a.From < rec.Repaired })
	return max(c.To, first.From)
}
