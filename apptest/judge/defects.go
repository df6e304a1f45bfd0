package judge

import (
	"cmp"
	"slices"

	"mailproof/apptest/facts"
)

// defect is the id of something that must be fixed. Baselines hold these ids: never rename or remove one.
type defect string

const (
	sendingStops       defect = "sending-stops"
	retriesStop        defect = "retries-stop"
	wrongRecipient     defect = "wrong-recipient"
	leakedValue        defect = "leaked-content"
	lostWithoutFault   defect = "lost-without-fault"
	neverSent          defect = "queued-not-sent"
	orderForgotten     defect = "order-forgotten"
	errorSwallowed     defect = "error-swallowed"
	badAddressBlocks   defect = "bad-address-blocks"
	noReset            defect = "no-rset"
	keyReused          defect = "idempotency-key-reused"
	refusedForGood     defect = "request-refused"
	noTimeout          defect = "no-timeout"
	notRetried         defect = "not-retried"
	givesUp            defect = "gives-up-in-outage"
	retryFails         defect = "retry-fails"
	recipientIgnored   defect = "rejected-recipient-ignored"
	batchErrorIgnored  defect = "batch-error-ignored"
	jobLost            defect = "job-not-recovered"
	dualWrite          defect = "dual-write"
	jobTooEarly        defect = "job-before-commit"
	commitSkipped      defect = "late-commit-skipped"
	retryIgnored       defect = "seen-but-not-sent"
	returnIgnored      defect = "returning-customer-skipped"
	lostInOutage       defect = "lost-in-outage"
	lostUnexplained    defect = "lost-unexplained"
	emailChanged       defect = "email-changed"
	missingFile        defect = "missing-attachment"
	missingValue       defect = "missing-value"
	emptyText          defect = "empty-text"
	htmlAsText         defect = "html-as-text"
	unfilledTemplate   defect = "unfilled-template"
	garbledText        defect = "garbled-text"
	brokenImage        defect = "broken-image"
	beforeCommit       defect = "sent-before-commit"
	doesNotWork        defect = "does-not-work"
	arrivesExpired     defect = "arrives-expired"
	afterCancel        defect = "sent-after-cancel"
	unlisted           defect = "not-expected"
	ordersHang         defect = "orders-hang"
	ordersKeepFailing  defect = "orders-keep-failing"
	ordersFail         defect = "orders-fail"
	orderDoubled       defect = "order-not-idempotent"
	enqueuedTwice      defect = "queued-twice"
	twoSenders         defect = "two-senders"
	batchRepeated      defect = "batch-repeated"
	channelRepeated    defect = "other-channel-repeated"
	recipientsRepeated defect = "all-recipients-repeated"
	noKey              defect = "no-idempotency-key"
	noGracefulStop     defect = "no-graceful-shutdown"
	shortTimeout       defect = "timeout-too-short"
	repeatedInOutage   defect = "repeated-in-outage"
	repeated           defect = "duplicate-unexplained"
	repeatedReminder   defect = "reminder-repeated"
	repeatedFile       defect = "attachment-repeated"
	stillPending       defect = "still-pending"
	behindBulk         defect = "behind-bulk"
	tooLate            defect = "late"
	manyUnavoidable    defect = "unavoidable-duplicates"
)

type description struct {
	id      defect
	symptom *symptom
}

// defects has the most harmful to customers first. Where the record does not prove the cause that an id names,
// the finding gets a symptom with usual causes.
var defects = []description{
	{sendingStops, sendingStopped},
	{wrongRecipient, usually("%s went to the wrong customer", ofAnotherCustomer...)},
	{leakedValue, usually("%s had the link, code, name or attachment of another customer", ofAnotherCustomer...)},
	{lostWithoutFault, missingWithoutFault},
	{neverSent, proved("%s stayed in the queue", AddSender)},
	{orderForgotten, usually("%s did not arrive, and expect lists no such order",
		"An error of the database is ignored, and the order is rolled back. Let the order fail when its write fails.", failureHidden)},
	{errorSwallowed, proved(didNotArrive, "The order succeeds despite a database error. Let it fail when one of its statements does. "+
		"Postgres turns the COMMIT after an error into a ROLLBACK, so the order itself may be gone: expect shows that.")},
	{badAddressBlocks, missingAfterBadAddress},
	{noReset, proved(didNotArrive, "The connection is used again without RSET. A rejected RCPT or DATA does not end the SMTP transaction: "+
		"send RSET before the next email, or open a new connection.")},
	{keyReused, proved(didNotArrive, "The retry has the same Idempotency-Key, but other content. "+
		"Store a batch or an email with its key before the first attempt, and repeat it unchanged. New emails need a new batch with a new key.")},
	{refusedForGood, proved(didNotArrive, "Repeating this request cannot help. The reply in the timeline says what is wrong with it.")},
	{noTimeout, proved(didNotArrive, "The sender did not give up the silent connection. Give the mail client a time limit for connecting and for each reply, and try again after it.")},
	{retryFails, usually(didNotArrive,
		"The retry stores a key that the first attempt has stored. Let it continue, for example with an upsert, and skip only an email that is marked as sent.",
		"The statement that notes the failure or schedules the retry fails itself, for example on a long error text. Fix the cause of its error.")},
	{retriesStop, usually("a temporary rejection was no longer retried, and %s did not arrive",
		"An error of the service has ended the thread or the timer that brings retries back. Let it go on, or end the process so that it is started again.",
		"Retries use a connection, a subscription or a leader's lock of their own, which is not renewed. Renew it after an error.")},
	{notRetried, missingAfterRejection},
	{givesUp, missingAfterLongOutage},
	{recipientIgnored, usually(didNotArrive,
		"Many mail clients raise no error if one recipient, such as a Bcc, was accepted. Read the rejected ones from the result (smtplib: that of sendmail; Nodemailer: info.rejected), and retry them.",
		attemptsUsedUp)},
	{batchErrorIgnored, usually(didNotArrive,
		"Most SDKs raise no error for a batch with status 200. Read the result of each email, and send again only those that failed.", attemptsUsedUp)},
	{jobLost, missingAfterInterruption},
	{dualWrite, proved(didNotArrive, "The order is committed before its email is stored. "+useOutbox)},
	{jobTooEarly, usually(didNotArrive,
		"The job runs before its order is committed, and gives up. Write it in the order's transaction (the outbox pattern), or let a job that finds no order try again.",
		keepsPosition)},
	{commitSkipped, proved(didNotArrive, keepsPosition)},
	{retryIgnored, usually(didNotArrive,
		"The failed request has marked the order as seen. Mark it only in the transaction that stores its email, or let a repeat finish what was left undone.")},
	{returnIgnored, usually(didNotArrive, keyOfCustomer)},
	{lostInOutage, missingAfterOutage},
	{doesNotWork, usually("%s had a link or code that did not work",
		"The email is sent before its token is committed. Commit the token first.",
		"The token, or the key that signs it, is only in memory. Keep it where a restart does not lose it.",
		"A retry replaces a token that was already sent. Use the same one, or keep both valid.")},
	{arrivesExpired, proved("%s had a link or code that had expired",
		"Start the token's lifetime when its email is sent: renew it in each attempt, or make it outlast all retries.")},
	{lostUnexplained, missingUnexplained},
	{emailChanged, usually("%s arrived with another subject or text",
		"A retry lacks something that only the first attempt had, such as the request or its locale. Store it with the job, or store the rendered email.",
		"A retry reads data that has changed since. Store the values with the job.",
		"A notice of the failure replaces the email. Send the email too.")},
	{missingFile, usually("%s had a missing, empty or truncated attachment", streamUsedUp,
		"The file is written too late, or deleted too early. Keep it from before the email is queued until the mail server has accepted it.", errorIgnored)},
	{missingValue, usually("%s lacked a link, a code or another value",
		"The value is stored too late, or removed after the first attempt. Keep it until the mail server has accepted the email.", errorIgnored)},
	{emptyText, usually("%s had an empty or truncated text", streamUsedUp, errorIgnored)},
	{htmlAsText, usually("%s showed HTML as text",
		"The HTML is sent as text/plain, or loses its type in the queue. Send it as text/html.", "It is escaped twice. Escape it once.")},
	{unfilledTemplate, proved("%s had template syntax that was not filled in", "Render the subject and each body with their data before the email is sent.")},
	{garbledText, proved("%s had garbled characters", "Read, store and send the text as UTF-8, and name that charset in Content-Type.")},
	{brokenImage, proved("%s had an inline image that cannot be shown",
		"Attach the image with that Content-ID, and keep the header when the email is stored and built again.")},
	{beforeCommit, proved("%s arrived although the order had failed", "The email is sent or queued before its order is committed, and cannot be rolled back. "+useOutbox)},
	{afterCancel, sentDespiteCancellation},
	{unlisted, usually("%s arrived that expect does not list",
		"The order was cancelled or rolled back. Send only after the COMMIT, and check just before sending that the order still holds.",
		"The email is meant. Let expect print it.")},
	{ordersHang, usually("%s did not end",
		"The order waits for a reply, a callback or a lock that can no longer come. Let an error or the end of a connection fail whatever waits for it.",
		"Nothing limits the wait. Put one time limit around the whole request.").counting("order")},
	{ordersKeepFailing, usually("%s failed in a row, and no later one succeeded",
		"A connection is not opened again. Reconnect after an error.", "A killed process has left a lock behind. Let it expire.").counting("order")},
	{ordersFail, proved("%s failed", "Send from a queue instead of the request, so that an order does not depend on the mail server. "+useOutbox).counting("order")},
	{orderDoubled, proved(severalCopies,
		"Store the id of the order or event under a unique constraint, in the transaction that stores its email, and queue the email only if that insert added a row. "+
			"A SELECT before the INSERT lets two requests pass; a set in memory ends with its process, and a unique job id with its job.")},
	{enqueuedTwice, usually(severalCopies,
		"A job queues the email, and is repeated because it was not finished. Queue the email and finish the job in one transaction, or queue it under a unique key.",
		"A relay or a client publishes again, or a queue delivers a message again. Note each email as sent under its own id, and skip a job whose email has that note.")},
	{twoSenders, duplicatedByRivals},
	{batchRepeated, usually(severalCopies, notedAfterBatch, resumesEarly)},
	{channelRepeated, proved(severalCopies, "Give the email and the SMS a job each, or note each as sent by itself, so that a retry repeats only the one that failed.")},
	{recipientsRepeated, proved(severalCopies, "Send again only to the recipients that were rejected.")},
	{noKey, proved(severalCopies, "Send an Idempotency-Key with each email, and the same one in each attempt. Then Resend removes the duplicates.")},
	{noGracefulStop, proved(severalCopies, finishFirst)},
	{shortTimeout, proved(severalCopies,
		"Raise the timeout of the mail client or the SDK. Over SMTP, wait up to ten minutes after the end of an email (RFC 5321, 4.5.3.2.6); short limits are fine before that.")},
	{repeatedInOutage, duplicated},
	{repeated, duplicated},
	{repeatedReminder, usually(severalCopies,
		"A retry or a restart schedules the reminder again. Schedule it under a unique key.",
		"Several schedulers send it. Run one, or claim each reminder before it is sent.")},
	{repeatedFile, usually("%s had the same attachment several times", "A message is used again, and keeps its attachments. Build a new one for each attempt.")},
	{stillPending, usually("all emails arrived, but pending still counted %s",
		"An email that was accepted is not noted as sent. Note each one by itself, at once.",
		"pending counts other jobs too. Let it count only emails that will be sent.").counting("job")},
	{behindBulk, usually("%s took longer than allow.p95",
		"The emails of orders share a queue with bulk emails. Give them a queue and workers of their own, or a higher priority.",
		"Their only worker takes many bulk emails at once (prefetch, batch). Let it take fewer, or add another.")},
	{tooLate, usually("%s arrived later than within allows",
		"The delays between the retries are long. Begin with short ones.",
		"The job of a dead worker goes to another one only after a long time. Shorten that limit.",
		tooSlow)},
	{manyUnavoidable, proved(severalCopies,
		"To avoid the unavoidable duplicates too, use a provider that removes them by a key (Resend: Idempotency-Key), with the same key in each attempt.")},
}

// sameSymptom has the ids that differ only in how much the record proves. One defect may get any of them, from run to
// run and from release to release.
var sameSymptom = [][]defect{
	{lostUnexplained, notRetried, retryFails, jobLost, dualWrite, jobTooEarly, commitSkipped, errorSwallowed, lostInOutage},
	{repeated, twoSenders, batchRepeated, channelRepeated, recipientsRepeated, noGracefulStop, shortTimeout, repeatedInOutage},
}

func (d defect) hasSymptomOf(other defect) bool {
	return slices.ContainsFunc(sameSymptom, func(ids []defect) bool { return slices.Contains(ids, d) && slices.Contains(ids, other) })
}

// rank is 0 for the most harmful.
func (d defect) rank() int {
	return slices.IndexFunc(defects, func(known description) bool { return known.id == d })
}

// IDs lists those of all findings, the most harmful first.
func IDs() []string {
	return facts.Map(defects, func(d description) string { return string(d.id) })
}

// cause is what the evidence says about one email. id and place identify it; the texts only show it.
type cause struct {
	id defect
	// place is the process or the service that has the defect, "" if the run does not show it. It is no step:
	// one defect spans several, and their names depend on what a run has learned.
	place   string
	detail  string   // what was seen of this email, in a few words
	symptom *symptom // if it is not that of id
	// interrupted is true for an email that is missing after a process was ended, or a step of its worker was broken.
	interrupted bool
	// trigger is the failed attempt of another email that led to it, if the ledger shows one.
	trigger *facts.Attempt
	// formerIDs are those that earlier releases gave to the same evidence. Their baselines still accept it.
	formerIDs []defect
}

func because(id defect, detail string) cause { return cause{id: id, detail: detail} }

func (c cause) as(s *symptom) cause {
	c.symptom = s
	return c
}

func (c cause) shown() *symptom { return cmp.Or(c.symptom, defects[c.id.rank()].symptom) }

// after sets the trigger to the last of some attempts.
func (c cause) after(failed []facts.Attempt) cause {
	if len(failed) > 0 {
		c.trigger = &failed[len(failed)-1]
	}
	return c
}

func (c cause) in(place string) cause {
	c.place = place
	return c
}

func (c cause) formerly(ids ...defect) cause {
	c.formerIDs = ids
	return c
}
