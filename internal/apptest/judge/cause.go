package judge

import (
	"slices"

	"mailproof/internal/apptest/facts"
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
func whyLate(r *facts.Run, d facts.Delivery) string {
	if r.FaultFree() && r.AttemptsOf(d)[0].Stored && r.Unconnected == 0 {
		return sendFaster
	}
	return sendSooner
}

// overlap reports whether the second attempt began while the sender of the first still waited.
func overlap(r *facts.Run, first, second facts.Attempt) bool {
	return second.From < first.To && r.GotReply(first) && second.Session != first.Session
}

// anyDuplicate reports whether an avoidable duplicate of the run has some evidence.
func anyDuplicate(r *facts.Run, has func(r *facts.Run, first, second facts.Attempt) bool) bool {
	return slices.ContainsFunc(r.Arrived(), func(d facts.Delivery) bool {
		return len(d.Copies) > 1 && has(r, d.Copies[0], d.Copies[1]) && !r.Unavoidable(d.Copies[0], d.Copies[1])
	})
}

const (
	sendSooner   = "Look at the delays between the retries, and at the time after which the job queue gives the jobs of a dead worker to another one."
	sendFaster   = "Nothing failed: the first attempt began late. If the application is only slow, or the machine is busy, raise within or lower orders."
	sameKey      = "Send an Idempotency-Key with each email, and the same one in each attempt. Then Resend removes the duplicates."
	noDuplicates = "To avoid the unavoidable duplicates too, use a provider that removes them by a key (Resend: Idempotency-Key), with the same key in each attempt."
)

// whyAgain explains an avoidable duplicate.
func whyAgain(r *facts.Run, first, second facts.Attempt) cause {
	if c, explains := whyOrderedTwice(r, first, second); explains {
		return c
	}
	between := func(what ...facts.EventKind) bool { return r.Happened(first.From, second.From, what...) }
	rejected := func(a facts.Attempt) bool { return !a.Stored && a.Fault != "" && a.DotAt == 0 }
	// With several workers and an undisturbed first attempt, another worker may have sent the second.
	rivals := r.Copies > 1 && r.GotReply(first) && !between(facts.Killed)
	race := rivals && facts.Since(second.From, first.To) < facts.RecordingTime
	const had = "the sender had the 250"
	switch {
	case first.Transport == "resend":
		return because(noKey, "the second attempt did not have the key of the first", sameKey)
	case endedInBatch(r, first, second):
		return because(batchRepeated, had+", and had gone on to other emails when it was interrupted", facts.NoteAtOnce)
	case len(r.Cases) > 0 && !race:
		return inCase(r, facts.RecipientOf(first), because(repeatedInOutage,
			"the fault allows one duplicate of an email in progress, or one for each queue in a row, and this is another",
			"Its job was queued or taken again; the evidence does not show which. "+r.IfAvoidable))
	case overlap(r, first, second), r.GotReply(first) && anyDuplicate(r, overlap), rivals:
		return because(twoSenders, "its job was taken twice, or queued twice",
			"A sender must claim an email before it sends it, for example with SELECT … FOR UPDATE SKIP LOCKED, and for longer than sending can take. "+
				"A cron job needs a lock. If a process never runs twice at once, say so with single: yes.")
	case between(facts.Terminated) && anyDuplicate(r, endedInBatch):
		return because(batchRepeated, "its sender got SIGTERM, and the whole batch was sent again", facts.NoteAtOnce)
	case between(facts.Terminated):
		return because(noGracefulStop, "its sender got SIGTERM, and did not note it as sent", finishWhenTold)
	case !r.GotReply(first):
		return because(shortTimeout, "the sender did not wait for the reply",
			"Wait up to ten minutes after the end of an email (RFC 5321, 4.5.3.2.6); short limits are fine before that.")
	case between(facts.Killed):
		return because(batchRepeated, had+" long before it was killed", facts.NoteAtOnce)
	case slices.ContainsFunc(r.Attempts, func(a facts.Attempt) bool { return rejected(a) && facts.SameTransaction(a, first) }):
		return because(recipientsRepeated, "it was sent again to all recipients after one was rejected", "Send again only to the recipients that were rejected.")
	case between(facts.Paused), first.Fault != "" && facts.Since(first.To, first.From) >= facts.RecordingTime:
		return because(shortTimeout, "the 250 came late, and the email was sent again after it",
			"Look for a time limit that is shorter than sending can take. If it is the job's lease, the job is taken twice; "+
				"if it is that of a transaction, the record of the 250 is rolled back.")
	case len(failedBetween(r, first, second)) > 0 && bystanderRepeated(r):
		return afterOtherChannel(r, first, second, because(batchRepeated, had+", and sent it again after another email failed", facts.NoteEach))
	}
	return because(repeated, had+", and nothing disturbed that attempt",
		"Its job was queued twice, taken twice, or not marked as done. Compare the job ids of both attempts in the application's log.")
}

// endedInBatch reports whether the sender had gone on to other emails when a process was ended.
func endedInBatch(r *facts.Run, first, second facts.Attempt) bool {
	return r.Copies < 2 && r.GotReply(first) && slices.ContainsFunc(r.ProcessEvents, func(e facts.Event) bool {
		ended, between := e.Kind == facts.Killed || e.Kind == facts.Terminated, first.To < e.At && e.At <= second.From
		return ended && between && r.MovedOn(first, e.At)
	})
}

func failedBetween(r *facts.Run, first, second facts.Attempt) []facts.Attempt {
	return facts.Filter(r.Attempts, func(a facts.Attempt) bool { return r.Disturbed(a) && a.From >= first.From && a.From <= second.From })
}

// bystanderRepeated reports whether the failure of one email can explain the duplicates of others. It cannot if
// only emails come twice that had failed themselves, and one of them although nothing failed after its first copy:
// that looks like a retry which is queued twice.
func bystanderRepeated(r *facts.Run) bool {
	twice := facts.Filter(r.Arrived(), func(d facts.Delivery) bool { return len(d.Copies) > 1 })
	bystander := func(d facts.Delivery) bool { return r.AttemptsOf(d)[0].Fault == "" }
	return slices.ContainsFunc(twice, bystander) || !slices.ContainsFunc(twice, func(d facts.Delivery) bool {
		return len(failedBetween(r, d.Copies[len(d.Copies)-2], d.Copies[len(d.Copies)-1])) == 0
	})
}

func whyUnexpected(r *facts.Run, e *facts.Email) cause {
	switch {
	case r.MeantFor(e) != "":
		return because(wrongRecipient, e.Why, "Make a new message for each email. A mailer object that is used again may keep its recipients or its text after an error.")
	case !r.OrderFailed(e.Recipient) || r.Cancelled[e.Recipient] || len(r.Promises[e.Recipient]) > 0:
		return because(unlisted, e.Why, "Send an email only after its order is committed, and check just before sending that the order still holds.")
	}
	const detail = "the order failed and was rolled back, but its email arrived"
	if r.InRequest {
		return inCase(r, e.Recipient, because(beforeCommit, detail, "An email cannot be rolled back. "+useOutbox))
	}
	return inCase(r, e.Recipient, queuedEarly(detail))
}

func queuedEarly(detail string) cause {
	return cause{id: beforeCommit, title: "The email is queued before COMMIT", detail: detail, advice: enqueueInside}
}
