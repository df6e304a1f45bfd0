package scenarios

import "mailproof/harness/verify"

// Checks returns the checks that a scenario or a schedule can name beside [verify.Checks], in the order of the reports.
// Each of them makes a run invalid that holds nothing for it to look at.
func Checks() []verify.Check {
	all := []verify.Check{
		limitCostsNothingCheck, ticketsUnderLimitCheck, urgentUnderLimitCheck, marketingGetsTheRestCheck,
		quotaReturnsCheck, exactAttemptsCheck, hotLoopCheck, idleWhileRefusedCheck, permanentErrorsCheck,
		temporaryErrorsCheck, smsTakePartCheck, floodAcceptedCheck, ticketLatencyCheck, faultsMeetFloodCheck,
		untouchedStayFastCheck, allTicketsFastCheck, exactlyOnceCheck, nothingStaysUnknownCheck,
		cancellationsOvertakeCheck, floodIsWholeCheck, faultsHitTicketsCheck, ticketsGoFirstCheck,
		othersStayFastCheck, backlogCheck, marketingRateCheck, everyReaderCheck, cutOffCheck, cancelsMeetSendsCheck,
		failsOverAndReturnsCheck, failsOverInTimeCheck, experimentsCheck, reconciledCheck, bouncesCheck,
		reportsRecordedCheck, onlyBadAddressesSuppressedCheck, expiredLeaseCheck, takenRowGetsNoDotCheck,
		malformedEventsCheck, eventsAreAlertedCheck, rateIsLimitedCheck, growthCheck, recoveryAsPromisedCheck,
		peerTakesOverCheck, cancellationsComeFirstCheck, offsetResetCheck, underLoadCheck, recoveryCheck,
		readinessCheck, outlivesLeaderCheck, shutdownCheck, piledUpCheck, urgentFirstCheck, expiredNotSentCheck,
	}
	for i := range all {
		all[i].IfEmpty = verify.EmptyIsInvalid
	}
	return all
}
