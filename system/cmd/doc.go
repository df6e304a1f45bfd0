// Package cmd has no code. Its folders are the system's programs, which read their settings and arguments, and
// leave the rules to the other folders:
//
//	bookingd   takes bookings, and publishes an event for each change
//	notifyd    sends their tickets, and the requests and campaigns of other services
//	monolithd  takes orders and sends their emails, with one database and no broker
//
// Each program guarantees:
//
//   - Its settings come from the environment.
//   - On stdout it writes {"msg":"listening","addr":…} once HTTP answers, and {"msg":"ready"} once it can work.
//   - After SIGTERM or SIGINT it finishes the work in progress. A second signal stops it immediately.
//
// The scenario "upgrade" builds bookingd and notifyd of every release from these paths, so they must not move.
//
// Terms (docs/glossary.md): parked event, pipeline, request, ticket.
package cmd
