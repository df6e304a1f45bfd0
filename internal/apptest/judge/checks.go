package judge

import (
	"slices"
	"time"

	"mailproof/harness/targets/application"
	"mailproof/harness/verify"
	"mailproof/internal/apptest/record"
	"mailproof/reports"
)

// checks is all that is checked in a run. A check changes nothing, and knows neither allow nor the baseline.
var checks = []func(*tally) []finding{
	(*tally).checkMissing,
	(*tally).checkHalfDone,
	(*tally).checkCopies,
	(*tally).checkDelays,
	(*tally).checkTexts,
	(*tally).checkContent,
	(*tally).checkReminders,
	(*tally).checkUnexpected,
	(*tally).checkCancelled,
	(*tally).checkOpens,
	(*tally).checkPending,
	(*tally).checkFlood,
	(*tally).checkOrders,
}

// class is what happened to a customer. It says where a finding is counted, and which limit of allow it has.
type class int

const (
	absent  class = iota // an email has not arrived
	overdue              // it arrived after a within that the user wrote
	unwanted
	unusable // open failed for each copy
	avoidable
	willRepeat
	unavoidable
	slow // behind a flood
	failedOrder
	open // the evidence cannot decide it
)

// finding is one thing that happened to one customer, with its cause.
type finding struct {
	cause
	class class
	n     int                      // emails, copies or orders
	mail  *reports.ApplicationMail // nil if no email shows it
	about *email                   // set by the check of the content
	// mayCome is true for an absent email that may not be lost; waits if there are signs that it is only late.
	mayCome, waits bool

	// Set by [judgement.weigh].
	verdict verify.Verdict
	known   *record.Known
}

// found is a finding about one email.
func (t *tally) found(class class, c cause, what, recipient, name string, attempts []row) finding {
	return finding{cause: c, class: class, n: 1, mail: new(t.mail(what, recipient, name, c.detail, attempts))}
}

func (t *tally) foundIn(d delivery, class class, c cause, what string) finding {
	return t.found(class, c, what, d.promise.recipient, d.name(), t.attempts(d))
}

func (t *tally) arrived() []delivery {
	return slices.DeleteFunc(slices.Clone(t.deliveries), func(d delivery) bool { return d.email == nil })
}

// companions are the emails to further recipients of a customer's email, such as a partner, that the customer
// did not get: otherwise its copies show the same. Only those count who get one email without a fault.
func (t *tally) companions() (all []delivery) {
	if !t.accompanied || len(t.others) == 0 || t.record.unbroken() || len(t.record.Repeats) > 0 {
		return nil
	}
	usual := t.emailsOf(t.runs[0])
	for _, e := range t.others {
		if copies(usual[e.recipient]) == 1 && usual[e.recipient][0].shape == e.shape && !t.IsCustomer(e.recipient) && !slices.ContainsFunc(e.with, t.IsCustomer) && !fitsAny(t.later, e.shape) {
			all = append(all, delivery{anyEmail(e.recipient), e})
		}
	}
	return all
}

func (t *tally) checkCopies() (all []finding) {
	for _, d := range slices.Concat(t.arrived(), t.companions()) {
		first := len(all)
		for i := 1; i < len(d.copies); i++ {
			a, b := d.copies[i-1], d.copies[i]
			class, what, c := unavoidable, reports.MailUnavoidable, because(manyUnavoidable, whyUnavoidable(a, b), noDuplicates)
			if !t.history.unavoidable(a, b) {
				class, what, c = avoidable, reports.MailAvoidable, overHTTP(t.whyAgain(a, b), a, b)
			}
			if at := slices.IndexFunc(all[first:], func(f finding) bool { return f.id == c.id }); at >= 0 {
				all[first+at].n++
			} else {
				all = append(all, t.foundIn(d, class, c, what))
			}
		}
	}
	return all
}

// delay is that of an email which has arrived.
type delay struct {
	overdue bool
	stepped bool // it came only when the clock was moved
	took    time.Duration
	real    time.Duration // took without the steps
}

func (t *tally) delayOf(d delivery, ended int64) delay {
	r, arrived := t.record, d.copies[0].From
	if d.optional || r.Silence != nil {
		return delay{}
	}
	began := min(t.attempts(d)[0].From, ended)
	own := delay{overdue: t.WithinWritten && Since(arrived, ended) > t.Within, took: Since(arrived, began), real: Since(arrived, began)}
	if r.ahead(arrived) > r.ahead(ended) && r.passed(ended, arrived) > min(t.Within, RealEnd) && r.mayFollow() {
		own.stepped, own.took = true, r.passed(began, arrived)
	}
	return own
}

func (d delay) String() string {
	if d.stepped {
		return "after about " + About(d.took) + " on the fake clock, " + About(d.real) + " of real time"
	}
	return "after about " + About(d.took)
}

// realDelay is the longest one of the emails that came after a step.
func (t *tally) realDelay() (longest time.Duration) {
	ended := t.faultEnded()
	for _, d := range t.arrived() {
		if late := t.delayOf(d, ended); late.stepped {
			longest = max(longest, late.real)
		}
	}
	return longest
}

func (t *tally) checkDelays() (all []finding) {
	ended := t.faultEnded()
	for _, d := range t.arrived() {
		if late := t.delayOf(d, ended); late.overdue {
			all = append(all, t.foundIn(d, overdue, because(tooLate, late.String(), t.whyLate(d)), reports.MailDelayed))
		}
	}
	return all
}

func (t *tally) checkUnexpected() (all []finding) {
	for _, e := range t.unexpected {
		all = append(all, t.found(unwanted, t.whyUnexpected(e), reports.MailUnexpected, e.recipient, e.subject, e.copies))
	}
	return all
}

// checkPending finds emails that will be sent again, but only if nothing else can be what pending counts.
func (t *tally) checkPending() []finding {
	r := t.record
	switch {
	case t.pending(r) <= 0, r.unbroken(), r.Silence != nil, !t.history.allKnown():
	case len(t.missing())+r.ordersFailed()+len(r.Excused)+len(r.Cancels) > 0:
	case slices.ContainsFunc(r.Rows, func(a row) bool { return !a.Stored && !t.matters(a) }):
	case sum(t.checkCopies(), of(avoidable)) == 0:
		return []finding{{cause: because(stillPending, "", r.IfAvoidable), class: willRepeat, n: t.pending(r)}}
	}
	return nil
}

// checkOrders finds those that hang, and those that fail because the mail server does. An order may fail
// if its own process or database is broken, or its address is refused.
func (t *tally) checkOrders() (all []finding) {
	r, hung := t.record, t.record.Hung()
	onlyMail := !r.unbroken() && !r.Kills && r.Flood == nil && len(t.history.cases) == 0 && !t.history.ever(application.Killed, application.Terminated, application.Paused)
	for _, o := range r.Orders {
		if o.Failed == "" || !onlyMail || !t.IsCustomer(o.Email) || r.excuses(row{Recipient: o.Email}) {
			continue
		}
		own := t.history.of[o.Email]
		touched := slices.ContainsFunc(own, func(a row) bool { return a.Fault != "" && a.From < o.To })
		if touched || t.inRequest && len(own) == 0 {
			all = append(all, finding{cause: because(ordersFail, "", useQueue), class: failedOrder, n: 1})
		}
	}
	if hung > 1 {
		all = append(all, finding{cause: because(ordersHang, "", "The cause is not known. Look in the logs for what the orders wait for, and give it a time limit."), class: open, n: hung})
	}
	return all
}

func of(classes ...class) func(finding) bool {
	return func(f finding) bool { return slices.Contains(classes, f.class) }
}

// sum counts the emails, copies or orders of some findings.
func sum(all []finding, is func(finding) bool) (n int) {
	for _, f := range all {
		if is(f) {
			n += f.n
		}
	}
	return n
}
