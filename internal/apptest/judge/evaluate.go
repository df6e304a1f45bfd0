package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/harness/verify"
	"mailproof/internal/apptest/record"
	"mailproof/reports"
)

// Judge says what the customers received in a run. It reads nothing but its arguments.
func Judge(l Learned, record Record) reports.ApplicationFault {
	return ModelOf(l).judge((*Run)(&record))
}

// judgement is a result in the making.
type judgement struct {
	*tally
	reports.ApplicationFault
	ended   int64 // the fault
	absent  int   // lost, or late and not there
	overdue int   // arrived after a within that the user wrote
}

func (m *Model) judge(r *Run) reports.ApplicationFault {
	j := &judgement{tally: m.count(r)}
	j.ApplicationFault = reports.ApplicationFault{
		Name: r.Fault, Text: r.Text, Verdict: verify.Pass, Witness: r.Witness, Seconds: r.Seconds, Command: r.Command, OfSearch: r.Schedule != nil,
	}
	if r.Skipped != "" {
		j.Verdict, j.Reason, j.NotApplicable = verify.SkippedRun, r.Skipped, r.Inapplicable
		return j.ApplicationFault
	}
	j.ended, j.OrdersFailed = j.faultEnded(), r.ordersFailed()
	j.countMissing()
	j.countArrived()
	j.countTexts()
	j.countRest()
	j.countCancelled()
	j.decide()
	j.judgeCases()
	j.decideCancels()
	j.decideFlood()
	j.doubtUnanswered()
	if j.Verdict == verify.Pass {
		j.Findings, j.Causes = nil, nil
	}
	slices.SortStableFunc(j.Emails, func(a, b reports.ApplicationMail) int {
		return cmp.Compare(slices.Index(problems, a.What), slices.Index(problems, b.What))
	})
	j.Emails, j.Others = j.Emails[:min(len(j.Emails), mostEmails)], j.Others[:min(len(j.Others), mostEmails)]
	return j.ApplicationFault
}

// mostEmails limits the timelines per fault.
const mostEmails = 200

// problems has the worst first.
var problems = []string{reports.MailUnexpected, reports.MailNotArrived, reports.MailAvoidable, reports.MailDelayed, reports.MailUnavoidable}

func (j *judgement) mail(what, recipient, name, detail string, attempts []row) reports.ApplicationMail {
	m := reports.ApplicationMail{Recipient: recipient, Name: name, What: what, Detail: detail}
	m.SetMoments(j.timeline(recipient, attempts, what == reports.MailNotArrived))
	return m
}

// found adds the sentences of a cause, each once, and the emails that show it.
func (j *judgement) found(c cause, shown ...reports.ApplicationMail) {
	add := func(list []string, s string) []string {
		if s == "" || slices.Contains(list, s) {
			return list
		}
		return append(list, s)
	}
	j.Findings, j.Advice = add(j.Findings, c.finding), add(j.Advice, c.advice)
	if c.finding == "" {
		return
	}
	i := slices.Index(j.Findings, c.finding)
	if i == len(j.Causes) {
		j.Causes = append(j.Causes, reports.ApplicationCause{Finding: c.finding})
	}
	j.Causes[i].Advice, j.Causes[i].Emails = add(j.Causes[i].Advice, c.advice), append(j.Causes[i].Emails, shown...)
}

func (j *judgement) foundUnexpected(c cause, m reports.ApplicationMail) {
	j.found(c, m)
	j.Unexpected, j.Emails = j.Unexpected+1, append(j.Emails, m)
}

// adviseOnMissing adds advice that holds for all missing emails, whatever their cause.
func (j *judgement) adviseOnMissing(advice string) {
	j.Advice = append(j.Advice, advice)
	for i, c := range j.Causes {
		if c.Missing() {
			j.Causes[i].Advice = append(c.Advice, advice)
		}
	}
}

func (j *judgement) note(format string, values ...any) {
	j.Notes = append(j.Notes, fmt.Sprintf(format, values...))
}

func (j *judgement) countMissing() {
	r, missing := j.record, j.missing()
	if r.Silence != nil && len(missing) <= r.Silence.Emails {
		if len(missing) > 0 {
			j.note("%s still waited on the silent connection; the others arrived.", Emails(len(missing)))
		}
		return
	}
	j.absent, j.Expected = len(missing), len(missing)
	if r.Silence == nil && len(r.Excused) == 0 {
		j.Late = min(j.absent, max(0, j.pending(r)))
	}
	j.Lost = j.absent - j.Late
	for _, d := range missing {
		c := j.whyMissing(d)
		m := j.mail(reports.MailNotArrived, d.promise.recipient, d.name(), c.detail, j.attempts(d))
		j.found(c, m)
		j.Emails = append(j.Emails, m)
	}
}

// name is the subject, as far as it is known.
func (d delivery) name() string {
	switch {
	case d.email != nil:
		return d.email.subject
	case d.fixed:
		return d.promise.subject
	case !d.kind.telling():
		return ""
	}
	return strings.ReplaceAll(string(d.kind), anyWords, "…")
}

func (j *judgement) countArrived() {
	for _, d := range j.deliveries {
		if d.email == nil {
			continue
		}
		if !d.optional {
			j.Expected, j.Arrived = j.Expected+1, j.Arrived+1
		}
		overdue := j.overdue
		what, detail := j.countDelay(d)
		if j.overdue > overdue {
			j.found(cause{finding: "Emails arrive later than within allows.", advice: j.whyLate(d)},
				j.mail(what, d.promise.recipient, d.name(), detail, j.attempts(d)))
		}
		if copies, why := j.countCopies(d); copies == reports.MailAvoidable || what == "" {
			what, detail = copies, why
		}
		if what != "" {
			j.Emails = append(j.Emails, j.mail(what, d.promise.recipient, d.name(), detail, j.attempts(d)))
		}
	}
	if j.Delayed > 0 {
		j.note("%s arrived after about %s on the application's clock, which mailproof moved forward in steps; in real time it may be sooner.", Emails(j.Delayed), About(seconds(j.DelayedSeconds)))
	}
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// countDelay looks at an email that arrived only after within.
func (j *judgement) countDelay(d delivery) (what, detail string) {
	r, arrived := j.record, d.copies[0].From
	if d.optional || r.Silence != nil {
		return "", ""
	}
	took := r.passed(min(j.attempts(d)[0].From, j.ended), arrived)
	overdue := j.WithinWritten && Since(arrived, j.ended) > j.Within
	if overdue {
		j.overdue, j.Late = j.overdue+1, j.Late+1
	}
	if r.ahead(arrived) > r.ahead(j.ended) && r.passed(j.ended, arrived) > min(j.Within, RealEnd) && r.mayFollow() {
		j.Delayed, j.DelayedSeconds = j.Delayed+1, max(j.DelayedSeconds, took.Seconds())
		return reports.MailDelayed, "after about " + About(took)
	}
	if overdue {
		return reports.MailDelayed, "after " + About(Since(arrived, min(j.attempts(d)[0].From, j.ended)))
	}
	return "", ""
}

func (j *judgement) countCopies(d delivery) (what, detail string) {
	var seen []string
	for i := 1; i < len(d.copies); i++ {
		if j.history.unavoidable(d.copies[i-1], d.copies[i]) {
			j.Unavoidable, what = j.Unavoidable+1, cmp.Or(what, reports.MailUnavoidable)
			detail = cmp.Or(detail, whyUnavoidable(d.copies[i-1], d.copies[i]))
			continue
		}
		c := overHTTP(j.whyAgain(d.copies[i-1], d.copies[i]), d.copies[i-1], d.copies[i])
		if j.found(c); !slices.Contains(seen, c.finding) {
			seen = append(seen, c.finding)
			j.found(c, j.mail(reports.MailAvoidable, d.promise.recipient, d.name(), c.detail, j.attempts(d)))
		}
		j.Avoidable, what, detail = j.Avoidable+1, reports.MailAvoidable, c.detail
	}
	return what, detail
}

func (j *judgement) countRest() {
	r := j.record
	for _, e := range j.unexpected {
		j.foundUnexpected(j.whyUnexpected(e), j.mail(reports.MailUnexpected, e.recipient, e.subject, e.why, e.copies))
	}
	for _, e := range slices.Concat(j.strangers, j.others) {
		if !j.staff[e.recipient] && !j.emptied(e) { // their usual copies are no news
			j.Others = append(j.Others, j.mail(reports.MailOther, e.recipient, e.subject, "", e.copies))
		}
	}
	// Only if nothing else can be what pending counts.
	othersWait := slices.ContainsFunc(r.Rows, func(a row) bool { return !a.Stored && !j.matters(a) })
	if j.absent+j.Avoidable+j.OrdersFailed+len(r.Excused)+len(r.Cancels) == 0 && j.history.allKnown() && r.Silence == nil && !othersWait && !strings.HasPrefix(r.Fault, NoFault) {
		j.ApplicationFault.Again = max(0, j.pending(r))
	}
	if j.Unavoidable > 0 {
		j.found(cause{advice: noDuplicates})
	}
	if j.OrdersFailed > 0 && !strings.HasPrefix(r.Fault, NoFault) {
		j.note("%d of %d orders failed while the fault lasted, or after it. Their customers got no promise, so %s.", j.OrdersFailed, len(r.Orders),
			map[bool]string{false: "their emails may arrive or not", true: "expect decides about their emails"}[j.Expect])
	}
}

// decide turns counts into a verdict. Reasons to doubt a loss are checked before the loss.
func (j *judgement) decide() {
	r, allow := j.record, j.Allow
	hung := len(slices.DeleteFunc(slices.Clone(r.Orders), func(o record.Order) bool { return !o.Hung }))
	switch again := j.ApplicationFault.Again; {
	case r.Witness == "" && !strings.HasPrefix(r.Fault, NoFault):
		j.Verdict, j.Reason = verify.Invalid, "the fault had no effect: no email was being sent at that moment"
	case allow.Unexpected.Exceeded(j.Unexpected), allow.Avoidable.Exceeded(j.Avoidable):
		j.Verdict = verify.Fail
	case allow.Unavoidable.Exceeded(j.Unavoidable):
		j.Verdict = verify.Fail
		j.found(cause{finding: "More emails arrive twice than allow permits, although their sender could not know.", advice: noDuplicates},
			slices.DeleteFunc(slices.Clone(j.Emails), func(m reports.ApplicationMail) bool { return m.What != reports.MailUnavoidable })...)
	case len(j.deliveries) == 0 && j.OrdersFailed == 0:
		j.Verdict, j.Reason = verify.Invalid, "expect printed no recipient, so a lost email would not be noticed"
	case again > 0 && allow.Avoidable.Exceeded(j.Avoidable+again):
		j.Verdict = verify.Fail
		j.Reason = fmt.Sprintf("all emails arrived, and their sender could know it, but it will send %d of them again", again)
		j.found(cause{finding: "The application still counts emails as pending that have arrived.", advice: r.IfAvoidable})
	case allow.Lost.Exceeded(j.absent + j.overdue):
		j.decideMissing()
	case len(j.strangers) > 0:
		j.Verdict = verify.Invalid
		j.Reason = fmt.Sprintf(`%s arrived at recipients who got none without a fault, such as %s. Nothing says whether they were ordered.
Write order instead of workload, or set expect to a command that prints the emails of a run. If they only come late, raise quiet (%s)`,
			Emails(len(j.strangers)), j.strangers[0].recipient, j.Quiet)
	case hung > 1:
		j.Verdict = verify.Undecided
		j.Reason = fmt.Sprintf("%d orders had not ended long after the fault, and were killed: the application may hang", hung)
		j.waitLonger()
	}
	if j.absent > 0 && j.Verdict != verify.Pass && j.Verdict != verify.Invalid {
		j.sayHowLong()
	}
	if r.CutOff > 0 {
		j.Reason = strings.TrimPrefix(fmt.Sprintf("%s; the workload had not ended after %s and was killed: emails that it had not ordered yet count as lost",
			j.Reason, r.CutOff.Round(time.Second)), "; ")
	}
}

func (j *judgement) decideMissing() {
	r := j.record
	switch {
	case r.WorkloadFailed != "" && j.Processes && !j.Expect:
		j.Verdict, j.Findings, j.Causes, j.Advice = verify.Invalid, nil, nil, []string{useOrder}
		j.Reason = "the workload failed, so emails may be missing that were never ordered. " + r.WorkloadFailed
	case r.Silence != nil && r.Silence.Lasted < r.Silence.Allowed:
		j.Verdict = verify.Undecided
	case j.Allow.Lost.Exceeded(j.Lost + j.overdue):
		j.Verdict = verify.Fail
		if j.Lost > 0 && j.Serves && !j.Order && !j.Expect {
			j.adviseOnMissing(useOrder)
		}
	default:
		j.Verdict = verify.Undecided
	}
}

// sayHowLong says what is known about the missing emails: not that they are lost.
func (j *judgement) sayHowLong() {
	r := j.record
	j.WaitedSeconds, j.ClockMoved = j.Within.Seconds(), r.clockMoved()
	said := fmt.Sprintf("%s: not arrived within %s", Emails(j.absent), About(j.Within))
	switch {
	case r.Silence != nil:
		j.WaitedSeconds = r.Silence.Lasted.Seconds()
		said = fmt.Sprintf("%s had not arrived after %s behind the silent connection; a sender may wait for %s (RFC 5321, 4.5.3.2)",
			Emails(j.absent), About(r.Silence.Lasted), About(r.Silence.Allowed))
	case j.ClockMoved:
		j.WaitedSeconds = r.passed(j.ended, r.Closed).Seconds()
		said += ", nor when the application's clock was moved forward by " + About(r.ahead(r.Closed))
	case r.Slept && j.Processes:
		said += "; the application slept, and did not look at its moved clock"
	}
	if (!j.ClockMoved || j.pending(r) != 0) && j.Late == j.overdue && r.Silence == nil {
		advice := "A timer of the application may still send the missing emails. Wait longer to find out."
		if !j.Processes {
			advice = "The file names no processes. If a worker or a cron job would send the missing emails later, add it, or wait longer."
		}
		j.adviseOnMissing(advice)
	}
	if late := j.Late - j.overdue; late > 0 {
		said += fmt.Sprintf("; pending says that the application still has to send %d", late)
	}
	j.Reason = strings.TrimPrefix(j.Reason+"; "+said, "; ")
	if r.Silence == nil || r.Silence.Lasted < r.Silence.Allowed {
		j.waitLonger()
	}
}

func (j *judgement) waitLonger() {
	if command, _, _ := strings.Cut(j.Command, " --within "); command != "" {
		j.LongerCommand = fmt.Sprintf("%s --within %.0fm", command, max(10*time.Minute, 5*j.Within).Minutes())
	}
}

func Emails(n int) string {
	if n == 1 {
		return "1 email"
	}
	return fmt.Sprintf("%d emails", n)
}
