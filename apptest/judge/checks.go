package judge

import (
	"fmt"
	"slices"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
)

// check changes nothing, and knows neither allow nor the baseline.
type check func(*facts.Run) []finding

// checks is all that is checked in a run.
var checks = []check{
	checkMissing,
	checkHalfDone,
	checkCopies,
	checkDelays,
	checkTexts,
	checkAlone,
	checkContent,
	checkRecipients,
	checkReminders,
	checkChanged,
	checkUnexpected,
	checkCancelled,
	checkOpens,
	checkPending,
	checkFlood,
	checkOrders,
	checkHangs,
	checkRecovery,
}

// delay is that of an email which has arrived.
type delay struct {
	overdue bool
	stepped bool // it came only when the clock was moved
	took    time.Duration
	real    time.Duration // took without the steps
}

func delayOf(r *facts.Run, d facts.Delivery, ended int64) delay {
	arrived := d.Copies[0].From
	delayedByFault := r.Silence != nil || r.LongOutage != nil || r.BehindDead(d.Promise.Recipient)
	if d.Optional || delayedByFault {
		return delay{}
	}
	began := min(r.AttemptsOf(d)[0].From, ended)
	own := delay{overdue: r.WithinWritten && facts.Since(arrived, ended) > r.Within, took: facts.Since(arrived, began), real: facts.Since(arrived, began)}
	afterStep := r.ClockAhead(arrived) > r.ClockAhead(ended) && r.ClockMayFollow()
	if afterStep && r.Elapsed(ended, arrived) > min(r.Within, facts.RealEnd) && !facts.QueuesOf(r).CameOnTime(d, r.AttemptsOf(d)) {
		own.stepped, own.took = true, r.Elapsed(began, arrived)
	}
	return own
}

func (d delay) String() string {
	if d.stepped {
		return "after " + About(d.real) + " of real time, and up to " + About(d.took) + " on the fake clock"
	}
	return "after about " + About(d.took)
}

// longestDelay has the max of each time of the emails that came after a step.
func longestDelay(r *facts.Run) (longest delay) {
	ended := r.FaultEnded()
	for _, d := range r.Arrived() {
		if late := delayOf(r, d, ended); late.stepped {
			longest.took, longest.real = max(longest.took, late.took), max(longest.real, late.real)
		}
	}
	return longest
}

func checkDelays(r *facts.Run) (all []finding) {
	ended := r.FaultEnded()
	for _, d := range r.Arrived() {
		if late := delayOf(r, d, ended); late.overdue {
			all = append(all, findingIn(r, d, overdue, because(tooLate, late.String()), result.MailDelayed))
		}
	}
	return all
}

func checkUnexpected(r *facts.Run) []finding {
	return facts.Map(r.Unexpected, func(e *facts.Email) finding {
		return newFinding(r, unwanted, whyUnexpected(r, e), result.MailUnexpected, e.Recipient, e.Subject, e.Copies)
	})
}

var changeExemptions = exemptions[facts.Delivery]{
	{"subject-only-extended", func(r *facts.Run, d facts.Delivery) bool { return facts.OnlyExtended(r.Model, d) }},
}

// checkChanged finds the emails that arrived with a subject which matches nothing, in place of a promised one.
func checkChanged(r *facts.Run) []finding {
	return changeExemptions.findings(r, facts.Filter(r.Deliveries, func(d facts.Delivery) bool { return d.Changed }), func(d facts.Delivery) finding {
		original := facts.Delivery{Promise: d.Promise}
		c := because(emailChanged, fmt.Sprintf("its subject should be %q, and is %q", original.Name(), d.Name()))
		f := findingIn(r, d, unwanted, c.formerly(whyMissing(r, original, nil).id), result.MailUnexpected)
		f.about, f.mayCome = d.Email, r.PendingJobs() > 0
		return f
	})
}

var pendingExemptions = exemptions[int]{
	{"pending-on-silent-connection", func(r *facts.Run, _ int) bool { return r.Silence != nil }},
	{"pending-outcome-unknown", func(r *facts.Run, _ int) bool { return !r.AllOutcomesKnown() }},
	{"pending-may-be-missing-email", func(r *facts.Run, _ int) bool { return r.Outstanding() > 0 }},
	{"pending-may-be-void-order", func(r *facts.Run, _ int) bool { return r.OrdersFailed()+len(r.Excused)+len(r.Cancels) > 0 }},
	{"pending-may-be-notice", func(r *facts.Run, _ int) bool {
		return slices.ContainsFunc(r.Attempts, func(a facts.Attempt) bool { return !a.Stored && !r.Matters(a) })
	}},
	{"pending-already-repeated", func(r *facts.Run, _ int) bool { return sum(checkCopies(r), of(avoidable, queuedTwice)) > 0 }},
}

// checkPending finds emails that will be sent again, but only if nothing else can be what pending counts.
func checkPending(r *facts.Run) []finding {
	if r.PendingJobs() <= 0 { // never without a fault: what pending counts there is usual
		return nil
	}
	return pendingExemptions.findings(r, []int{r.PendingJobs()}, func(n int) finding {
		return finding{cause: cause{id: stillPending}, class: willRepeat, n: n}
	})
}

var failedOrderExemptions = exemptions[record.Order]{
	{"order-fails-without-fault", func(r *facts.Run, o record.Order) bool { return r.FaultFree() || !r.IsCustomer(o.Email) }},
	{"order-met-broken-process", func(r *facts.Run, _ record.Order) bool {
		return r.Kills || r.Ever(facts.Killed, facts.Terminated, facts.Paused)
	}},
	{"order-met-broken-step", func(r *facts.Run, _ record.Order) bool { return len(r.Cases) > 0 }},
	{"order-met-flood", func(r *facts.Run, _ record.Order) bool { return r.Flood != nil }},
	{"order-of-refused-address", func(r *facts.Run, o record.Order) bool { return r.Refuses(o.Email) }},
	{"order-met-no-fault", func(r *facts.Run, o record.Order) bool {
		own := r.AttemptsTo[o.Email]
		couldNotConnect := r.InRequest && len(own) == 0
		return !couldNotConnect && !slices.ContainsFunc(own, func(a facts.Attempt) bool { return a.Fault != "" && a.From < o.To })
	}},
}

// checkOrders finds those that fail because the mail server does.
func checkOrders(r *facts.Run) []finding {
	return failedOrderExemptions.findings(r, facts.Filter(r.Orders, func(o record.Order) bool { return o.Failed != "" }), func(record.Order) finding {
		return finding{cause: cause{id: ordersFail}, class: failedOrder, n: 1}
	})
}

func whyUnexpected(r *facts.Run, e *facts.Email) cause {
	switch {
	case facts.MeantFor(r, e) != "":
		return because(wrongRecipient, e.Why)
	case !r.OrderFailed(e.Recipient) || r.Cancelled[e.Recipient] || len(r.Promises[e.Recipient]) > 0:
		return because(unlisted, e.Why)
	}
	return inCase(r, e.Recipient, because(beforeCommit, "the order failed, and expect does not list it, but its email arrived"))
}
