package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/faults"
	"mailproof/harness/targets/application"
	"mailproof/internal/apptest/record"
	"mailproof/reports"
)

// awaited returns the missing emails that count. A run whose fault was not injected is cut short: there,
// those of acknowledged orders count that it has awaited for all of within.
func (t *tally) awaited() []delivery {
	r, missing := t.record, t.missing()
	if r.Silence != nil && len(missing) <= r.Silence.Emails {
		return nil
	}
	return slices.DeleteFunc(missing, func(d delivery) bool {
		o, ordered := r.orderOf(d.promise.recipient)
		due := ordered && o.Failed == "" && t.IsCustomer(o.Email) && Since(r.Closed, o.From) >= t.Within && r.ahead(r.Closed) >= t.Delay
		return r.Skipped != "" && !due
	})
}

// Awaited counts the missing emails that would be findings if the run ended now.
func (m *Model) Awaited(r *Run) int { return len(m.count(r).awaited()) }

// final reports whether waiting cannot bring an email: it has no job, or each attempt is refused.
func (d defect) final() bool {
	return slices.Contains([]defect{orderForgotten, beforeCommit, keyReused, refusedForGood}, d)
}

// checkMissing also shares out what pending counts. That is one number for all customers, so it speaks only
// for emails that can have a job.
func (t *tally) checkMissing() (all []finding) {
	r, jobs, stopped := t.record, t.pending(t.record), t.stopped()
	for _, d := range t.awaited() {
		f := t.foundIn(d, absent, t.whyMissing(d, stopped), reports.MailNotArrived)
		switch {
		case r.Silence != nil:
			f.mayCome = r.Silence.Lasted < r.Silence.Allowed
		case jobs <= 0, len(r.Excused) > 0, f.id.final(), (f.id == dualWrite || f.id == retryIgnored) && t.neverQueued(d.promise.recipient):
		case f.id == jobLost, f.id == sendingStops:
			// A job that has not moved is not late. Unless the clock was moved, a lease may still bring it back in time.
			jobs--
			f.mayCome = !t.WithinWritten && !r.clockMoved()
		default:
			jobs--
			f.mayCome, f.waits = true, !r.clockMoved()
			if f.id == notRetried && f.waits {
				f.title, f.advice = "After a temporary error of the mail server, the retry has not come in time", sendSooner
			}
		}
		all = append(all, f)
	}
	return all
}

// neverQueued reports whether a broken step or service kept an order from storing its job.
func (t *tally) neverQueued(customer string) bool {
	_, broken := t.record.placeOf(customer)
	return broken && t.record.Schedule == nil
}

// stopped returns the last customers of a run, if nothing was sent to any of them although one ordered when
// all was repaired.
func (t *tally) stopped() (customers []string) {
	r, struck, undisturbed := t.record, int64(0), false
	for _, e := range r.Events {
		if slices.Contains([]string{application.Killed, application.Terminated, application.Paused}, e.What) {
			struck = e.At
		}
	}
	for _, c := range t.history.cases {
		struck = max(struck, c.To)
	}
	for _, o := range slices.Backward(r.Orders) {
		if len(t.history.of[o.Email]) > 0 {
			break
		}
		if o.Failed == "" && slices.ContainsFunc(t.promises[o.Email], required) {
			customers, undisturbed = append(customers, o.Email), undisturbed || o.From > struck
		}
	}
	if struck == 0 || !undisturbed || len(customers) < 2 {
		return nil
	}
	return customers
}

const lookInLog = "The cause is not known. Look for this recipient in the application's log."

// whyMissing says only what was seen: an application that seems to have given up may try again tomorrow.
func (t *tally) whyMissing(d delivery, stopped []string) cause {
	r, h, attempts, customer := t.record, t.history, t.attempts(d), d.promise.recipient
	if c, explains := t.whyMissingAfterRepeat(customer, attempts, stopped); explains {
		return c
	}
	switch {
	case r.Silence != nil:
		return because(noTimeout, "it waits behind the silent connection", "Give the mail client a time limit for connecting and for each reply, and try again after it.")
	case len(attempts) > 0 && permanent(attempts[len(attempts)-1]) && len(r.Excused) == 0:
		return whyRefused(attempts[len(attempts)-1])
	case t.beforeAnyFault(customer):
		return t.whyMissingWithoutFault()
	case t.forgotten(customer):
		return t.inCase(customer, because(orderForgotten, "its order succeeded, but expect does not list it",
			"Let the order fail when its write fails. If the customer does see an error, let the command order end with a status other than 0."))
	case slices.Contains(stopped, customer):
		return t.whyStopped(stopped[0])
	case len(r.chains()) > 0:
		return t.whyMissingInChain(customer)
	case len(h.cases) > 0:
		return t.whyMissingInCase(customer)
	case r.orderFailed(customer) && (t.inRequest || len(attempts) == 0):
		return because(dualWrite, "the order failed, but it exists, and its email does not come", useOutbox)
	case h.ever(application.Killed, application.Terminated):
		return t.whyMissingAfterEnd(attempts)
	case h.lackedReset(attempts):
		return because(noReset, "MAIL got 503, because the transaction of an earlier email was still open",
			"A rejected RCPT or DATA does not end the SMTP transaction. Send RSET before the next email, or open a new connection.")
	case slices.ContainsFunc(r.Rows, r.excuses):
		return because(badAddressBlocks, "it was not sent after another address was refused",
			"A permanent error is final for that recipient only. Note the email as failed, and go on with the next one.")
	case len(attempts) > 0:
		return t.whyMissingAfter(attempts)
	case r.Unconnected > 0 || slices.ContainsFunc(h.of[""], func(a row) bool { return a.Fault != "" }):
		return because(notRetried, "attempts were refused before they named a recipient; no later one was seen", retryClosed)
	}
	return t.unexplained("no attempt for it reached the mail server")
}

// lackedReset reports whether a MAIL inside a transaction explains a missing email. That MAIL names no recipient.
// So for an email with attempts of its own, it does only if nothing has arrived since.
func (h *history) lackedReset(attempts []row) bool {
	return slices.ContainsFunc(h.of[""], func(nested row) bool {
		return !nested.HTTP() && nested.Code == 503 && nested.Fault == "" &&
			(len(attempts) == 0 || !slices.ContainsFunc(h.rows, func(a row) bool { return a.Stored && a.From > nested.From }))
	})
}

func (t *tally) unexplained(detail string) cause {
	advice := "Look for this recipient in the application's log."
	if t.record.IfLost != "" {
		advice += " What often helps with this fault: " + t.record.IfLost
	}
	return because(lostUnexplained, detail, advice)
}

// beforeAnyFault reports whether a customer's email was missing before a fault had struck.
func (t *tally) beforeAnyFault(customer string) bool {
	r, h := t.record, t.history
	if r.unbroken() || r.Skipped != "" || r.Witness == "" {
		return true
	}
	if _, broken := r.placeOf(customer); broken || len(h.cases) == 0 || r.Schedule != nil || len(h.of[customer]) > 0 {
		return false
	}
	struck := h.cases[0].From
	if o, ordered := r.orderOf(customer); ordered {
		return o.To < struck && t.Delay == 0
	}
	overtaken := 0 // by emails that always come after it
	for other, attempts := range h.of {
		own, theirs := t.turns[customer], t.turns[other]
		if attempts[0].From < struck && own[0] > 0 && theirs[0] > own[0] && theirs[1] > own[1] {
			overtaken++
		}
	}
	return overtaken >= h.parallel
}

func (t *tally) whyMissingWithoutFault() cause {
	advice := lookInLog + " A job that is queued before its order's COMMIT is lost when the worker is quicker."
	switch {
	case t.record.unbroken() && t.Expect:
		advice += " If it should get no email, leave it out in expect."
	case t.record.unbroken():
		advice += " If it should get no email, set expect to a command that prints those who should."
	}
	return because(lostWithoutFault, "no fault had struck", advice)
}

func (t *tally) whyStopped(last string) cause {
	const detail = "no attempt was seen for this order, nor for any later one"
	if len(t.history.cases) == 0 || t.record.Schedule != nil {
		return because(sendingStops, detail, lookForStopped)
	}
	p := t.record.lastBefore(last)
	return because(sendingStops, "after "+p.String()+", "+detail, lookForStopped).in(p.process())
}

// permanent reports whether a server has refused an attempt by itself, and would refuse the same one again.
func permanent(a row) bool {
	if a.Fault != "" {
		return false
	}
	if !a.HTTP() {
		return a.Code/100 == 5
	}
	return a.Code/100 == 4 && a.Code != 408 && a.Code != 429 && !strings.Contains(a.Reply, "concurrent_idempotent_requests")
}

func whyRefused(last row) cause {
	detail := fmt.Sprintf("refused with %d, which is permanent", last.Code)
	if last.Transport == "resend" && last.Code == 409 {
		return because(keyReused, detail, "Store a batch or an email with its key before the first attempt, and repeat it unchanged. New emails need a new batch with a new key.")
	}
	return because(refusedForGood, detail, "Repeating this request cannot help. The reply in the timeline says what is wrong with it.")
}

func (t *tally) whyMissingAfterEnd(attempts []row) cause {
	how, advice := "was killed", faults.SurviveKill
	if !t.history.ever(application.Killed) {
		how = "got SIGTERM"
	} else if t.record.Kills {
		advice = cmp.Or(t.record.IfLost, advice)
	}
	if t.pending(t.record) > 0 {
		advice = keepUntilSent
	}
	if len(attempts) > 0 {
		return because(jobLost, "its sender "+how+"; no later attempt was seen", advice)
	}
	return because(jobLost, "no attempt was seen; a process "+how, advice)
}

func (t *tally) whyMissingAfter(attempts []row) cause {
	last, then := attempts[len(attempts)-1], "no later attempt was seen"
	if len(attempts) > 1 {
		then = fmt.Sprintf("that was the last of %d attempts", len(attempts))
	}
	rejected := func(how string) string { return fmt.Sprintf("rejected with %d%s; %s", last.Code, how, then) }
	switch {
	case last.Code/100 != 2 && slices.ContainsFunc(t.history.of[""], func(a row) bool {
		return !a.HTTP() && a.From > last.From && a.Sender != "" && a.Code == 0 && a.Fault == "" && a.To != 0
	}):
		return because(notRetried, "the attempt failed, and later ones ended after MAIL FROM, without a recipient",
			"A retry may have run with an empty list of recipients. Build the recipients and the body again for each attempt.")
	case !t.history.answered(last):
		return because(notRetried, "the connection ended without a reply; "+then, retryClosed)
	case failedInBatch(last):
		return because(batchErrorIgnored, "its batch got status 200, with an error for this email; "+then,
			"The reply to a batch has a result for each email, and most SDKs raise no error. Read each result, and send again only the emails that failed.")
	case last.Code/100 == 2:
		return t.unexplained("an attempt was accepted, but for another email")
	case last.HTTP():
		return because(notRetried, rejected(""), `This response means "try again later". Retry such emails after a delay: most job queues have a setting for it.`)
	case last.DotAt > 0:
		return because(notRetried, rejected(" after the final dot"), "Read the reply to the end of the email: only 250 means that it was accepted. After a 4xx, try again later.")
	case slices.ContainsFunc(t.history.rows, func(a row) bool {
		return a.Stored && a.Session == last.Session && last.From < a.DotAt && last.To >= a.From
	}):
		return because(recipientIgnored, rejected(", while another recipient of the email was accepted"),
			"Many mail clients raise no error if at least one recipient, such as a Bcc, was accepted: they only return the rejected ones (smtplib: the result of sendmail; Nodemailer: info.rejected). "+
				"Read that result, and try again later for those recipients.")
	}
	return because(notRetried, rejected(""), retryRejected)
}

// forgotten reports whether a broken step or service has lost the order itself: expect does not list it,
// and no service was seen to store it.
func (t *tally) forgotten(customer string) bool {
	r := t.record
	p, broken := r.placeOf(customer)
	listed := slices.ContainsFunc(slices.Concat(r.Listed, r.Unlisted), func(l record.Line) bool { return l.Recipient == customer })
	return broken && r.Listed != nil && len(r.Orders) > 0 && !listed && len(t.history.cases) > 0 && !slices.Contains(p.Committed, customer) &&
		len(t.history.of[customer]) == 0
}
