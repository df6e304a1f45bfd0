package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"mailproof/harness/faults"
	"mailproof/harness/targets/application"
	"mailproof/internal/apptest/record"
)

// cause is what the evidence says about one email.
type cause struct {
	detail  string // a few words beside the email
	finding string // the same sentence for all emails of the cause
	advice  string
}

const (
	useOrder = "If orders failed during the fault, their emails count as missing. Write order instead of workload: then mailproof knows " +
		"which orders succeeded, and may kill the process that takes them."
	retryRejected  = `A 4xx reply means "try again later", and any mail server may send one. Retry such emails after a delay: most job queues have a setting for it.`
	retryClosed    = "Keep each email until a mail server has accepted it. After an error, open a new connection and try again, for hours, not for seconds."
	finishWhenTold = "After SIGTERM, take no new emails, finish those in progress, and note them as sent. Most job queues have a setting for this (graceful or warm shutdown)."
)

// whyMissing says only what was seen: an application that seems to have given up may try again tomorrow.
func (j *judgement) whyMissing(d delivery) cause {
	r, h, attempts := j.record, j.history, j.attempts(d)
	ended := h.ever(application.Killed, application.Terminated)
	switch {
	case r.Silence != nil:
		return cause{
			"it waits behind the silent connection", "One connection that never answers holds up the other emails.",
			"Give the mail client a time limit for connecting and for each reply, and try again after it.",
		}
	case j.forgotten(d.promise.recipient):
		return j.inCase(d.promise.recipient, "the order was acknowledged, but does not exist", cause{
			"its order succeeded, but expect does not list it", "Orders were acknowledged that do not exist.",
			"Let the order fail when its write fails. If the customer does see an error, let the command order end with a status other than 0.",
		})
	case len(r.chains()) > 0:
		return j.whyMissingInChain(d.promise.recipient)
	case len(h.cases) > 0:
		return j.whyMissingInCase(d.promise.recipient)
	case ended:
		return j.whyMissingAfterEnd(attempts)
	case len(attempts) > 0:
		return j.whyMissingAfter(attempts)
	case slices.ContainsFunc(r.Rows, r.excuses):
		return cause{
			"no attempt was seen after the 550 for another address", "One address that is refused permanently holds up the emails to others.",
			"A 5xx reply is final for that recipient only. Note the email as failed, and go on with the next one.",
		}
	case r.Unconnected > 0 || slices.ContainsFunc(h.of[""], func(a row) bool { return a.Fault != "" }):
		return cause{
			"attempts were refused before they named a recipient; no later one was seen",
			"Emails do not arrive after the mail server has refused or closed connections.", retryClosed,
		}
	case strings.HasPrefix(r.Fault, NoFault):
		otherwise := "set expect to a command that prints those who should"
		if j.Expect {
			otherwise = "leave it out in expect"
		}
		return cause{
			"no attempt reached the mail server", "Emails that were promised do not arrive, without any fault.",
			"Look for this recipient in the application's log. If it should get no email, " + otherwise + ".",
		}
	}
	return cause{"no attempt for it reached the mail server", "After the fault, emails do not arrive for which no attempt was seen.", r.IfLost}
}

// whyLate is the advice for an email that has arrived after within.
func (j *judgement) whyLate(d delivery) string {
	if strings.HasPrefix(j.record.Fault, NoFault) && j.attempts(d)[0].Stored && j.record.Unconnected == 0 {
		return sendFaster
	}
	return sendSooner
}

// forgotten reports whether a broken step or service has lost the order itself: expect does not list it,
// and no service was seen to store it.
func (j *judgement) forgotten(customer string) bool {
	r := j.record
	p, broken := r.placeOf(customer)
	listed := slices.ContainsFunc(slices.Concat(r.Listed, r.Unlisted), func(l record.Line) bool { return l.Recipient == customer })
	return broken && r.Listed != nil && len(r.Orders) > 0 && !listed && len(j.history.cases) > 0 && !slices.Contains(p.Committed, customer) &&
		len(j.history.of[customer]) == 0
}

func (j *judgement) whyMissingAfterEnd(attempts []row) cause {
	how, advice := "was killed", surviveKill
	if !j.history.ever(application.Killed) {
		how = "got SIGTERM"
	} else if j.record.Kills {
		advice = cmp.Or(j.record.IfLost, advice)
	}
	if j.Late > 0 {
		advice = sendSooner
	}
	detail := "no attempt was seen; a process " + how
	if len(attempts) > 0 {
		detail = "its sender " + how + "; no later attempt was seen"
	}
	return cause{detail, "Emails do not arrive after a process " + how + ".", advice}
}

func (j *judgement) whyMissingAfter(attempts []row) cause {
	last := attempts[len(attempts)-1]
	then := "no later attempt was seen"
	if len(attempts) > 1 {
		then = fmt.Sprintf("that was the last of %d attempts", len(attempts))
	}
	c := cause{"the connection ended without a reply; " + then, "Emails do not arrive after a connection ended without a reply.", retryClosed}
	switch {
	case !j.history.answered(last):
	case failedInBatch(last):
		c = missingFromBatch(then)
	case last.Code/100 == 2:
		c = cause{"an attempt was accepted, but for another email", "Emails do not arrive.", j.record.IfLost}
	case last.DotAt > 0 && last.Transport == "smtp":
		c = cause{
			fmt.Sprintf("rejected with %d after the final dot; %s", last.Code, then), "Emails do not arrive after a rejection that follows the final dot.",
			"Read the reply to the end of the email: only 250 means that it was accepted. After a 4xx, try again later.",
		}
	case last.Transport == "smtp" && slices.ContainsFunc(j.history.rows, func(a row) bool {
		return a.Stored && a.Session == last.Session && last.From < a.DotAt && last.To >= a.From
	}):
		c = cause{
			fmt.Sprintf("rejected with %d, while another recipient of the email was accepted; %s", last.Code, then),
			"Emails do not arrive after one of their recipients was rejected temporarily.",
			"Many mail clients raise no error if at least one recipient, such as a Bcc, was accepted: they only return the rejected ones. " +
				"Read that result, and try again later for those recipients.",
		}
	case last.Transport == "smtp":
		c = cause{fmt.Sprintf("rejected with %d; %s", last.Code, then), "Emails do not arrive after a temporary rejection.", retryRejected}
	default:
		c = cause{
			fmt.Sprintf("rejected with %d; %s", last.Code, then), "Emails do not arrive after a temporary rejection.",
			"429 and 5xx mean \"try again later\". Retry such emails after a delay: most job queues have a setting for it.",
		}
	}
	if j.Late > 0 {
		c.advice = sendSooner
	}
	return c
}

// whyAgain explains an avoidable duplicate.
func (j *judgement) whyAgain(first, second row) cause {
	h := j.history
	between := func(what ...string) bool { return h.happened(first.From, second.From, what...) }
	const had = "the sender had the 250 and did not record it"
	switch {
	case first.Transport == "resend":
		return cause{"the second attempt did not have the key of the first", "Emails arrive twice, because the attempts have no common Idempotency-Key.", sameKey}
	case len(h.cases) > 0 && (j.record.Copies < 2 || Since(second.From, first.To) >= noting || !h.answered(first) || between(application.Killed)):
		return j.inCase(RecipientOf(first), "the email comes more than twice", cause{
			"the fault excuses one duplicate of an email in progress, or one for each queue in a row, and this is another", "After a fault of a service or a step, emails are sent again without need.", j.record.IfAvoidable,
		})
	case j.overlap(first, second), h.answered(first) && j.overlapSeen(), j.record.Copies > 1 && !between(application.Killed) && h.answered(first):
		return cause{
			"two senders had the same email", "Two senders had the same email.",
			"A sender must claim an email before it sends it, for example with SELECT … FOR UPDATE SKIP LOCKED, and for longer than sending can take. " +
				"A cron job needs a lock. If a process never runs twice at once, say so with single: yes.",
		}
	case between(application.Terminated):
		return cause{"its sender got SIGTERM, and did not note it as sent", "After SIGTERM, emails are sent again that had arrived.", finishWhenTold}
	case !h.answered(first):
		return cause{
			"the sender did not wait for the reply", "The sender does not wait for a slow reply, and sends the email again.",
			"Wait up to ten minutes after the end of an email (RFC 5321, 4.5.3.2.6); short limits are fine before that.",
		}
	case between(application.Killed):
		return cause{had + " before it was killed", "After a kill, emails are sent again whose 250 the sender had long before.", noteAtOnce}
	case slices.ContainsFunc(h.rows, func(a row) bool {
		return !a.Stored && a.Session == first.Session && a.Fault != "" && a.DotAt == 0 && a.From < first.DotAt && a.To >= first.From
	}):
		return cause{
			"it was sent again to all recipients after one was rejected", "After one recipient was rejected, an email is sent again to all.",
			"Send again only to the recipients that were rejected.",
		}
	case first.Fault == "" && !between(application.Paused) && slices.ContainsFunc(h.rows, func(a row) bool {
		return a.Fault != "" && a.From >= first.From && a.From <= second.From && (!a.Stored || !h.answered(a) || misled(a))
	}):
		return j.afterOtherChannel(first, second, cause{had + ", because another email failed", "After one email has failed, others are sent again that had arrived.", noteEach})
	}
	return cause{
		had, "The sender had the 250, did not record it, and sent the email again.",
		"Look in the application's log for what failed after the email was sent, such as a transaction that was rolled back or a time limit. " +
			"Note the 250 in a step of its own that cannot fail for other reasons.",
	}
}

// overlap reports whether the second attempt began while the sender of the first still waited.
func (j *judgement) overlap(first, second row) bool {
	return second.From < first.To && j.history.answered(first) && second.Session != first.Session
}

func (j *judgement) overlapSeen() bool {
	return slices.ContainsFunc(j.deliveries, func(d delivery) bool {
		return d.email != nil && len(d.copies) > 1 && j.overlap(d.copies[0], d.copies[1]) && !j.history.unavoidable(d.copies[0], d.copies[1])
	})
}

func (j *judgement) whyUnexpected(e *email) cause {
	if j.meantFor(e) != "" {
		return cause{
			finding: "Customers get the emails of other customers.",
			advice:  "Make a new message for each email. A mailer object that is used again may keep its recipients or its text after an error.",
		}
	}
	return j.inCase(e.recipient, "the order does not exist, and its email comes", cause{
		finding: "Emails arrive that expect does not list: their orders were cancelled or rolled back.",
		advice:  "Send an email only after its order is committed, and check just before sending that the order still holds.",
	})
}

const (
	surviveKill  = faults.SurviveKill
	noteEach     = faults.NoteEach
	noteAtOnce   = faults.NoteAtOnce
	sendSooner   = "The application still has the emails, but sends them late. Look at the delays between its retries, and at the time after which the job queue gives the jobs of a dead worker to another one."
	sendFaster   = "Nothing failed: the first attempt began late. If the application is only slow, or the machine is busy, raise within or lower orders."
	sameKey      = "Send an Idempotency-Key with each email, and the same one in each attempt. Then Resend removes the duplicates."
	noDuplicates = "To avoid the unavoidable duplicates too, use a provider that removes them by a key (Resend: Idempotency-Key), with the same key in each attempt."
)
