package verify

import (
	"slices"

	"mailproof/harness/evidence"
)

// Evidence is a history, arranged for the checks. It is built once, and then only read.
//
// Each part answers one kind of question, stands in the file of its type, and uses only parts that are listed above it.
type Evidence struct {
	*evidence.History
	Columns Columns

	clock         runClock         // when?
	config        *systemConfig    // how was the system set up?
	machine       machineLoad      // how busy was the machine?
	faults        faultLog         // which fault was in place?
	Mails         *MailIndex       // what is known of one email?
	processes     *processLog      // which process ran, and which sent an attempt?
	rows          *rowLog          // how long did a claim and its lease last?
	ledger        *providerLedger  // what did the mail server tell the other emails?
	Ending        *Ending          // what still waited at the end?
	events        *eventPath       // what held an event up?
	delays        *delayCauses     // can a fault have delayed an email?
	cancellations *cancellationLog // when did the mail service have a cancellation?
	excuses       *outcomeExcuses  // why was the outcome of an attempt unknown?
	failures      *failureCauses   // why did a claim fail?
	slowness      *slownessRules   // does a slow machine excuse a finding?
	losses        *lossRules       // is an email lost?
}

// NewEvidence arranges a history. Columns name the system's tables.
func NewEvidence(h *evidence.History, columns Columns) *Evidence {
	e := &Evidence{History: h, Columns: columns}
	e.clock = runClock{start: h.Start, end: h.End, monotonic: h.Monotonic}
	e.config = newSystemConfig(h.Meta, h.Final)
	e.machine = newMachineLoad(h)
	e.faults = h.Faults
	e.Mails = newMailIndex(h, columns.Mails, e.config)
	e.processes = newProcessLog(h, e.config, e.faults)
	e.rows = &rowLog{clock: e.clock, config: e.config, columns: columns.Mails}
	e.ledger = &providerLedger{attempts: h.Attempts, mails: e.Mails, processes: e.processes}
	e.Ending = newEnding(h, e.config, e.faults, e.Mails)
	e.events = newEventPath(h, columns, e.clock, e.config, e.faults, e.Mails, e.processes)
	e.delays = &delayCauses{clock: e.clock, faults: e.faults, processes: e.processes, events: e.events}
	e.cancellations = &cancellationLog{topic: e.events.topic, clock: e.clock, config: e.config, mails: e.Mails, delays: e.delays}
	e.excuses = &outcomeExcuses{
		recordTime: timeToRecord(e.clock, e.config, e.Mails),
		clock:      e.clock, config: e.config, faults: e.faults, processes: e.processes, rows: e.rows,
	}
	e.failures = &failureCauses{
		clock: e.clock, config: e.config, faults: e.faults, processes: e.processes, rows: e.rows, ledger: e.ledger, excuses: e.excuses,
	}
	e.slowness = &slownessRules{config: e.config, machine: e.machine, mails: e.Mails, rows: e.rows, ending: e.Ending, failures: e.failures}
	e.losses = &lossRules{
		clock: e.clock, config: e.config, columns: columns.Mails, faults: e.faults, mails: e.Mails, ending: e.Ending, slowness: e.slowness,
	}
	if h.Meta != nil {
		e.cancellations.findReceipts(e.rows, columns.Orders, h.Changes)
		dropAbandonedEnvelopes(e)
		markRecalls(e.Mails, e.failures)
	}
	return e
}

// hasWAL reports that changes of the emails' table were recorded.
func hasWAL(columns MailColumns, changes []evidence.Change) bool {
	return slices.ContainsFunc(changes, func(c evidence.Change) bool { return c.Table == columns.Table })
}

// Resent is the span in which slowness can explain a duplicate of the email. It is zero if the policy forbids one.
func (e *Evidence) Resent(key string) evidence.Span {
	if m := e.Mails.ByKey[key]; m == nil || !e.config.mayDuplicate(m) {
		return evidence.Span{}
	}
	return e.Mails.Lifetime(key)
}
