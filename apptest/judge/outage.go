package judge

import (
	"fmt"
	"slices"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
)

// checkOutage replaces [checks] in a long outage, which makes emails late, and their dates and links old. Its steps end
// leases, so a duplicate counts only if no timer in memory can have sent it.
func checkOutage(r *facts.Run) []finding {
	if r.Outage == 0 || r.LongOutage == nil {
		return nil
	}
	return append(lostInLongOutage(r), facts.Filter(checkCopies(r), func(finding) bool { return feltOutage(r.Record) })...)
}

// GaveUpInOutage reports whether a long outage has lost an email that can no longer come.
func GaveUpInOutage(m *facts.Model, r *facts.Record) bool {
	return r.LongOutage != nil && slices.ContainsFunc(lostInLongOutage(m.Read(r)), func(f finding) bool { return !f.mayCome })
}

func lostInLongOutage(r *facts.Run) []finding {
	o, all := r.LongOutage, facts.Filter(checkMissing(r), func(f finding) bool { return f.exemption == "" })
	for _, a := range r.MissedReminders() {
		all = append(all, newFinding(r, absent, cause{}, result.MailNotArrived, o.Reminded, a.Subject, nil))
	}
	retriesEnded := facts.Since(r.Closed, o.Last) > 10*o.MaxDelay && (o.Attempts > len(all) || r.PendingJobs() == 0)
	endedUnderClock := r.ClockMoved() && retriesEnded
	gaveUp := feltOutage(r.Record) || o.GaveUpBefore || endedUnderClock
	for i := range all {
		f := &all[i]
		f.cause = because(givesUp, "it was due during the outage")
		f.mail.Detail = f.detail
		f.mayCome = f.mayCome || (!gaveUp && !f.handedOver)
		f.waits = f.waits || f.mayCome
	}
	return all
}

// outageResult says what a long outage has shown, "" for another fault. It is unclear if it proves nothing.
func (j *judgement) outageResult() (text string, unclear bool) {
	o := j.LongOutage
	if o == nil {
		return "", false
	}
	lost, attempts := lostInLongOutage(j.Run), describeRounds(o, j.Elapsed(o.First, o.Last))
	if !feltOutage(j.Record) && o.Attempts > 1 {
		attempts += " on the fake clock, and " + About(facts.Since(o.Last, o.First)) + " of real time"
	}
	gaveUp := "gives up after " + attempts + either(len(j.Missing()) > 1, ", counted for all emails together", "")
	switch {
	case slices.ContainsFunc(lost, func(f finding) bool { return !f.mayCome }):
		return fmt.Sprintf("In an outage of %s, the application %s: %s never arrived.%s", About(o.Length), either(len(j.Missing()) > 0, gaveUp, "drops reminders"),
			Emails(len(lost)), either(j.Outage == 0, " To make that a failure, set outage in mailproof.yaml.", "")), false
	case len(lost) > 0:
		return fmt.Sprintf("%s had not arrived, but may wait on a timer that ignores the fake clock: %s", Emails(len(lost)), attempts), true
	case !feltOutage(j.Record):
		return "the emails arrived, but nothing shows that the retries follow the fake clock: " + attempts, true
	}
	return fmt.Sprintf("The application survives an outage of %s, with %s for all waiting emails together. A higher limit of attempts would not show.", About(o.Length), attempts), false
}

// describeRounds counts the connections that follow each other at once as one attempt. The time is an upper bound,
// because each step of the clock overshoots the time of a retry.
func describeRounds(o *record.Outage, lasted time.Duration) string {
	if o.Rounds == 0 { // the record of an earlier release has only the connections
		return either(o.Attempts == 1, "1 attempt", fmt.Sprintf("at most %d attempts in at most %s", o.Attempts, About(lasted)))
	}
	text := either(o.Rounds == 1, "1 attempt", fmt.Sprintf("%d attempts in at most %s", o.Rounds, About(lasted)))
	if o.Attempts > o.Rounds {
		text += fmt.Sprintf(" (%d connections or requests)", o.Attempts)
	}
	return text
}

// feltOutage reports whether its time on the fake clock has passed for the application's retries too.
func feltOutage(rec *facts.Record) bool {
	return rec.ClockMoved() && (rec.NoTimers || rec.LongOutage.FollowsClock)
}
