package faults

// The sentences of [Advice]. The exported ones also follow from evidence, whatever the fault.
const (
	keepAndRetry      = "Keep each email until a mail server has accepted it, and try again after an error."
	retryLater        = `A 4xx reply means "try again later", and any mail server may send one. Retry such emails after a delay: most job queues have a setting for it.`
	retryForHours     = "An outage of the mail server is not the fault of the emails. Keep them, and retry for hours, not for seconds."
	readTheReply      = "Only 250 after the final dot means that an email was accepted. After a 4xx, try again later."
	goOn              = "A 5xx reply is final for that recipient only. Note the email as failed, and go on with the next one."
	slowDown          = "A rate limit is not the fault of the emails. Keep them, and wait before the next attempt: as long as Retry-After says, if there is one."
	reconnect         = "Treat a closed connection like a temporary rejection: open a new one, and try the email again."
	reconnectKept     = "Mail servers close connections that are kept. When one is found closed, open a new one, and try the email again."
	limitTheWait      = "Give the mail client a time limit for connecting and for each reply, and try again after it."
	KeepUntilAccepted = "Keep each email in a queue or a table until the mail server has accepted it. Acknowledge its job, or mark it as sent, only after that."
	requeueChild      = "The parent may have taken the job of its killed child for finished, or for failed permanently. Most job queues can give such a job to another worker (Celery: task_reject_on_worker_lost)."
	takeOver          = "Nobody took over the email of the lost worker. Job queues need a time limit for each job (visibility timeout, lease) after which another worker gets it."
	NoteEach          = "One failure made the application send other emails again. Note the outcome of each email by itself, not of the whole batch."
	NoteAtOnce        = "Note each email as sent as soon as its reply was read, not at the end of the batch."
	onlyTheRejected   = "An email with several recipients was sent again to all of them. Send again only to those that were rejected."
	onlyTheUnanswered = "After a closed connection, send only the emails again that had no reply."
	waitForReply      = "The sender did not wait for the reply. Wait up to ten minutes after the end of an email (RFC 5321, 4.5.3.2.6); short limits are fine before that."
	claimFirst        = "A sender must claim an email before it sends it, for example with SELECT … FOR UPDATE SKIP LOCKED. A cron job needs a lock. If a process never runs twice at once, say so with single: yes."
	readFirst         = "The reply was there when the process continued, but it sent the email again. Read the reply before you look at the time limit."
	oneTransaction    = "Store the order and its email in one transaction, and remove the email only after the mail server has accepted it."
	outlastService    = "When a database or a queue is away, keep the job, connect again and go on. Queues and messages must be durable; Redis needs appendonly yes."
	noteBeforeNext    = "If an email cannot be noted as sent, try the note again, not the email."
	finishFirst       = "After SIGTERM, take no new emails, and finish those in progress. Most job queues have a setting for this (graceful or warm shutdown)."
)
