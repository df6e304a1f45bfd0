// Package system is the root of the notification system, and has no code. The system sends the emails and SMS
// that bookings and other services ask for. A row in Postgres holds the state of each, and a message in
// RabbitMQ only tells a worker which row to read.
//
// Each folder has one role, and imports only folders that stand below it here:
//
//	sim       simulations of the real code in virtual time
//	testkit   helpers for the tests of several folders
//	cmd       the programs bookingd, notifyd and monolithd
//	monolith  monolithd: orders and their emails, with one database and no broker
//	notifyd   notifyd: its settings, start and stop, and its lanes
//	wiring    the settings and parts that notifyd and monolithd build alike
//	ops       for operators: commands, the support page, traces and readiness
//	intake    turns events, requests and campaigns into rows
//	watch     reads the database at intervals, and raises alerts
//	outcome   learns what became of an email
//	dispatch  chooses the next email and its provider, sends it, and recovers the stuck ones
//	booking   bookingd: bookings, and the reported status of their tickets
//	send      for users: requests and cancels an email in their own transaction on monolithd's database
//	delivery  each email's state in Postgres
//	render    turns a template and its data into the bytes of an email or an SMS
//	provider  the clients of SMTP, Resend and Twilio
//	outbox    events that commit with a transaction, and their relay to Kafka
//	platform  clients of Postgres, Kafka and RabbitMQ; HTTP, settings, logs and metrics
//	contract  what the services exchange
//
// Of the rest of the module, the system imports only the helpers in internal, so it does not know its harness.
// "make lint" checks both rules, tests aside. The order is system_order in .ci/lint.sh.
//
// Each folder's doc.go says what it does, what it guarantees, and which terms of docs/glossary.md it uses.
// Ids such as AC3 or OB-07 are those of docs/contributing/requirements.md.
package system
