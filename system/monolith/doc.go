// Package monolith takes orders and sends their emails, with one Postgres and no message
// broker. An application on the same database requests its own emails with the SQL functions of the migrations.
//
//	POST /orders ─▶ one statement: the order, its email's row, NOTIFY
//	                        │
//	                the worker claims due rows (SKIP LOCKED) ─▶ mail server
//	                        │
//	POST /orders/{id}/cancel: one transaction: the order, all of its emails
//
// It guarantees:
//
//   - An order and its email are both stored, or neither (A1-01).
//   - The row of the email is the source of truth. A wake-up only makes a worker look at
//     once: if it is lost, a worker looks within [Config.Poll] (A1-02).
//   - Nothing is sent, and no other server is called, inside a transaction (A1-08).
//   - A worker sends the email only if nobody has cancelled or
//     deleted the order (C-03, C-05).
//   - The answer to a cancellation is true: "cancelled" means that no email was sent and
//     none will be, "too-late" that the customer has it (C-02).
//
// Read orders.go first, then emails.go. The states of an email are described in
// system/delivery; system/dispatch/worker makes the attempts, and is the same as in notifyd.
//
// It must not import Kafka.
//
// Terms (docs/glossary.md): claim, lane, lease, policy, provider, reconciler, request, sweeper. An order is a row of
// the table orders here, and not the glossary's order of "mailproof test".
package monolith
