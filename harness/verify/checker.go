package verify

import (
	"fmt"
	"slices"
)

// Checker evaluates one invariant.
type Checker interface {
	// Name in kebab case: "nothing-lost".
	Name() string
	// Statement is the guarantee, as findings quote it.
	Statement() string
	// Check evaluates the evidence. It must not change it, and must take time
	// linear in its size.
	Check(e *Evidence) Outcome
}

type Outcome struct {
	Looked   int // pieces of evidence that were evaluated
	Findings []Finding
	// Skipped says why the invariant could not be evaluated; it is then neither
	// kept nor broken.
	Skipped string
}

// Checkers are all invariants, in the order in which reports list them. The
// first two evaluate the run itself, and always take part, as does the last.
func Checkers() []Checker {
	return []Checker{
		wellFormedHistory, assurance,
		nothingLost, enoughDelivered, campaignDelivered, duplicatesExplained, noNeedlessSend, noUnrequestedEmail,
		sentIsTrue, rowIsTrue, failuresHaveACause, unknownJustified, deadJustified, quiesced,
		retryDiscipline, onTime, throttleIsHonoured, singleFlight, dotWithinLease, terminalIsFinal, legalTransitions, cancelWasAsked, cancelIsHonoured, stopIsHonoured, expiryIsHonoured, oneRowPerKey,
		cancelIsPrompt, cancelBeatsSchedule, transactionsAreKept, commitIsPrompt,
		delayIsHonoured, unsubscribeIsHonoured, urgentGoesFirst, channelsAreIndependent, untouchedOnTime,
		backupTakesOver, backupHasAReason, delayIsBounded, statedRateIsKept,
		keyDiscipline, contentAndRecipient, providerIDIsOwn,
		outboxAtomicity, relayComplete, repeatsExplained, queueConservation, quorumQueues, sweeperExplained, messagesHaveAReason,
		reportedStatusIsTrue, answersAreKept, mistakesAreRefused, commandsAreTrue, lookupsWait, noCrash, logsNameNobody, countersAreTrue, alertsAreTrue,
		providerBreach,
	}
}

func Names() []string {
	var names []string
	for _, c := range Checkers() {
		names = append(names, c.Name())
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

// missing says what is not there; "" when it is.
func (e *Evidence) missing(kind evidenceKind) string {
	switch kind {
	case needsWAL:
		if !e.hasWAL() {
			return "no changes of " + e.Columns.Mails.Table + " were recorded"
		}
	case needsOutbox:
		if e.Final == nil || e.Final.Outbox == nil {
			return "the outbox was not recorded"
		}
	case needsTopic:
		if e.Final == nil || e.Final.Topic == nil {
			return "the event topic was not recorded"
		}
	case needsQueues:
		if e.Final == nil || e.Final.Queues == nil {
			return "the broker's queues were not recorded"
		}
	}
	return ""
}

// rule is a checker made of a function.
type rule struct {
	name, statement string
	needs           evidenceKind
	// rare means that a good run may have nothing to evaluate, such as no DEAD email. For any other
	// rule, that makes the run invalid.
	rare bool
	// namedOnly leaves it out for a history that names no checks, so that saved runs keep their list.
	namedOnly bool
	check     func(e *Evidence, r *report)
}

func (r rule) Name() string      { return r.name }
func (r rule) Statement() string { return r.statement }

func (r rule) Check(e *Evidence) Outcome {
	if why := e.missing(r.needs); why != "" {
		return Outcome{Skipped: why}
	}
	rep := &report{rule: r}
	r.check(e, rep)
	return rep.out
}

// report collects what a rule sees.
type report struct {
	rule rule
	out  Outcome
}

func (r *report) looked(n int) { r.out.Looked += n }

func (r *report) skip(format string, args ...any) { r.out.Skipped = fmt.Sprintf(format, args...) }

// mails calls f for each email in the order of keys.
func (e *Evidence) mails(f func(m *Mail)) {
	for _, key := range e.Keys {
		f(e.Mails[key])
	}
}

// choose picks the checkers that a run names; all but the namedOnly ones when it names none.
func choose(names []string, more []Checker) (chosen []Checker, unknownNames []string) {
	if len(names) == 0 {
		return slices.DeleteFunc(Checkers(), func(c Checker) bool {
			r, ok := c.(rule)
			return ok && r.namedOnly
		}), nil
	}
	all := append(Checkers(), more...)
	for _, c := range all {
		if slices.Contains(names, c.Name()) || always(c.Name()) {
			chosen = append(chosen, c)
		}
	}
	for _, name := range names {
		if !slices.ContainsFunc(all, func(c Checker) bool { return c.Name() == name }) {
			unknownNames = append(unknownNames, name)
		}
	}
	return chosen, unknownNames
}

func always(name string) bool {
	return name == wellFormedHistory.name || name == assurance.name || name == providerBreach.name
}
