// Package testkit has no code. Its packages serve the tests of several folders, and no service imports them:
//
//	explaintest  runs EXPLAIN ANALYZE on a statement under its custom and its generic plan, and rolls back: "make plans"
//	roundtrips   counts how often a pool waits for Postgres
//	postfixtest  maintains a real Postfix while notifyd or monolithd sends to it: "make postfix-maintenance"
//
// A helper for one folder stays in that folder, as provider/providertest and delivery/rowmodel do.
//
// Terms (docs/glossary.md): ticket.
package testkit
