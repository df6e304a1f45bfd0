// Package scenariocheck has the checks that hold only in some scenarios and schedules, such as the p95 of tickets
// behind a flood. Those that can apply to any run are in package verify.
//
// [All] lists them. Each file has one check or a family, with the sizes, limits and names that the check shares with
// the scenario that names it. Like package verify, it reads only a history, and must not import the runner.
package scenariocheck

import "mailproof/harness/verify"

// All returns the checks that a scenario or a schedule can name beside [verify.Checks], in the order of the reports.
// Each of them makes a run invalid that holds nothing for it to look at.
func All() []verify.Check {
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

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
