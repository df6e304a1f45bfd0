// Package traits has one row for each fault of "mailproof test": when it runs, what it needs, and how its findings
// begin. What a fault does is in [faults.Catalogue].
//
// The judge reads it, so it must not look at the machine.
package traits

import (
	"slices"
	"time"

	"mailproof/harness/faults"
)

// Fault is a row of the table.
type Fault struct {
	Name string
	// Trigger begins the titles of its findings.
	Trigger string
	Family  Family
	// Field is what the file must declare, or the fault is not offered.
	Field Field
	// Needs is what the fault-free runs must show, or the fault is not applicable.
	Needs Precondition

	// Quick is true if each quick test has it.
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
	// Outage is the length of a fault of [Services] that outlasts the usual timeouts. Each service gets a run of its
	// own, in which within is longer by so much, and the recovery includes a retry.
	Outage time.Duration
	// EnoughWait is set if it holds a reply. A sender that has waited for so long may send the email again.
	EnoughWait time.Duration
	// AtFinalDot is the fault that does to the hand-over of an email what this one does to the other [Steps].
	AtFinalDot string
}

// Family is what a fault acts on.
type Family int

const (
	MailServer Family = iota + 1
	Processes
	Customers
	CustomersAtSteps
	Steps
	Services
)

// Field is a line of mailproof.yaml, as messages name it.
type Field string

const (
	Cancel     Field = "cancel"
	Flood      Field = "flood"
	Idempotent Field = "idempotent: yes"
	Returning  Field = "returning: yes"
)

// Precondition is a property of an application.
type Precondition int

const (
	API          Precondition = iota + 1 // it sends over HTTP
	SendingChild                         // a child of one of its processes sends
	SecondSender                         // a process that sends may run twice
	SharedEmail                          // an email has several recipients
	FakeClock                            // its clock can be moved
)

// Priority is 0 for the fault that runs first, and -1 for a name without a row.
func Priority(name string) int {
	return slices.IndexFunc(table, func(f Fault) bool { return f.Name == name })
}

// Of returns the row of a fault. It is zero for a fault-free run, a schedule, and a fault of a later release.
func Of(name string) Fault {
	if i := Priority(name); i >= 0 {
		return table[i]
	}
	return Fault{}
}

// Names lists the faults of a family in the order in which they are reported.
func (f Family) Names() (names []string) {
	for _, k := range faults.Kinds(faults.InApplications) {
		if Of(k.Name).Family == f {
			names = append(names, k.Name)
		}
	}
	return names
}
