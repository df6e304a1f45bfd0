package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/result"
	"mailproof/harness/verify"
	"mailproof/internal/plural"
)

// reportRun puts a judgement into counts and words. It decides nothing.
func (j *judgement) reportRun() result.Fault {
	r := j.Run
	required := r.Fault == facts.LongOutage && r.Outage != 0 // by the file
	f := result.Fault{
		Name: r.Fault, Text: r.Text, Verdict: j.rule.verdict, Reason: j.reason,
		Witness: r.Witness, Seconds: r.Seconds, Command: r.Command, OfSearch: r.Schedule != nil, Unconfirmed: r.DoubtedBecause,
		NotApplicable: j.rule.verdict == verify.SkippedRun && (r.Inapplicable || r.Skipped == "") && !required,
	}
	if r.Skipped != "" && len(j.findings) == 0 {
		return f
	}
	if len(j.findings) > 0 {
		f.Text = circumstances(r)
	}
	j.addCounts(&f)
	j.addEmails(&f)
	j.addCauses(&f)
	j.addWait(&f)
	f.Notes, f.Cases = j.notes(f), j.caseResults()
	return f
}

// circumstances is the description of a run's fault, unless the run has not reached the state that it describes.
func circumstances(r *facts.Run) string {
	switch {
	case r.Skipped != "":
		return "the fault had not been injected yet"
	case r.Witness == "" && !r.FaultFree():
		return "the fault had not taken effect"
	case endedBeforeFlood(r):
		return "the bulk emails had not been started yet"
	}
	return r.Text
}

func endedBeforeFlood(r *facts.Run) bool { return r.Flood != nil && r.Flood.From == 0 }

func (j *judgement) addCounts(f *result.Fault) {
	count := func(c class) int { return sum(j.findings, of(c)) }
	flood, waiting := timeFlood(j.Run), sum(j.findings, func(f finding) bool { return f.waits })
	f.Arrived = len(slices.DeleteFunc(j.Arrived(), func(d facts.Delivery) bool { return d.Optional }))
	f.Expected = f.Arrived + count(absent) + flood.missing
	if j.LongOutage != nil { // without outage, a loss is no finding
		f.Expected = f.Arrived + len(lostInLongOutage(j.Run))
	}
	f.HandedOver = len(j.JustifiedHandovers())
	f.Expected += f.HandedOver
	f.Lost, f.Late = count(absent)-waiting, waiting+count(overdue)+flood.missing
	f.Unexpected, f.Avoidable, f.Again, f.Unavoidable = count(unwanted), count(avoidable), count(willRepeat), count(unavoidable)
	f.Avoidable += count(queuedTwice)
	f.Unavoidable += count(afterLongWait)
	f.Unusable, f.OrdersHung = count(unusable), count(hung)
	f.IdleP95Seconds, f.FloodP95Seconds = flood.idle.Seconds(), flood.behind.Seconds()
	if j.Skipped == "" {
		f.OrdersFailed = j.OrdersFailed()
	}
}

func (j *judgement) addEmails(f *result.Fault) {
	for _, found := range j.findings {
		if found.mail != nil && found.class != inconclusive {
			f.Emails = append(f.Emails, *found.mail)
		}
	}
	ended := j.FaultEnded()
	for _, d := range j.Arrived() {
		late := delayOf(j.Run, d, ended)
		if late.stepped {
			f.Delayed, f.DelayedSeconds = f.Delayed+1, max(f.DelayedSeconds, late.took.Seconds())
		}
		if late.stepped && !late.overdue {
			f.Emails = append(f.Emails, mailOf(j.Run, result.MailDelayed, d.Promise.Recipient, d.Name(), cause{detail: late.String()}, j.AttemptsOf(d)))
		}
	}
	for _, e := range slices.Concat(j.Strangers, j.Others) {
		reported := slices.ContainsFunc(j.findings, func(f finding) bool { return f.about == e })
		if !j.IsStaff[e.Recipient] && !j.Emptied(e) && !reported { // their usual copies are no news
			f.Others = append(f.Others, mailOf(j.Run, result.MailOther, e.Recipient, e.Subject, cause{}, e.Copies))
		}
	}
	slices.SortStableFunc(f.Emails, func(a, b result.Mail) int {
		return cmp.Compare(slices.Index(problems, a.What), slices.Index(problems, b.What))
	})
	f.Emails, f.Others = f.Emails[:min(len(f.Emails), maxEmails)], f.Others[:min(len(f.Others), maxEmails)]
}

// groups puts together the findings that have one id, one place and one symptom, and that are all accepted or all not.
func (j *judgement) groups() (all [][]finding) {
	for _, f := range j.findings {
		i := slices.IndexFunc(all, func(group []finding) bool {
			first := group[0]
			sameOutcome := (first.verdict == verify.Pass) == (f.verdict == verify.Pass) && (first.known == nil) == (f.known == nil)
			sameCause := first.id == f.id && first.place == f.place
			return sameCause && sameOutcome && first.shown() == f.shown()
		})
		if i < 0 {
			all = append(all, []finding{f})
		} else {
			all[i] = append(all[i], f)
		}
	}
	return all
}

func (j *judgement) addCauses(f *result.Fault) {
	for _, group := range j.groups() {
		first := group[0]
		if first.verdict == verify.Invalid {
			if j.WorkloadFailed != "" {
				f.Advice = union(f.Advice, useOrder)
			}
			continue
		}
		c := j.causeOf(group)
		f.Advice = union(f.Advice, c.Advice...)
		f.UsualCauses = union(f.UsualCauses, c.UsualCauses...)
		switch {
		case f.Verdict == verify.Invalid, first.class == afterLongWait:
		case first.verdict != verify.Pass:
			f.Causes = append(f.Causes, c)
			f.Findings = union(f.Findings, c.Finding)
		case first.class != unavoidable || first.known != nil:
			f.Accepted = append(f.Accepted, c)
		}
	}
}

// causeOf reports one of the [judgement.groups].
func (j *judgement) causeOf(group []finding) result.Cause {
	first := group[0]
	usual := j.usualCauses(first)
	c := result.Cause{
		ID: string(first.id), Place: first.place, Finding: title(j.Run, group), Harm: len(defects) - first.id.rank(), Verdict: first.verdict,
		Advice: union(slices.Clone(usual), forFile(j.Settings, first.shown().advice), j.adviceOnFile(first)), UsualCauses: usual,
		Command: commandFor(j.Run, first), Pattern: j.patternOf(group),
	}
	if first.known != nil {
		c.Known = true
		c.Reason = first.known.Reason
	}
	for _, f := range group {
		c.Verdict = verify.Worse(c.Verdict, f.verdict)
		if f.mail != nil {
			c.Emails = append(c.Emails, *f.mail)
		}
	}
	return c
}

const useOrder = "If orders failed during the fault, their emails count as missing. Write order instead of workload: then mailproof knows " +
	"which orders succeeded, and may kill the process that takes them."

// adviceOnFile says what mailproof.yaml lacks to judge a missing email, "" if nothing.
func (j *judgement) adviceOnFile(f finding) string {
	switch {
	case f.class != absent, hasRetry(f):
	case j.Serves && !j.NamesCustomers():
		return useOrder
	case !j.Processes:
		return "The file names no processes. If a worker or a cron job would send the missing emails later, add it."
	}
	return ""
}

// mayBeLate reports whether waiting may still bring a missing email.
func (j *judgement) mayBeLate(f finding) bool {
	mayStillCome := f.class == absent && !f.id.final() && !f.handedOver
	return mayStillCome && j.Silence == nil && j.PendingJobs() != 0
}

// union appends the texts that are neither empty nor there.
func union(list []string, texts ...string) []string {
	for _, text := range texts {
		if text != "" && !slices.Contains(list, text) {
			list = append(list, text)
		}
	}
	return list
}

// either chooses between two wordings.
func either(first bool, a, b string) string {
	if first {
		return a
	}
	return b
}

// addWait says what is known about the missing emails: not that they are lost.
func (j *judgement) addWait(f *result.Fault) {
	r, longer := j.Run, sum(j.findings, hangs)+sum(j.findings, keepsFailing) > 0
	longer = longer || slices.ContainsFunc(j.findings, func(f finding) bool { return f.verdict == verify.Undecided && (f.byClock || hasRetry(f)) })
	say := func(text string) { f.Reason = strings.TrimPrefix(f.Reason+"; "+text, "; ") }
	if f.Verdict != verify.Invalid && (j.has(verify.Fail, absent) || j.has(verify.Undecided, absent)) {
		waited, text := j.waited()
		say(text)
		f.WaitedSeconds, f.ClockMoved = waited.Seconds(), r.ClockMoved()
		silenceCutShort := r.Silence != nil && r.Silence.Lasted < r.Silence.Allowed
		longer = longer || slices.ContainsFunc(j.findings, j.mayBeLate) || silenceCutShort
	}
	if r.CutOff > 0 {
		say(fmt.Sprintf("the workload had not ended after %s and was killed: emails that it had not ordered yet count as lost", r.CutOff.Round(time.Second)))
	}
	if longer {
		f.LongerCommand = facts.CommandWithin(r.Command, max(10*time.Minute, 5*j.Within, j.withinForRetries()))
	}
}

func (j *judgement) waited() (time.Duration, string) {
	r, missing := j.Run, Emails(sum(j.findings, of(absent)))
	waited, text := j.Within, missing+": not arrived within "+About(j.Within)
	if r.Backoff > 0 {
		text += " (within, plus the length of the fault)"
	}
	switch {
	case r.Silence != nil:
		return r.Silence.Lasted, fmt.Sprintf("%s had not arrived after %s behind the silent connection; a sender may wait for %s (RFC 5321, 4.5.3.2)",
			missing, About(r.Silence.Lasted), About(r.Silence.Allowed))
	case slices.ContainsFunc(j.findings, hasRetry):
		return j.Within, text + "; " + j.describeRetries()
	case r.ClockMoved():
		waited = r.Elapsed(j.FaultEnded(), r.Closed)
		text += " of real time, nor when the application's clock was moved forward by " + About(r.ClockAhead(r.Closed)) + " (timers in memory ignore that clock)"
	case r.Slept && j.Processes:
		text += "; the application slept, and did not look at its fake clock"
	}
	if n := j.PendingJobs(); n > 0 {
		text += fmt.Sprintf("; the command pending still counts %d, of any customer", n)
	} else if r.Record.Pending != nil && *r.Record.Pending == 0 {
		text += "; the command pending counts no job"
	}
	return waited, text
}

// notes are the facts about a run that are no finding.
func (j *judgement) notes(f result.Fault) (notes []string) {
	r := j.Run
	note := func(ok bool, format string, values ...any) {
		if ok {
			notes = append(notes, fmt.Sprintf(format, values...))
		}
	}
	missing, differ, flood := len(j.Missing()), unusualTexts(j.Run), timeFlood(j.Run)
	longest := longestDelay(r)
	theirs := either(j.Expect, "expect decides about their emails", "their emails may arrive or not")
	outage, unclear := j.outageResult()
	note(outage != "" && !unclear, "%s", outage)
	note(r.Silence != nil && missing > 0 && f.Lost == 0, "Not checked: %s on the silent connection. The others arrived.", Emails(missing))
	note(f.Delayed > 0, "%s arrived only after mailproof had moved the application's clock forward, so the delay was not measured: it is at least %s, the real wait, and at most %s.",
		Emails(f.Delayed), About(longest.real), About(longest.took))
	note(differ > 0 && f.Unexpected == 0, "%s had a text that was not seen without a fault. mailproof cannot tell whether it is right.", Emails(differ))
	usualOrders := j.usualOrders()
	note(r.Skipped == "" && len(r.Orders) > 0 && len(r.Orders) < usualOrders, "Only %d of the usual %d orders were placed in this run.", len(r.Orders), usualOrders)
	note(facts.RecoveredOrders(r.Record) > 0, "%d of %d orders failed, and succeeded when they were sent again, so their emails must arrive once.", facts.RecoveredOrders(r.Record), len(r.Orders))
	note(f.OrdersFailed > facts.RecoveredOrders(r.Record) && !r.FaultFree(), "%d of %d orders failed while the fault lasted, or after it. Their customers got no promise, so %s.",
		f.OrdersFailed-facts.RecoveredOrders(r.Record), len(r.Orders), theirs)
	if d := r.Dead; d != nil {
		_, slow, _ := facts.DeadProgress(r)
		untried := cmp.Or(d.Untried, either(slow && missing > 0, "the application was still working through them", ""))
		note(untried == "", "%d dead addresses in a row were tried, and then a good one.", d.Count)
		note(untried != "", "Not tested: many dead addresses in a row (%s).", untried)
	}
	notes = append(notes, j.toleratedNotes()...)
	notes = append(notes, j.interventions()...)
	notes = append(notes, contentNotes(j.Run)...)
	notes = append(notes, openNotes(j.Run)...)
	note(flood.verdict == verify.Pass, "%s.", flood.reason)
	return append(notes, cancelNotes(j.Run)...)
}

// usualOrders is the number of orders in a run without a fault.
func (j *judgement) usualOrders() int {
	if len(j.FaultFreeRuns) == 0 {
		return 0
	}
	return len(j.FaultFreeRuns[0].Orders)
}

// maxEmails limits the timelines per fault.
const maxEmails = 200

// problems has the worst first.
var problems = []string{result.MailUnexpected, result.MailNotArrived, result.MailUnusable, result.MailOrderHangs, result.MailAvoidable, result.MailDelayed, result.MailUnavoidable}

func mailOf(r *facts.Run, what, recipient, name string, c cause, attempts []facts.Attempt) result.Mail {
	m := result.Mail{Recipient: recipient, Name: name, What: what, Detail: c.detail}
	m.SetMoments(timeline(r, recipient, attempts, c.trigger, what == result.MailNotArrived || what == result.MailOrderHangs))
	m.Dialogue = dialogue(r, attempts)
	return m
}

// Emails is a count with its noun.
func Emails(n int) string { return plural.Count(n, "email") }
