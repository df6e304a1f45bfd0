package faults

import (
	"fmt"
	"time"

	"mailproof/fakes/resendapi"
	"mailproof/fakes/script"
	"mailproof/fakes/smtp"
	ev "mailproof/harness/evidence"
)

// table is in the order in which faults are reported. Saved schedules and baselines hold these names, so they keep
// their meaning.
//
// The priorities come from the saved records of the sample applications. The next fault is always the one that shows the
// most defects which no earlier fault has shown, divided by the median time of its runs. Only the defects of half of
// the applications count. The quick faults end before a quarter of the whole time is exceeded; refused was
// added to them, because no other has an outage of the mail server, and so was one fault each for cancel and
// idempotent. stopped was added too, and comes early, because deployments are the most frequent fault in production.
// step-slow is quick at the order's COMMIT only, where no other fault lets one order overtake another.
// batch-partly-failed is to an API's batch what partly-rejected is to SMTP, and costs nothing where no batch was seen.
// This command derives the priorities again, and measures the quick faults on the other half:
//
//	go test ./apptest -run TestLongNightlyQuickFaults -v
var table = []Kind{
	{
		Name: "reply-lost", Text: "the mail server stores one email, but its reply is lost",
		Harm: ev.Breaking(ev.AnswerLost, ev.MailServer), Advice: Advice{keepAndRetry, NoteEach},
		Make:     onEachChannel(first(1, script.On(smtp.StageStored, script.Drop), script.On(resendapi.StageStored, script.Drop))),
		Once:     answered("the mail server stores the email, and its reply is lost", 0, script.On(smtp.StageStored, script.Drop), script.On(resendapi.StageStored, script.Drop)),
		Trigger:  "After a reply was lost",
		Priority: 10, Family: FamilyMailServer, Quick: true,
	},
	{
		Name: "replies-lost", Text: "the mail server stores emails, but loses the reply for about one in three (in a small run: for each)",
		Harm: ev.Breaking(ev.AnswerLost, ev.MailServer), Advice: Advice{keepAndRetry, NoteEach},
		Make:     onEachChannel(aThird(script.On(smtp.StageStored, script.Drop), script.On(resendapi.StageStored, script.Drop))),
		Trigger:  "After replies were lost",
		Priority: 360, Family: FamilyMailServer, Slowness: 10,
	},
	{
		Name: "error-after-storing", Text: "the provider's API stores one email, and returns 500",
		Harm: ev.Breaking(ev.AnswerLost, ev.MailServer), Advice: Advice{keepAndRetry, NoteEach}, Make: onEachChannel(errorAfterStoring),
		Trigger:  "After a 500 for a stored email",
		Priority: 310, Family: FamilyMailServer, Needs: NeedsAPI,
	},
	{
		Name: "batch-partly-failed", Text: "the provider's API responds to a batch with 200, and in it one email has failed temporarily",
		Harm: ev.Breaking(ev.Rejects, ev.MailServer), Advice: Advice{keepAndRetry, NoteEach}, Make: onEachChannel(batchPartlyFailed),
		Trigger:  "After a batch partly failed",
		Priority: 25, Family: FamilyMailServer, Needs: NeedsBatch, Quick: true,
	},
	{
		Name: "rejected-once", Text: "the mail server rejects first attempts with 451, as greylisting does (APIs: 503)",
		Harm: ev.Breaking(ev.Rejects, ev.MailServer), Advice: Advice{retryLater, onlyTheRejected}, Make: onEachChannel(greylisted),
		Once: answered("the mail server rejects the recipient temporarily", 0,
			script.On(smtp.StageRcpt, script.Reply).Code(451), script.On(resendapi.StageRequest, script.Reply).Code(503)),
		Trigger:  "After temporary rejections",
		Priority: 70, Family: FamilyMailServer, Quick: true,
	},
	{
		Name: PartlyRejected, Text: "the mail server rejects one of an email's recipients once with 451, and accepts the others",
		Harm: ev.Breaking(ev.Rejects, ev.MailServer), Advice: Advice{retryLater, onlyTheRejected}, Make: partlyRejected,
		Trigger:  "After one of several recipients was rejected",
		Priority: 20, Family: FamilyMailServer, Needs: NeedsSharedEmail, Quick: true,
	},
	{
		Name: "rejected-after-dot", Text: "the mail server reads about one email in three (in a small run: each) to its end, and rejects it once with 451 (APIs: 500)",
		Harm: ev.Breaking(ev.Rejects, ev.MailServer), Advice: Advice{readTheReply, NoteEach},
		Make: onEachChannel(aThird(script.On(smtp.StageDot, script.Reply).Code(451), script.On(resendapi.StageReserved, script.Reply).Code(500))),
		Once: answered("the mail server rejects the email temporarily, after its end", 0,
			script.On(smtp.StageDot, script.Reply).Code(451), script.On(resendapi.StageReserved, script.Reply).Code(500)),
		Trigger:  "After temporary rejections of whole emails",
		Priority: 160, Family: FamilyMailServer,
	},
	{
		Name: "bad-address", Text: "the mail server always rejects one address with 550 (APIs: 422), or up to three if orders have several recipients, and then, if possible, 25 or more in a row, the first with 552 after the final dot; the other emails must arrive",
		Harm: ev.Breaking(ev.Rejects, ev.MailServer).Excusing(ev.RejectedAddress), Advice: Advice{goOn, NoteEach}, Make: onEachChannel(badAddress),
		Trigger:  "After an address was rejected permanently",
		Priority: 90, Family: FamilyMailServer, Quick: true,
	},
	{
		Name: "deferred-address", Text: "the mail server rejects one address with 450 until the other emails have arrived (only SMTP)",
		Harm: ev.Breaking(ev.Rejects, ev.MailServer), Advice: Advice{retryLater, NoteEach}, Make: overSMTP(deferredAddress),
		Trigger:  "While an address was deferred",
		Priority: 270, Family: FamilyMailServer, Needs: NeedsSMTP, Slowness: 25,
	},
	{
		Name: AccountRejected, Text: fmt.Sprintf("the mail server rejects the account for %s at the login (535), and for as long at MAIL (550 5.4.5) (only SMTP)", accountRejectedFor),
		Harm: ev.Breaking(ev.Rejects, ev.MailServer), Advice: Advice{keepAndRetry, NoteEach}, Make: overSMTP(accountRejected),
		Trigger:  "After the account was rejected for some seconds",
		Priority: 280, Family: FamilyMailServer, Needs: NeedsSMTP,
	},
	{
		Name: "refused-at-each-stage", Text: "the mail server fails once at the greeting (421), at STARTTLS and the login (454), at DATA (451), and after the final dot, where it hangs up without storing the email (only SMTP)",
		Harm: ev.Breaking(ev.Rejects, ev.MailServer), Advice: Advice{keepAndRetry, NoteEach}, Make: overSMTP(refusedAtEachStage),
		Trigger:  "After refusals at each stage of the dialogue",
		Priority: 290, Family: FamilyMailServer, Needs: NeedsSMTP,
	},
	{
		Name: "rate-limited", Text: fmt.Sprintf("after at most half of the emails, the mail server is at its rate limit for %s: 450 (APIs: their throttle)", limitedFor),
		Harm: ev.Breaking(ev.Rejects, ev.MailServer), Advice: Advice{slowDown, NoteEach}, Make: onEachChannel(rateLimited),
		Trigger:  "After a rate limit",
		Priority: 260, Family: FamilyMailServer,
	},
	{
		Name: "disconnected", Text: "the mail server ends up to three connections before the email's data: with a 421 (APIs: silently), silently, and with a reset; over SMTP also one after the 250, and one at QUIT",
		Harm: ev.Breaking(ev.Cut, ev.MailServer), Advice: Advice{reconnect, onlyTheUnanswered},
		Make:     onEachChannel(disconnected),
		Once:     answered("the mail server closes the connection", 0, script.On(smtp.StageMail, script.Reply).Code(421), script.On(resendapi.StageHeaders, script.Drop)),
		Trigger:  "After the mail server hung up",
		Priority: 30, Family: FamilyMailServer, Quick: true,
	},
	{
		Name: "idle-closed", Text: "the mail server closes up to three connections that the application keeps, each after an email: silently, with a 421, or with a 451",
		Harm: ev.Breaking(ev.Cut, ev.MailServer), Advice: Advice{reconnectKept, onlyTheUnanswered}, Make: onEachChannel(idleClosed),
		Trigger:  "After the mail server closed idle connections",
		Priority: 190, Family: FamilyMailServer,
	},
	{
		Name: "slow-reply", Text: fmt.Sprintf("the mail server stores one email, and delays its reply by %s", slowReply),
		Harm: ev.Breaking(ev.Slow, ev.MailServer), Advice: Advice{keepAndRetry, waitForReply},
		Make:     onEachChannel(first(1, script.On(smtp.StageStored, script.Delay).For(slowReply), script.On(resendapi.StageStored, script.Delay).For(slowReply))),
		Once:     answered("the mail server stores the email, and replies late", refusedFor, script.On(smtp.StageStored, script.Delay), script.On(resendapi.StageStored, script.Delay)),
		Trigger:  "After a slow reply",
		Priority: 430, Family: FamilyMailServer, Extra: 20 * time.Second, Slowness: 30,
	},
	{
		Name: SlowBacklog, Text: fmt.Sprintf("the mail server takes %s for each reply while a backlog is sent; a worker runs in two copies", backlogReply),
		Harm: ev.Breaking(ev.Slow, ev.MailServer), Advice: Advice{keepAndRetry, claimFirst}, Copies: 2, Make: onEachChannel(slowBacklog),
		Trigger:  "With a backlog and slow replies",
		Priority: 440, Family: FamilyMailServer, Extra: 80 * time.Second, Slowness: 185, Backlog: true,
	},
	{
		Name: "reply-held", Text: fmt.Sprintf("the mail server stores one email, and replies when its sender gives up, or after %.0fs; later emails must arrive", maxHeldReply.Seconds()),
		Harm: ev.Breaking(ev.Slow, ev.MailServer), Advice: Advice{keepAndRetry, waitForReply}, Make: replyHeld,
		Trigger:  "After a reply was held",
		Priority: 470, Family: FamilyMailServer, Extra: 75 * time.Second, Slowness: 186, PlacesOrders: true, EnoughWait: 20 * time.Second,
	},
	{
		Name: "silent-connection", Text: "the mail server leaves one connection waiting for a response; the other emails must arrive",
		Harm: ev.Breaking(ev.Stalled, ev.MailServer).Excusing(ev.WaitingEmail), Advice: Advice{limitTheWait, NoteEach}, Make: silentConnection,
		Trigger:  "After a connection got no response",
		Priority: 480, Family: FamilyMailServer, Extra: 30 * time.Second, MaxExtra: 5 * time.Minute, Slowness: 190,
	},
	{
		Name: "refused", Text: fmt.Sprintf("the mail server refuses connections for %s", refusedFor),
		Harm: ev.Breaking(ev.Down, ev.MailServer), Advice: Advice{retryForHours, NoteEach}, Make: onEachServer(refused),
		Once:     atTime(AtTime, refusedFor/2, refuseOnce),
		Trigger:  "After the mail server refused connections",
		Priority: 120, Family: FamilyMailServer, Quick: true, Slowness: 20, LastEmail: true, // a backlog grows by itself
	},
	{
		Name: "long-outage", Text: "the mail server resets connections (APIs: 503) while the fake clock moves on by the outage that the file sets, or else by 1 h, which all emails must survive, and by 4 h",
		Harm: ev.Breaking(ev.Down, ev.MailServer), Advice: Advice{retryForHours, NoteEach}, Make: allServersAway,
		Trigger:  "After a long outage of the mail server",
		Priority: 150, Family: FamilyMailServer, Needs: NeedsFakeClock, Extra: 65 * time.Second, Slowness: 180,
	},
	{
		Name: "killed-after-storing", Text: "the process that sends is killed while it waits for the reply; the mail server has stored the email",
		Harm: ev.Breaking(ev.Killed), Advice: Advice{KeepUntilAccepted, NoteAtOnce}, Make: onEachChannel(inLine(afterStoring, overdueTime, killSender)),
		Once:     atSender("is killed after the mail server has stored the email", afterStoring, 0, killOnce(killSender)),
		Trigger:  "After the sender was killed",
		Priority: 240, Family: FamilyProcesses, Extra: 10 * time.Second, Slowness: 70, Backlog: true, LastEmail: true,
	},
	{
		Name: "killed-before-storing", Text: "the process that sends is killed while it waits for the reply; the mail server has not stored the email",
		Harm: ev.Breaking(ev.Killed), Advice: Advice{KeepUntilAccepted, NoteAtOnce}, Make: onEachChannel(inLine(beforeStoring, overdueTime, killSender)),
		Once:     atSender("is killed before the mail server has stored the email", beforeStoring, 0, killOnce(killSender)),
		Trigger:  "After the sender was killed",
		Priority: 50, Family: FamilyProcesses, Quick: true, Slowness: 80, Backlog: true, LastEmail: true,
	},
	{
		Name: "killed-child", Text: "only the child process that sends is killed, as by the kernel when memory runs out; its parent goes on",
		Harm: ev.Breaking(ev.Killed), Advice: Advice{requeueChild, NoteAtOnce}, Make: inLine(beforeStoring, overdueTime, killChild),
		Once:     atSender("loses the child process that sends the email", beforeStoring, 0, killOnce(killChild)),
		Trigger:  "After the sending child process was killed",
		Priority: 370, Family: FamilyProcesses, Needs: NeedsSendingChild, Extra: 10 * time.Second, Backlog: true, LastEmail: true,
	},
	{
		Name: "killed-at-random", Text: "processes are killed at random moments while emails are sent",
		Harm: ev.Breaking(ev.Killed), Advice: Advice{KeepUntilAccepted, NoteAtOnce}, Make: killedAtRandom,
		Once:     atTime(AtProcess, 0, killTarget),
		Trigger:  "After kills at random moments",
		Priority: 220, Family: FamilyProcesses, Extra: 10 * time.Second, Slowness: 90,
	},
	{
		Name: "worker-lost", Text: "a worker runs in two copies; the one that sends is killed and never comes back",
		Harm: ev.Breaking(ev.Killed), Advice: Advice{takeOver, claimFirst}, Copies: 2, Make: inLine(beforeStoring, overdueTime, loseWorker),
		Trigger:  "After a worker was killed permanently",
		Priority: 210, Family: FamilyProcesses, Needs: NeedsSecondSender, Extra: 10 * time.Second, Slowness: 60, Backlog: true, // a second hit would leave no worker
	},
	{
		Name: "overlap", Text: "several copies of the cron job or worker run while the mail server delays emails",
		Harm: ev.Breaking(ev.Overlap), Advice: Advice{claimFirst, claimFirst}, Copies: 2, Make: overlap,
		Trigger:  "With several copies of the sender",
		Priority: 330, Family: FamilyProcesses, Needs: NeedsSecondSender,
	},
	{
		Name: "paused", Text: fmt.Sprintf("the process that sends is paused for %s, as on an overloaded machine", pausedFor),
		Harm: ev.Breaking(ev.Paused), Advice: Advice{keepAndRetry, readFirst}, Make: whileHeld(afterStoring, pauseSender),
		Once:     atSender("is paused while it waits for the reply of the mail server", afterStoring, pausedFor, pauseOnce),
		Trigger:  "After the sender was paused",
		Priority: 420, Family: FamilyProcesses, Extra: 20 * time.Second, Slowness: 120,
	},
	{
		Name: "stopped", Text: "the process that sends gets SIGTERM in the middle of an email, as in every deployment: before the mail server has stored it, and in a second run after that",
		Harm: ev.Breaking(ev.Stopped), Advice: Advice{KeepUntilAccepted, finishFirst}, Make: inLine(incomplete, notingTime, terminateSender),
		AfterStoring: inLine(afterStoring, notingTime, terminateSender),
		Once:         stoppedOnce(),
		Trigger:      "After the sender got SIGTERM",
		Priority:     60, Family: FamilyProcesses, Quick: true, Extra: 25 * time.Second, Slowness: 85, Backlog: true, LastEmail: true,
	},
	{
		Name: "cancelled-at-once", Text: "customers cancel right after their order",
		Harm: ev.Breaking(ev.Input), Advice: Advice{onlyTheCancelled, NoteEach},
		Make:     cancelledAtOnce,
		Once:     atTime(AtTime, 0, cancelOnce),
		Trigger:  "After cancellations right after the order",
		Priority: 300, Family: FamilyCustomers, Field: FieldCancel,
	},
	{
		Name: "cancelled-in-attempt", Text: "customers cancel while the mail server holds their email; then it rejects the email with 451 (APIs: 500)",
		Harm: ev.Breaking(ev.Rejects, ev.MailServer), Advice: Advice{onlyTheCancelled, NoteEach},
		Make:     cancelledInAttempt(0, "while the mail server held their email"),
		Once:     cancelInAttemptOnce(),
		Trigger:  "After cancellations during an attempt",
		Priority: 350, Family: FamilyCustomers, Field: FieldCancel, Extra: 10 * time.Second,
	},
	{
		Name: "cancelled-in-backoff", Text: "customers cancel after the mail server has rejected their email with 451 (APIs: 500)",
		Harm: ev.Breaking(ev.Rejects, ev.MailServer), Advice: Advice{onlyTheCancelled, NoteEach},
		Make:     cancelledInAttempt(1, "after their email was rejected"),
		Trigger:  "After cancellations before a retry",
		Priority: 410, Family: FamilyCustomers, Field: FieldCancel, Extra: 10 * time.Second,
	},
	{
		Name: "cancelled-in-outage", Text: "customers cancel while the mail server refuses connections",
		Harm: ev.Breaking(ev.Down, ev.MailServer), Advice: Advice{onlyTheCancelled, NoteEach},
		Make:     cancelledInOutage,
		Trigger:  "After cancellations during an outage",
		Priority: 250, Family: FamilyCustomers, Field: FieldCancel,
	},
	{
		Name: "cancelled-while-down", Text: "a customer orders and cancels while the processes that send are down; then they start",
		Harm: ev.Breaking(ev.Stopped), Advice: Advice{onlyTheCancelled, NoteEach},
		Make:     cancelledWhileDown,
		Trigger:  "After a cancellation while the sender was down",
		Priority: 130, Family: FamilyCustomers, Field: FieldCancel, Quick: true, Extra: 15 * time.Second, PlacesOrders: true,
	},
	{
		Name: "cancelled-after-email", Text: "customers cancel after their email has arrived",
		Harm: ev.Breaking(ev.Input), Advice: Advice{onlyTheCancelled, NoteEach},
		Make:     cancelledAfterArrival,
		Trigger:  "After cancellations that followed the email",
		Priority: 230, Family: FamilyCustomers, Field: FieldCancel,
	},
	{
		Name: CancelledAtStep, Text: "at one step at a time between an order and the end of its email, a customer cancels",
		Harm: ev.Breaking(ev.Input), Advice: Advice{onlyTheCancelled, NoteEach},
		Make:     cancelledAtEachStep,
		Once:     breakStep(CancelledAtStep),
		Trigger:  "After cancellations at the steps of an order",
		Priority: 400, Family: FamilyCustomersAtSteps, Field: FieldCancel, Extra: 10 * time.Second,
	},
	{
		Name: "flood", Text: fmt.Sprintf("customers order before and after the application's bulk emails are started; the mail server takes %s for each email", FloodDelay),
		Harm: ev.Breaking(ev.Input), Advice: Advice{keepAndRetry, NoteEach}, Make: flooded,
		Trigger:  "During a flood of bulk emails",
		Priority: 80, Family: FamilyCustomers, Field: FieldFlood, Quick: true,
	},
	{
		Name: "order-repeated", Text: "orders that have succeeded are sent again: right away, after their email, or after a restart",
		Harm: ev.Breaking(ev.Input), Advice: Advice{lostOnRepeat, NoteEach}, Make: orderedTwice,
		Trigger:  "After orders were sent again",
		Priority: 380, Family: FamilyCustomers, Field: FieldIdempotent,
	},
	{
		Name: "order-concurrent", Text: "orders are sent twice at the same time",
		Harm: ev.Breaking(ev.Input), Advice: Advice{lostOnRepeat, NoteEach}, Make: orderedAtOnce,
		Trigger:  "After orders were sent twice at once",
		Priority: 140, Family: FamilyCustomers, Field: FieldIdempotent, Quick: true,
	},
	{
		Name: "customer-returns", Text: "customers place a second order: right away, or after their email",
		Harm: ev.Breaking(ev.Input), Advice: Advice{lostOnRepeat, NoteEach}, Make: orderedTwice,
		Trigger:  "After customers ordered again",
		Priority: 200, Family: FamilyCustomers, Field: FieldReturning,
	},
	{
		Name: KilledBeforeStep, Text: "at one step of an order at a time, the process that takes it is killed before the database or queue gets it",
		Harm: ev.Breaking(ev.Killed), Advice: Advice{oneTransaction, noteBeforeNext}, Make: eachStep(KilledBeforeStep),
		Once:     breakStep(KilledBeforeStep),
		Trigger:  "After kills before the steps of an order",
		Priority: 170, Family: FamilySteps, Extra: 20 * time.Second, Slowness: 160, AtFinalDot: "killed-before-storing",
	},
	{
		Name: KilledAfterStep, Text: "at one step of an order at a time, the process that takes it is killed after the database or queue has done it",
		Harm: ev.Breaking(ev.Killed), Advice: Advice{oneTransaction, noteBeforeNext}, Make: eachStep(KilledAfterStep),
		Once:     breakStep(KilledAfterStep),
		Trigger:  "After kills that followed the steps of an order",
		Priority: 100, Family: FamilySteps, Quick: true, Slowness: 170, AtFinalDot: "killed-after-storing",
	},
	{
		Name: StepReplyLost, Text: "for one step of an order at a time, the database or queue does it, but its reply is lost",
		Harm: ev.Breaking(ev.AnswerLost), Advice: Advice{oneTransaction, noteBeforeNext}, Make: eachStep(StepReplyLost),
		Once:     breakStep(StepReplyLost),
		Trigger:  "After replies of the database or queue were lost",
		Priority: 320, Family: FamilySteps, Extra: 20 * time.Second, Slowness: 150, AtFinalDot: "reply-lost",
	},
	{
		Name: StepFails, Text: "one step of an order at a time, or a read or write between two steps, gets an error from the database or queue",
		Harm: ev.Breaking(ev.Rejects), Advice: Advice{oneTransaction, noteBeforeNext}, Make: eachStep(StepFails),
		Once:     breakStep(StepFails),
		Trigger:  "After errors of the database or queue",
		Priority: 40, Family: FamilySteps, Quick: true, Slowness: 140, AtFinalDot: "rejected-after-dot",
	},
	{
		Name: StepSlow, Text: fmt.Sprintf("one step of an order at a time reaches the database or queue at least %s late, so that a later order can overtake it", slowStep),
		Harm: ev.Breaking(ev.Slow), Advice: Advice{oneTransaction, noteBeforeNext}, Make: eachStep(StepSlow),
		Once:     breakStep(StepSlow),
		Trigger:  "After the steps of an order were slow",
		Priority: 110, Family: FamilySteps, Quick: true, Extra: 35 * time.Second, Slowness: 130, AtFinalDot: "slow-reply",
	},
	{
		Name: ServiceRestarted, Text: fmt.Sprintf("one service at a time is killed while an email is sent, and started with its data %s later", serviceAway),
		Harm: ev.Breaking(ev.Killed), Advice: Advice{outlastService, noteBeforeNext}, Make: eachService(ServiceRestarted),
		Once:     atTime(AtService, serviceAway, serviceGone(ServiceRestarted)),
		Trigger:  "After the services were restarted",
		Priority: 180, Family: FamilyServices, Extra: 25 * time.Second, Slowness: 110, Backlog: true, LastEmail: true,
	},
	{
		Name: ServiceUnreachable, Text: fmt.Sprintf("one service at a time resets all connections for %s while an email is sent", serviceAway),
		Harm: ev.Breaking(ev.Down), Advice: Advice{outlastService, noteBeforeNext}, Make: eachService(ServiceUnreachable),
		Once:     atTime(AtService, serviceAway, serviceGone(ServiceUnreachable)),
		Trigger:  "After the services were unreachable",
		Priority: 340, Family: FamilyServices, Extra: 25 * time.Second, Slowness: 100, Backlog: true, LastEmail: true,
	},
	{
		Name: ServicePaused, Text: fmt.Sprintf("one service at a time is paused for %s while an email is sent; then it does what it was asked meanwhile", serviceAway),
		Harm: ev.Breaking(ev.Paused), Advice: Advice{outlastService, noteBeforeNext}, Make: eachService(ServicePaused),
		Once:     atTime(AtService, serviceAway, serviceGone(ServicePaused)),
		Trigger:  "After the services were paused",
		Priority: 390, Family: FamilyServices, Extra: 80 * time.Second, Slowness: 40, Backlog: true, LastEmail: true,
	},
	{
		Name: ServiceLongOutage, Text: fmt.Sprintf("one service at a time is killed, and started with its data %s later; afterwards, sending and retries must work", LongServiceFault),
		Harm: ev.Breaking(ev.Killed), Advice: Advice{outlastService, noteBeforeNext}, Make: eachService(ServiceLongOutage),
		Trigger:  "After a long outage of a service",
		Priority: 450, Family: FamilyServices, Extra: 55 * time.Second, Slowness: 184, Outage: LongServiceFault,
	},
	{
		Name: ServiceLongPause, Text: fmt.Sprintf("one service at a time is paused for %s; afterwards, sending and retries must work", LongServiceFault),
		Harm: ev.Breaking(ev.Paused), Advice: Advice{outlastService, noteBeforeNext}, Make: eachService(ServiceLongPause),
		Trigger:  "After a long pause of a service",
		Priority: 460, Family: FamilyServices, Extra: 55 * time.Second, Slowness: 182, Outage: LongServiceFault,
	},
}
