// Package targets starts the systems that can be tested, makes requests as their
// customers do, and reads the state that they leave. [Pipeline] is mailproof's own
// notification system (bookingd and notifyd). Another system, in any language, takes
// its place by implementing [Target]. [Parts] lists what else the harness can do with its own systems.
//
// Every process can be killed, paused and restarted, and ends with the harness.
//
// It must not import system/: which emails are owed, to whom and under which key is never the decision of the
// system under test.
package targets

import (
	"context"

	"mailproof/harness/evidence"
)

// Target is a running system under test.
type Target interface {
	Name() string
	// Processes of the system, each of which can be killed and paused.
	Processes() []Process
	// Confirm books and confirms: one email to recipient must follow. It is
	// repeated by the caller after an unknown outcome, with the same booking.
	Confirm(ctx context.Context, booking, recipient string) evidence.OpOutcome
	Cancel(ctx context.Context, booking string) evidence.OpOutcome
	// Key is the dedupe key that the email of a booking's generation carries.
	Key(booking string, generation int) string
	// Pending says for each email that is not settled yet what it waits for.
	Pending(ctx context.Context) (map[string]string, error)
	// Final reads all that was left. It may empty queues: the run is over.
	Final(ctx context.Context) (evidence.Final, error)
	// Databases whose write-ahead log is evidence: name → superuser URL, with
	// the tables to follow.
	Databases() []Database
	// Stop ends the processes and removes what Start made.
	Stop(ctx context.Context) error
}

// Parts are the ways to reach one of mailproof's own systems, beyond what every [Target] offers.
type Parts struct {
	Services *Services
	Tables   *Tables
	Model    *Model
	Customer Answering
	Requests *Requests
	Desk     Desk

	// These are nil for monolithd.
	Bookings  *Bookings
	Outbox    *Outbox
	Topics    *Topics
	Queues    *Queues
	Campaigns *Campaigns
	Admin     *Admin
}

// PartsOf returns the parts of a [Pipeline] or a [Monolith]. Any other target has none.
func PartsOf(t Target) Parts {
	switch t := t.(type) {
	case *Pipeline:
		return t.Parts
	case *Monolith:
		return t.Parts
	}
	return Parts{}
}

// Database is one database of the system and the tables whose changes count.
type Database struct {
	Name   string
	URL    string
	Tables []string // schema-qualified, as evidence calls them
	// OwnSchema may have the tables instead; "": none.
	OwnSchema string
}

// Process is one process of the system under test.
type Process interface {
	Name() string
	PID() int
	Running() bool
	Kill(ctx context.Context) error   // SIGKILL, returns when it is gone
	Pause(ctx context.Context) error  // SIGSTOP
	Resume(ctx context.Context) error // SIGCONT
	// Restart starts it again with the same configuration and returns when it
	// says that it is ready.
	Restart(ctx context.Context) error
	Log() string
}
