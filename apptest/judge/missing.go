package judge

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"mailproof/apptest/facts"
	"mailproof/apptest/record"
	"mailproof/apptest/result"
)

var missingExemptions = exemptions[facts.Delivery]{
	{"handed-over", func(_ *facts.Run, d facts.Delivery) bool { return d.Handover == facts.JustifiedHandover }},
	// Its order failed or was cancelled, its address is refused, or it does not always come.
	{"not-promised", func(_ *facts.Run, d facts.Delivery) bool { return d.Optional }},
	{"on-silent-connection", func(r *facts.Run, _ facts.Delivery) bool {
		return r.Silence != nil && len(r.Missing()) <= r.Silence.Emails
	}},
	{"behind-slow-dead-addresses", func(r *facts.Run, d facts.Delivery) bool {
		_, slow, _ := facts.DeadProgress(r)
		return slow && r.BehindDead(d.Promise.Recipient)
	}},
	// The mail server never stopped deferring it, or only after so long that its sender may have given up.
	{"still-deferred", func(r *facts.Run, d facts.Delivery) bool {
		return r.Defers(d.Promise.Recipient) && (r.Deferral.Until == 0 || r.ClockAhead(r.Deferral.Until) > r.Delay)
	}},
	// Whose email that was is a guess, and it fails the run as a wrong recipient.
	{"may-be-in-shared-email", func(r *facts.Run, d facts.Delivery) bool {
		return slices.ContainsFunc(r.Unexpected, func(e *facts.Email) bool {
			return e.Recipient == d.Promise.Recipient && slices.Contains(e.With, facts.MeantFor(r, e))
		})
	}},
	// A run whose fault was not injected ends early. Only what it has awaited for all of within counts.
	{"run-cut-short", func(r *facts.Run, d facts.Delivery) bool {
		o, ordered := r.OrderOf(d.Promise.Recipient)
		confirmed := ordered && o.Failed == "" && r.IsCustomer(o.Email)
		overdue := confirmed && facts.Since(r.Closed, o.From) >= r.Within && r.ClockAhead(r.Closed) >= r.Delay
		return r.Skipped != "" && !overdue
	}},
}

// Awaited counts the missing emails that would be findings if the run ended now.
func Awaited(m *facts.Model, r *facts.Record) int {
	run := m.Read(r)
	return sum(withRetryProbe(run, checkMissing(run)), of(absent))
}

// final reports whether waiting cannot bring an email: it has no job, or each attempt is refused.
func (d defect) final() bool {
	return slices.Contains([]defect{orderForgotten, jobTooEarly, keyReused, refusedForGood}, d)
}

// checkMissing also shares out what pending counts. That is one number for all customers, so it speaks only
// for emails that can have a job.
func checkMissing(r *facts.Run) []finding {
	jobs := r.PendingJobs()
	stopped := facts.StopOf(r).Customers
	return missingExemptions.findings(r, facts.Filter(r.Deliveries, func(d facts.Delivery) bool { return d.Email == nil }), func(d facts.Delivery) finding {
		f := findingIn(r, d, absent, whyMissing(r, d, stopped), result.MailNotArrived)
		p, metCase := r.CaseOf(d.Promise.Recipient)
		mayBeInOutbox := p.Refused() && f.symptom == missingBeforeQueue
		hasNoJob := !mayBeInOutbox && slices.Contains([]defect{dualWrite, errorSwallowed, retryIgnored}, f.id)
		neverQueued := metCase && r.Schedule == nil && hasNoJob
		retry, queued := facts.QueuesOf(r).RetryOf(d, r.AttemptsOf(d))
		switch {
		case d.Handover == facts.NeedlessHandover:
			f.handedOver = true
			f.mail.Detail += "; handed-over lists it, but its outcome was known, and its address was not rejected for good"
		case f.symptom == missingBehindDeferral:
			mayPause := !facts.CirclesAtDeferral(r) && (!r.NoTimers || !r.ClockMoved())
			f.mayCome, f.waits = mayPause, mayPause
		case f.id == retriesStop:
			f.mayCome = !outwaitedControl(r, d)
		case f.id == badAddressBlocks && r.BehindDead(d.Promise.Recipient):
			f.mail.Detail = fmt.Sprintf("it was not sent after %d dead addresses in a row", r.Dead.Count)
			if _, _, circles := facts.DeadProgress(r); !circles && (!r.NoTimers || !r.ClockMoved()) {
				f.mayCome, f.waits = true, true // a circuit breaker may pause the sender
			}
		case queued && !f.id.final() && !neverQueued:
			jobs--
			f = withRetry(f, retry)
		case r.Silence != nil:
			f.mayCome = r.Silence.Lasted < r.Silence.Allowed
		case jobs <= 0, len(r.Excused) > 0, f.id.final(), neverQueued:
		case f.interrupted, f.id == sendingStops && facts.BrokeApplication(r.History):
			// A job that has not moved is not late. Unless the clock was moved, a lease may still bring it back in time.
			jobs--
			f.mayCome = !r.WithinWritten && !r.ClockMoved()
		default:
			jobs--
			f.mayCome, f.waits = true, !r.ClockMoved()
		}
		addAftermath(r, &f)
		return f
	})
}

// waitsBehindStop are the defects that only say that no further attempt came. None can come once all sending has stopped.
var waitsBehindStop = []defect{jobLost, notRetried, lostInOutage, lostUnexplained}

// whyMissing says only what was seen: an application that seems to have given up may try again tomorrow. stopped are
// the customers to whom nothing was sent any more.
func whyMissing(r *facts.Run, d facts.Delivery, stopped []string) cause {
	own := whyMissingAlone(r, d, stopped)
	isGone := r.PendingJobs() >= 0 && r.PendingJobs() <= len(stopped) // pending counts only the later ones
	former := append([]defect{own.id, retryFails}, own.formerIDs...)
	switch {
	case len(stopped) == 0, !slices.Contains(waitsBehindStop, own.id):
		return own
	case slices.Contains(stopped, d.Promise.Recipient):
		return whyStopped(r, noLaterAttempt).formerly(former...)
	case isGone:
		return own
	}
	return whyStopped(r, "it had not been sent again when all sending stopped").formerly(former...)
}

func whyMissingAlone(r *facts.Run, d facts.Delivery, stopped []string) cause {
	attempts, customer := r.AttemptsOf(d), d.Promise.Recipient
	if facts.IsRetryProbe(r.Record, r.History, customer) {
		return whyProbeMissing(r)
	}
	if c, explains := whyMissingAfterRepeat(r, customer, attempts, stopped); explains {
		return c
	}
	refused := facts.Filter(r.Attempts, func(a facts.Attempt) bool { return r.Refuses(a.Recipient) })
	switch {
	case r.Silence != nil:
		return because(noTimeout, "it had not arrived while the silent connection was still open")
	case len(attempts) > 0 && facts.Permanent(attempts[len(attempts)-1]) && len(r.Excused) == 0:
		return whyRefused(attempts[len(attempts)-1])
	case len(attempts) == 0 && r.FaultFree() && allQueued(r):
		return because(neverSent, "pending counts it, and no attempt was seen").formerly(lostWithoutFault)
	case beforeAnyFault(r, customer):
		return because(lostWithoutFault, "no fault had been injected")
	case facts.Forgotten(r.Record, r.History, customer):
		return inCase(r, customer, because(orderForgotten, succeededUnlisted))
	case slices.Contains(stopped, customer) && facts.BrokeApplication(r.History):
		return whyStopped(r, noLaterAttempt)
	case len(r.Chains()) > 0:
		return whyMissingInChain(r, customer)
	case len(r.Cases) > 0:
		return whyMissingInCase(r, customer)
	case r.OrderFailed(customer) && (r.InRequest || len(attempts) == 0):
		return because(dualWrite, "the order failed, but expect lists it, and its email does not come")
	case r.Ever(facts.KeptDown) && len(attempts) > 0: // these came after the start
		return whyMissingAfter(r, attempts)
	case r.Ever(facts.Killed, facts.Terminated):
		return whyMissingAfterEnd(r, attempts)
	case r.LackedReset(attempts):
		return because(noReset, "MAIL got 503, because the transaction of an earlier email was still open").after(r.Abandoned(503)[:1])
	case behindDeferral(r.Record, r.History, customer):
		return because(badAddressBlocks, "it was not sent while another address got 450").as(missingBehindDeferral).after(r.AttemptsTo[r.Deferral.Recipient])
	case r.Fault == facts.AccountRejected && len(attempts) == 0:
		return because(notRetried, "the account was rejected for some seconds, and no attempt named this recipient").as(missingAfterAccount)
	case len(refused) > 0:
		return because(badAddressBlocks, "it was not sent after another address was refused").after(refused[:1])
	case len(attempts) > 0:
		return whyMissingAfter(r, attempts)
	case r.Unconnected > 0 || slices.ContainsFunc(r.AttemptsTo[""], func(a facts.Attempt) bool { return a.Fault != "" }):
		return whyMissingUnnamed(r)
	case silenceEnded(r.Record):
		return because(notRetried, "a connection got no response, and no attempt for this email followed").as(missingAfterConnection)
	}
	return because(lostUnexplained, "no attempt for it reached the mail server")
}

// beforeAnyFault reports whether a customer's email was missing before a fault had taken effect.
func beforeAnyFault(r *facts.Run, customer string) bool {
	_, metCase := r.CaseOf(customer)
	o, ordered := r.OrderOf(customer)
	switch {
	case r.FaultFree(), r.Skipped != "", r.Witness == "":
		return true
	case metCase, len(r.Cases) == 0, r.Schedule != nil, len(r.AttemptsTo[customer]) > 0:
		return false
	case ordered:
		return o.To < r.Cases[0].From && r.Delay == 0
	}
	own := r.Turns[customer]
	overtakers := facts.Filter(slices.Collect(maps.Keys(r.AttemptsTo)), func(other string) bool {
		alwaysLater := own[0] > 0 && r.Turns[other][0] > own[0] && r.Turns[other][1] > own[1]
		return alwaysLater && r.AttemptsTo[other][0].From < r.Cases[0].From
	})
	return len(overtakers) >= r.Parallel
}

const (
	noLaterAttempt    = "no further attempt was seen, for this order or a later one"
	succeededUnlisted = "its order succeeded, but expect does not list it"
)

func whyStopped(r *facts.Run, detail string) cause {
	stop := facts.StopOf(r)
	if !stop.HasCase {
		return because(sendingStops, detail).formerly(jobLost) // if no order followed the kill
	}
	return because(sendingStops, "after "+stop.Case.String()+", "+detail).in(stop.Case.Process())
}

// whyMissingUnnamed is for failures that may have been those of any email. Only their number can show that some
// were not retried.
func whyMissingUnnamed(r *facts.Run) cause {
	c := because(notRetried, "attempts were refused before they named a recipient, and none named this one").as(missingAfterConnection)
	if r.Unconnected+len(facts.UnnamedAfter(r.History, 0)) > len(r.Missing()) {
		c.id = lostUnexplained
		return c.formerly(notRetried)
	}
	return c
}

func whyRefused(last facts.Attempt) cause {
	detail := fmt.Sprintf("refused with %d, which is permanent", last.Code)
	if last.Transport == "resend" && last.Code == 409 {
		return because(keyReused, detail)
	}
	return because(refusedForGood, detail)
}

// whyMissingAfterEnd names a job that was not recovered only if the run shows one: a missing email whose sender was
// ended. The other losses of that run join its finding.
func whyMissingAfterEnd(r *facts.Run, attempts []facts.Attempt) cause {
	c := because(lostUnexplained, "no attempt for it reached the mail server").as(missingAfterInterruption).formerly(jobLost)
	c.interrupted = true
	if slices.ContainsFunc(r.Missing(), func(d facts.Delivery) bool { return describeEnd(r, r.AttemptsOf(d)) != "" }) {
		c.id = jobLost
	}
	if len(attempts) > 0 {
		c.detail = cmp.Or(describeEnd(r, attempts), "its last attempt did not store it") + "; no later attempt was seen"
	}
	return c
}

// describeEnd says how mailproof ended the sender of the last of some attempts, "" if it did not.
func describeEnd(r *facts.Run, attempts []facts.Attempt) string {
	if len(attempts) == 0 {
		return ""
	}
	switch end, _ := r.Senders.EndOf(attempts[len(attempts)-1]); end.Kind {
	case facts.Killed:
		return "its sender was killed"
	case facts.Terminated:
		return "its sender got SIGTERM"
	}
	return ""
}

func whyMissingAfter(r *facts.Run, attempts []facts.Attempt) cause {
	last := attempts[len(attempts)-1]
	then := "no later attempt was seen"
	if len(attempts) > 1 {
		then = fmt.Sprintf("that was the last of %d attempts within %s", len(attempts), About(max(time.Second, r.Elapsed(attempts[0].From, last.From))))
	} else if len(facts.UnnamedAfter(r.History, last.From)) > 0 {
		then = "no later attempt named this recipient"
	}
	rejected := func(how string) string { return fmt.Sprintf("rejected with %d%s; %s", last.Code, how, then) }
	emptyRetry := func(a facts.Attempt) bool { return a.From > last.From && a.Sender != "" && a.To != 0 }
	switch {
	case last.Code/100 != 2 && slices.ContainsFunc(r.Abandoned(0), emptyRetry):
		return because(notRetried, "the attempt failed, and later ones ended after MAIL FROM, without a recipient")
	case !r.GotReply(last):
		return because(notRetried, "the connection ended without a reply; "+then).as(missingAfterConnection)
	case facts.FailedInBatch(last):
		return because(batchErrorIgnored, "its batch got status 200, with an error for this email; "+then)
	case last.Code/100 == 2:
		return because(lostUnexplained, "an attempt was accepted, but for another email")
	case last.HTTP():
		return because(notRetried, rejected(""))
	case last.DotAt > 0:
		return because(notRetried, rejected(" after the final dot"))
	case slices.ContainsFunc(r.Attempts, func(a facts.Attempt) bool { return facts.SameTransaction(last, a) }):
		return because(recipientIgnored, rejected(", while another recipient of the email was accepted"))
	}
	return because(notRetried, rejected(""))
}

var occasionTexts = map[record.Occasion]string{
	record.AtOnce:        "at the same time",
	record.AfterSuccess:  "right after the first request",
	record.AfterEmail:    "after the email had arrived",
	record.AfterRestart:  "after a restart",
	record.AfterFailure:  "after it had failed",
	record.AfterStep:     "after the first one had got its emails",
	record.AfterVoidStep: "after the first one had failed",
}

func describeRepeat(p record.Repeat) string {
	return either(p.InPlaceOf != "", "the customer placed a new order ", "the same order was sent again ") + occasionTexts[p.When]
}

// whyMissingAfterRepeat explains a missing email, if a second run of order does.
func whyMissingAfterRepeat(r *facts.Run, customer string, attempts []facts.Attempt, stopped []string) (cause, bool) {
	p, _ := facts.LastRepeat(r.Repeats, customer, r.Closed)
	switch {
	case p.When == record.AfterStep, p.When == record.AfterVoidStep:
		return inCase(r, customer, because(returnIgnored, describeRepeat(p)).as(missingAfterReturn)), true
	case r.Returned(customer):
		detail := describeRepeat(p)
		if slices.ContainsFunc(r.AttemptsTo[customer], func(a facts.Attempt) bool { return a.Deduplicated || a.Transport == "resend" && a.Code == 409 }) {
			detail += "; the provider had already seen its Idempotency-Key"
		}
		return because(returnIgnored, detail), len(r.Emails[customer]) > 0
	case p.When != record.AfterFailure, p.Failed != "":
		return cause{}, false
	case len(attempts) > 0 && (!r.InRequest || attempts[len(attempts)-1].From >= p.From): // its sender has lost it
		return cause{}, false
	case len(stopped) > 0:
		return whyStopped(r, noLaterAttempt), true
	}
	return inCase(r, customer, because(retryIgnored, "the order failed and its retry succeeded, but no attempt followed")), true
}

// allQueued reports whether pending counts exactly the missing emails.
func allQueued(r *facts.Run) bool {
	return r.Pending != nil && *r.Pending == len(r.Missing())
}

// behindDeferral reports whether a customer got no attempt while another address was deferred.
func behindDeferral(rec *facts.Record, h *facts.History, customer string) bool {
	isDeferring := rec.Deferral != nil && rec.Deferral.Until == 0
	return isDeferring && !rec.Defers(customer) && len(h.AttemptsTo[customer]) == 0
}

// silenceEnded reports whether the fault was a silent connection that is closed, so that no email still waits on it.
func silenceEnded(rec *facts.Record) bool {
	return rec.Fault == "silent-connection" && rec.Silence == nil
}
