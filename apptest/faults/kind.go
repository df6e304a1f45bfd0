// Package faults has the faults of "mailproof test": what each does to an application, when it runs, what it needs,
// and how its findings begin.
//
// Each fault is one [Kind] in the table of table.go, and a function that builds its [Outage]. The section
// "Your application" of docs/reference/faults.md is generated from the table.
//
// A fault counts only with a [Witness]. The judge reads the table, so no row may depend on the machine.
package faults

import (
	"slices"
	"time"

	"mailproof/harness/evidence"
)

// Kind is one fault: a row of the table.
type Kind struct {
	Name string
	// Text says what happens, for help, docs and reports. A finding states it as a fact, so it must be true of
	// every run that has a [Witness]. What only some runs reach belongs in the witness.
	Text string
	// Harm says what it does, and what it may excuse.
	evidence.Harm
	// Advice is what usually helps an application that fails.
	Advice Advice

	// Make builds the fault for an application that runs.
	Make func(*Application, Params) Outage
	// AfterStoring, if set, builds the same fault for the moment at which the mail server has stored the email.
	// "mailproof test" injects it in a second run, on a fresh copy of the application.
	AfterStoring func(*Application, Params) Outage
	// Once is nil unless the search of an application draws it.
	Once *Once
	// Copies of each process of an application that may have copies; 0 means one.
	Copies int

	// Trigger begins the titles of its findings.
	Trigger string
	Family  Family
	// Field is what the file must declare, or the fault is not offered.
	Field Field
	// Needs is what the fault-free runs must show, or the fault is not applicable.
	Needs Precondition

	// Priority orders the runs. The lowest comes first: the fault that finds most for its time.
	Priority int
	// Quick is true if each quick test has it, unless it cannot happen to the application.
	Quick bool
	// Extra is what it adds to a run that loses no email, rounded from saved records; 0 for a few seconds.
	Extra time.Duration
	// MaxExtra is set if it lasts as long as the application's timeout. A quick test may cut such a fault off.
	MaxExtra time.Duration
	// Slowness ranks the faults with a long wait, also that for a lost email. The whole test begins with the highest.
	Slowness int

	// Backlog is true if emails are made to wait behind the one that it hits.
	Backlog bool
	// LastEmail is true if it hits a second time, when no order follows.
	LastEmail bool
	// PlacesOrders is true if it decides when the first customers order. Those with a backlog, and those of steps and
	// services, do so anyway.
	PlacesOrders bool
	// Outage is the length of a fault of [FamilyServices] that outlasts the usual timeouts. Each service gets a run of its
	// own, in which within is longer by so much, and the recovery includes a retry.
	Outage time.Duration
	// EnoughWait is set if it holds a reply. A sender that has waited for so long may send the email again.
	EnoughWait time.Duration
	// AtFinalDot is the fault that does to the hand-over of an email what this one does to the other [FamilySteps].
	AtFinalDot string
}

// Advice is what usually helps against lost emails, and against avoidable duplicates.
type Advice struct{ Lost, Avoidable string }

// Family is what a fault acts on.
type Family int

const (
	FamilyMailServer Family = iota + 1
	FamilyProcesses
	FamilyCustomers
	FamilyCustomersAtSteps
	FamilySteps
	FamilyServices
)

// Field is a line of mailproof.yaml, as messages name it.
type Field string

const (
	FieldCancel     Field = "cancel"
	FieldFlood      Field = "flood"
	FieldIdempotent Field = "idempotent: yes"
	FieldReturning  Field = "returning: yes"
)

// Precondition is a property of an application.
type Precondition int

const (
	NeedsAPI          Precondition = iota + 1 // it sends over HTTP
	NeedsSMTP                                 // it sends over SMTP
	NeedsBatch                                // it sends batches whose reply has a result for each email
	NeedsSendingChild                         // a child of one of its processes sends
	NeedsSecondSender                         // a process that sends may run twice
	NeedsSharedEmail                          // an email has several recipients
	NeedsFakeClock                            // its clock can be moved
)

// All returns the faults in the order in which they are reported.
func All() []Kind { return slices.Clone(table) }

// Of returns the row of a fault. It is zero for a fault-free run, a schedule, and a fault of a later release.
func Of(name string) Kind {
	for i := range table {
		if table[i].Name == name {
			return table[i]
		}
	}
	return Kind{}
}

// Names lists the faults of a family in the order in which they are reported.
func (f Family) Names() (names []string) {
	for _, k := range table {
		if k.Family == f {
			names = append(names, k.Name)
		}
	}
	return names
}
