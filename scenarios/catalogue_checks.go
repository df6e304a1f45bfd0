package scenarios

import (
	"fmt"

	"mailproof/harness/runner"
	"mailproof/harness/verify"
)

// check is what must hold in some scenarios only. What must hold in all of them is a
// checker of package verify. [runner.Scenario.Checks] names both kinds.
type check struct {
	name, statement string
	run             func(c *checking)
}

func scenarioChecks() []check {
	return append(providerLimitChecks(), []check{
		{"exact-attempts", "The mail server sees each email exactly as often as configured before the system gives it up (AC4).", checkExactAttempts},
		{noHotLoop, fmt.Sprintf("While the mail server rejects everything, notifyd uses less than %d %% of a core. Each message is delivered once per attempt (AC8).", maxCPU), checkHotLoop},
		{idleWhileRefused, fmt.Sprintf("While the mail server refuses connections, notifyd uses less than %d %% of a core (AC8).", maxCPU), checkIdleWhileRefused},
		{deadAtOnce, "An email with a permanent error is tried exactly once, then it is DEAD with its dead letter and an alert. It never waits in a retry queue (AC5).", checkPermanentErrors},
		{stillTried, "An email with a temporary error is tried again after its delay. It is delivered if the mail server accepts it. Otherwise it is DEAD after exactly the configured attempts (AC4).", checkTemporaryErrors},
		{smsTakePart, fmt.Sprintf("At least %d tickets also go by SMS. Where notifyd is killed, %d of them are with the provider at that moment.", leastSMS, leastKilledSMS), checkSMSTakePart},
		{"flood-is-accepted", fmt.Sprintf("More than %d marketing emails are submitted as one campaign, and every one is accepted.", runner.FloodMails), checkFloodAccepted},
		{"ticket-latency", fmt.Sprintf("While %d marketing emails are submitted and sent, the p95 of tickets is below %s (AC6). It counts from the intended time of the confirmation to SENT.", runner.FloodMails, runner.TicketP95Limit), checkTicketLatency},
		{runner.FaultsMeetFlood, fmt.Sprintf("While the marketing emails wait, a kill hits the send of a ticket, a cancellation overtakes its confirmation, and no fault touches %d tickets.", floodSamples), checkFaultsMeetFlood},
		{runner.UntouchedStayFast, fmt.Sprintf("While %d marketing emails wait, the p95 of the tickets that no fault touches is below %s.", runner.FloodMails, runner.TicketP95Limit), checkUntouchedStayFast},
		{runner.AllTicketsFast, fmt.Sprintf("The p95 of all tickets that were not cancelled is below the schedule's limit, by default %s. No ticket is excused. Its time ends when the mail server stores the email, and is infinite if that never happens.", runner.TicketP95Limit), checkAllTicketsFast},
		{runner.ExactlyOnce, "With the reader of Postfix's log, every email that was confirmed and not cancelled arrives exactly once, marketing included. No kill excuses one.", checkExactlyOnce},
		{runner.NothingStaysUnknown, "With the reader of Postfix's log, no email is UNKNOWN at the end, not even a cancelled one.", checkNothingStaysUnknown},
		{runner.CancellationsOvertake, "At least one cancellation precedes its confirmation on the topic.", checkCancellationsOvertake},
		{floodIsWhole, fmt.Sprintf("The combined test is invalid unless %d marketing emails were accepted, and at least a third of them waited when the first customer of the load booked.", runner.FloodMails), checkFloodIsWhole},
		{faultsHitTickets, "The combined test is invalid unless each aimed kill and lost reply hit the send of a ticket, and a ticket was cancelled during a send that the mail server then deferred.", checkFaultsHitTickets},
		{runner.TicketsGoFirst, "No ticket waits until the marketing emails are gone, even if a fault touches it.", checkTicketsGoFirst},
		{runner.OthersStayFast, fmt.Sprintf("While a fault delays the emails of some recipients only, the p95 of all other tickets is below %s (AC6).", runner.TicketP95Limit), checkOthersStayFast},
		{"backlog-present", fmt.Sprintf("While tickets are measured, at least %d marketing emails wait: in the queue at each reading, and in the rows at each moment.", runner.FloodMails), checkBacklog},
		{"marketing-rate", fmt.Sprintf("Alongside the tickets, marketing emails are sent, at no more than the %d a second that their rate limit allows (M6-17).", runner.MarketingRate), checkMarketingRate},
		{everyReader, "Each recipient of the campaign has one row, even if listed twice or in another spelling. The email is SENT, or DEAD because the recipient does not exist, or UNKNOWN because its worker was killed.", checkEveryReader},
		{"calls-are-cut-off", "notifyd is killed while calls for the campaign are open.", checkCutOff},
		{cancelsMeetSends, "Some cancellations come while their email is sent.", checkCancelsMeetSends},
		{failsOverAndReturns, "The backup carries emails while the primary provider is down, and the primary carries new ones afterwards.", checkFailsOverAndReturns},
		{failsOverInTime, fmt.Sprintf("While the primary provider is down, each email arrives within %s. The first one has %s if the provider is silent.", failoverLimit, silentLimit), checkFailsOverInTime},
		{"expected-outcome", "Each experiment of the requirements has its expected outcome.", checkExperiments},
		{"unknown-is-resolved", "An email that the server stored and that became UNKNOWN is found in the server's log and ends SENT.", checkReconciled},
		{runner.BouncesAreReported, "bookingd reports each email that bounced, and no other (A2-14).", checkBounces},
		{runner.ReportsAreRecorded, "On every route, a provider's report that got 2xx is in the database: a delivery, a bounce, a complaint or a failed SMS.", checkReportsRecorded},
		{bouncesSuppress, "After a hard bounce or a complaint, no later campaign goes to the address. It goes to everybody else, also after a soft bounce.", checkOnlyBadAddressesSuppressed},
		{"expired-lease-sends-nothing", "A worker that was resumed after another had delivered its email closes the session without the dot: one copy is stored after that session began.", checkExpiredLease},
		{takenRowGetsNoDot, "A worker that was resumed within its lease, after the log reader had taken its row, closes the session without the dot: the email has one copy.", checkTakenRowGetsNoDot},
		{"parked-and-alerted", "Each malformed event has one alert, which names its place in the topic. Each malformed message is a dead letter.", checkMalformedEvents},
		{eventsAreAlerted, "Each event that is malformed or too old has an alert.", checkEventsAreAlerted},
		{runner.RateIsLimited, "No notifyd sends marketing faster than its rate limit allows, in any stretch of time (M6-17).", checkRateIsLimited},
		{growthBound, "Memory, goroutines and open files of the services do not grow with the random input.", checkGrowth},
		{"recovery-as-promised", "After the manual's recovery steps, every ticket has arrived. Only the emails that the manual names arrive twice, or although they were cancelled.", checkRecoveryAsPromised},
		{peerTakesOver, "While one of two instances is stopped or lacks a server, each ticket is delivered and reported: within 10 s after a clean stop, and otherwise within a minute. A cancellation stops a reminder that is due later than that.", checkPeerTakesOver},
		{cancellationsComeFirst, "A booking that is cancelled while no instance can read events gets none of the emails that fall due meanwhile.", checkCancellationsComeFirst},
		{"absorbed", "An event that arrives again is found by its key and changes nothing.", checkOffsetReset},
		{"faults-under-load", "Customers confirm bookings while each fault is in place.", checkUnderLoad},
		{"recovers-without-restart", "After each fault the system delivers again, and nobody has restarted its processes.", checkRecovery},
		{"readiness-follows-outage", "A process names a failing check in /readyz while it cannot do its work, and none when it can.", checkReadiness},
		{"outlives-leader", "The tickets' queue works without the node that led it: emails that are confirmed during the outage are delivered during the outage.", checkOutlivesLeader},
		{"shutdown-finishes-attempts", "An email that is being sent when its process is asked to stop is finished, and not tried again.", checkShutdown},
		{"outage-backlog", fmt.Sprintf("When the broker is available again, at least %d tickets and as many marketing emails wait, and the mail API returns 429 to tickets.", minBacklog), checkPiledUp},
		{"urgent-first", "When the last ticket of the backlog is delivered, more than half of the marketing that waited with it still waits (OB-11, CASE-2).", checkUrgentFirst},
		{"expired-not-sent", "Marketing that expired before the broker was available again ends EXPIRED and is not sent (CASE-2).", checkExpiredNotSent},
	}...)
}

// Checks is the [runner.CheckTable] of all scenarios and schedules.
func Checks(found *runner.Findings) []verify.Checker {
	var all []verify.Checker
	for _, c := range scenarioChecks() {
		all = append(all, boundCheck{c, found})
	}
	return all
}
