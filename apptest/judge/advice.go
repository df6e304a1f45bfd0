package judge

// The remedies and usual causes that several symptoms share.
const (
	useOutbox = "Write the email into a table of the order's database, in the order's transaction, and let a worker send it or pass it to the queue from there " +
		"(the outbox pattern). A job queue in that database does the same only if the job is written in that transaction."
	attemptsUsedUp  = "The attempts are used up too soon. Wait before each retry, with growing delays, and keep trying for hours."
	retryBreaks     = "The retry fails before it reaches the mail server. Look for what the first attempt has left behind or used up."
	removedEarly    = "The job is acknowledged or deleted before its email is sent. Do that only after the mail server has accepted it (Celery: task_acks_late, task_reject_on_worker_lost)."
	neverRequeued   = "A job that a worker has claimed is never given to another one. Give each claim a time limit, and check that something acts on it."
	onlyInMemory    = "The email waits only in memory. Keep it in a table or a durable queue."
	failureHidden   = "The order failed, and the command order hid that, as a pipe does. Let it end with a status other than 0."
	owedNoEmail     = "The order should get no email. Leave it out in expect."
	slowApplication = "The application is slow, or the machine is busy. Raise within"
	tooSlow         = slowApplication + ", or lower orders."
	noClaim         = "Two threads or workers take the same job. Claim it before sending, for example with SELECT … FOR UPDATE SKIP LOCKED."
	errorIgnored    = "An error is caught, and the email is sent anyway. If a part cannot be loaded, fail the attempt."
	streamUsedUp    = "A retry reads a stream or a file that the first attempt has used up. Build the message anew for each attempt."

	keepsPosition = "The sender keeps a position (the last id, a timestamp, or the time of its last run), and skips a row that is committed late. " +
		"Mark each row as sent, and select the rows without that mark."
	findsNoOrder  = "The job runs before its order is committed, and finds nothing. Queue it in the order's transaction."
	markedUnsent  = "A statement marks or deletes rows that were not sent. Change only those that were read."
	pagedByOffset = "A list is read in pages with OFFSET, and its rows move meanwhile, so some are skipped and others are read twice. " +
		"Sort by a unique key, and continue after the last one: WHERE id > last ORDER BY id."

	forgottenEarly  = "A relay forgets its row or message before the broker's confirm. Delete or acknowledge it only after a positive confirm."
	refusalIgnored  = "An error of the queue is ignored, such as a nack or a failed delivery report. Read the result of each publish, and retry it or fail."
	jobDropped      = "A job that fails is dropped. Let the queue retry it."
	notedAfterBatch = "Emails are noted as sent only after their batch, or on a timer. Note each one as soon as its reply was read, before the next one is sent."
	sharedFailure   = "One job or transaction has several emails, and the failure of one repeats those before it. " +
		"Give each email a job of its own, or commit a note for each as soon as it is accepted, and skip it in the retry."
	ownWrite = "The step is repeated, finds its own first write, and takes it for another worker's, so the email is skipped. " +
		"Store an id of the attempt with the write, and go on if the row or key has that id."
	limitOfBatch = "A time limit fits one email, but not their sum: a lock, the lease of a batch, a job's timeout, or a consumer's poll interval (Kafka: max.poll.interval.ms). " +
		"Renew it before each email and stop if it is lost, or take fewer emails at a time."
	failedBeforeNote = "A step between the send and its record fails, such as filing a copy, and the whole job is repeated. Note the email as sent before any other step."
	failedAfterReply = "An error after the 250, as at QUIT or RSET, is taken for a failed send. Note the email as sent at the 250, and ignore later errors of the connection."
	keyOfCustomer    = "A key that removes duplicates is built from the customer or the text. Build it from the order's id and the kind of email: " +
		`in unique constraints, "already sent" flags, job ids, and the provider's Idempotency-Key.`
	nextOffset    = "With Kafka, the committed offset must be that of the next record."
	resumesEarly  = "The worker resumes at an email that it has finished. Save the position behind it. " + nextOffset
	skipCancelled = "Leave cancelled orders out when the reminders are selected, and look again just before each is sent. "
	listReminder  = "If this one is meant, let expect list it with its subject."
	finishFirst   = "After SIGTERM, take no new emails, finish those in progress, and note each as sent. Most job queues have a setting for this (graceful or warm shutdown)."
)

// AddSender is the advice for emails that stay in their queue.
const AddSender = "If a worker or a cron job sends them, add it to processes, or read its log. " +
	"If the application has none, it needs one: a queue that runs only on a visit or by hand sends nothing until then."

// The symptoms of an email that has not arrived.
var (
	missingUnexplained = usually(didNotArrive,
		"An error is logged or ignored, and the job counts as done. Let the job fail, and retry it.", onlyInMemory, neverRequeued)
	missingWithoutFault   = usually(didNotArrive, findsNoOrder, markedUnsent, owedNoEmail, failureHidden)
	missingBehindSlowStep = usually(didNotArrive, keepsPosition, markedUnsent, findsNoOrder)
	missingAfterRejection = usually(didNotArrive,
		"This reply is not retried. A temporary error can come at any stage: retry each after a delay.", attemptsUsedUp, retryBreaks)
	missingAfterConnection = usually(didNotArrive,
		"An error of the connection is not retried. Open a new connection, and try the email again.", attemptsUsedUp,
		"The mail client waits for a connection that is gone. Put one time limit around the whole send, connecting included.",
		"An attempt without a reply is taken for sent. Only a 250 shows that: try the email again, or hand it to an operator.")
	missingAfterInterruption = usually(didNotArrive, removedEarly, neverRequeued, onlyInMemory)
	missingAfterStepError    = usually(didNotArrive, jobDropped,
		"One step hands out the job, and another notes it as running. Do both in one step.", neverRequeued)
	missingBeforeQueue  = usually(didNotArrive, refusalIgnored, forgottenEarly, "Nothing stores the email together with its order. "+useOutbox)
	missingAfterPublish = usually(didNotArrive, forgottenEarly, refusalIgnored, jobDropped, neverRequeued)
	missingAfterOutage  = usually(didNotArrive,
		"The worker drops its job or its batch after an error of the service. Connect again, and go on with it.", neverRequeued,
		"The queue loses its jobs in a restart. Make queues and messages durable; Redis needs appendonly yes.")
	missingAfterChain = usually(didNotArrive,
		"The code that handles one fault holds the email only in memory. Store the retry before the job is removed, or do both in one transaction.",
		attemptsUsedUp, neverRequeued)
	missingAfterBadAddress = usually(didNotArrive,
		"The error ends the loop or the batch, and that email is tried first again. Note it as failed, and go on with the next one.",
		"Rejected addresses count towards a circuit breaker or a limit of errors. Count only errors of the server.")
	missingBehindDeferral = usually(didNotArrive,
		"After a 4xx, the same email is tried again before any other. Postpone only that email, and go on with the next one.",
		"A 4xx for one recipient pauses all sending for long, or counts towards a circuit breaker. Count only errors of the server.")
	missingAfterAccount = usually(didNotArrive,
		"A 5xx at the login or at MAIL is taken as final for the email, but it is about the account. Keep the email and retry it; drop one only for a 5xx to its recipient or its data.",
		attemptsUsedUp)
	missingAfterReturn = usually(didNotArrive,
		"The broken step has left a mark or a lock behind which says that the customer's job is queued, so later orders queue none. "+
			"Set and remove it in the same transaction as the job, or let it expire.", keyOfCustomer)
	missingAfterLongOutage = usually(didNotArrive, attemptsUsedUp,
		"Only what fell due recently is selected. Select all that is due and unsent.",
		"The retry waits on a timer in memory or in a broker, which ignores the fake clock. Wait longer, or set pending.")
	missingSingleOrder = usually(didNotArrive,
		"The sender waits for further emails, to fill a batch or a digest. Send after some time at the latest, or accept this in the baseline.",
		"Only a later order wakes the sender. Let it also look for work when it starts, and at intervals.")
	sendingStopped = usually("sending stopped, and %s did not arrive",
		"A lock or a claim was left behind. Let it expire.",
		"The worker does not connect again after an error, or an error has ended its loop. Let it go on, or end so that it is started again.",
		"The worker waits for something that does not come. Put one time limit around the whole send, connecting included.",
		"A connection is used again after a timeout, so its late reply is taken for that of the next command. Close it after any timeout.")
	retryQueued = proved("%s had not arrived while a retry was still queued",
		"Wait longer to see the retry, or shorten its delay for the test. A timer in memory and the clock of a broker ignore the fake clock.")
	halfDone = proved("%s failed with a write committed, and got no email",
		`Add expect to the file: a command that prints the recipient of each order that exists, such as expect: psql -Atc "select email from orders". Then mailproof can decide. `+
			"If a failed order leaves only a token or a counter, and its customer asks again, as with a sign-in link, add this line instead: failed-order-is-void: yes").counting("order")
)

// The symptoms of an email that has arrived more than once.
var (
	duplicated = usually(severalCopies,
		"The email is queued, or its retry scheduled, more than once. Look for a callback, a handler or a loop that runs twice.", noClaim,
		"A lease, a transaction or another time limit ends while the email is sent. Make it longer than sending can take.",
		"The email is noted as sent too late, or that note fails. Note each one at once, and retry the note, not the email. "+nextOffset)
	duplicatedByRivals = usually(severalCopies, noClaim,
		"The claim ends while the email is sent. Make it last longer than sending can take.",
		"Two runs of a cron job overlap. Give it a lock.", resumesEarly)
	duplicatedAfterStop = usually(severalCopies, "The worker ends before it has noted its emails. "+finishFirst, notedAfterBatch, resumesEarly)
	duplicatedByClock   = proved("%s arrived again, but only when the clock had been moved",
		"Wait longer: the duplicate is a defect only if it also comes while the clock stands. A step may end the lease of a job whose retry waits on a timer in memory.")
)

// The symptoms of an email that is wrong.
var (
	ofAnotherCustomer = []string{
		"A message, a list of recipients or a template context is left over from the email before. Make a new one for each email.",
		"Threads share a mailer, a cache or a file name. Build each email from its own data.",
	}
	sentDespiteCancellation = usually("the application sent %s despite a cancellation",
		"The order is checked only when its email is queued. Check it just before each attempt, also for a retry and for each email of a batch.",
		"The email is read before the cancellation, and written back after it. Change its state only if it is still what was read: UPDATE … WHERE state = 'pending'.",
		"The cancellation is only broadcast, or kept in memory, so a sender that starts later misses it. Store it with the order.",
		"The cancellation needs longer to reach the sender. Raise grace.")
	remindedDespiteCancellation = proved("the application sent %s despite a cancellation", skipCancelled+listReminder).counting("reminder")
)
