package verify

import (
	"slices"

	"mailproof/harness/evidence"
)

// Check is one thing that must hold in a run.
type Check struct {
	Name      string // in kebab case: "nothing-lost"
	Statement string // the guarantee, as reports quote it
	IfEmpty   IfEmpty
	// Run reports what it finds in the evidence. It must not change the evidence, and must take time linear in its size.
	Run func(e *Evidence, r *Report)

	needs evidenceKind
	// namedOnly leaves the check out for a history that names no checks, so that saved runs keep their list.
	namedOnly bool
}

// IfEmpty says what follows if a run holds nothing that a check looks at.
type IfEmpty int

const (
	// EmptyFailsAssurance makes a run that names the check invalid, with a finding of the check assurance.
	EmptyFailsAssurance IfEmpty = iota
	// EmptyPasses is for what a good run may lack, such as a DEAD email.
	EmptyPasses
	// EmptyIsInvalid makes the run invalid with a finding of the check itself, unless the check has another.
	EmptyIsInvalid
)

// Outcome is what one check has found.
type Outcome struct {
	Looked   int // pieces of evidence that were evaluated
	Findings []Finding
	// Skipped says why the check could not be evaluated; it has then neither passed nor failed.
	Skipped string
}

// Evaluate runs the check, and adds what it measures to figures.
func (c Check) Evaluate(e *Evidence, figures *Figures) Outcome {
	if why := missingEvidence(e.Columns.Mails, e.Changes, e.Final, c.needs); why != "" {
		return Outcome{Skipped: why}
	}
	r := &Report{Figures: figures, check: c.Name, slowness: e.slowness}
	c.Run(e, r)
	if c.IfEmpty == EmptyIsInvalid && r.out.Looked == 0 && !r.HasFindings() {
		r.Find(Invalid, "", "the run holds nothing that this check looks at")
	}
	return r.out
}

// Checks are the checks that apply to any scenario, in the order in which reports list them. The
// first two evaluate the run itself, and always take part, as does the last.
func Checks() []Check {
	return []Check{
		wellFormedHistory, assurance,
		nothingLost, enoughDelivered, campaignDelivered, duplicatesExplained, noNeedlessSend, noUnrequestedEmail,
		sentIsTrue, rowIsTrue, failuresHaveACause, unknownJustified, deadJustified, quiesced,
		retryDiscipline, onTime, throttleIsHonoured, singleFlight, dotWithinLease, terminalIsFinal, legalTransitions, cancelWasAsked, cancelIsHonoured, stopIsHonoured, expiryIsHonoured, oneRowPerKey,
		cancelIsPrompt, cancelBeatsSchedule, transactionsAreKept, commitIsPrompt,
		delayIsHonoured, unsubscribeIsHonoured, urgentGoesFirst, channelsAreIndependent, untouchedOnTime,
		backupTakesOver, backupHasAReason, delayIsBounded, statedRateIsKept, statedQuotaIsKept, pauseIsKept,
		keyDiscipline, contentAndRecipient, providerIDIsOwn,
		outboxAtomicity, relayComplete, repeatsExplained, queueConservation, quorumQueues, sweeperExplained, messagesHaveAReason,
		reportedStatusIsTrue, answersAreKept, mistakesAreRefused, commandsAreTrue, lookupsWait, noCrash, logsNameNobody, countersAreTrue, alertsAreTrue,
		providerBreach,
	}
}

func Names() []string {
	var names []string
	for _, c := range Checks() {
		names = append(names, c.Name)
	}
	return names
}

// evidenceKind is a kind of evidence beside client operations and the ledger,
// which are always there.
type evidenceKind string

const (
	needsNothing evidenceKind = ""
	needsWAL     evidenceKind = "wal"
	needsOutbox  evidenceKind = "outbox"
	needsTopic   evidenceKind = "topic"
	needsQueues  evidenceKind = "queues"
)

// missingEvidence says what is not there; "" when it is.
func missingEvidence(columns MailColumns, changes []evidence.Change, final *evidence.Final, kind evidenceKind) string {
	switch kind {
	case needsWAL:
		if !hasWAL(columns, changes) {
			return "no changes of " + columns.Table + " were recorded"
		}
	case needsOutbox:
		if final == nil || final.Outbox == nil {
			return "the outbox was not recorded"
		}
	case needsTopic:
		if final == nil || final.Topic == nil {
			return "the event topic was not recorded"
		}
	case needsQueues:
		if final == nil || final.Queues == nil {
			return "the broker's queues were not recorded"
		}
	}
	return ""
}

// choose picks the checks that a run names; all but the namedOnly ones when it names none.
func choose(names []string, more []Check) (chosen []Check, unknownNames []string) {
	if len(names) == 0 {
		return slices.DeleteFunc(Checks(), func(c Check) bool { return c.namedOnly }), nil
	}
	all := append(Checks(), more...)
	for _, c := range all {
		if slices.Contains(names, c.Name) || always(c.Name) {
			chosen = append(chosen, c)
		}
	}
	for _, name := range names {
		if !slices.ContainsFunc(all, func(c Check) bool { return c.Name == name }) {
			unknownNames = append(unknownNames, name)
		}
	}
	return chosen, unknownNames
}

func always(name string) bool {
	return name == wellFormedHistory.Name || name == assurance.Name || name == providerBreach.Name
}
