package judge

import (
	"slices"

	"mailproof/harness/faults"
	"mailproof/harness/targets/application"
)

const (
	useOrder = "If orders failed during the fault, their emails count as missing. Write order instead of workload: then mailproof knows " +
		"which orders succeeded, and may kill the process that takes them."
	useQueue       = "Send from a queue instead of the request, so that an order does not depend on the mail server. " + useOutbox
	retryRejected  = `A 4xx reply means "try again later", and any mail server may send one. Retry such emails after a delay: most job queues have a setting for it.`
	retryClosed    = "Keep each email until a mail server has accepted it. After an error, open a new connection and try again, for hours, not for seconds."
	finishWhenTold = "After SIGTERM, take no new emails, finish those in progress, and note them as sent. Most job queues have a setting for this (graceful or warm shutdown)."
)

// whyLate is the advice for an email that has arrived after within.
func (t *tally) whyLate(d delivery) string {
	if t.record.unbroken() && t.attempts(d)[0].Stored && t.record.Unconnected == 0 {
		return sendFaster
	}
	return sendSooner
}

// overlap reports whether the second attempt began while the sender of the first still waited.
func (t *tally) overlap(first, second row) bool {
	return second.From < first.To && t.history.answered(first) && second.Session != first.Session
}

// anyDuplicate reports whether an avoidable duplicate of the run has some evidence.
func (t *tally) anyDuplicate(has func(first, second row) bool) bool {
	return slices.ContainsFunc(t.deliveries, func(d delivery) bool {
		return d.email != nil && len(d.copies) > 1 && has(d.copies[0], d.copies[1]) && !t.history.unavoidable(d.copies[0], d.copies[1])
	})
}

const (
	sendSooner   = "Look at the delays between the retries, and at the time after which the job queue gives the jobs of a dead worker to another one."
	sendFaster   = "Nothing failed: the first attempt began late. If the application is only slow, or the machine is busy, raise within or lower orders."
	sameKey      = "Send an Idempotency-Key with each email, and the same one in each attempt. Then Resend removes the duplicates."
	noDuplicates = "To avoid the unavoidable duplicates too, use a provider that removes them by a key (Resend: Idempotency-Key), with the same key in each attempt."
)

// whyAgain explains an avoidable duplicate.
func (t *tally) whyAgain(first, second row) cause {
	if c, explains := t.whyOrderedTwice(first, second); explains {
		return c
	}
	h := t.history
	between := func(what ...string) bool { return h.happened(first.From, second.From, what...) }
	const had = "the sender had the 250"
	switch {
	case first.Transport == "resend":
		return because(noKey, "the second attempt did not have the key of the first", sameKey)
	case t.endedInBatch(first, second):
		return because(batchRepeated, had+", and had gone on to other emails when it was interrupted", faults.NoteAtOnce)
	case len(h.cases) > 0 && (t.record.Copies < 2 || Since(second.From, first.To) >= noting || !h.answered(first) || between(application.Killed)):
		return t.inCase(RecipientOf(first), because(repeatedInOutage,
			"the fault allows one duplicate of an email in progress, or one for each queue in a row, and this is another",
			"Its job was queued or taken again; the evidence does not show which. "+t.record.IfAvoidable))
	case t.overlap(first, second), h.answered(first) && t.anyDuplicate(t.overlap), t.record.Copies > 1 && !between(application.Killed) && h.answered(first):
		return because(twoSenders, "its job was taken twice, or queued twice",
			"A sender must claim an email before it sends it, for example with SELECT … FOR UPDATE SKIP LOCKED, and for longer than sending can take. "+
				"A cron job needs a lock. If a process never runs twice at once, say so with single: yes.")
	case between(application.Terminated) && t.anyDuplicate(t.endedInBatch):
		return because(batchRepeated, "its sender got SIGTERM, and the whole batch was sent again", faults.NoteAtOnce)
	case between(application.Terminated):
		return because(noGracefulStop, "its sender got SIGTERM, and did not note it as sent", finishWhenTold)
	case !h.answered(first):
		return because(shortTimeout, "the sender did not wait for the reply",
			"Wait up to ten minutes after the end of an email (RFC 5321, 4.5.3.2.6); short limits are fine before that.")
	case between(application.Killed):
		return because(batchRepeated, had+" long before it was killed", faults.NoteAtOnce)
	case slices.ContainsFunc(h.rows, func(a row) bool {
		return !a.Stored && a.Session == first.Session && a.Fault != "" && a.DotAt == 0 && a.From < first.DotAt && a.To >= first.From
	}):
		return because(recipientsRepeated, "it was sent again to all recipients after one was rejected", "Send again only to the recipients that were rejected.")
	case between(application.Paused), first.Fault != "" && Since(first.To, first.From) >= noting:
		return because(shortTimeout, "the 250 came late, and the email was sent again after it",
			"Look for a time limit that is shorter than sending can take. If it is the job's lease, the job is taken twice; "+
				"if it is that of a transaction, the record of the 250 is rolled back.")
	case t.failedBetween(first, second) && t.bystanderRepeated():
		return t.afterOtherChannel(first, second, because(batchRepeated, had+", and sent it again after another email failed", faults.NoteEach))
	}
	return because(repeated, had+", and nothing disturbed that attempt",
		"Its job was queued twice, taken twice, or not marked as done. Compare the job ids of both attempts in the application's log.")
}

// endedInBatch reports whether the sender had gone on to other emails when a process was ended.
func (t *tally) endedInBatch(first, second row) bool {
	return t.record.Copies < 2 && t.history.answered(first) && slices.ContainsFunc(t.history.events, func(e application.Event) bool {
		return (e.What == application.Killed || e.What == application.Terminated) && first.To < e.At && e.At <= second.From && t.history.movedOn(first, e.At)
	})
}

func (t *tally) failedBetween(first, second row) bool {
	return slices.ContainsFunc(t.history.rows, func(a row) bool {
		return a.Fault != "" && a.From >= first.From && a.From <= second.From && (!a.Stored || !t.history.answered(a) || misled(a))
	})
}

// bystanderRepeated reports whether the failure of one email can explain the duplicates of others. It cannot if
// only emails come twice that had failed themselves, and one of them although nothing failed after its first copy:
// that looks like a retry which is queued twice.
func (t *tally) bystanderRepeated() bool {
	explained := true
	for _, d := range t.deliveries {
		if d.email == nil || len(d.copies) < 2 {
			continue
		}
		if t.attempts(d)[0].Fault == "" {
			return true
		}
		explained = explained && t.failedBetween(d.copies[len(d.copies)-2], d.copies[len(d.copies)-1])
	}
	return explained
}

func (t *tally) whyUnexpected(e *email) cause {
	switch {
	case t.meantFor(e) != "":
		return because(wrongRecipient, e.why, "Make a new message for each email. A mailer object that is used again may keep its recipients or its text after an error.")
	case !t.record.orderFailed(e.recipient) || t.cancelled[e.recipient] || len(t.promises[e.recipient]) > 0:
		return because(unlisted, e.why, "Send an email only after its order is committed, and check just before sending that the order still holds.")
	}
	const detail = "the order failed and was rolled back, but its email arrived"
	if t.inRequest {
		return t.inCase(e.recipient, because(beforeCommit, detail, "An email cannot be rolled back. "+useOutbox))
	}
	return t.inCase(e.recipient, queuedEarly(detail))
}

func queuedEarly(detail string) cause {
	return cause{id: beforeCommit, title: "The email is queued before COMMIT", detail: detail, advice: enqueueInside}
}
