// Package retention deletes personal data: a [Purger] that of discarded emails and decided parked events, once their
// retention is over, and [Erase] that of one person, on request.
//
// The keys, the states and the entries of the audit stay, so nothing is sent or parked again.
package retention
