// Package delivery stores the state of each email: one row, and one SQL statement
// per transition. It sends nothing: workers (system/dispatch/worker) do, through
// system/provider. The row is the source of truth; a message or the sweeper only says which
// row to read.
//
// A [Store] has one part for each kind of caller: [Intake], [Requests] and [Campaigns] make and cancel rows, [Attempts]
// is for workers, [Outcomes] for what is learned later, [Sweeps] for what time brings, and [Resends], [Suppressions],
// [Erasures], [Incidents] and [Rows] are mostly for operators.
//
// # The table
//
// W is a waiting row: PENDING, or FAILED after an attempt that failed. Each line is
// one statement in sql.go or evidence.go and one transition of package rowmodel, and carries the same
// name in both.
//
//	statement        from, guard                                          to
//	insert           absent                                               PENDING (EXPIRED when the event came too late)
//	claim            W, due, sendable                                     SENDING; token, attempts, unsettled +1
//	                 SENDING, takeover, sendable                          SENDING; token, attempts, unsettled +1
//	extend           SENDING, own token                                   unchanged; its lease ends one lease from now
//	switch_provider  SENDING, own token, unsettled 1 or at-least-once,    unchanged; its attempt goes to another provider
//	                 no cancellation, late 250 or expiry
//	accepted         SENDING, own token                                   SENT
//	accepted_late    W or UNKNOWN                                         SENT
//	                 SENDING by another                                   flag; SENT when its holder records an outcome
//	transient        SENDING, own token                                   unsettled -1; sent again: FAILED; else *end*
//	permanent        SENDING, own token                                   unsettled -1; *end*
//	ambiguous        SENDING, own token                                   at-most-once, used up or cancel requested: UNKNOWN; else FAILED
//	*end*            unsettled > 0 / = 0, cancel requested / = 0          UNKNOWN / CANCELLED / DEAD, dead letter not published
//	lease_over       SENDING, lease over, not (resendable and viable)     UNKNOWN (SENT if flagged)
//	cancel           absent                                               CANCELLED tombstone without event id
//	                 W with unsettled 0, DEAD                             CANCELLED
//	                 W with unsettled > 0                                 UNKNOWN, cancel requested
//	                 SENDING, UNKNOWN                                     cancel requested; answered when the attempt's outcome is recorded
//	                 SENT, EXPIRED, or a key of a newer generation        unchanged
//	cancel_booking   the booking's other keys                             as cancel
//	cancel_campaign  campaign stopped, or address suppressed              as cancel
//	                 refused claim, cancellation stored                   as cancel
//	insert_suppressed  absent, suppressed                                 as cancel
//	insert           absent, its recipient erased since its event         as cancel
//	erase_cancel     the rows of one person                               as cancel; erase then empties them
//	expire           W past expires_at                                    EXPIRED (UNKNOWN with unsettled > 0)
//	give_up          W, a channel that has no sender                      *end*
//	claim            unchecked (its limit is 0)                           as above, and limit = attempts + N; not in rowmodel
//	transient        unchecked before its claim, its template unfit       PENDING and unchecked; not in rowmodel
//	admit            PENDING, unchecked                                   limit = attempts + N; not in rowmodel
//	refuse           PENDING, unchecked                                   DEAD, at once or after a wait; not in rowmodel
//	replace          PENDING, never claimed, no cancellation              other values, unchecked; monolithd's SQL, not in rowmodel
//	replay           DEAD, no cancel request                              PENDING; limit = attempts + N; token kept
//	found            UNKNOWN                                              SENT
//	proven_absent    UNKNOWN, the token that the proof covers             CANCELLED if requested, else PENDING; unsettled 0, limit ≥ attempts + 1
//	absent_failed    FAILED, covered                                      PENDING; unsettled 0
//	absent_sending   SENDING, covered, dot window over                    PENDING; unsettled 0
//	await_evidence   FAILED or SENDING, unsettled > 0, at-least-once,     unchanged; its retry or the end of its lease
//	                 viable, not urgent                                   is put off, by five minutes at most
//	ask_again        UNKNOWN, own token, idempotent, key alive, viable    PENDING; limit ≥ attempts + 1; unsettled kept
//	discard          UNKNOWN                                              marked, and never PENDING again; not in rowmodel
//	send_again       SENT, EXPIRED or UNKNOWN, no cancellation            (its row stays) a PENDING row under "<key>:resend:<n>"
//	                 or DEAD, for a corrected address; not in rowmodel
//	mark_copied      DEAD before its first claim, and being copied        unchanged; its token is 1; not in rowmodel
//	delay_copy       the row that send_again has just made                unchanged; it is due later; not in rowmodel
//	stamp_dlq        DEAD, the version of the confirmed dead letter       marked as published
//
// claim, store_mail, accepted, and cancel_campaign and expire of a waiting row, also
// exist as "…_group": the same guards and assignments for several rows, each with its
// own token ([BatchingStore]). A row that another transaction has locked is left out,
// and gets the single statement. accepted_group and claim_group may share a transaction.
//
// A claim may be committed and its answer lost. Each claim therefore has an id, which
// the row stores and each repetition of the claim carries. A refused claim that finds
// its own id in a SENDING row gets that row, with its token and the rest of its lease;
// nothing changes in the row. If the lease is over, or a cancellation or a late 250
// came meanwhile, the caller returns the row by "transient", because it has sent
// nothing, and claims again.
//
// The words of the guards:
//
//	postponed   send_after is ahead
//	due         next_attempt_at has passed, not postponed
//	sendable    viable, and no cancellation held or stored
//	viable      attempts < limit, no cancel request, no late 250 flagged, not
//	            past expires_at, a channel with a sender, campaign not stopped, not suppressed
//	suppressed  marketing to an address in table suppressions; it can be lifted
//	lease over  locked_until has passed, and this server has accepted writes
//	            for longer than a lease: since its start, or its promotion
//	resendable  the type's policy is idempotent or at-least-once
//	takeover    lease over, resendable, not postponed
//	own token   the row's token is the one that the claim gave
//	covered     no transition since the proof of absence, unsettled > 0, attempts < limit,
//	            no cancel request, no late 250 flagged, no attempt at another provider
//	dot window  the claim was made by a worker that keeps to [DotWindow], and so by no
//	over        earlier release, and that time has passed since the last transition
//
// A cancellation names a booking up to a generation, or a request, whatever rows they have or get. It is
// held from when it is received (package holds), and then stored. The function cancellation_of
// reads both: for sendable, and for a trigger that also refuses the claims of earlier releases (migration 00014).
// A stored cancellation is never deleted. A hold changes no row. Only an operator ends it without storing its cancellation.
//
// unsettled counts the attempts whose outcome is not durably known. A claim adds one; a definite
// refusal by the token's holder takes it back; a lost reply, a crash and a takeover leave it. It is
// what keeps DEAD, CANCELLED and EXPIRED true: none of them is reached while an attempt may still
// have delivered.
//
// # What it guarantees
//
// For a row whose workers check their lease and [DotWindow] before the final dot: at most one copy under
// at-most-once; at most one for each key that the mail server deduplicates; at most one more than
// there are unresolved attempts under at-least-once. No attempt starts while an earlier one is on
// record as accepted. No attempt starts after a cancellation is on record. SENT means a copy
// exists; DEAD, CANCELLED and EXPIRED mean that none does and none will. No row gets stuck: a
// wake-up message, the sweeper or the reconciler can move each unfinished one.
//
// These are checked, for every policy, over all states that two workers, the
// mail server, the sweeper and the reconciler can reach in any order
// (search_test.go); each guard is shown to be needed by taking it away there
// (two are covered by another guard, and are taken away together with it); and
// the statements are compared with that model on a real Postgres
// (differential_test.go). store_test.go and failover_test.go test what depends on time:
// leases, a takeover after a restart or failover of the database, and the sweeper's grace.
//
// A request of any service is an insert and a cancel like these, in SQL functions (request.go). The same is true of a
// booking's reminder or SMS whose cancellation came first (late.go).
//
// insert, cancel and the statements of requests take a whole batch of events, and a single event is a batch
// of one. locks.go has the order of their locks.
//
// A store may write each end of a booking's email as an event into an outbox
// table, in the transition's own statement (events.go).
//
// Only the database's clock is used. Package delivery knows neither brokers nor senders.
//
// Terms (docs/glossary.md): claim, copy, dedupe key, final dot, generation, hold, lease, parked event, policy,
// provider, reconciler, request, sweeper, tombstone, UNKNOWN, unknown outcome, wake-up message.
package delivery
